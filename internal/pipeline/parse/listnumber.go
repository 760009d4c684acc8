package parse

import (
	"strconv"
	"strings"
)

// listLevels is how many levels a list has in OpenDocument; Word and PowerPoint have nine.
const listLevels = 10

// listCounter counts the items of a list on each level.
type listCounter struct {
	value   [listLevels]int
	running [listLevels]bool // false: the next item of the level is its first
}

// step counts an item. A level above it that has had no item yet counts as having had its first.
func (c *listCounter) step(level int, start func(level int) int) {
	if c.running[level] {
		c.value[level]++
	}
	for l := range level + 1 {
		if !c.running[l] {
			c.value[l], c.running[l] = start(l), true
		}
	}
}

// restartBelow lets the levels below that one begin again.
func (c *listCounter) restartBelow(level int) { clear(c.running[level+1:]) }

// listNumeral writes n in a format that has Word's name. Those not known here give digits, which
// say the same.
func listNumeral(n int, format string) string {
	const highest = 3999 // of Roman numerals; letters grow long beyond it
	switch {
	case format == "none" || format == "bullet":
		return ""
	case format == "decimalZero" && n >= 0 && n < 10:
		return "0" + strconv.Itoa(n)
	case n < 1 || n > highest:
		return strconv.Itoa(n)
	}
	switch format {
	case "upperRoman":
		return romanNumeral(n)
	case "lowerRoman":
		return strings.ToLower(romanNumeral(n))
	case "ordinal":
		return englishOrdinal(n)
	case "chineseCounting", "chineseCountingThousand", "japaneseCounting", "taiwaneseCounting", "taiwaneseCountingThousand":
		return hanNumeral(n)
	}
	if letters := []rune(listAlphabet(format)); len(letters) > 0 { // after z come aa, bb
		return strings.Repeat(string(letters[(n-1)%len(letters)]), (n-1)/len(letters)+1)
	}
	return strconv.Itoa(n)
}

func listAlphabet(format string) string {
	switch format {
	case "lowerLetter":
		return "abcdefghijklmnopqrstuvwxyz"
	case "upperLetter":
		return "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	case "russianLower":
		return "абвгдежзиклмнопрстуфхцчшщыэюя"
	case "russianUpper":
		return "АБВГДЕЖЗИКЛМНОПРСТУФХЦЧШЩЫЭЮЯ"
	case "lowerGreek":
		return "αβγδεζηθικλμνξοπρστυφχψω"
	case "upperGreek":
		return "ΑΒΓΔΕΖΗΘΙΚΛΜΝΞΟΠΡΣΤΥΦΧΨΩ"
	case "hebrew2":
		return "אבגדהוזחטיכלמנסעפצקרשת"
	case "ganada":
		return "가나다라마바사아자차카타파하"
	case "ideographTraditional":
		return "甲乙丙丁戊己庚辛壬癸"
	}
	return ""
}

func romanNumeral(n int) string {
	var out strings.Builder
	signs := []string{"M", "CM", "D", "CD", "C", "XC", "L", "XL", "X", "IX", "V", "IV", "I"}
	for i, value := range []int{1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1} {
		out.WriteString(strings.Repeat(signs[i], n/value))
		n %= value
	}
	return out.String()
}

func englishOrdinal(n int) string {
	suffix := "th"
	if n%100/10 != 1 && n%10 >= 1 && n%10 <= 3 {
		suffix = []string{"st", "nd", "rd"}[n%10-1]
	}
	return strconv.Itoa(n) + suffix
}

func hanNumeral(n int) string {
	if n > 99 {
		return strconv.Itoa(n)
	}
	digits := []string{"", "一", "二", "三", "四", "五", "六", "七", "八", "九"}
	switch n / 10 {
	case 0:
		return digits[n]
	case 1:
		return "十" + digits[n%10]
	}
	return digits[n/10] + "十" + digits[n%10]
}

// listLevelIndex reads a level that counts from 0.
func listLevelIndex(value string) int { return min(max(xmlInt(value, 0), 0), listLevels-1) }

// listFormatOf names a format that a file gives by its first numbers, as in "α, β, γ, ...".
func listFormatOf(sample string) string {
	first, _, _ := strings.Cut(sample, ",")
	return firstOf(map[string]string{
		"a": "lowerLetter", "A": "upperLetter", "i": "lowerRoman", "I": "upperRoman", "01": "decimalZero", "1st": "ordinal",
		"а": "russianLower", "А": "russianUpper", "一": "chineseCounting", "甲": "ideographTraditional", "가": "ganada",
		"α": "lowerGreek", "Α": "upperGreek",
	}[first], "decimal")
}
