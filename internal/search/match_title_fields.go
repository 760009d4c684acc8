package search

import (
	"strings"

	"granary.dev/granary/internal/topk"
)

// leadingArticles are left out by those who type a well-known title, such as "The Hunger Games" or "Le Havre".
var leadingArticles = [...]string{"the ", "a ", "an ", "der ", "die ", "das ", "le ", "la ", "les ", "el ", "il "}

// lengthShare is so small that the length of a title only breaks ties in popularity.
const lengthShare = 1e-9

// findTitleStartsByFields is [exactMatcher.findTitleStarts] for a search with popularity or groups.
func (sc *scope) findTitleStartsByFields(typed *typedText, limit int, groupOf func(documentRef) uint64) []titleStart {
	top := topk.NewDistinct(limit, compareTitleStarts)
	offer := func(seg int, titles []sortedTitle, grade orderGrade) {
		s := &sc.view.segs[seg]
		for _, t := range titles {
			d := documentRef{seg, s.seg.byID[t.idRank()]}
			first, meta := s.seg.docStart[d.doc], &s.seg.docs[d.doc]
			if sc.isAllowed(seg, first) && typed.hasSignsIn(meta.title) {
				m := sc.weighTitleStart(d, orderMatch{grade, float64(len(typed.key)) / float64(t.keyBytes())})
				top.Add(titleStart{m, s.base + first, meta}, groupOf(d))
			}
		}
	}

	for _, key := range sc.titleKeys(typed.key) {
		for seg := range sc.view.segs {
			whole, continued := sc.view.segs[seg].seg.titlesStarting(key)
			offer(seg, whole, startsTitle)
			if typed.unfinished {
				offer(seg, continued, startsTitleWord)
			}
		}
	}
	return top.Sorted()
}

// titleKeys returns the beginnings of the titles that a typed key may stand for. No title has two of them.
func (sc *scope) titleKeys(typed string) []string {
	keys := []string{typed}
	if sc.popularity == nil {
		return keys
	}

	for _, article := range leadingArticles {
		if key := article + typed; !strings.HasPrefix(key, typed) {
			keys = append(keys, key)
		}
	}
	return keys
}

// weighTitleStart applies popularity to a match whose score is the typed share of its title. Whole titles come first.
// The others match equally well, whether or not a word ends where the typing has stopped.
func (sc *scope) weighTitleStart(d documentRef, m orderMatch) orderMatch {
	if sc.popularity == nil {
		return m
	}

	if m.score < 1 {
		m.grade = startsTitleWord
	}
	m.score = interpolate(sc.popularity.level(d), m.score, lengthShare)
	return m
}
