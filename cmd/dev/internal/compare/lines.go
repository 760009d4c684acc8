package compare

import (
	"slices"
	"strings"
)

// compareLines reports the lines whose words are all still there, but no longer together or in their order. An amount
// that has left its booking is as useless as one that is gone. Joining whole lines is no loss.
func (r *Report) compareLines(subject, older, newer string) {
	// If a word's count has changed, nothing tells which occurrence is which. compareWords reports the lost ones.
	oldWords, newWords := wordsOf(older), wordsOf(newer)
	changed := make(map[string]bool)
	for _, word := range slices.Concat(onlyIn(oldWords, newWords), onlyIn(newWords, oldWords)) {
		changed[word] = true
	}
	oldLines := linesOf(older, changed)
	index := indexLines(linesOf(newer, changed))

	var split, reordered []string
	next := 0 // the position in the new text after the last line that was found
	for _, old := range oldLines {
		if end, ok := index.findPhrase(old.words, next); ok {
			next = end
			continue
		}

		if end, hasMoved := index.findPhrase(old.words, 0); hasMoved {
			next = end // so that a block that has moved is reported once
		}
		if index.hasLineWith(old.words) {
			reordered = append(reordered, old.text)
		} else {
			split = append(split, old.text)
		}
	}

	r.addLost(splitLines, subject, split, len(oldLines))
	r.addLost(reorderedLines, subject, reordered, len(oldLines))
}

type line struct {
	text  string
	words []string
}

// linesOf returns the lines of a text that have words besides the ignored ones.
func linesOf(text string, ignored map[string]bool) (lines []line) {
	for text := range strings.Lines(text) {
		words := slices.DeleteFunc(wordsOf(text), func(word string) bool { return ignored[word] })
		if len(words) > 0 {
			lines = append(lines, line{strings.TrimSpace(text), words})
		}
	}
	return lines
}

// lineIndex is a positional index of a text. A position counts words from the start of the text.
type lineIndex struct {
	lines     []line
	words     []string // by position
	lineAt    []int    // by position
	positions map[string][]int
}

func indexLines(lines []line) *lineIndex {
	x := &lineIndex{lines: lines, positions: make(map[string][]int)}
	for n, l := range lines {
		for _, word := range l.words {
			x.positions[word] = append(x.positions[word], len(x.words))
			x.words = append(x.words, word)
			x.lineAt = append(x.lineAt, n)
		}
	}
	return x
}

// rarest returns the index of the word that leaves the fewest places to look at, and its positions.
func (x *lineIndex) rarest(words []string) (int, []int) {
	word := slices.MinFunc(words, func(a, b string) int { return len(x.positions[a]) - len(x.positions[b]) })
	return slices.Index(words, word), x.positions[word]
}

// findPhrase returns the end of the first place, from a position on, where the words follow each other in one line.
func (x *lineIndex) findPhrase(words []string, from int) (end int, ok bool) {
	offset, positions := x.rarest(words)
	first, _ := slices.BinarySearch(positions, from+offset)

	for _, at := range positions[first:] {
		start := at - offset
		end := start + len(words)
		if end <= len(x.words) && x.lineAt[start] == x.lineAt[end-1] && slices.Equal(x.words[start:end], words) {
			return end, true
		}
	}
	return 0, false
}

// hasLineWith reports whether one line has all the words, in any order.
func (x *lineIndex) hasLineWith(words []string) bool {
	_, positions := x.rarest(words)

	var candidates []int
	for _, at := range positions {
		candidates = append(candidates, x.lineAt[at])
	}
	return slices.ContainsFunc(slices.Compact(candidates), func(n int) bool {
		return len(onlyIn(words, x.lines[n].words)) == 0
	})
}
