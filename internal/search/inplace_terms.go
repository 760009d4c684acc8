package search

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/blocks"
)

// A block of terms has consecutive entries of a dictionary:
//
//	starts   for each entry, its position in the block as a little-endian uint16
//	entries  the length of a term as a varint, the term, and its posting list up to the next entry
//
// A lookup reads one block and decodes nothing else. A list that is longer than a block has one to itself.

const (
	// termBlockBytes is the usual size of a block of terms. A search reads some dozens of each shard, so they are
	// small. But each has its first term in the root.
	termBlockBytes = 7800

	// How many blocks are read together, when a search or a merge goes from one to the next.
	searchReadAhead = 4
	bulkReadAhead   = 64

	// maxExpectedBlocks limits what a scan of a range reads in advance, because it may end early.
	maxExpectedBlocks = 256
)

// storedTerms is the directory of a dictionary in the store.
type storedTerms struct {
	file   *blocks.File
	firsts []string // the first term of each block
	starts []uint32 // block b has the terms [starts[b], starts[b+1])

	termBytes, postingBytes int
}

// writeTerms stores a dictionary that is in memory.
func writeTerms(w *blocks.Writer, d *termDict) storedTerms {
	const bytesPerEntry = 3 // its start, and the usual length of a term

	out := storedTerms{starts: []uint32{0}, termBytes: len(d.blob), postingBytes: len(d.postings)}
	var encoded [][]byte
	for from, to := 0, 0; from < d.len(); from = to {
		for size := 0; to < d.len(); to++ {
			if size += bytesPerEntry + len(d.term(to)) + len(d.list(to)); size > termBlockBytes && to > from {
				break
			}
		}

		encoded = append(encoded, encodeTermBlock(d, from, to))
		out.firsts, out.starts = append(out.firsts, string(d.term(from))), append(out.starts, uint32(to))
	}

	out.file = w.Write(encoded)
	return out
}

func encodeTermBlock(d *termDict, from, to int) []byte {
	block := make([]byte, 2*(to-from), termBlockBytes)
	for i := from; i < to; i++ {
		binary.LittleEndian.PutUint16(block[2*(i-from):], uint16(len(block)))
		block = binary.AppendUvarint(block, uint64(len(d.term(i))))
		block = append(append(block, d.term(i)...), d.list(i)...)
	}
	return block
}

func (t *storedTerms) count() int { return int(t.starts[len(t.starts)-1]) }

// blockFor returns the block that would have a term, or -1 if all terms are greater.
func (t *storedTerms) blockFor(term string) int {
	b, isFirst := slices.BinarySearch(t.firsts, term)
	if isFirst {
		return b
	}
	return b - 1
}

// termBlock is a block with the terms [from, to).
type termBlock struct {
	data     []byte
	number   int
	from, to int
}

// entry returns term i of the dictionary, and its posting list.
func (b *termBlock) entry(i int) (term, list []byte) {
	starts, end := b.data[2*(i-b.from):], len(b.data)
	if i+1 < b.to {
		end = int(binary.LittleEndian.Uint16(starts[2:]))
	}

	entry := b.data[binary.LittleEndian.Uint16(starts):end:end]
	length, size := binary.Uvarint(entry)
	return entry[size:][:length:length], entry[size+int(length):]
}

// termReader is a dictionary in the store, as one request reads it.
type termReader struct {
	*storedTerms
	files    *shardFiles
	request  *BlockReader // nil until [View.ReadWith]
	position int          // in the request's shards
	current  termBlock    // the last that it has read
}

// A failed read may come in the middle of a scan, which then gets this entry until it ends. The term sorts after all
// others, and is longer than any prefix that the scan has matched.
var (
	unreadableTerm = bytes.Repeat([]byte{0xff}, 1024)
	unreadableList = []byte{0}
)

// len returns the number of terms. There are none after a failed read, which ends most scans.
func (t *termReader) len() int {
	if t.request != nil && t.request.blocks.Err() != nil {
		return 0
	}
	return t.count()
}

// read makes block b the current one, and reports whether it could.
func (t *termReader) read(b int) bool {
	if t.current.data != nil && t.current.number == b {
		return true
	}

	r := t.request.blocks
	switch isScan := t.current.data != nil && t.current.number+1 == b; {
	case !r.Want(t.file, b):
	case r.IsBulk():
		r.WantRange(t.file, b, b+bulkReadAhead)
	case isScan:
		r.WantRange(t.file, b, b+searchReadAhead)
	}

	data := r.Get(t.file, b)
	if data != nil {
		t.current = termBlock{data: data, number: b, from: int(t.starts[b]), to: int(t.starts[b+1])}
	}
	return data != nil
}

// blockAt returns the block that has term i.
func (t *termReader) blockAt(i int) int {
	if t.current.from <= i && i < t.current.to {
		return t.current.number
	}
	b, _ := slices.BinarySearch(t.starts, uint32(i)+1)
	return b - 1
}

func (t *termReader) term(i int) []byte {
	// A lookup that fails at the end of a block looks at the next term, which the root has.
	b := t.blockAt(i)
	if isRead := t.current.data != nil && t.current.number == b; !isRead && i == int(t.starts[b]) {
		return []byte(t.firsts[b])
	}

	if !t.read(b) {
		return unreadableTerm
	}
	term, _ := t.current.entry(i)
	return term
}

func (t *termReader) list(i int) []byte {
	if !t.read(t.blockAt(i)) {
		return unreadableList
	}
	_, list := t.current.entry(i)
	return list
}

// search is [termDict.search].
func (t *termReader) search(term string) int {
	t.expect(termRange{term, term})
	return t.searchAlone(term)
}

// searchAlone is like search, for a term that other shards are unlikely to be asked for.
func (t *termReader) searchAlone(term string) int {
	b := t.blockFor(term)
	if b < 0 {
		return 0
	}
	if !t.read(b) {
		return t.count()
	}

	block := &t.current
	return block.from + sort.Search(block.to-block.from, func(i int) bool {
		other, _ := block.entry(block.from + i)
		return string(other) >= term
	})
}

// termRange is the terms from one to another, both included.
type termRange struct{ from, to string }

// want adds the blocks of a range to the next batch, and reports whether any has yet to be read.
func (t *termReader) want(terms termRange) (isPending bool) {
	last := t.blockFor(terms.from)
	first := max(0, last)
	if terms.to != terms.from {
		last = t.blockFor(terms.to)
	}
	return t.request.blocks.WantRange(t.file, first, min(last+1, first+maxExpectedBlocks))
}

// expect announces that a range is about to be read. Searches ask one shard after another for the same terms, and a
// round trip for each would be slow. So once a second shard lacks a range, all later ones get it in the same batch. The
// first does not suffice, because many questions are settled by the first shard that has a word.
func (t *termReader) expect(terms termRange) {
	r := t.request
	if !t.want(terms) {
		return
	}

	if !r.missed[terms] {
		put(&r.missed, terms, true)
		return
	}
	r.wantTerms(terms, t.position+1)
}

// wantTerms adds a range of the shards from a position on to the next batch, as far as that has room.
func (r *BlockReader) wantTerms(terms termRange, from int) {
	for _, t := range r.shards[from:] {
		if r.blocks.IsFull() {
			return
		}
		t.want(terms)
	}
}

// expectWords announces that some words are about to be looked up in all segments.
func (v *View) expectWords(words []analysis.QueryTerm) {
	if v.reader == nil {
		return
	}

	for i := range words {
		for _, f := range words[i].Forms {
			v.reader.wantTerms(termRange{f.Term, f.Term}, 0)
		}
	}
}

// expectPrefix announces a scan of the terms with a prefix.
func (d *termDict) expectPrefix(prefix string) {
	if d.reader != nil {
		d.reader.expect(termRange{prefix, prefix + "\xff"})
	}
}
