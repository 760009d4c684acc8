package ocr

import (
	"image"
	"strings"
	"unicode"
)

// isFigures reports whether a page is rich in numbers and has no columns of running text. Automatic
// segmentation cuts the tables of such a page into blocks, and drops cells that stand alone.
func (p page) isFigures() bool {
	const sentenceWords, enough = 5, 4
	var long []image.Rectangle
	numbers, from, box := 0, 0, image.Rectangle{}
	for i, w := range p.words {
		if !strings.ContainsFunc(w.Text, unicode.IsLetter) && strings.ContainsFunc(w.Text, unicode.IsDigit) {
			numbers++
		}
		if box = box.Union(w.Box); i+1 == len(p.words) || p.words[i+1].Line != w.Line {
			if i+1-from >= sentenceWords && len(long) < 1000 {
				long = append(long, box)
			}
			from, box = i+1, image.Rectangle{}
		}
	}
	beside := 0
	for i, a := range long {
		for _, b := range long[:i] {
			if a.Min.Y < b.Max.Y && b.Min.Y < a.Max.Y && (a.Min.X > b.Max.X || b.Min.X > a.Max.X) {
				beside++
			}
		}
	}
	return numbers >= enough && 6*numbers > len(p.words) && beside < enough
}
