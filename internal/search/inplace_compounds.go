package search

import (
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/blocks"
)

// A compound index needs all spellings of the documents that may have compounds. They are scattered over the
// dictionary, and a few short documents of uncertain language are in most shards. So a shard repeats those words in a
// file of their own. The first search builds the index from it, and all later ones share that.

// writeCompounds stores what the compound index of a segment in memory is built from.
func writeCompounds(w *blocks.Writer, s *Segment) wholeFile {
	var c compoundIndex
	if c.chunks, c.english = s.compoundingChunks(); c.chunks == nil {
		return wholeFile{}
	}
	c.findParts(&s.terms)

	var english []uint32
	for doc := range uint32(len(s.docs)) {
		if s.chunksOf(doc) > 0 && c.english.has(s.docStart[doc]) {
			english = append(english, doc)
		}
	}

	h := new(headWriter)
	h.ascending(english)
	h.ascending(c.parts)
	for _, at := range c.parts {
		h.text(string(s.terms.term(int(at))[1:]), "")
	}
	return writeWholeFile(w, h)
}

// noCompounds is the index of a segment without documents that may have compounds.
var noCompounds compoundIndex

// readCompounds is [Segment.compounds] for a segment that is read in place. Concurrent searches may each build it,
// because none may hold a lock while it waits for the store.
func (s *Segment) readCompounds() *compoundIndex {
	stored := s.files.compounds
	if stored.file == nil {
		return &noCompounds
	}
	if c := s.files.compoundIndex.Load(); c != nil {
		return c
	}

	request := s.terms.reader.request
	if stored.want(request.blocks) {
		request.wantCompounds(s.terms.reader.position + 1)
	}

	h := stored.read(request.blocks)
	if h == nil {
		return &noCompounds
	}

	s.files.compoundIndex.CompareAndSwap(nil, s.decodeCompounds(h))
	return s.files.compoundIndex.Load()
}

// wantCompounds adds some megabytes of those files to the next batch, for the shards from a position on.
func (r *BlockReader) wantCompounds(from int) {
	room := 4 << 20
	for _, t := range r.shards[from:] {
		if stored := t.files.compounds; room > 0 && stored.file != nil && t.files.compoundIndex.Load() == nil {
			stored.want(r.blocks)
			room -= stored.bytes
		}
	}
}

// decodeCompounds builds the index from what [writeCompounds] has stored.
func (s *Segment) decodeCompounds(h *headReader) *compoundIndex {
	c := &compoundIndex{chunks: s.chunksWithCompounds()}
	for _, doc := range h.ascending() {
		s.addChunksOf(&c.english, doc)
	}

	c.parts = h.ascending()
	c.words = make([]string, len(c.parts))
	for i := range c.words {
		c.words[i] = h.text("")
	}

	c.build(&s.terms)
	c.setLanguages(s.docs)
	return c
}

// expectCompounds announces the blocks that a search reads for some candidates of the index: those of their spellings,
// and those of their stems. A stem mostly is the beginning of its word, and so in the block where that would be.
func (f *compoundFinder) expectCompounds(candidates []uint32) {
	t := f.seg.terms.reader
	if t == nil {
		return
	}

	for _, at := range candidates {
		bare := analysis.StripAccents(f.index.words[at])
		if f.part.isIn(bare) || startsLaterPart(bare, f.part.base) {
			t.request.blocks.Want(t.file, t.blockAt(int(f.index.parts[at])))
			t.want(termRange{bare, bare})
		}
	}
}
