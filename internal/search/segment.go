package search

import (
	"cmp"
	"errors"
	"slices"
	"sort"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
)

// The limits of one segment.
const (
	MaxSegmentChunks = 1 << 24 // chunks; above the largest knowledge base we serve
	MaxDims          = 4096    // dimensions of a vector
)

// Errors of [BuildSegment] and [Segment.WithVectors].
var (
	ErrInvalidDocument = errors.New("search: invalid document")
	ErrInvalidVectors  = errors.New("search: invalid vectors")
)

// SegmentDoc is one version of a document, as input to [BuildSegment].
type SegmentDoc struct {
	ID        string // document id; replaces any live version with this id
	Version   int64
	Attempt   string // index attempt, repeated in each hit
	Name      string // display or file name
	Title     string
	MediaType string
	Language  string // ISO 639-1, "" when unknown
	Created   time.Time
	Date      time.Time // see [Description]
	Metadata  map[string]string
	Types     kb.ValueTypes    // types of the metadata values that are not text
	Chunks    []pipeline.Chunk // in order; a hit's ordinal is the position here
	// Embeddings is nil, or has one entry per chunk; an entry without vectors
	// stands for a chunk not embedded yet.
	Embeddings []pipeline.Embedding
	// RescoringVectors is nil, or has one vector of the rescoring model per chunk. An entry is nil for a
	// chunk that the model does not support.
	RescoringVectors [][]float32
}

// docMeta holds what filters and hits need of a document, besides its description.
type docMeta struct {
	id      string
	attempt string
	title   string
	created int64 // Unix nanoseconds, 0 when unknown
	*docTraits
}

// docTraits are the attributes that most small documents share. They are immutable.
type docTraits struct {
	mediaType string
	language  string
	outline   string // see [outlineOf]
}

// traitCache lets documents without an outline share their traits. The zero value is ready to use.
type traitCache struct{ known map[docTraits]*docTraits }

func (c *traitCache) of(t docTraits) *docTraits {
	shared := c.known[t]
	if shared == nil {
		if shared = new(t); t.outline == "" {
			put(&c.known, t, shared)
		}
	}
	return shared
}

// Segment is a part of an index: some documents, their postings and their vectors. It is
// immutable, except for the documents' descriptions. Any number of indexes and goroutines may
// share it.
type Segment struct {
	docs           []docMeta
	descs          descriptions // parallel to docs; mutable
	byID           []uint32     // indexes of docs, sorted by id
	docStart       []uint32     // chunks of document d are [docStart[d], docStart[d+1])
	pages          []uint32     // per chunk; nil when no chunk has a page
	lengths        []uint16     // per chunk, in terms
	total          uint64       // sum of lengths
	terms          termDict
	names          *nameIndex
	browse         *browseIndex
	vectors        []vectorSet    // ordered by space and dims, one each
	languages      []string       // of the chunks, sorted, "" included
	languageChunks map[string]int // chunk count by document language
	records        int            // documents that are records with fields
	fixedBytes     int64          // memory that cannot be spilled, measured at creation
	files          *shardFiles    // nil unless it is read in place
}

// Attempts yields the id and the attempt of each document.
func (s *Segment) Attempts(yield func(id, attempt string) bool) {
	(&View{segs: []segView{{seg: s}}}).Attempts(yield)
}

// Chunks returns the number of chunks in the segment.
func (s *Segment) Chunks() int { return len(s.lengths) }

// Vectors returns the number of vectors in the segment.
func (s *Segment) Vectors() int {
	n := 0
	for i := range s.vectors {
		n += len(s.vectors[i].chunks)
	}
	return n
}

// appendChunk adds the length and the page of a chunk to a segment that is being built.
func (s *Segment) appendChunk(length uint16, page uint32) {
	if page > 0 && s.pages == nil {
		s.pages = make([]uint32, len(s.lengths))
	}
	if s.pages != nil {
		s.pages = append(s.pages, page)
	}
	s.lengths, s.total = append(s.lengths, length), s.total+uint64(length)
}

// find returns the index of the document with that id.
func (s *Segment) find(id string) (uint32, bool) {
	i := sort.Search(len(s.byID), func(i int) bool { return s.docs[s.byID[i]].id >= id })
	if i < len(s.byID) && s.docs[s.byID[i]].id == id {
		return s.byID[i], true
	}
	return 0, false
}

// docOf returns the document that holds a chunk. This is the last document that starts at or
// before the chunk, since empty documents share their start with the next. The search begins at
// the interpolated position.
func (s *Segment) docOf(chunk uint32) uint32 {
	starts := s.docStart
	lo := int(uint64(chunk) * uint64(len(s.docs)) / uint64(len(s.lengths)))
	hi := lo + 1
	for step := 1; starts[lo] > chunk; step *= 4 {
		lo, hi = max(0, lo-step), lo
	}
	for step := 1; starts[hi] <= chunk; step *= 4 {
		lo, hi = hi, min(len(s.docs), hi+step)
	}
	for hi-lo > 1 {
		if mid := (lo + hi) / 2; starts[mid] <= chunk {
			lo = mid
		} else {
			hi = mid
		}
	}
	return uint32(lo)
}

// orderByID fills byID; it reports whether all ids differ.
func (s *Segment) orderByID() bool {
	s.byID = make([]uint32, len(s.docs))
	for i := range s.byID {
		s.byID[i] = uint32(i)
	}
	slices.SortFunc(s.byID, func(a, b uint32) int { return cmp.Compare(s.docs[a].id, s.docs[b].id) })
	for i := 1; i < len(s.byID); i++ {
		if s.docs[s.byID[i]].id == s.docs[s.byID[i-1]].id {
			return false
		}
	}
	return true
}

// bytes returns the approximate memory that the segment holds.
func (s *Segment) bytes() int64 {
	n := s.fixedBytes + s.browse.bytes() + s.terms.cachedBytes()
	for i := range s.vectors {
		n += int64(len(s.vectors[i].high.resident()) + len(s.vectors[i].low.resident()))
	}
	return n
}

// measure computes the size of a complete segment, excluding its planes.
func (s *Segment) measure() {
	n := int64(len(s.byID)+len(s.docStart)+len(s.pages)+len(s.terms.offsets)+len(s.terms.starts)) * 4
	n += int64(len(s.lengths))*2 + int64(len(s.names.all()))*8 + int64(len(s.terms.blob)+len(s.terms.postings))
	// skip lists, for a quarter of the postings
	n += int64(len(s.terms.sparseIndex))*8 + int64(len(s.terms.postings))*2/skipEvery
	n += s.compoundBytes() + s.files.directoryBytes()
	for i := range s.vectors {
		v := &s.vectors[i]
		n += v.codeBytes() + int64(len(v.chunks)+len(v.scales))*4
	}
	for i := range s.docs {
		d := &s.docs[i]
		desc := s.descs[i].Load()
		n += docOverhead + int64(len(d.id)+len(d.attempt)+len(desc.name)+len(d.title)+len(d.outline)+len(desc.metadata))
	}
	s.fixedBytes = n + segmentOverhead
}

// Sizes of the fixed parts on a 64-bit machine.
const (
	docOverhead     = 144
	segmentOverhead = 512
)
