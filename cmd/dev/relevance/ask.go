package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"granary.dev/granary/cmd/dev/internal/devserver"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	ranks = 10  // that count
	hits  = 100 // asked for, since a document can have many
)

// The rankings that are measured. The first three are search modes.
const (
	byWords = iota
	byVectors
	byHybrid
	byScoreFusion // the peer: what a few lines of code make of the first two
	withTypo      // hybrid, with one typo in each question
	rankings
)

var modes = [...]granaryv1.SearchMode{
	byWords:   granaryv1.SearchMode_SEARCH_MODE_KEYWORD,
	byVectors: granaryv1.SearchMode_SEARCH_MODE_VECTOR,
	byHybrid:  granaryv1.SearchMode_SEARCH_MODE_HYBRID,
}

func rankingTable() table {
	return table{
		head:    "questions | keyword | semantic | score fusion | hybrid | hybrid with a typo",
		applies: func(s *set) bool { return len(s.questions) > 0 && !s.lookAlike },
		row: func(ctx context.Context, c *devserver.Client, s *set) (string, error) {
			m, err := ask(ctx, c, s)
			return fmt.Sprintf("%d | %.3f | %.3f | %.3f | %.3f | %.3f",
				len(s.questions), m[byWords], m[byVectors], m[byScoreFusion], m[byHybrid], m[withTypo]), err
		},
	}
}

// ask gives the mean nDCG@10 of all questions for each ranking.
func ask(ctx context.Context, c *devserver.Client, s *set) (means [rankings]float64, err error) {
	for _, q := range s.questions {
		var found [rankings][]*granaryv1.Hit
		for i, mode := range modes {
			if found[i], err = search(ctx, c, s, q.text, mode); err != nil {
				return means, fmt.Errorf("ask %q: %w", q.text, err)
			}
		}
		if found[withTypo], err = search(ctx, c, s, misspell(q.text), modes[byHybrid]); err != nil {
			return means, fmt.Errorf("ask %q: %w", misspell(q.text), err)
		}
		found[byScoreFusion] = fuseScores(found[byWords], found[byVectors])
		for i := range found {
			ids, err := s.documentsOf(found[i])
			if err != nil {
				return means, err
			}
			means[i] += ndcg(ids, q.grades) / float64(len(s.questions))
		}
	}
	return means, nil
}

func search(
	ctx context.Context,
	c *devserver.Client,
	s *set,
	text string,
	mode granaryv1.SearchMode,
) ([]*granaryv1.Hit, error) {
	topN := int32(hits)
	res, err := c.Search.Search(ctx, &granaryv1.SearchRequest{
		KnowledgeBase: s.knowledgeBase(),
		Query:         text,
		Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode, TopN: &topN},
	})
	if err == nil && mode == granaryv1.SearchMode_SEARCH_MODE_VECTOR && res.GetFallbackUsed() != "" {
		err = errors.New("not answered by vectors: " + res.GetMessage())
	}
	return res.GetHits(), err
}

// peerKeywordWeight is the weight of BM25 in [fuseScores]. It beats 0.5 on average.
const peerKeywordWeight = 0.3

// fuseScores ranks chunks by the weighted sum of their BM25 score and cosine, each scaled to 0..1 within its list.
func fuseScores(words, vectors []*granaryv1.Hit) []*granaryv1.Hit {
	scores := make(map[string]float64)
	key := func(h *granaryv1.Hit) string { return fmt.Sprint(h.GetDocument(), "#", h.GetChunk()) }
	add := func(list []*granaryv1.Hit, weight float64, score func(*granaryv1.ScoreParts) float64) {
		low, high := math.Inf(1), math.Inf(-1)
		for _, h := range list {
			low, high = min(low, score(h.GetParts())), max(high, score(h.GetParts()))
		}
		for _, h := range list {
			scores[key(h)] += weight * (score(h.GetParts()) - low + 1e-9) / (high - low + 1e-9)
		}
	}
	add(words, peerKeywordWeight, (*granaryv1.ScoreParts).GetBm25)
	add(vectors, 1-peerKeywordWeight, (*granaryv1.ScoreParts).GetVector)
	all := slices.Concat(vectors, words)
	slices.SortStableFunc(all, func(a, b *granaryv1.Hit) int { return cmp.Compare(scores[key(b)], scores[key(a)]) })
	return all
}

// documentsOf gives the ids of the documents found, best first; the best hit of a document counts.
func (s *set) documentsOf(hits []*granaryv1.Hit) (found []string, err error) {
	for _, h := range hits {
		id := s.documentOf(h)
		if id == "" {
			return nil, fmt.Errorf("%s is not of this set; name another -data", h.GetDocument())
		}
		if !slices.Contains(found, id) {
			found = append(found, id)
		}
	}
	return found, nil
}

// ndcg is the normalised discounted cumulative gain of the first ten, with the
// grades as gains: 1 when the best documents come first, in the best order.
func ndcg(found []string, grades map[string]float64) float64 {
	best := make([]float64, 0, len(grades))
	for _, g := range grades {
		best = append(best, g)
	}
	slices.SortFunc(best, func(a, b float64) int { return cmp.Compare(b, a) })
	got := make([]float64, len(found))
	for i, id := range found {
		got[i] = grades[id]
	}
	return gain(got) / gain(best)
}

func gain(grades []float64) float64 {
	sum := 0.0
	for i, g := range grades[:min(ranks, len(grades))] {
		sum += g / math.Log2(float64(i+2))
	}
	return sum
}

// asker searches one set. After an error it returns nil.
type asker struct {
	client    *devserver.Client
	set       *set
	retrieval *granaryv1.RetrievalConfig // nil: the default settings
	err       error
}

func (a *asker) ask(ctx context.Context, query, filter string) (res *granaryv1.SearchResponse) {
	if a.err == nil {
		res, a.err = a.client.Search.Search(ctx, &granaryv1.SearchRequest{
			KnowledgeBase: a.set.knowledgeBase(),
			Query:         query,
			Filter:        filter,
			Retrieval:     a.retrieval,
		})
	}
	return res
}
