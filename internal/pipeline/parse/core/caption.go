package core

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/lazyregexp"
)

// figureWords are the words for a figure that captions begin with, in the languages that Granary detects.
const figureWords = `fig(?:ure|ura|uur|ur)?|abb(?:ildung)?|bild|afb(?:eelding)?|illustra(?:tion|zione)|ilustra(?:ción|ção)|` +
	`chart|graph(?:ique)?|gr[aá]fic[oa]|grafi(?:k|ek)|diagram(?:me?|ma|a)?|sch[eé]ma|schaubild|exhibit|plate|map|` +
	`photo|foto|picture|image[nm]?|immagine|screenshot|rys(?:unek)?|ryc(?:ina)?|wykres|obr(?:ázek|ázok)?|graf|slika|` +
	`kuva|kuvio|joonis|[sş]ekil|resim|gambar|rajah|hình|рис(?:унок)?|мал(?:юнок)?|фиг(?:ура)?|схема|диаграмма|` +
	`εικόνα|σχήμα|(?:ال)?شكل|شکل|איור|תרשים|चित्र|(?:รูป|ภาพ)(?:ที่)?|图表?|圖表?|図表?|그림`

// captionLabel matches "Figure 3", "Abb. 2.1", "FIG. A-4b", "Figure IV" and "图3", and the Hungarian "3. ábra".
var captionLabel = lazyregexp.New(
	`^[*_\[<【]{0,3}(?:(?i:(?:supplementary |appendix )?(?:` + figureWords + `))\.?[ \x{A0}]{0,2}` +
		`(?:(?:[A-Z]{1,2}[-.]?)?\p{Nd}{1,3}(?:[-.–‑]\p{Nd}{1,3}){0,3}[a-zA-Z]?|[IVX]{1,5}\b)|\d{1,3}\. ábra)`,
)

// IsFigureCaption reports whether text begins like the numbered caption of a figure. A sentence that only refers
// to a figure, such as "Figure 3 shows the pump", does not.
func IsFigureCaption(text string) bool {
	const maxLabelBytes = 60

	// Most lines of a document are tested, and have no number near their start.
	const maxWordBytes = 40
	isNumeral := func(r rune) bool { return unicode.IsDigit(r) || r == 'I' || r == 'V' || r == 'X' }
	if !strings.ContainsFunc(text[:min(len(text), maxWordBytes)], isNumeral) {
		return false
	}

	label := captionLabel.FindString(text[:min(len(text), maxLabelBytes)])
	if label == "" {
		return false
	}

	rest := text[len(label):]
	if next, _ := utf8.DecodeRuneInString(rest); unicode.IsDigit(next) {
		return false // a year or an amount
	}

	// Chinese, Japanese and Korean have no lower case. There, a sentence goes on with a particle or a verb.
	next, _ := utf8.DecodeRuneInString(strings.TrimLeft(rest, " \u00A0"))
	continuesSentence := unicode.IsLower(next) || strings.ContainsRune(",)，にはをのでが所中은는에을를", next)
	return !continuesSentence
}
