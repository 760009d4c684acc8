package search

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strings"

	"granary.dev/granary/internal/topk"
)

// Somebody who types the beginning of a title wants that title, even if it begins with the most frequent words.
// Their postings cannot find it, so a segment sorts its titles.

// sortedTitle is a document in the order of the titles' keys, which take too much memory to keep. It packs the
// length of the key and the rank of the document's id, so that a lower one is a better match.
type sortedTitle uint64

func (t sortedTitle) keyBytes() int  { return int(t >> 32) }
func (t sortedTitle) idRank() uint32 { return uint32(t) }

func (s *Segment) sortedTitles() []sortedTitle {
	return s.browse.typing.titles.get(func() ([]sortedTitle, int64) {
		keyed := make([]keyedTitle, 0, len(s.byID))
		for rank, doc := range s.byID {
			if key := suggestionKey(s.docs[doc].title); key != "" && s.chunksOf(doc) > 0 {
				keyed = append(keyed, newKeyedTitle(key, rank))
			}
		}
		slices.SortFunc(keyed, keyedTitle.compare)

		titles := make([]sortedTitle, len(keyed))
		for i, t := range keyed {
			titles[i] = sortedTitle(len(t.key))<<32 | sortedTitle(t.idRank)
		}
		return titles, 8 * int64(cap(titles))
	})
}

// keyedTitle is a title while it is being sorted.
type keyedTitle struct {
	head   uint64 // the first bytes of key, which decide most comparisons without a cache miss
	key    string
	idRank int
}

func newKeyedTitle(key string, idRank int) keyedTitle {
	var head [8]byte
	copy(head[:], key)
	return keyedTitle{binary.BigEndian.Uint64(head[:]), key, idRank}
}

func (t keyedTitle) compare(o keyedTitle) int {
	if t.head != o.head {
		return cmp.Compare(t.head, o.head)
	}
	return strings.Compare(t.key, o.key)
}

// titlesStarting returns the titles that start with the words of a key, and those in which its last word goes on.
func (s *Segment) titlesStarting(key string) (whole, continued []sortedTitle) {
	titles := s.sortedTitles()
	isBefore := func(bound string) func(int) bool {
		return func(i int) bool { return suggestionKey(s.docs[s.byID[titles[i].idRank()]].title) < bound }
	}

	// A space sorts before "!", and that before all letters and digits.
	from := sort.Search(len(titles), func(i int) bool { return !isBefore(key)(i) })
	middle := gallop(from, len(titles), isBefore(key+"!"))
	return titles[from:middle], titles[middle:gallop(middle, len(titles), isBefore(key+"\xff"))]
}

// titleStart is a document whose title starts with the query.
type titleStart struct {
	orderMatch
	chunk uint32
	meta  *docMeta
}

// compareTitleStarts puts the better match first.
func compareTitleStarts(a, b titleStart) int {
	if order := b.compare(a.orderMatch); order != 0 {
		return order
	}
	return strings.Compare(a.meta.id, b.meta.id)
}

// findTitleStarts returns the first chunks of the best allowed documents whose titles start with the query: those
// with its last word before those with a longer one, and then the shortest.
func (x *exactMatcher) findTitleStarts(limit int) []titleStart {
	typed := newTypedText(x.query.Text, true)
	if typed.key == "" {
		return nil
	}
	if x.ranksByFields() {
		return x.findTitleStartsByFields(&typed, limit, x.groups.of)
	}

	top := topk.New(limit, compareTitleStarts)
	offer := func(seg int, titles []sortedTitle, grade orderGrade) {
		s := &x.view.segs[seg]
		for _, t := range x.shortestTitles(seg, titles, &typed, limit) {
			doc := s.seg.byID[t.idRank()]
			m := orderMatch{grade, float64(len(typed.key)) / float64(t.keyBytes())}
			top.Add(titleStart{m, s.base + s.seg.docStart[doc], &s.seg.docs[doc]})
		}
	}

	for seg := range x.view.segs {
		whole, continued := x.view.segs[seg].seg.titlesStarting(typed.key)
		offer(seg, whole, startsTitle)
		if typed.unfinished {
			offer(seg, continued, startsTitleWord)
		}
	}
	return top.Sorted()
}

// shortestTitles returns the best allowed ones of some titles of a segment. Most cost one comparison of numbers.
func (x *exactMatcher) shortestTitles(seg int, titles []sortedTitle, typed *typedText, limit int) []sortedTitle {
	s, top := x.view.segs[seg].seg, topk.New(limit, cmp.Compare[sortedTitle])
	for _, t := range titles {
		if worst := top.Bound(); worst != nil && t > *worst {
			continue
		}
		if doc := s.byID[t.idRank()]; x.isAllowed(seg, s.docStart[doc]) && typed.hasSignsIn(s.docs[doc].title) {
			top.Add(t)
		}
	}
	return top.Sorted()
}

// matchTitleStarts returns the titles that start with a query which is being typed, as keyword candidates. If
// enough is set, no other chunk can become a hit.
func (x *exactMatcher) matchTitleStarts() (words []scoredChunk, enough bool) {
	q := x.query
	if !q.AsYouType {
		return nil, false
	}

	limit, isBoosted := q.TopN, q.Boost != nil || q.Decay != nil
	if isBoosted {
		limit = q.Candidates
	}
	for _, t := range x.findTitleStarts(limit) {
		if score := x.keywords.words.score(t.chunk); score > 0 {
			words = append(words, scoredChunk{chunk: t.chunk, score: score})
			put(&x.titleStarts, t.chunk, t.orderMatch)
		}
	}
	return words, q.Mode == ModeKeyword && !isBoosted && len(words) == limit
}
