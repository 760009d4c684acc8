package office

import (
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

const wordListLevels = 9

// Number format codes (nfc), which RTF and the binary format share.
const (
	nfcUpperRoman  = 1
	nfcLowerRoman  = 2
	nfcUpperLetter = 3
	nfcLowerLetter = 4
	nfcZero        = 22
	nfcBullet      = 23
	nfcNone        = 255
)

// wordLevel is how one level of a list is numbered.
type wordLevel struct {
	start, format   int
	pattern         string // the characters 0 to 8 stand for the numbers of these levels
	legal           bool   // all numbers are in digits
	noRestartLevels int    // number of levels directly above that do not restart this one
}

// wordList counts the paragraphs of a list.
type wordList struct {
	levels [wordListLevels]wordLevel
	number [wordListLevels]int
	begun  [wordListLevels]bool
}

// wordListOverride is a list format override (LFO), which paragraphs refer to: a list with some levels changed or
// restarted.
type wordListOverride struct {
	list    *wordList
	levels  map[int]wordLevel
	restart map[int]int
}

func (u *wordListOverride) level(i int) wordLevel {
	if l, ok := u.levels[i]; ok {
		return l
	}
	return u.list.levels[i]
}

// next advances the list and returns the paragraph's label.
func (u *wordListOverride) next(level int) string {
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

func (u *wordListOverride) count(level int) {
	l := u.list
	l.number[level]++
	for i := range wordListLevels {
		switch {
		case i <= level && !l.begun[i]:
			l.number[i], l.begun[i] = u.level(i).start, true
		case i-u.level(i).noRestartLevels > level:
			l.begun[i] = false
		}
	}
	if n, ok := u.restart[level]; ok {
		l.number[level] = n
		delete(u.restart, level)
	}
}

// wordNumber formats n by a number format code (nfc).
func wordNumber(n, format int) string {
	if format == 0 {
		return core.ListNumeral(n, "decimal")
	}
	return core.ListNumeral(n, map[int]string{
		nfcUpperRoman:  "upperRoman",
		nfcLowerRoman:  "lowerRoman",
		nfcUpperLetter: "upperLetter",
		nfcLowerLetter: "lowerLetter",
		nfcZero:        "decimalZero",
		nfcBullet:      "bullet",
		nfcNone:        "none",
		5:              "ordinal",
		11:             "japaneseCounting",
		24:             "ganada",
		30:             "ideographTraditional",
		33:             "taiwaneseCounting",
		35:             "taiwaneseCounting",
		37:             "chineseCounting",
		39:             "chineseCounting",
		47:             "hebrew2",
		58:             "russianLower",
		59:             "russianUpper",
	}[format])
}
