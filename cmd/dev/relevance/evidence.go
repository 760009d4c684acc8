package main

import (
	"cmp"
	"math"
	"slices"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// ranks is how many results count.
const ranks = 10

// evidence answers a question. It is a whole document, or a page or a passage of one.
type evidence struct {
	document string
	page     int // from 1
	passage  string
	grade    float64 // the higher, the better; 0 counts as 1
}

func (e evidence) isWholeDocument() bool { return e.page == 0 && e.passage == "" }

func (e evidence) gain() float64 { return cmp.Or(e.grade, 1) }

// isIn reports whether a hit in the evidence's document has the evidence. A hit has a passage if either
// contains the middle of the other, so that it does not matter which of them is longer.
func (e evidence) isIn(h *granaryv1.Hit) bool {
	switch {
	case e.isWholeDocument():
		return true
	case e.page > 0:
		return int(h.GetPage()) == e.page
	}
	return containsMiddle(h.GetText(), e.passage) || containsMiddle(e.passage, h.GetText())
}

// containsMiddle reports whether text has the middle words of part, ignoring white space.
func containsMiddle(text, part string) bool {
	const around = 4 // words on each side

	words := strings.Fields(part)
	middle := words[max(0, len(words)/2-around):min(len(words), len(words)/2+around)]
	return strings.Contains(withoutSpace(text), strings.Join(middle, ""))
}

// verdict is the quality of the results of one question, or the mean over several.
type verdict struct {
	ndcg  float64 // normalised discounted cumulative gain: 1 if the best evidence comes first
	found float64 // 1 if any evidence is among the results
	first float64 // 1 if the first result has evidence
}

// judge rates the first ten results. These are chunks if the set judges passages, and otherwise documents,
// in the order of their best chunks. Each piece of evidence counts once, for the first result that has it.
func (s *set) judge(q question, hits []*granaryv1.Hit) verdict {
	if !s.judgesPassages() {
		hits = firstOfEachDocument(hits)
	}

	var gains []float64
	left := slices.Clone(q.evidence)
	for _, h := range hits[:min(ranks, len(hits))] {
		gain := 0.0
		at := slices.IndexFunc(left, func(e evidence) bool { return e.document == s.documentOf(h) && e.isIn(h) })
		if at >= 0 {
			gain = left[at].gain()
			left = slices.Delete(left, at, at+1)
		}
		gains = append(gains, gain)
	}
	if len(left) == len(q.evidence) {
		return verdict{}
	}

	var ideal []float64
	for _, e := range q.evidence {
		ideal = append(ideal, e.gain())
	}
	slices.Sort(ideal)
	slices.Reverse(ideal)

	v := verdict{ndcg: discountedGain(gains) / discountedGain(ideal), found: 1}
	if gains[0] > 0 {
		v.first = 1
	}
	return v
}

func firstOfEachDocument(hits []*granaryv1.Hit) (out []*granaryv1.Hit) {
	seen := make(map[string]bool)
	for _, h := range hits {
		if len(out) < ranks && !seen[h.GetDocument()] {
			seen[h.GetDocument()] = true
			out = append(out, h)
		}
	}
	return out
}

func discountedGain(gains []float64) (sum float64) {
	for i, gain := range gains[:min(ranks, len(gains))] {
		sum += gain / math.Log2(float64(i+2))
	}
	return sum
}

func meanVerdict(verdicts []verdict) (mean verdict) {
	for _, v := range verdicts {
		mean.ndcg += v.ndcg / float64(len(verdicts))
		mean.first += v.first / float64(len(verdicts))
		mean.found += v.found / float64(len(verdicts))
	}
	return mean
}
