package search

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/filter"
)

// maxShardSection bounds the memory that a wrong length can claim.
const maxShardSection = 1 << 30

// ReadShardHead reads what [Shard.EncodeHead] returned, to the end of r. The shard's vectors are zero until their
// pages are read. The caller vouches for the posting lists, as with [Options.Authentic]. Errors wrap [ErrCorrupt],
// [ErrVersion] or the reader's error.
func ReadShardHead(r io.Reader) (*Shard, error) {
	sections, err := readShardSections(r, shardHeadMark, 5)
	if err != nil {
		return nil, err
	}
	h, terms, postings, compounds := newHeadReader(sections[0], sections[1]), sections[2], sections[3], sections[4]

	seg := &Segment{browse: new(browseIndex)}
	s := &Shard{part: segView{seg: seg}}
	if s.ShardLabel, err = h.label(); err != nil {
		return nil, err
	}
	s.pageEnds = h.ascending()

	s.models = h.documents(seg)
	h.chunks(seg)
	seg.terms = h.dictionary(terms, postings, compounds)
	h.vectorSets(seg)

	h.require(len(h.numbers) == 0 && isSortedUpTo(s.pageEnds, len(seg.docs)))
	if h.failed {
		return nil, fmt.Errorf("%w: the parts of a shard's head do not fit together", ErrCorrupt)
	}

	seg.countLanguages()
	seg.measure()
	return s, nil
}

// ReadPage reads what [Shard.EncodePage] returned, to the end of r. Errors wrap [ErrCorrupt] or the reader's error.
func (s *Shard) ReadPage(page int, r io.Reader) error {
	sets := s.part.seg.vectors
	for i := range sets {
		set := &sets[i]
		from, to := s.pageRows(set, page)
		if from == to {
			continue
		}

		var hasLow [1]byte
		if err := readShardBytes(r, hasLow[:]); err != nil {
			return err
		}
		if err := readShardBytes(r, asBytes(set.high.rows(from, to, nil))); err != nil {
			return err
		}
		if hasLow[0] == 0 {
			continue
		}

		if set.low == nil {
			set.low = zeroPlane(set)
		}
		if err := readShardBytes(r, asBytes(set.low.rows(from, to, nil))); err != nil {
			return err
		}
	}
	return expectEnd(r)
}

func zeroPlane(set *vectorSet) *plane {
	return newPlane(set.stride(), make([]int8, len(set.chunks)*set.stride()))
}

// readShardSections reads a value that consists of a mark and n sections, to the end of r.
func readShardSections(r io.Reader, wantedMark byte, n int) ([][]byte, error) {
	var mark [1]byte
	if err := readShardBytes(r, mark[:]); err != nil {
		return nil, err
	}
	if mark[0] != wantedMark {
		return nil, fmt.Errorf("%w: shard of form %d", ErrVersion, mark[0])
	}

	sections := make([][]byte, n)
	for i := range sections {
		if err := readShardSection(r, &sections[i]); err != nil {
			return nil, err
		}
	}
	return sections, expectEnd(r)
}

// cutSection splits off the first section of data that the caller vouches for.
func cutSection(data []byte) (section, rest []byte) {
	end := 4 + int(binary.LittleEndian.Uint32(data))
	return data[4:end], data[end:]
}

func readShardSection(r io.Reader, section *[]byte) error {
	var length [4]byte
	if err := readShardBytes(r, length[:]); err != nil {
		return err
	}

	n := binary.LittleEndian.Uint32(length[:])
	if n > maxShardSection {
		return fmt.Errorf("%w: a section of a shard has %d bytes", ErrCorrupt, n)
	}
	*section = make([]byte, n)
	return readShardBytes(r, *section)
}

func readShardBytes(r io.Reader, p []byte) error {
	_, err := io.ReadFull(r, p)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: a shard is truncated", ErrCorrupt)
	}
	return err
}

// expectEnd reads to the end of a value, where a store finishes its integrity checks.
func expectEnd(r io.Reader) error {
	switch _, err := io.ReadFull(r, make([]byte, 1)); {
	case err == nil:
		return fmt.Errorf("%w: a shard has bytes left over", ErrCorrupt)
	case errors.Is(err, io.EOF):
		return nil
	default:
		return err
	}
}

// headReader reads what a [headWriter] wrote. After a failure, everything reads as zero or empty.
type headReader struct {
	numbers []byte
	texts   string
	failed  bool
}

// newHeadReader takes ownership of both sections.
func newHeadReader(numbers, texts []byte) *headReader {
	return &headReader{numbers: numbers, texts: asString(texts)}
}

func (h *headReader) label() (ShardLabel, error) {
	if analyzer := h.number(); analyzer != shardAnalyzer {
		return ShardLabel{}, fmt.Errorf("%w: analyzer %d", ErrVersion, analyzer)
	}
	return ShardLabel{Owner: h.text(""), Generation: h.text(""), Revision: int64(h.number())}, nil
}

func (h *headReader) require(ok bool) {
	if !ok {
		*h = headReader{failed: true}
	}
}

func (h *headReader) number() uint64 {
	n, size := binary.Uvarint(h.numbers)
	if size <= 0 {
		h.require(false)
		return 0
	}
	h.numbers = h.numbers[size:]
	return n
}

// count reads a number of elements that take at least a byte each.
func (h *headReader) count() int { return h.atMost(h.number(), len(h.numbers)) }

func (h *headReader) atMost(n uint64, limit int) int {
	if limit < 0 || n > uint64(limit) {
		h.require(false)
		return 0
	}
	return int(n)
}

func (h *headReader) text(likely string) string {
	n := h.number()
	if n == 0 {
		return likely
	}

	size := h.atMost(n-1, len(h.texts))
	text := h.texts[:size]
	h.texts = h.texts[size:]
	return text
}

// ascending reads a list, which is sorted unless it overflows. Most numbers of a head are read here.
func (h *headReader) ascending() []uint32 {
	list := make([]uint32, h.count())
	data, at, sum := h.numbers, 0, uint32(0)
	for i := range list {
		if at < len(data) && data[at] < 0x80 {
			sum += uint32(data[at])
			at++
		} else if n, size := binary.Uvarint(data[at:]); size > 0 {
			sum += uint32(n)
			at += size
		} else {
			h.require(false)
			return nil
		}
		list[i] = sum
	}
	h.numbers = data[at:]
	return list
}

func isSortedUpTo(list []uint32, limit int) bool {
	return len(list) == 0 || slices.IsSorted(list) && int(list[len(list)-1]) <= limit
}

// documents fills in the documents of a segment, and returns their models.
func (h *headReader) documents(s *Segment) (models []string) {
	n := h.count()
	models = make([]string, n)
	descs := make([]storedDescription, n)
	s.docs = make([]docMeta, n)
	s.descs = make(descriptions, n)

	var cache traitCache
	previous, model := &docMeta{docTraits: new(docTraits)}, ""
	for i := range n {
		d, desc := &s.docs[i], &descs[i]
		d.id = h.text("")
		d.attempt = h.text("")
		models[i] = h.text(model)
		desc.name = h.text(d.id)
		d.title = h.text(desc.name)

		traits := docTraits{
			mediaType: h.text(previous.mediaType),
			language:  h.text(previous.language),
			outline:   h.text(""),
		}
		d.docTraits = previous.docTraits
		if traits != *d.docTraits {
			d.docTraits = cache.of(traits)
		}

		desc.metadata = filter.Packed(h.text(""))
		d.created = int64(h.number()) ^ previous.created
		desc.version = int64(h.number())
		desc.date = int64(h.number())
		s.descs[i].Store(desc)
		previous, model = d, models[i]
	}

	s.byID = make([]uint32, n)
	for i := range s.byID {
		s.byID[i] = uint32(h.atMost(h.number(), n-1))
	}

	keys, last := make([]uint64, h.count()), uint64(0)
	for i := range keys {
		last += h.number()
		keys[i] = last
		h.require(int(last&(1<<docBits-1)) < n)
	}
	s.names = &nameIndex{keys: keys}
	return models
}

func (h *headReader) chunks(s *Segment) {
	s.docStart = h.ascending()
	h.require(len(s.docStart) == len(s.docs)+1)
	if h.failed {
		return
	}

	chunks := h.atMost(uint64(s.docStart[len(s.docs)]), len(h.numbers))
	h.require(validOffsets(s.docStart, chunks))
	s.lengths = make([]uint16, 0, chunks)
	for range chunks {
		s.appendChunk(uint16(h.number()), uint32(h.number()))
	}
	h.languages(s)
}

func (h *headReader) languages(s *Segment) {
	for range h.count() {
		s.languages = append(s.languages, h.text(""))
	}
}

func (h *headReader) dictionary(terms, postings, compounds []byte) termDict {
	d := termDict{offsets: h.ascending(), starts: h.ascending(), blob: terms, postings: postings}
	h.require(len(d.offsets) == len(d.starts))
	h.require(validOffsets(d.offsets, len(terms)) && validOffsets(d.starts, len(postings)))
	if h.failed {
		return termDict{}
	}
	d.buildSparseIndex()

	among := newBitmap(d.len())
	for i := range min(len(among), len(compounds)/8) {
		among[i] = binary.LittleEndian.Uint64(compounds[8*i:])
	}
	d.cache.compounds.among = among
	return d
}

func (h *headReader) vectorSets(s *Segment) {
	for range h.count() {
		set := vectorSet{space: pipeline.Space(h.number()), dims: h.atMost(h.number(), MaxDims), chunks: h.ascending()}
		h.require(set.dims > 0 && len(set.chunks) > 0 && isSortedUpTo(set.chunks, s.Chunks()-1))
		if h.failed {
			return
		}

		set.scales = make([]float32, len(set.chunks))
		for i := range set.scales {
			set.scales[i] = math.Float32frombits(uint32(h.number()))
		}
		set.maxScale = slices.Max(set.scales)
		set.oneEach = isIdentity(set.chunks)
		set.high = zeroPlane(&set)
		s.vectors = append(s.vectors, set)
	}
}
