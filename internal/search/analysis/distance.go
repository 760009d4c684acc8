package analysis

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// EditTable computes the edit distance between a word and a text that grows letter by letter. An
// insertion, a deletion, a substitution and a swap of neighbours each count as one edit (optimal
// string alignment). Accents are ignored.
type EditTable struct {
	word, Text []rune
	rows       []uint8 // row n has the distances from text[:n] to each prefix of word
}

// NewEditTable returns the table of word and an empty text.
func NewEditTable(word string) *EditTable {
	t := &EditTable{rows: make([]uint8, 1, 256)}
	for _, r := range word {
		t.word, t.rows = append(t.word, BaseLetter(r)), append(t.rows, uint8(len(t.rows)))
	}
	return t
}

// BaseLetter returns a Latin, Greek or Cyrillic letter without its accents.
func BaseLetter(r rune) rune {
	if r < utf8.RuneSelf || r > 0x04FF && (r < 0x1E00 || r > 0x1FFF) {
		return r
	}
	var encoded [utf8.UTFMax]byte
	if parts := norm.NFD.Properties(utf8.AppendRune(encoded[:0], r)).Decomposition(); len(parts) > 0 {
		r, _ = utf8.DecodeRune(parts)
	}
	return r
}

// Truncate keeps the first n letters of the text.
func (t *EditTable) Truncate(n int) { t.Text, t.rows = t.Text[:n], t.rows[:(n+1)*(len(t.word)+1)] }

// Push appends a letter to the text. It returns the lowest distance that any continuation can have.
func (t *EditTable) Push(r rune) (least int) {
	n, width := len(t.Text), len(t.word)+1
	t.rows = slices.Grow(t.rows, width)[:(n+2)*width]
	above, row := t.rows[n*width:][:width], t.rows[(n+1)*width:][:width]
	row[0] = above[0] + 1
	least = int(row[0])
	for i, w := range t.word {
		d := above[i]
		if w != r {
			d = 1 + min(d, above[i+1], row[i])
			if i > 0 && n > 0 && w == t.Text[n-1] && t.word[i-1] == r {
				d = min(d, 1+t.rows[(n-1)*width+i-1])
			}
		}
		row[i+1], least = d, min(least, int(d))
	}
	t.Text = append(t.Text, r)
	return least
}

// Distance returns the distance between the word and the text.
func (t *EditTable) Distance() int { return int(t.rows[len(t.rows)-1]) }

// EditDistance returns the distance between two words, as an [EditTable] counts it.
func EditDistance(a, b string) int {
	t := NewEditTable(a)
	for _, r := range b {
		t.Push(BaseLetter(r))
	}
	return t.Distance()
}

// IsSlip reports whether typed differs from word by a slip of the fingers that hardly ever gives another
// word. Both are in lower case, and docs/relevance.md gives the error rate. The slips are:
//   - two swapped letters
//   - a letter once instead of twice, or the reverse
//   - a letter typed on both sides of its neighbour: subuject
//   - a missing or extra letter inside a long word, or in the second place of any but a short one
func IsSlip(typed, word string) bool {
	const (
		shortWord = 6 // the beginning and the ending of such a word distinguish it from many others
		longWord  = 9
	)
	if strings.ContainsFunc(typed, func(r rune) bool { return BaseLetter(r) != r && !strings.ContainsRune(word, r) }) {
		return false // an accent is typed on purpose: cuñado, cuando
	}
	a, b := []rune(strings.Map(BaseLetter, typed)), []rune(strings.Map(BaseLetter, word))
	whole, letters, head, tail := a, len(b), 0, 0
	var before rune
	for ; len(a) > 0 && len(b) > 0 && a[0] == b[0]; head++ {
		before, a, b = a[0], a[1:], b[1:]
	}
	for ; len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1]; tail++ {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	switch differing := slices.Concat(a, b); {
	case CountLetters(typed) < MinTypoLetters, letters <= shortWord && (head == 0 || tail == 0 && len(differing) == 1):
		return false
	case len(a) == 1 && len(b) == 0 && head > 0 && tail >= 2 && (whole[head+2] == a[0] || head > 1 && whole[head-2] == a[0]):
		return true
	case len(differing) == 1:
		return differing[0] == before ||
			tail >= 2 && (letters >= longWord && head > 0 || letters > shortWord && head == 1)
	}
	return len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}

// CutMisspelled reports whether text starts with typed, but for at most one edit, and returns the shortest rest of
// text. Another digit is no typo: it makes another model or year.
func CutMisspelled(text, typed string) (rest string, ok bool) {
	first := func(s string) string {
		_, size := utf8.DecodeRuneInString(s)
		return s[:size]
	}
	a, b := first(text), first(typed)
	for a == b && a != "" {
		text, typed = text[len(a):], typed[len(b):]
		a, b = first(text), first(typed)
	}
	if strings.ContainsFunc(a+b, unicode.IsDigit) {
		return "", false
	}

	// A letter may be missing, wrong, swapped with the next one, or too much.
	after := typed[len(b):]
	next := first(after)
	for _, meant := range [...][2]string{{a, typed}, {a, after}, {next + b, after[len(next):]}, {"", after}} {
		if rest, ok := strings.CutPrefix(text, meant[0]); ok && strings.HasPrefix(rest, meant[1]) {
			return rest[len(meant[1]):], true
		}
	}
	return "", false
}

// StartsWithAllKeys reports whether text starts with typed, but for a missing letter, a doubled one, or two swapped
// ones. So no key was hit by mistake.
func StartsWithAllKeys(text, typed string) bool {
	a, b := []rune(text), []rune(typed)
	var previous rune
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		previous, a, b = a[0], a[1:], b[1:]
	}
	if len(a) == 0 || len(b) == 0 {
		return len(b) == 0
	}

	starts := func(a, b []rune) bool { return len(a) >= len(b) && slices.Equal(a[:len(b)], b) }
	isSwapped := len(a) > 1 && len(b) > 1 && a[0] == b[1] && a[1] == b[0] && starts(a[2:], b[2:])
	return isSwapped || starts(a[1:], b) || b[0] == previous && starts(a, b[1:])
}
