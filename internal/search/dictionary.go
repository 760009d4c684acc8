package search

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"sort"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/search/analysis"
)

// termDict maps sorted terms to posting lists.
type termDict struct {
	blob        []byte   // all terms, one after another
	offsets     []uint32 // term i is blob[offsets[i]:offsets[i+1]]
	starts      []uint32 // its postings are postings[starts[i]:starts[i+1]]
	postings    []byte
	sparseIndex []uint64 // prefixKey of every sparseIndexStep-th term
	lastPrefix  uint64   // prefixKey of the last term
	cache       *termCache

	reader *termReader // replaces the arrays of a dictionary that is read in place
}

func (d *termDict) len() int {
	if d.reader != nil {
		return d.reader.len()
	}
	return max(0, len(d.offsets)-1)
}

func (d *termDict) term(i int) []byte {
	if d.reader != nil {
		return d.reader.term(i)
	}
	return d.residentTerm(i)
}

// residentTerm is term for a dictionary in memory. Unlike that, it is inlined.
func (d *termDict) residentTerm(i int) []byte { return d.blob[d.offsets[i]:d.offsets[i+1]] }

func (d *termDict) list(i int) []byte {
	if d.reader != nil {
		return d.reader.list(i)
	}
	return d.postings[d.starts[i]:d.starts[i+1]]
}

// termBytes returns the size of all terms.
func (d *termDict) termBytes() int {
	if d.reader != nil {
		return d.reader.termBytes
	}
	return len(d.blob)
}

// postingBytes returns the size of all posting lists.
func (d *termDict) postingBytes() int {
	if d.reader != nil {
		return d.reader.postingBytes
	}
	return len(d.postings)
}

// sparseIndexStep is the number of terms per entry of a dictionary's sparse index.
const sparseIndexStep = 8

// prefixKey returns the first eight bytes of a term as a number that sorts like them.
func prefixKey[T string | []byte](term T) uint64 {
	var head [8]byte
	copy(head[:], term)
	return binary.BigEndian.Uint64(head[:])
}

// buildSparseIndex prepares a complete dictionary for lookups. Every query word is looked up in
// every segment. With the sparse index, most steps of a lookup compare integers that are adjacent
// in memory.
func (d *termDict) buildSparseIndex() {
	d.cache = new(termCache)
	d.sparseIndex = make([]uint64, d.len()/sparseIndexStep)
	for i := range d.sparseIndex {
		d.sparseIndex[i] = prefixKey(d.term((i+1)*sparseIndexStep - 1))
	}
	if n := d.len(); n > 0 {
		d.lastPrefix = prefixKey(d.term(n - 1))
	}
}

// search returns the index of the first term that is not less than term.
func (d *termDict) search(term string) int {
	if d.reader != nil {
		return d.reader.search(term)
	}

	head := prefixKey(term)
	if head > d.lastPrefix { // typical for folded terms in a language without accents
		return d.len()
	}
	before, tied := slices.BinarySearch(d.sparseIndex, head)
	after := before
	if tied {
		after += sort.Search(len(d.sparseIndex)-before, func(i int) bool { return d.sparseIndex[before+i] > head })
	}
	from, to := before*sparseIndexStep, min(d.len(), (after+1)*sparseIndexStep-1)
	return from + sort.Search(to-from, func(i int) bool { return string(d.residentTerm(from+i)) >= term })
}

// find returns the index of a term.
func (d *termDict) find(term string) (int, bool) {
	i := d.search(term)
	return i, i < d.len() && string(d.term(i)) == term
}

// findAlone is like find, for a term that other segments are unlikely to be asked for.
func (d *termDict) findAlone(term string) (int, bool) {
	if d.reader == nil {
		return d.find(term)
	}
	i := d.reader.searchAlone(term)
	return i, i < d.len() && string(d.term(i)) == term
}

// withPrefix yields the index and the remainder of each term that starts with prefix.
func (d *termDict) withPrefix(prefix string) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		d.expectPrefix(prefix)
		for i := d.search(prefix); i < d.len(); i++ {
			if rest, ok := bytes.CutPrefix(d.term(i), []byte(prefix)); !ok || !yield(i, rest) {
				return
			}
		}
	}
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
		t := analysis.NewEditTable(word)
		letters := []rune(strings.Map(analysis.BaseLetter, word))
		target := make([]byte, 0, 32)

		d.expectPrefix(prefix)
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
				if r, at = analysis.BaseLetter(r), at+size; n >= len(t.Text) || t.Text[n] != r {
					t.Truncate(n)
					distant = t.Push(r) > edits
				}
			}
			if distant {
				t.Truncate(n - 1)
				target = append(target[:0], term[:at]...)
				target[at-1] = nextViableByte(
					target[at-1],
					letters[min(len(letters), max(0, n-1-edits)):min(len(letters), n+edits)],
				)
				i = d.seek(i, target)
				continue
			}
			t.Truncate(n)
			if t.Distance() <= edits && !yield(i) {
				return
			}
			i++
		}
	}
}

// nextViableByte returns the lowest replacement for the last byte of a prefix that is too distant. Only the letters
// that the word has near that position can do better, and they may have accents.
func nextViableByte(last byte, letters []rune) byte {
	next := max(last+1, utf8.RuneSelf)
	for _, r := range letters {
		if r > rune(last) && r < rune(next) {
			next = byte(r)
		}
	}
	return next
}

// seek returns the first term after i that is not less than target. It gallops, because that is usually close.
func (d *termDict) seek(i int, target []byte) int {
	if d.reader != nil {
		return max(i+1, d.reader.searchAlone(string(target)))
	}

	head := prefixKey(target)
	block := gallop(i/sparseIndexStep, len(d.sparseIndex), func(j int) bool { return d.sparseIndex[j] < head })
	return gallop(max(i+1, block*sparseIndexStep), d.len(), func(j int) bool {
		return string(d.residentTerm(j)) < string(target)
	})
}

// gallop returns the first index in [from, end] that is not before what is sought.
func gallop(from, end int, isBefore func(int) bool) int {
	for step := 1; from < end; step *= 2 {
		step = min(step, (end-from+1)/2)
		if at := from + step - 1; isBefore(at) {
			from = at + 1
		} else {
			end = at
		}
	}
	return from
}
