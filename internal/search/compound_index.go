package search

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"sync/atomic"

	"granary.dev/granary/internal/search/analysis"
)

// compoundIndex finds the long words of a segment by any four bytes that they contain.
type compoundIndex struct {
	chunks  bitmap   // of the documents that may contain compounds; nil: there are none
	english bitmap   // those of them with an English function word
	among   bitmap   // includes the terms of the others; nil: unknown
	starts  []uint32 // bucket b is terms[starts[b]:starts[b+1]]
	terms   []uint32 // indexes of parts

	parts    []uint32        // the spellings of those documents, in order
	words    []string        // those spellings, only if the dictionary is not in memory
	partKeys []uint64        // the [prefixKey] of each
	stems    []atomic.Uint64 // a language and its term for each, see [compoundFinder.termOf]

	// languageOf has an index of [compoundLanguages] for each of those documents. Unlike their metadata, it stays in the
	// CPU's cache.
	languageOf []uint8
}

// compounds returns the segment's compound index, which is built on first use.
func (s *Segment) compounds() *compoundIndex {
	if s.files != nil {
		return s.readCompounds()
	}

	c := s.terms.cache
	c.compoundsOnce.Do(func() {
		if c.compounds.chunks, c.compounds.english = s.compoundingChunks(); c.compounds.chunks != nil {
			c.compounds.findParts(&s.terms)
			c.compounds.build(&s.terms)
			c.compounds.setLanguages(s.docs)
		}
	})
	return &c.compounds
}

// compoundingChunks returns the chunks of the documents in a language with closed compounds, or too short for
// language detection. english has those of the short documents with an English function word. Empty sets are nil.
func (s *Segment) compoundingChunks() (chunks, english bitmap) {
	chunks = s.chunksWithCompounds()
	if s.languageChunks[""] > 0 {
		for _, o := range s.union(formsOf("the", "and", "are", "with", "you", "this", "that", "to", "a"), nil) {
			if chunks.has(o.chunk) && !english.has(o.chunk) && s.docs[s.docOf(o.chunk)].language == "" {
				s.addChunksOf(&english, s.docOf(o.chunk))
			}
		}
	}
	return chunks, english
}

// chunksWithCompounds is the first result of [Segment.compoundingChunks].
func (s *Segment) chunksWithCompounds() (chunks bitmap) {
	for i := range s.docs {
		if mayHaveCompounds(s.docs[i].language) {
			s.addChunksOf(&chunks, uint32(i))
		}
	}
	return chunks
}

// addChunksOf adds the chunks of a document to a set, which it makes if needed.
func (s *Segment) addChunksOf(to *bitmap, doc uint32) {
	if *to == nil {
		*to = newBitmap(s.Chunks())
	}
	to.setRange(s.docStart[doc], s.docStart[doc+1])
}

func (c *compoundIndex) setLanguages(docs []docMeta) {
	c.languageOf = make([]uint8, len(docs))
	for i := range docs {
		c.languageOf[i] = uint8(max(0, slices.Index(compoundLanguages[:], docs[i].language)))
	}
}

// findParts finds the spellings of the documents that may contain compounds.
func (c *compoundIndex) findParts(d *termDict) {
	knowsTerms := c.among != nil && c.english == nil
	for i := range d.withPrefix(string(analysis.MarkSpelling)) {
		if (!knowsTerms || c.among.has(uint32(i))) && c.occursIn(d.list(i)) {
			c.parts = append(c.parts, uint32(i))
		}
	}
}

// word returns the spelling of a part. It copies nothing, because a dictionary is immutable.
func (c *compoundIndex) word(d *termDict, part int) string {
	if c.words != nil {
		return c.words[part]
	}
	return asString(d.residentTerm(int(c.parts[part]))[1:])
}

// build sorts the parts into buckets with a counting sort.
func (c *compoundIndex) build(d *termDict) {
	var terms []uint32
	var words []string
	size := 0
	c.partKeys = make([]uint64, len(c.parts))
	for part := range c.parts {
		word := c.word(d, part)
		if c.partKeys[part] = prefixKey(word); len(word) >= minPartLetters+minOtherLetters {
			terms = append(terms, uint32(part))
			words = append(words, analysis.StripAccents(word))
			size += len(word)
		}
	}

	c.stems = make([]atomic.Uint64, len(c.parts))
	c.starts = make([]uint32, 1<<bits.Len(uint(size/16))+1)
	for _, word := range words {
		for at := 0; at+4 <= len(word); at++ {
			c.starts[c.bucket(word[at:])+1]++
		}
	}
	for b := 1; b < len(c.starts); b++ {
		c.starts[b] += c.starts[b-1]
	}

	next := slices.Clone(c.starts)
	c.terms = make([]uint32, c.starts[len(c.starts)-1])
	for i, word := range words {
		for at := 0; at+4 <= len(word); at++ {
			b := c.bucket(word[at:])
			c.terms[next[b]] = terms[i]
			next[b]++
		}
	}
}

func (c *compoundIndex) bucket(text string) uint64 {
	return uint64(binary.LittleEndian.Uint32([]byte(text[:4]))*0x9E3779B1) * uint64(len(c.starts)-1) >> 32
}

// candidates returns parts that may contain text, in order and perhaps repeated. They are in the buckets of its
// first and last four bytes: comparing those costs less than reading the scattered terms of one.
func (c *compoundIndex) candidates(text string) (terms []uint32) {
	if len(text) < 4 || len(c.terms) == 0 {
		return nil
	}
	first, last := c.bucket(text), c.bucket(text[len(text)-4:])
	a, b := c.terms[c.starts[first]:c.starts[first+1]], c.terms[c.starts[last]:c.starts[last+1]]
	if first == last {
		return a
	}
	if len(b) < len(a) {
		a, b = b, a
	}
	for _, term := range a {
		if b = b[gallop(0, len(b), func(i int) bool { return b[i] < term }):]; len(b) > 0 && b[0] == term {
			terms = append(terms, term)
		}
	}
	return terms
}

// occursIn reports whether a posting list has a chunk that may contain compounds.
func (c *compoundIndex) occursIn(list []byte) bool {
	p := readPostings(list)
	for p.next() {
		if c.chunks.has(uint32(p.chunk)) {
			return true
		}
	}
	return false
}

// compoundBytes estimates the size of the compound index, whether or not it is built.
func (s *Segment) compoundBytes() int64 {
	if s.files != nil {
		return 5 * int64(s.files.compounds.bytes)
	}

	share := 0
	for language, chunks := range s.languageChunks {
		if mayHaveCompounds(language) {
			share += chunks
		}
	}
	d := &s.terms
	if share == 0 || d.len() == 0 {
		return 0
	}
	spellings := d.offsets[d.search(string(analysis.MarkSpelling+1))] - d.offsets[d.search(string(analysis.MarkSpelling))]
	return 5 * int64(spellings) * int64(share) / int64(s.Chunks())
}
