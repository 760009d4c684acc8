package search

import (
	"encoding/binary"
	"math"
	"sync"
	"sync/atomic"
)

// A posting list is: uvarint(number of postings), then for each posting
// uvarint(gap<<1 | more) and, when more is set, uvarint(frequency-2). gap is the
// distance to the chunk before, starting from -1, less one. Most words occur once
// in a chunk, so most postings take one byte.

// postingWriter writes one list of a known length.
type postingWriter struct {
	out  []byte
	last int64
}

func beginPostings(out []byte, count int) postingWriter {
	return postingWriter{out: binary.AppendUvarint(out, uint64(count)), last: -1}
}

func (w *postingWriter) add(chunk, frequency uint32) {
	gap := uint64(int64(chunk) - w.last - 1)
	w.last = int64(chunk)
	if frequency == 1 && gap < 1<<13 { // one byte or two, without a branch that the CPU cannot predict
		high := byte(gap >> 6)
		second := (high + 0x7f) >> 7
		w.out = append(w.out, byte(gap<<1)&0x7f|second<<7, high)[:len(w.out)+1+int(second)]
		return
	}
	if frequency == 1 {
		w.out = binary.AppendUvarint(w.out, gap<<1)
		return
	}
	w.out = binary.AppendUvarint(w.out, gap<<1|1)
	w.out = binary.AppendUvarint(w.out, uint64(frequency-2))
}

// postingReader reads a list that was written by a postingWriter or checked by
// validPostings.
type postingReader struct {
	data  []byte
	left  int
	chunk int64
	freq  uint32
}

func readPostings(list []byte) postingReader {
	n, size := binary.Uvarint(list)
	return postingReader{data: list[size:], left: int(n), chunk: -1}
}

func postingCount(list []byte) int {
	n, _ := binary.Uvarint(list)
	return int(n)
}

func (r *postingReader) next() bool {
	if r.left == 0 {
		return false
	}
	r.left--
	if d := r.data; len(d) > 1 &&
		d[0]|d[d[0]&1] < 0x80 { // the usual case, without a branch on whether a frequency follows
		more := d[0] & 1
		r.data, r.chunk, r.freq = d[1+more:], r.chunk+int64(d[0]>>1)+1, 1+uint32((d[1]+1)&-more)
		return true
	}
	v, size := binary.Uvarint(r.data)
	r.data = r.data[size:]
	r.chunk += int64(v>>1) + 1
	r.freq = 1
	if v&1 != 0 {
		f, size := binary.Uvarint(r.data)
		r.data = r.data[size:]
		r.freq = uint32(f) + 2
	}
	return true
}

// validPostings reports whether an untrusted list is well-formed, is not empty and refers only to
// chunks below n.
func validPostings(list []byte, n int) bool {
	count, size := binary.Uvarint(list)
	if size <= 0 || count == 0 || count > uint64(n) {
		return false
	}
	list = list[size:]
	chunk := int64(-1)
	for range count {
		v, size := binary.Uvarint(list)
		if size <= 0 || v>>1 >= uint64(n) {
			return false
		}
		list = list[size:]
		chunk += int64(v>>1) + 1
		if chunk >= int64(n) {
			return false
		}
		if v&1 != 0 {
			f, size := binary.Uvarint(list)
			if size <= 0 || f > 1<<30 {
				return false
			}
			list = list[size:]
		}
	}
	return len(list) == 0
}

// skipEvery is the number of postings between two skips. Skips therefore take at most half of a list's size.
const skipEvery = 16

// termCache caches what searches compute from long posting lists. Nothing in it is stored or
// precomputed, because few terms are ever queried.
type termCache struct {
	skips          sync.Map // index of a term → []skip
	frequencies    sync.Map // index of a term → []uint8, see [Segment.frequenciesOf]
	frequencyBytes atomic.Int64
	openings       sync.Map               // index of a term → []opening
	languageCounts sync.Map               // termLanguage → float64, see [Segment.countInLanguage]
	chunks         sync.Map               // language → bitmap
	merged         boundedCache[wordList] // see [wordTerm.listOf]

	compoundsOnce, tablesOnce sync.Once
	compounds                 compoundIndex
	tables                    bitmap // chunks that contain a table
}

// cachedBytes returns the size of what searches have added to the dictionary's cache. The skips are left out, because
// [Segment.measure] allows for them.
func (d *termDict) cachedBytes() int64 {
	if d.cache == nil {
		return 0
	}

	// The counter goes on when the arrays have reached their limit.
	return min(d.cache.frequencyBytes.Load(), int64(len(d.postings))) + d.cache.merged.size()
}

// mergedListsShare limits the merged lists of a segment to this fraction of its postings.
const mergedListsShare = 8

// boundedCache is a map that is emptied when it is full. It is safe for concurrent use.
type boundedCache[V any] struct {
	mu     sync.Mutex
	values map[string]V
	bytes  int
}

func (c *boundedCache[V]) get(key string) (V, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v, ok := c.values[key]
	return v, ok
}

func (c *boundedCache[V]) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.bytes)
}

func (c *boundedCache[V]) put(key string, v V, bytes, maxBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes += visibleListBytes + len(key)
	c.bytes += bytes
	if c.bytes > maxBytes {
		c.values, c.bytes = nil, bytes
	}
	put(&c.values, key, v)
}

// A term is dense if one in denseShare chunks of a large segment has it. A few such terms are most of the postings
// that searches read.
const (
	denseShare     = 16
	minDenseChunks = 4096
)

// frequenciesOf returns how often a dense term occurs in each chunk, or nil. These arrays take at most as much
// memory as the segment's posting lists.
func (s *Segment) frequenciesOf(term, count int) []uint8 {
	d, n := &s.terms, s.Chunks()
	if n < minDenseChunks || count*denseShare < n {
		return nil
	}
	if known, ok := d.cache.frequencies.Load(term); ok {
		return known.([]uint8)
	}
	if d.cache.frequencyBytes.Add(int64(n)) > int64(len(d.postings)) {
		return nil
	}
	frequencies := make([]uint8, n)
	for p := readPostings(d.list(term)); frequencies != nil && p.next(); {
		if frequencies[p.chunk] = uint8(p.freq); p.freq > math.MaxUint8 {
			frequencies = nil
		}
	}
	d.cache.frequencies.Store(term, frequencies)
	return frequencies
}

// skip is a position in a posting list where decoding can resume.
type skip struct {
	chunk uint32 // of the posting before it
	at    uint32 // in bytes
}

// skipsOf returns the skips of term i; none for a short list.
func (d *termDict) skipsOf(i int) []skip {
	list := d.list(i)
	if postingCount(list) < 4*skipEvery {
		return nil
	}
	if known, ok := d.cache.skips.Load(i); ok {
		return known.([]skip)
	}
	skips := buildSkips(list)
	d.cache.skips.Store(i, skips)
	return skips
}

// buildSkips returns the skips of a list. The result is never nil.
func buildSkips(list []byte) []skip {
	p := readPostings(list)
	skips := make([]skip, 0, p.left/skipEvery)
	for read := 1; p.next(); read++ {
		if read%skipEvery == 0 {
			skips = append(skips, skip{uint32(p.chunk), uint32(len(list) - len(p.data))})
		}
	}
	return skips
}

// skipsBefore counts the skips that precede a chunk. It gallops from the interpolated position, which is usually close,
// so that it reads few cache lines.
func skipsBefore(skips []skip, chunk uint32) int {
	if len(skips) == 0 || skips[len(skips)-1].chunk < chunk {
		return len(skips)
	}
	from := int(uint64(chunk) * uint64(len(skips)) / (uint64(skips[len(skips)-1].chunk) + 1))
	end := len(skips)
	for step := 1; from > 0 && skips[from-1].chunk >= chunk; step *= 2 {
		from, end = max(0, from-step), from-1
	}
	return gallop(from, end, func(i int) bool { return skips[i].chunk < chunk })
}

// frequency returns how often the list's term occurs in a chunk. d is the dictionary of its segment.
func (l *wordList) frequency(d *termDict, chunk uint32) uint32 {
	if l.dense != nil {
		return uint32(l.dense[chunk])
	}
	if l.skips == nil {
		l.skips = d.skipsOf(l.term)
	}
	return frequencyIn(l.list, l.skips, chunk)
}

// seek returns a reader that is shortly before a chunk. d is the dictionary of the list's segment.
func (l *wordList) seek(d *termDict, chunk uint32) postingReader {
	if l.skips == nil {
		l.skips = d.skipsOf(l.term)
	}
	p := readPostings(l.list)
	if n := skipsBefore(l.skips, chunk); n > 0 {
		p.data, p.chunk, p.left = l.list[l.skips[n-1].at:], int64(l.skips[n-1].chunk), p.left-n*skipEvery
	}
	return p
}

// frequencyIn returns how often the term of a list occurs in a chunk.
func frequencyIn(list []byte, skips []skip, chunk uint32) uint32 {
	data, at, now := readPostings(list).data, 0, int64(-1)
	if n := skipsBefore(skips, chunk); n > 0 {
		data, now = list[skips[n-1].at:], int64(skips[n-1].chunk)
	}
	for at < len(data) { // postingReader, inlined
		gap, frequency := uint64(data[at]), uint64(1)
		at++
		if gap >= 0x80 {
			v, size := binary.Uvarint(data[at-1:])
			gap, at = v, at+size-1
		}
		if gap&1 != 0 {
			f, size := binary.Uvarint(data[at:])
			frequency, at = f+2, at+size
		}
		now += int64(gap>>1) + 1
		if now == int64(chunk) {
			return uint32(frequency)
		} else if now > int64(chunk) {
			break
		}
	}
	return 0
}
