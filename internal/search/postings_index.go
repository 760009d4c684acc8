package search

import (
	"encoding/binary"
	"sync"

	"granary.dev/granary/internal/search/analysis"
)

// minCachedPostings is the length from which reading a posting list costs more than caching what follows from it.
const minCachedPostings = 64

// listKey identifies a posting list of a segment's dictionary, or a part of it.
type listKey struct {
	term      int
	languages analysis.Languages // of the part; 0: the whole list
}

// listIndex describes a long posting list, so that searches need not decode it for each language and each reader. It
// is built on first use, and depends only on the segment.
type listIndex struct {
	key       listKey
	list      []byte
	skips     []skip
	members   sparseBitmap
	languages analysis.Languages // of its chunks; only for a whole list

	openingsOnce sync.Once
	openings     []opening // see [Segment.cachedOpenings]
}

// postingsAt returns the posting list of term i.
func (s *Segment) postingsAt(i int) wordList {
	list := s.terms.list(i)
	if postingCount(list) < minCachedPostings {
		return wordList{list: list}
	}
	return s.indexedList(listKey{term: i}, func() *listIndex { return s.newListIndex(list) })
}

// indexedList returns a list with its index. It calls build unless the index is cached. The cache takes at
// most as much memory as the segment's posting lists.
func (s *Segment) indexedList(key listKey, build func() *listIndex) wordList {
	cache := &s.terms.cache.lists
	x, ok := cache.get(key)
	if !ok {
		x = build()
		x.key = key
		cache.put(key, x, x.bytes(), s.terms.postingBytes())
	}
	return wordList{list: x.list, skips: x.skips, index: x}
}

func (s *Segment) newListIndex(list []byte) *listIndex {
	count := postingCount(list)
	x := &listIndex{
		list:    list,
		skips:   make([]skip, 0, count/skipEvery),
		members: newSparseBitmap(min(count, s.Chunks()/64+1)),
	}

	p := readPostings(list)
	for read := 1; p.next(); read++ {
		x.members.append(uint32(p.chunk))
		if read%skipEvery == 0 {
			x.skips = append(x.skips, skip{uint32(p.chunk), uint32(len(list) - len(p.data))})
		}
	}
	x.members.shrink()

	x.languages = s.chunkLanguages().ofAll(&x.members)
	return x
}

// partIn returns the postings of some chunks. Between most skips, it keeps all postings or none, and decodes nothing.
func (x *listIndex) partIn(chunks bitmap) *listIndex {
	kept, dropped := x.members.split(chunks)
	part := &listIndex{members: kept}
	part.members.shrink()

	count := kept.countRange(0, 0, MaxSegmentChunks)
	w := beginPostings(make([]byte, 0, min(len(x.list), 4*count)+binary.MaxVarintLen32), count)

	// Each round reads the postings after the chunk previous, up to a skip.
	from, previous := uint32(len(x.list)-len(readPostings(x.list).data)), int64(-1)
	for i := 0; i <= len(x.skips) && len(kept.at) > 0; i++ {
		end := skip{chunk: MaxSegmentChunks, at: uint32(len(x.list))}
		if i < len(x.skips) {
			end = x.skips[i]
		}
		p := postingReader{data: x.list[from:end.at], chunk: previous}
		first := uint32(previous + 1)
		from, previous = end.at, int64(end.chunk)

		if kept.advance(first, end.chunk+1) == 0 {
			continue
		}
		if w.last >= 0 {
			part.skips = append(part.skips, skip{uint32(w.last), uint32(len(w.out))})
		}

		if hasSameGaps := w.last == p.chunk && dropped.advance(first, end.chunk+1) == 0; hasSameGaps {
			w.out, w.last = append(w.out, p.data...), previous
			continue
		}
		for p.next() {
			if chunks.has(uint32(p.chunk)) {
				w.add(uint32(p.chunk), p.freq)
			}
		}
	}

	part.list, part.skips = shrinkToFit(w.out), shrinkToFit(part.skips)
	return part
}

func (x *listIndex) bytes() int {
	const fixed = 256 // with a few openings

	n := fixed + 8*len(x.skips) + 12*len(x.members.at)
	if x.key.languages != 0 {
		n += cap(x.list)
	}
	return n
}

// memberSet returns the chunks of a list. Unless it has an index, they are valid until buffer is used again.
func (l *wordList) memberSet(buffer *sparseBitmap) *sparseBitmap {
	if l.index != nil {
		return &l.index.members
	}

	buffer.at, buffer.words = buffer.at[:0], buffer.words[:0]
	p := readPostings(l.list)
	for p.next() {
		buffer.append(uint32(p.chunk))
	}
	return buffer
}
