package pdf

import (
	"slices"
	"strings"
	"unicode"
)

// pdfium inserts a space where the gap between two words is wide enough. In tightly justified lines it is not.

// Gaps, in ems.
const (
	tightSpace = 0.2  // narrower than the space of any common font
	minSpace   = 0.12 // wider than kerning
)

// splitTightWords splits the words of a line at the gaps that pdfium has missed. It measures every
// character, so it does that only if the line has a narrow space or an unusually long word.
func (p *pdfPage) splitTightWords(spans [][2]int, rot rotation, size float32) [][2]int {
	if size <= 0 || !p.looksTight(spans, rot, size) {
		return spans
	}

	out := make([][2]int, 0, len(spans))
	for _, w := range spans {
		from := w[0]
		for _, at := range p.missedSpaces(w, rot, size) {
			out = append(out, [2]int{from, at})
			from = at
		}
		out = append(out, [2]int{from, w[1]})
	}
	return out
}

// looksTight reports whether a line may have missed spaces: a long word has several gaps, or at least half of
// the line's spaces are narrow.
func (p *pdfPage) looksTight(spans [][2]int, rot rotation, size float32) bool {
	const longWord = 18 // characters

	narrow := 0
	for i, w := range spans {
		if w[1]-w[0] >= longWord && len(p.missedSpaces(w, rot, size)) > 1 {
			return true
		}
		if i == 0 {
			continue
		}

		gap := p.box(w[0], rot).left - p.box(spans[i-1][1]-1, rot).right
		if gap > 0 && gap < tightSpace*size {
			narrow++
		}
	}
	return narrow > 0 && 2*narrow >= len(spans)-1
}

// missedSpaces returns the indexes of the characters in a word that follow a gap as wide as a space.
func (p *pdfPage) missedSpaces(w [2]int, rot rotation, size float32) (starts []int) {
	// Leave URLs and paths alone, and scripts whose spacing follows other rules.
	chars := p.chars[w[0]:w[1]]
	if slices.ContainsFunc(chars, func(r rune) bool {
		return r == '/' || unicode.IsLetter(r) && !unicode.In(r, unicode.Latin, unicode.Cyrillic, unicode.Greek)
	}) {
		return nil
	}

	for i := w[0] + 1; i < w[1]; i++ {
		before, after := p.chars[i-1], p.chars[i]
		mayEndWord := unicode.IsLower(before) || strings.ContainsRune(",.;:", before)
		if mayEndWord && unicode.IsLetter(after) && p.box(i, rot).left-p.box(i-1, rot).right > minSpace*size {
			starts = append(starts, i)
		}
	}

	letterSpaced := 2*len(starts) >= len(chars)-1
	if letterSpaced {
		return nil
	}
	return starts
}
