package sheet

import (
	"strings"
	"unicode"
)

// label says how a row is named. The later ones speak more strongly for a total.
type label uint8

const (
	labelOther   label = iota
	labelMissing       // it has only numbers, although most rows have a name
	labelHint          // "All regions", or "Total" after another cell
	labelPartial       // "North total", but also "Total Recall"
	labelTotal
	labelAverage
)

func (l label) namesSum() bool { return l != labelOther && l != labelAverage }

//nolint:misspell // the words are of many languages
var (
	totalWords = wordSet(`total totals totales totale totalt subtotal subtotals totaal summe zwischensumme gesamtsumme
		gesamt gesamtergebnis insgesamt razem celkem toplam итого всего 合计 总计 合計 総計 小計 小计 합계`)
	// totalPrefixes leave a label that of a total, and nothing else.
	totalPrefixes = wordSet("sub grand sous")
	// hintWords often mean something else.
	hintWords    = wordSet("sum somme suma ergebnis overall all career")
	averageWords = wordSet("average mean durchschnitt mittelwert moyenne promedio 平均")
)

func wordSet(words string) map[string]bool {
	set := make(map[string]bool)
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

const (
	labelCells    = 6 // a label is among the first cells that have letters
	maxLabelBytes = 80
	maxLabelWords = 9
	maxHintWords  = 2 // "All regions", but not "All About Eve"
)

// labelOf returns the label that the words of a row give it.
func labelOf(row []string) (found label) {
	isFirst, seen := true, 0
	for i := 0; i < len(row) && seen < labelCells; i++ {
		text := TextAt(row, i)
		if strings.ContainsFunc(text, unicode.IsLetter) {
			seen++
			switch l := labelOfText(text); {
			case isFirst && l >= labelPartial:
				return l
			case l != labelOther && l != labelAverage:
				found = labelHint
			}
		}
		isFirst = isFirst && text == ""
	}
	return found
}

func labelOfText(text string) (found label) {
	if len(text) > maxLabelBytes {
		return labelOther
	}

	words := 0
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) }
	for word := range strings.FieldsFuncSeq(strings.ToLower(text), isSeparator) {
		switch {
		case totalPrefixes[word]:
			continue
		case totalWords[word]:
			found = labelTotal
		case endsInTotal(word):
			found = labelTotal
			words++
		case averageWords[word] && words == 0:
			found = labelAverage
		case hintWords[word] && found != labelTotal:
			found = labelHint
		}
		words++
	}

	isAlone := words == 1 && !strings.ContainsFunc(text, unicode.IsDigit)
	switch {
	case found == labelHint && words > maxHintWords, words > maxLabelWords:
		return labelOther
	case found == labelTotal && !isAlone:
		return labelPartial
	case found == labelAverage && !isAlone:
		return labelOther
	}
	return found
}

// endsInTotal reports whether a name is followed by "total" in Chinese or Japanese, which have no spaces.
func endsInTotal(word string) bool {
	suffix := word[max(0, len(word)-len("合计")):]
	return totalWords[suffix] && strings.ContainsAny(suffix, "计計")
}

// NamesTotal reports whether a text is a label such as "Total" or "Gesamt:".
func NamesTotal(text string) bool { return labelOfText(text) == labelTotal }
