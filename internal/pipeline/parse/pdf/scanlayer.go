package pdf

import (
	"slices"
	"strings"
	"unicode"

	"github.com/klippa-app/go-pdfium/enums"
	"github.com/klippa-app/go-pdfium/requests"
)

// Many scans carry the result of an earlier OCR as hidden text. It is used as it is, unless it is poor.

const (
	// maxMisreadShare is the share of visibly misread words above which a text layer is poor. Several times as many
	// are then wrong in ways that only a dictionary would show.
	maxMisreadShare = 0.02
	// minMisreadWords keeps a few unusual names on a short page from counting.
	minMisreadWords = 5
	// maxStrayDigits is the number of digits that specks and misread letters may add to a poor layer.
	maxStrayDigits = 20
)

// textQuality counts what shows how well text was recognized, in any language with an alphabet.
type textQuality struct {
	words, misread    int
	letters, nonASCII int
	digits            int // outside of words
	torn              int // words that are divided at the end of a line, and lack the hyphen
}

func qualityOf(lines []pdfLine) (q textQuality) {
	q.torn = countTornWords(lines)
	for _, l := range lines {
		for word := range strings.FieldsSeq(l.text) {
			if strings.ContainsFunc(word, unicode.IsLower) {
				q.words++
				if looksMisread(word) {
					q.misread++
				}
			} else if !hasLetter(word) {
				q.digits += len(strings.Join(numerals.FindAllString(word, -1), ""))
			}
		}
		for _, r := range l.text {
			if unicode.IsLetter(r) {
				q.letters++
				if r > unicode.MaxASCII {
					q.nonASCII++
				}
			}
		}
	}
	return q
}

// countTornWords counts the line breaks at which the two halves make a word that the page has elsewhere.
func countTornWords(lines []pdfLine) (n int) {
	known := map[string]bool{}
	for _, l := range lines {
		for word := range strings.FieldsFuncSeq(l.text, func(r rune) bool { return !unicode.IsLetter(r) }) {
			known[word] = true
		}
	}

	for i := 1; i < len(lines); i++ {
		if head, tail := wordHalves(
			lines[i-1].text,
			lines[i].text,
		); head != "" && startsLower(tail) &&
			known[head+tail] {
			n++
		}
	}
	return n
}

// looksMisread reports whether a word has a capital, a digit or a sign among its small letters, as in "chi!dren".
func looksMisread(word string) bool {
	if strings.ContainsAny(word, "/@_=") || strings.HasPrefix(word, "www.") {
		return false // an address or a formula
	}

	runes := []rune(strings.TrimFunc(word, func(r rune) bool { return !unicode.IsLetter(r) }))
	for i := 1; i < len(runes); i++ {
		before, r := runes[i-1], runes[i]
		isAbbreviation := r == '.' && i <= 2
		isName := unicode.IsUpper(r) && (unicode.IsUpper(runes[0]) || i == 1) // "McKay", "pH"
		isUsual := unicode.In(r, unicode.Ll, unicode.Lo, unicode.M, unicode.Pd) || strings.ContainsRune("'’(\u00AD", r)
		if unicode.IsLower(before) && !isUsual && !isAbbreviation && !isName {
			return true
		}
	}
	return false
}

func (q textQuality) isPoor() bool {
	return q.torn >= minMisreadWords ||
		q.misread >= minMisreadWords && float64(q.misread) > maxMisreadShare*float64(q.words)
}

// improvesOn reports whether q has clearly fewer errors than old, and about as much text. OCR for the wrong language
// makes clean words too, but loses their accents.
func (q textQuality) improvesOn(old textQuality) bool {
	hasFewerErrors := 3*(q.misread+q.torn) <= 2*(old.misread+old.torn)
	losesAlphabet := 100*old.nonASCII > old.letters && 2*q.nonASCII < old.nonASCII
	losesNumbers := old.digits-q.digits > max(maxStrayDigits, old.digits/10)
	return hasFewerErrors && 10*q.letters >= 9*old.letters && !losesAlphabet && !losesNumbers
}

// hasHiddenLayer reports whether the page is a picture with invisible text.
func (p *pdfPage) hasHiddenLayer() bool {
	middle := len(p.chars) / 2
	letter := slices.IndexFunc(p.chars[middle:], unicode.IsLetter)
	if letter < 0 || !slices.ContainsFunc(p.shapes, func(s pageShape) bool { return s.kind == shapePicture }) {
		return false
	}

	mode, err := p.inst.FPDFTextObj_GetTextRenderMode(
		&requests.FPDFTextObj_GetTextRenderMode{PageObject: p.objectOf(middle + letter)})
	return err == nil && mode.TextRenderMode == enums.FPDF_TEXTRENDERMODE_INVISIBLE
}

// evenOutSizes removes the noise from the fonts of a hidden layer, which OCR has guessed line by line.
func evenOutSizes(lines []pdfLine) {
	body := bodySizeOf(lines)
	for i, l := range lines {
		lines[i].font, lines[i].leadWords = "", 0
		if similarSize(l.size, body) {
			lines[i].size = body
		}
	}
}

// replacePoorLayer returns the result of OCR if that is better than the lines of a poor text layer. Otherwise it
// keeps them, and records the page for a warning.
func (d *pdfDoc) replacePoorLayer(p *pdfPage, number int, lines []pdfLine) ([]pdfLine, error) {
	if d.job.RequireOCR() {
		isBetter := func(found []pdfLine) bool { return qualityOf(found).improvesOn(qualityOf(lines)) }
		found, err := d.ocrPages.readOptional(number, p.ocrInput(nil), isBetter)
		if err != nil || found != nil {
			return found, err
		}
	}

	d.poorLayers = append(d.poorLayers, number)
	return d.withPictures(p, number, lines)
}
