package parse

import (
	"fmt"
	"strconv"
	"strings"
)

const wordListLevels = 9

// Numbers of formats, which RTF and the binary format share.
const (
	nfcUpperRoman, nfcLowerRoman, nfcUpperLetter, nfcLowerLetter = 1, 2, 3, 4
	nfcOrdinal, nfcCircled, nfcZero, nfcBullet, nfcNone          = 5, 18, 22, 23, 255
)

// wordLevel is how one level of a list is numbered.
type wordLevel struct {
	start, format int
	pattern       string // the characters 0 to 8 stand for the numbers of these levels
	legal         bool   // all numbers are in digits
	goesOn        bool   // a higher level does not restart it
}

// wordList counts the paragraphs of a list.
type wordList struct {
	levels [wordListLevels]wordLevel
	number [wordListLevels]int
	begun  [wordListLevels]bool
}

// wordListUse is what paragraphs refer to: a list, with some of its levels changed or restarted.
type wordListUse struct {
	list    *wordList
	levels  map[int]wordLevel
	restart map[int]int
}

func (u *wordListUse) level(i int) wordLevel {
	if l, ok := u.levels[i]; ok {
		return l
	}
	return u.list.levels[i]
}

// next counts a paragraph and returns its label.
func (u *wordListUse) next(level int) string {
	if u == nil || u.list == nil || level < 0 || level >= wordListLevels {
		return ""
	}
	u.count(level)
	own := u.level(level)
	if own.format == nfcBullet {
		return "•"
	}
	var label strings.Builder
	for _, r := range own.pattern {
		if r >= wordListLevels {
			label.WriteRune(r)
			continue
		}
		format := u.level(int(r)).format
		if own.legal && format != nfcZero {
			format = 0
		}
		label.WriteString(wordNumber(u.list.number[r], format))
	}
	return label.String()
}

func (u *wordListUse) count(level int) {
	l := u.list
	l.number[level]++
	for i := range wordListLevels {
		switch {
		case i <= level && !l.begun[i]:
			l.number[i], l.begun[i] = u.level(i).start, true
		case i > level && !u.level(i).goesOn:
			l.begun[i] = false
		}
	}
	if n, ok := u.restart[level]; ok {
		l.number[level] = n
		delete(u.restart, level)
	}
}

// wordNumber writes n in a format; in digits where the format is that of another script.
func wordNumber(n, format int) string {
	switch {
	case format == nfcNone || format == nfcBullet:
		return ""
	case format == nfcZero:
		return fmt.Sprintf("%02d", n)
	case n < 1 || n > 3999:
	case format == nfcUpperRoman:
		return strings.ToUpper(wordNumber(n, nfcLowerRoman))
	case format == nfcUpperLetter:
		return strings.ToUpper(wordNumber(n, nfcLowerLetter))
	case format == nfcLowerLetter && n <= 26*10:
		return strings.Repeat(string(rune('a'+(n-1)%26)), (n-1)/26+1)
	case format == nfcCircled && n <= 20:
		return string(rune('①' + n - 1))
	case format == nfcOrdinal:
		if n%10 > 3 || n%100/10 == 1 {
			return strconv.Itoa(n) + "th"
		}
		return strconv.Itoa(n) + []string{"th", "st", "nd", "rd"}[n%10]
	case format == nfcLowerRoman:
		out, signs := "", strings.Fields("m cm d cd c xc l xl x ix v iv i")
		for i, value := range []int{1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1} {
			out, n = out+strings.Repeat(signs[i], n/value), n%value
		}
		return out
	}
	return strconv.Itoa(n)
}
