package search

import (
	"iter"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// editTable computes the edit distance between a word and a text that grows letter by letter. An
// insertion, a deletion, a substitution and a swap of neighbours each count as one edit (optimal
// string alignment). Accents are ignored.
type editTable struct {
	word, text []rune
	rows       []uint8 // row n has the distances from text[:n] to each prefix of word
}

func newEditTable(word string) *editTable {
	t := &editTable{rows: make([]uint8, 1, 256)}
	for _, r := range word {
		t.word, t.rows = append(t.word, baseLetter(r)), append(t.rows, uint8(len(t.rows)))
	}
	return t
}

// baseLetter returns a Latin, Greek or Cyrillic letter without its accents.
func baseLetter(r rune) rune {
	if r < utf8.RuneSelf || r > 0x04FF && (r < 0x1E00 || r > 0x1FFF) {
		return r
	}
	var encoded [utf8.UTFMax]byte
	if parts := norm.NFD.Properties(utf8.AppendRune(encoded[:0], r)).Decomposition(); len(parts) > 0 {
		r, _ = utf8.DecodeRune(parts)
	}
	return r
}

// truncate keeps the first n letters of the text.
func (t *editTable) truncate(n int) { t.text, t.rows = t.text[:n], t.rows[:(n+1)*(len(t.word)+1)] }

// push appends a letter to the text. It returns the lowest distance that any continuation can have.
func (t *editTable) push(r rune) (least int) {
	n, width := len(t.text), len(t.word)+1
	t.rows = slices.Grow(t.rows, width)[:(n+2)*width]
	above, row := t.rows[n*width:][:width], t.rows[(n+1)*width:][:width]
	row[0] = above[0] + 1
	least = int(row[0])
	for i, w := range t.word {
		d := above[i]
		if w != r {
			d = 1 + min(d, above[i+1], row[i])
			if i > 0 && n > 0 && w == t.text[n-1] && t.word[i-1] == r {
				d = min(d, 1+t.rows[(n-1)*width+i-1])
			}
		}
		row[i+1], least = d, min(least, int(d))
	}
	t.text = append(t.text, r)
	return least
}

func (t *editTable) distance() int { return int(t.rows[len(t.rows)-1]) }

func editDistance(a, b string) int {
	t := newEditTable(a)
	for _, r := range b {
		t.push(baseLetter(r))
	}
	return t.distance()
}

// typoCost ranks the words that typed may stand for: by edit distance, and then a word that has
// all typed letters before one for which a wrong key was hit.
func typoCost(typed, word string) int {
	if hasWrongKey(typed, word) {
		return 2*editDistance(typed, word) + 1
	}
	return 2 * editDistance(typed, word)
}

// hasWrongKey reports whether typed has a letter that word lacks.
func hasWrongKey(typed, word string) bool {
	return strings.ContainsFunc(typed, func(r rune) bool { return !strings.ContainsRune(word, r) })
}

// near yields the indexes of the terms that consist of mark and a word within some edits of word.
// It treats the sorted terms as a trie, and skips all terms with a prefix that is too distant.
// It also skips the terms that are not in among, unless that is nil.
func (d *termDict) near(mark, word string, edits int, anyInitial bool, among bitmap) iter.Seq[int] {
	prefix := mark
	if _, size := utf8.DecodeRuneInString(word); !anyInitial {
		prefix += word[:size]
	}
	return func(yield func(int) bool) {
		t := newEditTable(word)
		for i, end := d.search(prefix), d.search(prefix+"\xff"); i < end; {
			if among != nil {
				next, ok := among.next(uint32(i))
				if i = int(next); !ok || i >= end {
					return
				}
			}
			term, distant := d.term(i), false
			at, n := len(mark), 0
			for ; at < len(term) && !distant; n++ {
				r, size := utf8.DecodeRune(term[at:])
				if r, at = baseLetter(r), at+size; n >= len(t.text) || t.text[n] != r {
					t.truncate(n)
					distant = t.push(r) > edits
				}
			}
			if distant {
				t.truncate(n - 1)
				i = d.skipPrefix(i, end, term[:at])
				continue
			}
			if t.truncate(n); t.distance() <= edits && !yield(i) {
				return
			}
			i++
		}
	}
}

// skipPrefix returns the first term in (i, end] that lacks the prefix of term i. It gallops, because
// few terms share most prefixes.
func (d *termDict) skipPrefix(i, end int, prefix []byte) int {
	lacks := func(j int) bool {
		term := d.term(j)
		return len(term) < len(prefix) || string(term[:len(prefix)]) != string(prefix)
	}
	step := 1
	for ; i+step < end && !lacks(i+step); step *= 2 {
		i += step
	}
	return i + 1 + sort.Search(min(step, end-i)-1, func(j int) bool { return lacks(i + 1 + j) })
}
