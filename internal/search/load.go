package search

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/codes"
	"granary.dev/granary/internal/search/filter"
)

// Errors of [Load]. A snapshot that cannot be loaded costs a rebuild from the
// journal's chunks, never data.
var (
	// ErrCorrupt reports bytes that are not a complete, valid snapshot.
	ErrCorrupt = errors.New("search: corrupt snapshot")
	// ErrVersion reports a snapshot format that this version cannot read.
	ErrVersion = errors.New("search: snapshot of an unknown version")
)

// Load reads a snapshot written by [View.WriteTo] and returns an index at its revision. Errors
// wrap [ErrCorrupt], [ErrVersion] or the reader's error. Memory grows only with the bytes actually
// read, and with the vectors that they omit.
func Load(r io.Reader, opt Options) (*Index, error) {
	d := newDecoder(r)
	v := &View{shared: new(viewShared)}
	d.reserved.memory, d.authentic = opt.Memory, opt.Authentic
	err := d.run(v)
	if err == nil {
		err = d.omitted.fill(v, opt.Vectors)
	}
	d.reserved.release()
	if err != nil {
		return nil, err
	}
	opt.Vectors = nil // the index outlives its source
	return newIndex(v, opt), nil
}

// decoder reads values and remembers the first error; after it, everything reads
// as zero and lengths as 0, so loops end.
type decoder struct {
	r    *bufio.Reader
	sum  *crcWriter
	left uint64 // bytes of the payload not read yet
	err  error

	reserved    reservation
	omitted     omittedPlanes
	authentic   bool
	digests     bool            // the snapshot is of digestsVersion
	analyzer    analyzerVersion // the oldest of the segments read so far
	scratch     [256]byte
	unsummed    []byte    // short reads that sum has not seen yet
	last        docTraits // of the previous document
	traits      traitCache
	packed, key []byte // buffers for metadata
}

// readSize is how many bytes are read at a time. Reads of this size bypass the buffer.
const readSize = 64 << 10

func newDecoder(r io.Reader) *decoder {
	return &decoder{r: bufio.NewReaderSize(r, readSize/16), sum: newChecksum(), left: uint64(snapshotHeader)}
}

func (d *decoder) run(v *View) error {
	magic := string(d.take(len(snapshotMagic)))
	version := d.u32()
	d.digests = version == digestsVersion
	d.left = d.u64()
	switch {
	case d.err != nil:
		return d.err
	case magic != snapshotMagic:
		return fmt.Errorf("%w: not a snapshot", ErrCorrupt)
	case version < legacyVersion || version > digestsVersion:
		return fmt.Errorf("%w: %d", ErrVersion, version)
	}
	v.revision = d.u64()
	chunks := 0
	for range d.u32() {
		s := d.segment()
		if d.err != nil {
			return d.err
		}
		chunks += s.seg.Chunks()
		if chunks > math.MaxInt32 {
			return fmt.Errorf("%w: too many chunks", ErrCorrupt)
		}
		s.seg.measure()
		d.reserved.add(s.seg.fixedBytes)
		v.segs = append(v.segs, s)
	}
	if v.analyzer = d.analyzer; version == legacyVersion {
		v.analyzer = analyzerFirst
	}
	if d.err == nil && d.left != 0 {
		d.fail("bytes left over")
	}
	d.flushSum()
	sum := d.sum.sum
	d.left = 4
	if got := d.u32(); d.err == nil && got != sum {
		d.fail("wrong checksum")
	}
	if d.err == nil && !d.authentic && !uniqueLive(v.segs) {
		d.fail("a document is live twice")
	}
	return d.err
}

func (d *decoder) fail(why string) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: %s", ErrCorrupt, why)
	}
}

// take reads n bytes into a new slice, which grows only as bytes arrive.
func (d *decoder) take(n int) []byte {
	if d.err == nil && (n < 0 || uint64(n) > d.left) {
		d.fail("a length beyond the end")
	}
	if d.err != nil || n == 0 {
		return nil
	}
	first := 8 << 20
	if d.authentic {
		first = n
	}
	out := make([]byte, min(n, first))
	for at := 0; d.fill(out[at:]); {
		if at = len(out); at == n {
			return out
		}
		more := make([]byte, min(n, 4*len(out)))
		copy(more, out)
		out = more
	}
	return nil
}

// fill reads len(p) bytes and reports whether it succeeded.
func (d *decoder) fill(p []byte) bool {
	if uint64(len(p)) > d.left {
		d.fail("truncated")
	}
	if d.err != nil {
		return false
	}
	switch err := d.read(p); {
	case err == nil:
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		d.fail("truncated")
	default:
		d.err = fmt.Errorf("search: read snapshot: %w", err)
	}
	d.left -= uint64(len(p))
	return d.err == nil
}

// read fills p, and checksums each piece while it is in the CPU cache.
func (d *decoder) read(p []byte) error {
	for len(p) > 0 {
		n, err := d.r.Read(p[:min(len(p), readSize)])
		if n <= len(d.scratch) && len(d.unsummed) < 8*len(d.scratch) {
			d.unsummed = append(d.unsummed, p[:n]...)
		} else {
			d.flushSum()
			_, _ = d.sum.Write(p[:n]) // never fails
		}
		if p = p[n:]; err != nil && len(p) > 0 {
			return err
		}
	}
	return nil
}

func (d *decoder) flushSum() {
	_, _ = d.sum.Write(d.unsummed) // never fails
	d.unsummed = d.unsummed[:0]
}

// number reads n ≤ 8 bytes as a little-endian number.
func (d *decoder) number(n int) uint64 {
	clear(d.scratch[:8])
	if !d.fill(d.scratch[:n]) {
		return 0
	}
	return binary.LittleEndian.Uint64(d.scratch[:])
}

func (d *decoder) u8() uint8 { return uint8(d.number(1)) }

func (d *decoder) u32() uint32 { return uint32(d.number(4)) }

func (d *decoder) u64() uint64 { return d.number(8) }

func (d *decoder) text() string { return string(d.textBytes()) }

// textLike is text, and shares the memory of like if that is equal.
func (d *decoder) textLike(like string) string {
	if b := d.textBytes(); string(b) != like {
		return string(b)
	}
	return like
}

// textBytes reads a text that is valid until the next read.
func (d *decoder) textBytes() []byte {
	n := int(d.u32())
	if n < 0 || n > len(d.scratch) {
		return d.take(n)
	}
	if !d.fill(d.scratch[:n]) {
		return nil
	}
	return d.scratch[:n]
}

func (d *decoder) blob() []byte { return d.take(int(d.u32())) }

// u32s reads n numbers and returns them after prefix.
func (d *decoder) u32s(n int, prefix ...uint32) []uint32 {
	raw := d.take(4 * n)
	if d.err != nil {
		return nil
	}
	out := make([]uint32, len(prefix)+n)
	copy(out, prefix)
	for i := range n {
		out[len(prefix)+i] = binary.LittleEndian.Uint32(raw[4*i:])
	}
	return out
}

// ascending is like u32s, for what [encoder.ascending] wrote. prefix is empty or 0.
func (d *decoder) ascending(n int, prefix ...uint32) []uint32 {
	x := d.u32s(n, prefix...)
	for i := 1; i < len(x) && d.digests; i++ {
		x[i] += x[i-1]
	}
	return x
}

// validOffsets reports whether x is sorted, begins with 0 and ends with last.
func validOffsets(x []uint32, last int) bool {
	return len(x) > 0 && x[0] == 0 && slices.IsSorted(x) && x[len(x)-1] == uint32(last)
}

func (d *decoder) segment() segView {
	docs, chunks := int(d.u32()), int(d.u32())
	if docs > MaxSegmentChunks || chunks > MaxSegmentChunks {
		d.fail("a segment is too large")
	}
	s := &Segment{docs: make([]docMeta, 0, min(uint64(docs), d.left, 1<<16))}
	v := segView{seg: s}
	var desc []*storedDescription
	for i := 0; i < docs && d.err == nil; i++ {
		doc, about := d.doc()
		s.docs, desc = append(s.docs, doc), append(desc, about)
		if d.u8() != 0 {
			v.deadCount++
			for len(v.deadDocs) <= i>>6 {
				v.deadDocs = append(v.deadDocs, 0)
			}
			v.deadDocs.set(uint32(i))
		}
	}
	s.docs, s.descs, s.browse = shrinkToFit(s.docs), newDescriptions(desc), new(browseIndex)
	s.docStart = d.u32s(docs, 0)
	if d.err == nil && (!validOffsets(s.docStart, chunks) || !s.orderByID()) {
		d.fail("the documents of a segment do not fit together")
	}
	if d.err == nil {
		s.countLanguages()
	}
	flags := d.u8()
	if flags&hasSpellings == 0 {
		d.analyzer = analyzerSecond
	}
	if flags&hasPages != 0 {
		s.pages = d.u32s(chunks)
	}
	raw := d.take(2 * chunks)
	s.lengths = make([]uint16, len(raw)/2)
	for i := range s.lengths {
		s.lengths[i] = binary.LittleEndian.Uint16(raw[2*i:])
		s.total += uint64(s.lengths[i])
	}
	for i := d.u32(); i > 0 && d.err == nil; i-- {
		s.languages = append(s.languages, d.text())
	}
	s.terms = d.terms(chunks)
	if flags&hasVariants == 0 && d.err == nil && s.hasVariants() {
		d.analyzer = max(d.analyzer, analyzerThird)
	}
	s.names = d.names(s, flags&hasNames != 0)
	for i := d.u32(); i > 0 && d.err == nil; i-- {
		s.vectors = append(s.vectors, d.vectors(chunks))
	}
	d.checkVectors(s.vectors)
	if d.err == nil && v.deadCount > 0 {
		v.deadDocs = cloneBitmap(v.deadDocs, len(s.docs))
		v.markDeadChunks()
	}
	return v
}

// hasVariants reports whether the current analyzer gives the segment other terms than the third one did.
func (s *Segment) hasVariants() bool {
	for i := range s.descs {
		if name := s.descs[i].Load().name; !analysis.IsASCII(name) && analysis.HasVariants([]byte(name)) {
			return true
		}
	}
	return analysis.HasVariants(s.terms.blob)
}

// names reads the index of document names, or builds it if it is not stored.
func (d *decoder) names(s *Segment, stored bool) *nameIndex {
	if !stored && d.err == nil {
		return newNameIndex(s.nameKeys())
	}
	raw := d.take(8 * int(d.u32()))
	keys := make([]uint64, len(raw)/8)
	for i := range keys {
		if keys[i] = binary.LittleEndian.Uint64(raw[8*i:]); int(keys[i]&(1<<docBits-1)) >= len(s.docs) {
			d.fail("the name of a document that is not there")
		}
	}
	return newNameIndex(keys)
}

// markDeadChunks derives the dead chunks of a segment that is being loaded from its dead documents.
func (v *segView) markDeadChunks() {
	v.deadChunks, v.dead = newBitmap(v.seg.Chunks()), 0
	for i := range v.seg.docs {
		if v.deadDocs.has(uint32(i)) {
			from, to := v.seg.docStart[i], v.seg.docStart[i+1]
			v.deadChunks.setRange(from, to)
			v.dead += int(to - from)
		}
	}
}

func (d *decoder) doc() (docMeta, *storedDescription) {
	m, desc := docMeta{id: d.text()}, &storedDescription{version: int64(d.u64())}
	m.attempt, desc.name = d.text(), d.textLike(m.id)
	m.title = d.textLike(desc.name)
	d.last = docTraits{mediaType: d.textLike(d.last.mediaType), language: d.textLike(d.last.language)}
	m.created, d.packed = int64(d.u64()), d.packed[:0]
	for i := d.u32(); i > 0 && d.err == nil; i-- {
		key := d.textBytes()
		if string(key) == outlineKey {
			d.last.outline = d.text()
			continue
		}
		if len(d.packed) > 0 && string(d.key) >= string(key) {
			d.fail("metadata out of order")
		}
		d.key = append(d.key[:0], key...)
		d.packed = filter.AppendPacked(d.packed, d.key, d.textBytes(), 0)
	}
	m.docTraits, desc.metadata = d.traits.of(d.last), filter.Packed(d.packed)
	if m.id == "" {
		d.fail("a document without an id")
	}
	return m, desc
}

func (d *decoder) terms(chunks int) termDict {
	n := int(d.u32())
	t := termDict{offsets: d.ascending(n, 0), starts: d.ascending(n, 0), blob: d.blob(), postings: d.blob()}
	if d.err != nil {
		return termDict{}
	}
	if !validOffsets(t.offsets, len(t.blob)) || !validOffsets(t.starts, len(t.postings)) {
		d.fail("the terms of a segment do not fit together")
		return termDict{}
	}
	for i := 0; i < n && !d.authentic; i++ {
		if i > 0 && string(t.term(i-1)) >= string(t.term(i)) || !validPostings(t.list(i), chunks) {
			d.fail("a term is out of order or its postings are broken")
			return termDict{}
		}
	}
	t.buildSparseIndex()
	return t
}

func (d *decoder) vectors(chunks int) vectorSet {
	space, shape := d.u8(), d.u32()
	v := vectorSet{space: pipeline.Space(space), dims: int(shape &^ (lacksLow | hasCodes | hasDigests))}
	n := int(d.u32())
	if v.dims < 1 || v.dims > MaxDims || n < 1 || shape&hasDigests != 0 && !d.digests {
		d.fail("a vector set of a wrong size")
		return v
	}
	v.chunks = d.ascending(n)
	v.scales, v.oneEach = make([]float32, 0, len(v.chunks)), isIdentity(v.chunks)
	for _, bits := range d.u32s(n) {
		scale := math.Float32frombits(bits)
		if math.IsNaN(float64(scale)) || scale < 0 || scale > math.MaxFloat32 {
			d.fail("a scale that is not a number")
		}
		v.scales = append(v.scales, scale)
		v.maxScale = max(v.maxScale, scale)
	}
	if shape&hasDigests != 0 {
		v.high = d.omittedPlane(len(v.chunks), v.stride())
	} else {
		v.high = d.plane(len(v.chunks), v.stride())
	}
	if shape&lacksLow == 0 {
		v.low = d.plane(len(v.chunks), v.stride())
	}
	if d.err == nil && (!slices.IsSorted(v.chunks) || int(v.chunks[n-1]) >= chunks) {
		d.fail("vectors of chunks that are not there")
	}
	switch {
	case d.err != nil:
	case shape&hasCodes != 0:
		d.codes(&v)
	case shape&hasDigests == 0:
		v.buildCodes(neverStop)
	}
	return v
}

// plane reads rows into memory, or into a file if they do not fit.
func (d *decoder) plane(rows, stride int) *plane {
	w := planeWriter{stride: stride, file: d.reserved.reservePlane(rows, stride)}
	if w.file == nil {
		return newPlane(stride, asInt8(d.take(rows*stride)))
	}
	block := make([]byte, planeBlock*stride)
	for ; rows > 0 && d.fill(block[:min(rows, planeBlock)*stride]); rows -= planeBlock {
		w.write(asInt8(block[:min(rows, planeBlock)*stride]))
	}
	return w.finish()
}

// checkVectors verifies the order that findVectors and merges rely on.
func (d *decoder) checkVectors(sets []vectorSet) {
	for i := 1; i < len(sets) && d.err == nil; i++ {
		a, b := &sets[i-1], &sets[i]
		if a.space > b.space || a.space == b.space && a.dims >= b.dims {
			d.fail("vector sets out of order")
		}
	}
}

func (d *decoder) codes(v *vectorSet) {
	data := d.blob()
	if len(data) == 0 {
		return
	}
	var err error
	if v.codes, err = codes.Open(data, len(v.chunks), v.stride()); err != nil {
		d.fail("codes that do not fit their vectors")
	}
}
