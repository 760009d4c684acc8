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
//
// For a long list, declare it before the loop. Go copies a variable of the loop itself in each iteration, which takes
// longer than decoding a posting.
type postingReader struct {
	data  []byte
	chunk int64
	freq  uint32
}

func readPostings(list []byte) postingReader {
	_, size := binary.Uvarint(list)
	return postingReader{data: list[size:], chunk: -1}
}

func postingCount(list []byte) int {
	n, _ := binary.Uvarint(list)
	return int(n)
}

func (r *postingReader) next() bool {
	data := r.data
	if len(data) == 0 {
		return false
	}

	gap, at := int64(data[0]), 0
	for shift := 7; data[at] >= 0x80; shift += 7 {
		at++
		gap += (int64(data[at]) - 1) << (shift & 63)
	}

	// There is no branch on whether a frequency follows, because the CPU cannot predict it.
	more := uint32(gap & 1)
	at += int(more)
	extra := uint32(data[at]) & -more
	for shift := 7; data[at] >= 0x80; shift += 7 {
		at++
		extra += (uint32(data[at]) - 1) << (shift & 31)
	}

	r.data = data[at+1:]
	r.chunk += gap>>1 + 1
	r.freq = 1 + more + extra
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

// skipEvery is the usual number of postings between two skips. Skips therefore take up to half of a list's size.
const skipEvery = 16

// termCache caches what searches compute from long posting lists. Nothing in it is stored or
// precomputed, because few terms are ever queried.
type termCache struct {
	lists  boundedCache[listKey, *listIndex]
	merged boundedCache[string, wordList] // see [wordTerm.listOf]
	skips  sync.Map                       // index of a row term → []skip

	// Single letters are the most expensive prefixes, so the many longer ones must not evict them.
	initials, prefixes boundedCache[string, wordList]

	frequencies    sync.Map // listKey → []uint8, see [Segment.frequenciesOf]
	frequencyBytes atomic.Int64

	compoundsOnce, tablesOnce sync.Once
	compounds                 compoundIndex
	compoundMatches           boundedCache[compoundPart, compoundMatches]
	tables                    bitmap // chunks that contain a table
}

// cachedBytes returns the size of what searches have added to the dictionary's cache. The skips of rows are left out,
// because [Segment.measure] allows for them.
func (d *termDict) cachedBytes() int64 {
	if d.cache == nil {
		return 0
	}

	// The counter goes on when the arrays have reached their limit.
	frequencies := min(d.cache.frequencyBytes.Load(), int64(len(d.postings)))
	prefixes := d.cache.initials.size() + d.cache.prefixes.size()
	return frequencies + prefixes + d.cache.merged.size() + d.cache.lists.size() + d.cache.compoundMatches.size()
}

// mergedListsShare limits the merged lists of a segment to this fraction of its postings.
const mergedListsShare = 4

// A term is dense if one in denseShare chunks of a large segment has it. A few such terms are most of the postings
// that searches read.
const (
	denseShare     = 16
	minDenseChunks = 4096
)

// frequenciesOf returns how often a dense term occurs in each chunk, or nil. These arrays take at most as much
// memory as the segment's posting lists have there, so a segment that is read in place has none.
func (s *Segment) frequenciesOf(x *listIndex) []uint8 {
	d, n := &s.terms, s.Chunks()
	if n < minDenseChunks || postingCount(x.list)*denseShare < n {
		return nil
	}
	if known, ok := d.cache.frequencies.Load(x.key); ok {
		return known.([]uint8)
	}
	if d.cache.frequencyBytes.Add(int64(n)) > int64(len(d.postings)) {
		return nil
	}
	frequencies := make([]uint8, n)
	p := readPostings(x.list)
	for frequencies != nil && p.next() {
		if frequencies[p.chunk] = uint8(p.freq); p.freq > math.MaxUint8 {
			frequencies = nil
		}
	}
	d.cache.frequencies.Store(x.key, frequencies)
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

// buildSkips returns the skips of a list.
func buildSkips(list []byte) []skip {
	p := readPostings(list)
	skips := make([]skip, 0, postingCount(list)/skipEvery)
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

// frequency returns how often the list's term occurs in a chunk.
func (l *wordList) frequency(chunk uint32) uint32 {
	if l.dense != nil {
		return uint32(l.dense[chunk])
	}
	return frequencyIn(l.list, l.skips, chunk)
}

// seek returns a reader that is shortly before a chunk.
func (l *wordList) seek(chunk uint32) postingReader {
	p := readPostings(l.list)
	if n := skipsBefore(l.skips, chunk); n > 0 {
		p.data, p.chunk = l.list[l.skips[n-1].at:], int64(l.skips[n-1].chunk)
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
