package figures

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// readSpelled reads a number in words that starts at token first, and returns its last token.
func (t tokens) readSpelled(first int) (f figure, last int, ok bool) {
	word := t.word(first)
	a, last, ok := t.readWords(first)
	if !ok {
		a, ok = readHan(word)
	}

	isAlone := last == first
	if ok && isAlone && ambiguousWords[word] {
		_, hasUnit := t.unitAfter(last)
		ok = hasUnit || scales[t.next(last)] > 0
	}
	if value, vague := vagueWords[word]; vague && (!ok || ordinals[word] > 0) {
		return figure{amounts: []amount{{value: value, step: 1}}, spelled: true, vague: true}, first, true
	}

	// 同一天 is "the same day", and 上一年 is "the year before".
	before, _ := utf8.DecodeLastRuneInString(t.text[:t.spans[first][0]])
	f.vague = word == "一" && strings.ContainsRune("第同这這那哪上下前后後每任某统統", before)

	if t.next(last) == "and" && t.next(last+1) == "a" && t.next(last+2) == "half" {
		a = amount{value: a.value + 0.5, step: 0.1}
		last += 3
	}
	f.amounts, f.spelled = []amount{a}, true
	return f, last, ok
}

// connectors may stand between the words of a number, in these languages.
var connectors = map[string]languages{"and": english, "et": french, "y": spanish, "e": portuguese}

// readWords reads the longest number that starts at token first, in a language with the Latin script.
func (t tokens) readWords(first int) (a amount, last int, ok bool) {
	w, ok := lookUp(t.word(first))
	if !ok {
		return amount{}, first, false
	}
	n := spelledNumber{languages: w.languages, group: w.value, previous: w.value}
	if w.value == thousand {
		n.thousands, n.group = thousand, 0
	}

	for last = first; ; {
		at := last
		if language := connectors[t.next(at)]; n.allowsConnector(language) {
			at++
		}
		w, ok := lookUp(t.next(at))

		// In "one hundred and two hundred", the multiplier shows that a second number has begun.
		following, _ := lookUp(t.next(at + 1))
		startsAnother := following.value == hundred && n.group >= hundred ||
			following.value == thousand && n.thousands > 0
		if !ok || startsAnother || !n.add(w) {
			break
		}
		last = at + 1
	}

	a = amount{value: n.thousands + n.group, step: 1}
	if n.previous == hundred || n.previous == thousand { // "five thousand" may be rounded
		a.step = n.previous
	}
	return a, last, true
}

const (
	hundred  = 100
	thousand = 1000
)

// spelledNumber adds up the words of a number below a million. Larger words are scales.
type spelledNumber struct {
	languages        languages
	thousands, group float64 // group is the part below a thousand
	previous         float64 // the value of the last word
}

// allowsConnector reports whether the word for "and" of a language may follow: "treinta y dos", but not "thirty and two".
func (n *spelledNumber) allowsConnector(language languages) bool {
	if language == english && n.previous < hundred {
		return false
	}
	return n.languages&language != 0 && n.previous >= 20
}

// add reports whether the word continues the number.
func (n *spelledNumber) add(w numberWord) bool {
	shared := n.languages & w.languages
	isFrench := shared&french != 0

	switch {
	case shared == 0 || w.value == 0:
		return false
	case w.value == thousand && n.thousands == 0:
		n.thousands, n.group = n.group*thousand, 0
	case w.value == hundred && n.group > 0 && n.group < hundred:
		n.group *= hundred
	case isFrench && n.previous == 4 && w.value == 20: // quatre-vingts
		n.group += 80 - 4
		w.value = 80
	case w.value < n.room(isFrench):
		n.group += w.value
	default:
		return false
	}

	n.languages, n.previous = shared, w.value
	return true
}

// room returns the value below which a word can be added to the previous one.
func (n *spelledNumber) room(isFrench bool) float64 {
	switch previous := int(n.previous); {
	case previous == 0:
		return 0
	case previous%thousand == 0:
		return thousand
	case previous%hundred == 0:
		return hundred
	case isFrench && (previous == 60 || previous == 80): // soixante-douze
		return 20
	case previous%10 == 0 && (previous > 10 || isFrench): // dix-sept
		return 10
	}
	return 0
}

// infixes are the multipliers that German, Dutch and Italian write inside a word, the largest first.
var infixes = []string{"tausend", "duizend", "mila", "mille", "hundert", "honderd", "cento"}

// lookUp returns the value of a word, also of one such as "zweihundertfünfzig".
func lookUp(word string) (numberWord, bool) {
	const longestWord = 80
	if w, ok := numberWords()[word]; ok || len(word) > longestWord {
		return w, ok
	}

	for _, infix := range infixes {
		before, after, found := strings.Cut(word, infix)
		if !found {
			continue
		}

		w := numberWords()[infix]
		multiplier := w.value
		if before != "" {
			factor, ok := lookUp(before)
			if !ok || factor.value >= multiplier {
				return numberWord{}, false
			}
			w = numberWord{w.value * factor.value, w.languages & factor.languages}
		}
		if after != "" {
			rest, ok := lookUp(strings.TrimPrefix(after, "und"))
			if !ok || rest.value >= multiplier {
				return numberWord{}, false
			}
			w = numberWord{w.value + rest.value, w.languages & rest.languages}
		}
		return w, w.languages != 0
	}
	return numberWord{}, false
}

// The numerals of Chinese and Japanese.
const (
	hanPercent = "百分之"
	// hanNumber does not begin with a large multiplier, because that is mostly a part of an ordinary word.
	hanNumber = `(?:` + hanPercent + `[百]?|[零〇一二两兩三四五六七八九十])[零〇一二两兩三四五六七八九十百千万萬亿億]*`
)

var (
	hanDigits      = []rune("〇一二三四五六七八九")
	hanVariants    = strings.NewReplacer("零", "〇", "两", "二", "兩", "二", "萬", "万", "億", "亿")
	hanMultipliers = map[rune]float64{'十': 10, '百': 100, '千': 1000, '万': 1e4, '亿': 1e8}
)

// readHan reads a number such as 三百二十, 二〇二四 or 百分之五.
func readHan(word string) (a amount, ok bool) {
	if word[0] < utf8.RuneSelf {
		return amount{}, false
	}
	word, isPercent := strings.CutPrefix(word, hanPercent)
	word = hanVariants.Replace(word)
	if isPercent {
		a.unit = units[percent]
	}

	// Digits collect in number, 十 to 千 move it to group, and 万 and 亿 move both to the value.
	var group, number float64
	var hasDigit bool
	for _, r := range word {
		multiplier := hanMultipliers[r]
		a.step = max(multiplier, 1)
		switch digit := slices.Index(hanDigits, r); {
		case digit >= 0:
			number = 10*number + float64(digit)
		case multiplier >= 1e4 && a.value > multiplier: // 一亿二千万
			a.value += (group + number) * multiplier
			group, number = 0, 0
		case multiplier >= 1e4:
			a.value = (a.value + group + number) * multiplier
			group, number = 0, 0
		case multiplier > 0:
			group += max(number, 1) * multiplier
			number = 0
		default:
			return amount{}, false
		}
		hasDigit = hasDigit || multiplier < 1e4
	}

	a.value += group + number
	if a.step == 10 {
		a.step = 1
	}
	isEstimate := number >= 10 && number < 100 // 三四天 is "three or four days"
	return a, hasDigit && !isEstimate
}
