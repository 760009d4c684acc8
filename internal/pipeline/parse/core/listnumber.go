package core

import (
	"cmp"
	"strconv"
	"strings"
)

// ListLevels is how many levels a list has in OpenDocument; Word and PowerPoint have nine.
const ListLevels = 10

// ListCounter counts the items of a list on each level.
type ListCounter struct {
	Value   [ListLevels]int
	Running [ListLevels]bool // false: the level's next item restarts the numbering
}

// Step advances the counter of a level. Parent levels that have had no item yet are set to their start values.
func (c *ListCounter) Step(level int, start func(level int) int) {
	if c.Running[level] {
		c.Value[level]++
	}
	for l := range level + 1 {
		if !c.Running[l] {
			c.Value[l], c.Running[l] = start(l), true
		}
	}
}

// RestartBelow restarts the numbering of all levels that are deeper than level.
func (c *ListCounter) RestartBelow(level int) { clear(c.Running[level+1:]) }

// ListNumeral formats n in a Word number format (ST_NumberFormat), such as "lowerRoman". Unknown formats fall
// back to decimal digits.
func ListNumeral(n int, format string) string {
	const highest = 3999 // the largest Roman numeral; letter numbering also gets too long beyond it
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
		return RomanNumeral(n)
	case "lowerRoman":
		return strings.ToLower(RomanNumeral(n))
	case "ordinal":
		return EnglishOrdinal(n)
	case "chineseCounting",
		"chineseCountingThousand",
		"japaneseCounting",
		"taiwaneseCounting",
		"taiwaneseCountingThousand":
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

// RomanNumeral writes n in Roman numerals.
func RomanNumeral(n int) string {
	var out strings.Builder
	symbols := []string{"M", "CM", "D", "CD", "C", "XC", "L", "XL", "X", "IX", "V", "IV", "I"}
	for i, value := range []int{1000, 900, 500, 400, 100, 90, 50, 40, 10, 9, 5, 4, 1} {
		out.WriteString(strings.Repeat(symbols[i], n/value))
		n %= value
	}
	return out.String()
}

// EnglishOrdinal returns "1st", "2nd" and so on.
func EnglishOrdinal(n int) string {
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

// ListLevelIndex parses a zero-based list level, and clamps it to the valid range.
func ListLevelIndex(value string) int { return min(max(XMLInt(value, 0), 0), ListLevels-1) }

// ListFormatOf returns the name of a number format that a file specifies by example, as in "α, β, γ, ...".
func ListFormatOf(sample string) string {
	first, _, _ := strings.Cut(sample, ",")
	return cmp.Or(map[string]string{
		"a":   "lowerLetter",
		"A":   "upperLetter",
		"i":   "lowerRoman",
		"I":   "upperRoman",
		"01":  "decimalZero",
		"1st": "ordinal",
		"а":   "russianLower",
		"А":   "russianUpper",
		"一":   "chineseCounting",
		"甲":   "ideographTraditional",
		"가":   "ganada",
		"α":   "lowerGreek",
		"Α":   "upperGreek",
	}[first], "decimal")
}
