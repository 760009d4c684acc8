package search

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/blocks"
)

// The root of a shard is [shardRootMark] and four sections, each after its length as a little-endian uint32:
//
//	numbers  varints, in the order of [Shard.writeRest]
//	texts    the strings that the numbers give the lengths of
//	lengths  a little-endian uint16 for each chunk
//	scales   a little-endian float32 for each vector
//
// It has the documents as a head does, and the directories of the shard's files. Every first search reads all roots, so
// nothing that most chunks have is a varint.
const shardRootMark = 3

// ShardInfo is what the store knows of a shard without opening it.
type ShardInfo struct {
	Name        string // never used for another root
	First, Last int64  // its documents are in this range of some order, in which stored shards do not overlap
}

// WriteBlocks stores the files of a shard that is in memory, and returns its root. Errors are those of w and ctx.
func (s *Shard) WriteBlocks(ctx context.Context, w *blocks.Writer) (root []byte, err error) {
	seg := s.part.seg

	vectors := slices.Clone(seg.vectors)
	for i := range vectors {
		vectors[i].stored = writeVectors(w, &vectors[i], stopperOf(ctx))
	}

	root = s.writeRest(w, vectors)
	return root, cmp.Or(ctx.Err(), w.Flush())
}

// stopperOf returns the stop function of work that takes turns with that of other tenants.
func stopperOf(ctx context.Context) func() bool {
	return func() bool { return fair.Checkpoint(ctx) != nil }
}

// writeRest stores the files of a shard besides those of its vectors, and returns its root.
func (s *Shard) writeRest(to *blocks.Writer, vectors []vectorSet) (root []byte) {
	seg := s.part.seg
	w := new(headWriter)
	w.label(s.ShardLabel)
	w.documents(seg, s.models, withoutOutlines)
	lengths := w.rootChunks(seg)

	terms := writeTerms(to, &seg.terms)
	w.file(terms.file)
	w.count(terms.termBytes)
	w.count(terms.postingBytes)
	w.ascending(terms.starts)
	for _, first := range terms.firsts {
		w.text(first, "")
	}

	for _, f := range [...]wholeFile{writeCompounds(to, seg), writeOutlines(to, seg)} {
		w.file(f.file)
		w.count(f.bytes)
	}

	var scales []byte
	w.count(len(vectors))
	for i := range vectors {
		w.storedVectors(&vectors[i])
		for _, scale := range vectors[i].scales {
			scales = binary.LittleEndian.AppendUint32(scales, math.Float32bits(scale))
		}
	}
	return appendSections([]byte{shardRootMark}, w.numbers, w.texts, lengths, scales)
}

// rootChunks writes the chunks, and returns the section of their lengths.
func (w *headWriter) rootChunks(s *Segment) (lengths []byte) {
	w.ascending(s.docStart)
	w.count(len(s.pages))
	for _, page := range s.pages {
		w.number(uint64(page))
	}
	w.languages(s)

	for _, length := range s.lengths {
		lengths = binary.LittleEndian.AppendUint16(lengths, length)
	}
	return lengths
}

// file writes a reference to a file, which may be nil.
func (w *headWriter) file(f *blocks.File) {
	if f == nil {
		w.count(0)
		return
	}
	w.count(f.Len() + 1)
	w.number(f.ID())
}

func (w *headWriter) storedVectors(set *vectorSet) {
	w.number(uint64(set.space))
	w.count(set.dims)

	// Usually row n belongs to chunk n, and the number of rows says it all.
	if isIdentity(set.chunks) {
		w.count(len(set.chunks))
	} else {
		w.count(0)
		w.ascending(set.chunks)
	}

	for _, files := range [...][]rowFile{set.stored.pages, set.stored.groups} {
		w.count(len(files))
		for _, f := range files {
			w.count(f.to - f.from)
			w.file(f.file)
		}
	}
}

// ReadShardRoot reads what [Shard.WriteBlocks] returned, to the end of r. The shard reads its blocks from an origin, and
// the caller vouches for them. Errors are those of [ReadShardHead].
func ReadShardRoot(r io.Reader, info ShardInfo, from blocks.Origin) (*Shard, error) {
	sections, err := readShardSections(r, shardRootMark, 4)
	if err != nil {
		return nil, err
	}

	files := &shardFiles{ShardInfo: info, set: blocks.NewSet(from)}
	seg := &Segment{browse: new(browseIndex), files: files}
	s := &Shard{part: segView{seg: seg}}

	h := &rootReader{headReader: newHeadReader(sections[0], sections[1]), scales: sections[3], set: files.set}
	if s.ShardLabel, err = h.label(); err != nil {
		return nil, err
	}
	s.models = h.documents(seg)
	h.rootChunks(seg, sections[2])

	files.terms = h.terms()
	files.compounds = h.wholeFile()
	files.outlines = h.wholeFile()
	for range h.count() {
		seg.vectors = append(seg.vectors, h.vectorSet(seg.Chunks()))
	}

	if h.require(len(h.numbers) == 0 && len(h.scales) == 0); h.failed {
		return nil, fmt.Errorf("%w: the parts of a shard's root do not fit together", ErrCorrupt)
	}

	seg.terms = termDict{reader: &termReader{storedTerms: &files.terms, files: files}}
	seg.countLanguages()
	seg.measure()
	return s, nil
}

// rootReader reads what only a root has.
type rootReader struct {
	*headReader
	scales []byte
	set    *blocks.Set
}

// maxFileBlocks bounds the memory that a wrong number can claim.
const maxFileBlocks = 1 << 20

func (h *rootReader) rootChunks(s *Segment, lengths []byte) {
	chunks := len(lengths) / 2
	s.docStart = h.ascending()
	h.require(len(s.docStart) == len(s.docs)+1 && validOffsets(s.docStart, chunks))

	for range h.count() {
		s.pages = append(s.pages, uint32(h.number()))
	}
	h.require(s.pages == nil || len(s.pages) == chunks)
	h.languages(s)

	s.lengths = make([]uint16, chunks)
	for i := range s.lengths {
		s.lengths[i] = binary.LittleEndian.Uint16(lengths[2*i:])
		s.total += uint64(s.lengths[i])
	}
}

func (h *rootReader) file() *blocks.File {
	n := h.atMost(h.number(), maxFileBlocks)
	if n == 0 {
		return nil
	}
	return h.set.AddFile(h.number(), n-1)
}

func (h *rootReader) wholeFile() wholeFile {
	return wholeFile{file: h.file(), bytes: h.atMost(h.number(), maxShardSection)}
}

func (h *rootReader) terms() (t storedTerms) {
	t.file = h.file()
	t.termBytes = h.atMost(h.number(), math.MaxInt32)
	t.postingBytes = h.atMost(h.number(), math.MaxInt32)
	t.starts = h.ascending()

	if h.require(t.file != nil && len(t.starts) == t.file.Len()+1 && slices.IsSorted(t.starts)); h.failed {
		return t
	}
	t.firsts = make([]string, t.file.Len())
	for i := range t.firsts {
		t.firsts[i] = h.text("")
	}
	return t
}

func (h *rootReader) vectorSet(chunks int) vectorSet {
	set := vectorSet{space: pipeline.Space(h.number()), dims: h.atMost(h.number(), MaxDims)}
	set.chunks = make([]uint32, h.atMost(h.number(), chunks))
	for i := range set.chunks {
		set.chunks[i] = uint32(i)
	}

	if set.oneEach = len(set.chunks) > 0; !set.oneEach {
		set.chunks = h.ascending()
		h.require(isSortedUpTo(set.chunks, chunks-1))
	}
	rows := len(set.chunks)

	set.stored = &storedVectors{stride: set.stride(), pages: h.rowFiles(rows), groups: h.rowFiles(rows)}
	h.require(set.dims > 0 && set.stored.pages != nil && len(h.scales) >= 4*rows)
	if h.failed {
		return set
	}

	set.scales = make([]float32, rows)
	for i := range set.scales {
		scale := math.Float32frombits(binary.LittleEndian.Uint32(h.scales[4*i:]))
		if set.scales[i] = scale; scale > set.maxScale {
			set.maxScale = scale
		}
	}
	h.scales = h.scales[4*rows:]

	set.readWith(nil)
	return set
}

// rowFiles reads pages or groups. If there are any, they have all rows.
func (h *rootReader) rowFiles(rows int) (files []rowFile) {
	from := 0
	for range h.count() {
		f := rowFile{from: from, to: from + h.atMost(h.number(), rows-from), file: h.file()}
		h.require(f.from < f.to && f.file != nil)
		files, from = append(files, f), f.to
	}

	h.require(files == nil || from == rows)
	return files
}
