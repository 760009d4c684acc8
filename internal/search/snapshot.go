package search

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"unsafe"

	"granary.dev/granary/internal/search/filter"
)

// The snapshot format is little-endian:
//
//	magic (8) · version (uint32) · length of the payload (uint64) · payload · CRC-32C of all before (uint32)
//
// The payload is the revision, followed by each segment with its dead documents. The stream is not
// encrypted: the caller that stores it encrypts it.
const (
	snapshotMagic   = "GRNINDEX"
	digestsVersion  = 4 // like 3, with the flag hasDigests, and differences in ascending lists
	snapshotVersion = 3 // version 2 is the same, with hasPages as its only flag
	legacyVersion   = 1 // like 2, with terms analysed by the rules of the first release
	snapshotHeader  = len(snapshotMagic) + 4 + 8
)

// Flags of a segment, and flags of a vector set, which share a word with its dimensions.
const (
	hasPages = 1
	hasNames = 2 // the name index follows the terms
	// hasSpellings marks the terms of the third analyzer, which only adds to those of the second.
	// So the second release can use such a snapshot. It ignores the flag, and drops it when it saves.
	hasSpellings = 4
	hasVariants  = 128 // likewise for the analyzer that followed the third; 8 is retired

	lacksLow   = 1 << 31
	hasCodes   = 1 << 30 // the codes follow the planes
	hasDigests = 1 << 29 // digests of its rows replace the high plane
)

// newChecksum returns a CRC-32C writer. The CPUs that we run on compute it in hardware.
func newChecksum() *crcWriter { return &crcWriter{table: crc32.MakeTable(crc32.Castagnoli)} }

type crcWriter struct {
	table *crc32.Table
	sum   uint32
}

func (c *crcWriter) Write(p []byte) (int, error) {
	c.sum = crc32.Update(c.sum, c.table, p)
	return len(p), nil
}

// Snapshot is a view that is ready to be written. Its descriptions are frozen, so its size is
// known in advance.
type Snapshot struct {
	view    View
	payload int64
	digests bool // see [Snapshot.OmitVectors]
}

// Snapshot freezes v for writing. It reads every document: call it outside the mailbox.
func (v *View) Snapshot() *Snapshot {
	s := &Snapshot{view: View{segs: slices.Clone(v.segs), revision: v.revision, analyzer: v.analyzer}}
	for i := range v.segs {
		still := *v.segs[i].seg
		still.descs = make(descriptions, len(still.docs))
		for d := range still.descs {
			still.descs[d].Store(v.segs[i].seg.descs[d].Load())
		}
		still.names = newNameIndex(still.nameKeys())
		s.view.segs[i].seg = &still
	}
	s.measure()
	return s
}

func (s *Snapshot) measure() {
	size := &encoder{dry: true, digests: s.digests}
	size.view(&s.view)
	s.payload = size.n
}

// Size is how many bytes WriteTo writes.
func (s *Snapshot) Size() int64 { return int64(snapshotHeader) + s.payload + crc32.Size }

// WriteTo writes a snapshot of v, see [Snapshot.WriteTo].
func (v *View) WriteTo(w io.Writer) (int64, error) { return v.Snapshot().WriteTo(w) }

// WriteTo returns the number of bytes written. Errors are those of w, or wrap [ErrUnreadable].
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	v := &s.view
	sum := newChecksum()
	buffered := bufio.NewWriterSize(w, 64<<10)
	e := &encoder{w: io.MultiWriter(buffered, sum), digests: s.digests}
	e.raw([]byte(snapshotMagic))
	switch {
	case v.analyzer == analyzerFirst:
		e.u32(legacyVersion)
	case s.digests:
		e.u32(digestsVersion)
	default:
		e.u32(snapshotVersion)
	}
	e.u64(uint64(s.payload))
	e.view(v)
	e.err = cmp.Or(e.err, v.Err())
	e.u32(sum.sum)
	if e.err == nil {
		e.err = buffered.Flush()
	}
	return e.n, e.err
}

// encoder writes values and remembers the first error. If dry is set, it only counts bytes.
type encoder struct {
	w        io.Writer
	n        int64
	err      error
	dry      bool
	legacy   bool // write the format of the first release
	analyzer analyzerVersion
	digests  bool // omit the vectors that are stored elsewhere
	scratch  [4096]byte
}

func (e *encoder) raw(p []byte) {
	e.n += int64(len(p))
	if e.dry || e.err != nil || len(p) == 0 {
		return
	}
	_, e.err = e.w.Write(p)
}

func (e *encoder) u8(x uint8) { e.raw(append(e.scratch[:0], x)) }

func (e *encoder) u32(x uint32) { e.raw(binary.LittleEndian.AppendUint32(e.scratch[:0], x)) }

func (e *encoder) u64(x uint64) { e.raw(binary.LittleEndian.AppendUint64(e.scratch[:0], x)) }

func (e *encoder) text(s string) {
	e.u32(uint32(len(s)))
	e.raw(append(e.scratch[:0], s...))
}

func (e *encoder) blob(p []byte) {
	e.u32(uint32(len(p)))
	e.raw(p)
}

func (e *encoder) u32s(x []uint32) {
	for len(x) > 0 {
		n := min(len(x), len(e.scratch)/4)
		for i, w := range x[:n] {
			binary.LittleEndian.PutUint32(e.scratch[4*i:], w)
		}
		e.raw(e.scratch[:4*n])
		x = x[n:]
	}
}

// ascending writes a sorted list; in version 4 its differences, which compress better.
func (e *encoder) ascending(x []uint32) {
	if e.digests && !e.dry {
		x = slices.Clone(x)
		for i := len(x) - 1; i > 0; i-- {
			x[i] -= x[i-1]
		}
	}
	e.u32s(x)
}

func (e *encoder) view(v *View) {
	e.legacy, e.analyzer = v.analyzer == analyzerFirst, v.analyzer
	e.u64(v.revision)
	e.u32(uint32(len(v.segs)))
	for i := range v.segs {
		e.segment(&v.segs[i])
	}
}

func (e *encoder) segment(v *segView) {
	s := v.seg
	e.u32(uint32(len(s.docs)))
	e.u32(uint32(len(s.lengths)))
	for i := range s.docs {
		e.doc(&s.docs[i], s.descs[i].Load())
		if v.deadDocs.has(uint32(i)) {
			e.u8(1)
		} else {
			e.u8(0)
		}
	}
	e.u32s(s.docStart[1:])
	e.u8(uint8(flagIf(s.pages != nil, hasPages) | flagIf(!e.legacy, hasNames) |
		flagIf(e.analyzer <= analyzerThird, hasSpellings) | flagIf(e.analyzer == analyzerCurrent, hasVariants)))
	e.u32s(s.pages)
	for _, n := range s.lengths {
		e.raw(binary.LittleEndian.AppendUint16(e.scratch[:0], n))
	}
	e.u32(uint32(len(s.languages)))
	for _, l := range s.languages {
		e.text(l)
	}
	e.u32(uint32(s.terms.len()))
	if n := s.terms.len(); n > 0 {
		e.ascending(s.terms.offsets[1:])
		e.ascending(s.terms.starts[1:])
	}
	e.blob(s.terms.blob)
	e.blob(s.terms.postings)
	if !e.legacy {
		e.names(s.names.all())
	}
	e.u32(uint32(len(s.vectors)))
	for i := range s.vectors {
		e.vectors(&s.vectors[i])
	}
}

func flagIf(set bool, flag uint32) uint32 {
	if set {
		return flag
	}
	return 0
}

func (e *encoder) names(keys []uint64) {
	e.u32(uint32(len(keys)))
	for _, k := range keys {
		e.u64(k)
	}
}

// doc writes a document without its date and the types of its metadata. The caller of Load restores them with Describe.
func (e *encoder) doc(d *docMeta, desc *storedDescription) {
	e.text(d.id)
	e.u64(uint64(desc.version))
	e.text(d.attempt)
	e.text(desc.name)
	e.text(d.title)
	e.text(d.mediaType)
	e.text(d.language)
	e.u64(uint64(d.created))
	metadata := desc.metadata.Unpack(make([]filter.Entry, 0, 8))
	if d.outline == "" || e.legacy {
		e.u32(uint32(len(metadata)))
	} else {
		e.u32(uint32(len(metadata)) + 1)
		e.text(outlineKey)
		e.text(d.outline)
	}
	for _, p := range metadata {
		e.text(p.Key)
		e.text(p.Value)
	}
}

func (e *encoder) vectors(v *vectorSet) {
	e.u8(uint8(v.space))
	low, coded := v.low != nil || e.legacy, v.codeBytes() > 0 && !e.legacy
	e.u32(uint32(v.dims) | flagIf(!low, lacksLow) | flagIf(coded, hasCodes) | flagIf(e.omits(v), hasDigests))
	e.u32(uint32(len(v.chunks)))
	e.ascending(v.chunks)
	for _, f := range v.scales {
		e.u32(math.Float32bits(f))
	}
	if e.omits(v) {
		e.rowDigests(v)
	} else {
		e.plane(v, v.high)
	}
	if low {
		e.plane(v, v.low)
	}
	if coded {
		e.codes(v)
	}
}

func (e *encoder) plane(v *vectorSet, p *plane) {
	if e.dry || e.err != nil {
		e.n += int64(len(v.chunks)) * int64(v.stride())
		return
	}
	var buf []int8
	v.blocks(p, 0, len(v.chunks), &buf, func(rows []int8) { e.raw(asBytes(rows)) })
}

// asBytes views int8 as the bytes they are.
func asBytes(x []int8) []byte {
	if len(x) == 0 {
		return nil
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(&x[0])), len(x))
}

// asString views bytes that never change as a string.
func asString(x []byte) string { return unsafe.String(unsafe.SliceData(x), len(x)) }

// asInt8 views bytes as int8.
func asInt8(x []byte) []int8 {
	if len(x) == 0 {
		return nil
	}
	return unsafe.Slice((*int8)(unsafe.Pointer(&x[0])), len(x))
}

func (e *encoder) codes(v *vectorSet) { e.blob(v.codes.Bytes()) }
