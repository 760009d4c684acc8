package search

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/shard"
)

// shardAnalyzer is the stored number of analyzerCurrent. Shards with another are rebuilt.
const shardAnalyzer = 4

// Format 4 stores forward shards, which package shard describes. They are written until an upgrade is finished, and
// read until a save has replaced each with a [Shard].

// ForwardBuilder analyses the documents of one forward shard, page by page. The zero value is ready to use.
type ForwardBuilder struct {
	builder  *builder
	pages    [][]shard.Document
	stemmers stemmerCache
}

// AddPage analyses the documents of the next page. Errors are those of [BuildSegment].
func (s *ForwardBuilder) AddPage(docs []SegmentDoc) error {
	if s.builder == nil {
		s.builder = newBuilder(docs)
	}
	b, page := s.builder, make([]shard.Document, len(docs))
	b.hits, b.vectors = b.hits[:0], vectorBuilder{}
	b.vectors.reserve(embeddingsOf(docs))
	first, starts := b.chunk, len(b.seg.docs)
	for i := range docs {
		if err := b.addDoc(&docs[i]); err != nil {
			return err
		}
	}
	chunks := b.shardChunks(first)
	for i := range docs {
		d, name := &b.seg.docs[starts+i], docs[i].Name
		page[i] = shard.Document{
			ID:        d.id,
			Attempt:   d.attempt,
			Name:      name,
			Title:     d.title,
			Outline:   d.outline,
			MediaType: d.mediaType,
			Language:  d.language,
			Created:   d.created,
			Chunks:    chunks[b.seg.docStart[starts+i]-first : b.seg.docStart[starts+i+1]-first],
		}
		for _, key := range appendNameKeys(nil, 0, name, s.stemmers.of(d.language)) {
			page[i].NameWords = append(page[i].NameWords, key>>docBits)
		}
	}
	s.pages = append(s.pages, page)
	return nil
}

// shardChunks returns the chunks from first on, with the builder's occurrences and vectors.
func (b *builder) shardChunks(first uint32) []shard.Chunk {
	chunks, postings := make([]shard.Chunk, b.chunk-first), make([]shard.Posting, len(b.hits))
	for i := range chunks {
		chunks[i].Length, chunks[i].Page = b.seg.lengths[int(first)+i], b.seg.page(first+uint32(i))
	}
	for i, h := range b.hits {
		c := &chunks[h.chunk-first]
		postings[i], c.Postings = shard.Posting{Term: h.term, Frequency: h.freq}, postings[i-len(c.Postings):i+1]
	}
	for _, set := range b.vectors.sets {
		for row, chunk := range set.chunks {
			v := shard.Vector{
				Space: uint8(set.space),
				Scale: set.scales[row],
				High:  asBytes(set.high.rows(row, row+1, nil)[:set.dims]),
			}
			if set.low != nil {
				v.Low = asBytes(set.low.rows(row, row+1, nil)[:set.dims])
			}
			chunks[chunk-first].Vectors = append(chunks[chunk-first].Vectors, v)
		}
	}
	return chunks
}

// Finish returns the head and the pages, of which there must be at least one.
func (s *ForwardBuilder) Finish() (*shard.Head, [][]shard.Document) {
	terms := s.builder.terms
	h := &shard.Head{
		Analyzer:  shardAnalyzer,
		Languages: s.builder.languages(),
		Terms:     make([]byte, 0, terms.Bytes()),
		Offsets:   make([]uint32, terms.Len()+1),
		Counts:    make([]uint32, terms.Len()),
	}
	ranks := make([]uint32, terms.Len())
	for rank, id := range terms.Sorted() {
		h.Terms = append(h.Terms, terms.Term(id)...)
		ranks[id], h.Offsets[rank+1] = uint32(rank), uint32(len(h.Terms))
	}
	var keys []uint64 // numbers sort faster than structs
	for _, d := range slices.Concat(s.pages...) {
		for _, c := range d.Chunks {
			keys = keys[:0]
			for _, p := range c.Postings {
				keys = append(keys, uint64(ranks[p.Term])<<32|uint64(p.Frequency))
			}
			slices.Sort(keys)
			for i, key := range keys {
				c.Postings[i] = shard.Posting{Term: uint32(key >> 32), Frequency: uint32(key)}
				h.Counts[key>>32]++
			}
		}
	}
	return h, s.pages
}

// ForwardReader turns forward shards into segments, one after another. The zero value is ready to use.
type ForwardReader struct {
	head     *shard.Head
	seg      *Segment
	nameKeys []uint64
	vectors  vectorBuilder
	stemmers stemmerCache
	traits   traitCache
	misfit   bool // a document does not fit the head

	// The descriptions of a shard take two allocations.
	descs        []storedDescription
	metadata     []byte
	metadataEnds []int

	inverter shard.Inverter
	postings []byte // buffer
	// compoundTerms are those of the documents that may be in a language with closed compounds.
	compoundTerms bitmap
}

// Begin starts a segment, with room for some documents and chunks. It takes ownership of the head. Errors wrap
// [ErrVersion] or [shard.ErrCorrupt].
func (r *ForwardReader) Begin(h *shard.Head, documents, chunks int) error {
	if h.Analyzer != shardAnalyzer {
		return fmt.Errorf("%w: analyzer %d", ErrVersion, h.Analyzer)
	}
	r.head, r.misfit, r.nameKeys, r.vectors = h, false, r.nameKeys[:0], vectorBuilder{omitCodes: true}
	r.descs, r.metadata, r.metadataEnds = make([]storedDescription, 0, documents), r.metadata[:0], r.metadataEnds[:0]
	r.seg = &Segment{
		docs:      make([]docMeta, 0, documents),
		docStart:  make([]uint32, 1, documents+1),
		lengths:   make([]uint16, 0, chunks),
		languages: h.Languages,
	}
	r.compoundTerms = newBitmap(len(h.Counts))
	return r.inverter.Reset(h)
}

// Add adds a document of the shard, with its current description. Documents may be left out.
func (r *ForwardReader) Add(d *shard.Document, now Description) {
	s, doc := r.seg, uint32(len(r.seg.docs))
	s.docs = append(s.docs, docMeta{
		id:        d.ID,
		attempt:   d.Attempt,
		title:     d.Title,
		created:   d.Created,
		docTraits: r.traits.of(docTraits{d.MediaType, d.Language, d.Outline}),
	})
	desc := storedDescription{version: now.Version, name: d.Name, date: filter.Nanos(now.Date)}
	if now.Name == d.Name {
		for _, word := range d.NameWords {
			r.nameKeys = append(r.nameKeys, word<<docBits|uint64(doc))
		}
	} else {
		desc.name = strings.Clone(now.Name)
		r.nameKeys = appendNameKeys(r.nameKeys, doc, now.Name, r.stemmers.of(d.Language))
	}
	r.descs, r.metadata = append(r.descs, desc), now.packMetadata(r.metadata)
	r.metadataEnds = append(r.metadataEnds, len(r.metadata))
	mayCompound := d.Language == "" || writesClosedCompounds(d.Language)
	for i := range d.Chunks {
		c, chunk := &d.Chunks[i], uint32(len(s.lengths))
		s.appendChunk(c.Length, c.Page)
		r.inverter.Add(chunk, c.Postings)
		for j := 0; mayCompound && j < len(c.Postings) && int(c.Postings[j].Term) < len(r.head.Counts); j++ {
			r.compoundTerms.set(c.Postings[j].Term)
		}
		for _, v := range c.Vectors {
			r.addVector(chunk, v)
		}
	}
	s.docStart = append(s.docStart, uint32(len(s.lengths)))
}

func (r *ForwardReader) addVector(chunk uint32, v shard.Vector) {
	space, dims := pipeline.Space(v.Space), len(v.High)
	if dims == 0 || dims > MaxDims {
		r.misfit = true
		return
	}
	set := findVectors(r.vectors.sets, space, dims)
	if set == nil {
		r.vectors.sets = append(r.vectors.sets, newVectorSet(space, dims, cap(r.seg.lengths)-int(chunk)))
		set = &r.vectors.sets[len(r.vectors.sets)-1]
	}
	high, low := set.grow(chunk, v.Scale)
	copy(high, asInt8(v.High))
	if v.Low != nil && low == nil {
		low = set.addLowPlane()
	}
	copy(low, asInt8(v.Low))
}

// Finish returns the segment, which has no vector codes until it is merged. The only error is [shard.ErrCorrupt].
func (r *ForwardReader) Finish() (_ *Segment, err error) {
	s := r.seg
	if s.terms, err = r.dictionary(); err != nil || r.misfit || !s.orderByID() {
		return nil, shard.ErrCorrupt
	}
	s.descs, s.browse = make(descriptions, len(r.descs)), new(browseIndex)
	metadata, start := filter.Packed(r.metadata), 0
	for i, end := range r.metadataEnds {
		r.descs[i].metadata, start = metadata[start:end], end
		s.descs[i].Store(&r.descs[i])
	}
	s.names, s.vectors = newNameIndex(slices.Clone(r.nameKeys)), r.vectors.finish(neverStop)
	s.countLanguages()
	s.measure()
	return s, nil
}

// dictionary encodes the posting lists. It reuses the memory of the head's terms.
func (r *ForwardReader) dictionary() (termDict, error) {
	h, postings := r.head, r.postings[:0]
	d := termDict{
		blob:    h.Terms[:0],
		offsets: make([]uint32, 1, len(h.Counts)+1),
		starts:  make([]uint32, 1, len(h.Counts)+1),
	}
	compoundTerms := newBitmap(len(h.Counts))
	err := r.inverter.Lists(func(term int, list []shard.Occurrence) {
		if r.compoundTerms.has(uint32(term)) {
			compoundTerms.set(uint32(d.len()))
		}
		w := beginPostings(postings, len(list))
		for _, o := range list {
			w.add(o.Chunk, o.Frequency)
		}
		postings, d.blob = w.out, append(d.blob, h.Term(term)...)
		d.offsets, d.starts = append(d.offsets, uint32(len(d.blob))), append(d.starts, uint32(len(postings)))
	})
	r.postings, d.postings = postings, slices.Clone(postings)
	d.buildSparseIndex()
	d.cache.compounds.among = compoundTerms
	return d, err
}
