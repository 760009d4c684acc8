package ocr

import (
	"image"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline/parse"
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
	return numbers >= enough && 10*numbers > len(p.words) && beside < enough
}

// restore adds the lines of an earlier reading in whose place p has nothing. Read as one block, a page
// loses text that is much larger than the rest.
func (p *page) restore(earlier page) {
	const most = 5000 // words; the comparison takes quadratic time
	if len(p.words) > most || len(earlier.words) > most {
		return
	}
	found, from := p.words, 0
	for i, w := range earlier.words {
		if i+1 < len(earlier.words) && earlier.words[i+1].Line == w.Line {
			continue
		}
		line := earlier.words[from : i+1]
		from = i + 1
		if !slices.ContainsFunc(line, func(w parse.Word) bool { return len(w.Text) > 3 }) ||
			slices.ContainsFunc(line, func(w parse.Word) bool {
				return slices.ContainsFunc(found, func(o parse.Word) bool { return o.Box.Overlaps(w.Box) })
			}) {
			continue
		}
		p.text, p.lines = append(p.text, '\n'), p.lines+1
		for _, w := range line {
			p.add(w.Text)
			p.words = append(p.words, parse.Word{Text: w.Text, Box: w.Box, Line: p.lines})
		}
	}
}
