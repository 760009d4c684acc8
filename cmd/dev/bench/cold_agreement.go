package main

import (
	"context"
	"fmt"
	"slices"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// coldQueries is the number of queries that one process gets in each mode. They are few, so that its index does not
	// become busy.
	coldQueries = 5

	// overlapGoal is the least share of a loaded index's semantic hits that a cold one must find.
	overlapGoal = 0.95
)

// bothRankings has the hits of one query in keyword mode and in semantic mode.
type bothRankings struct{ keyword, semantic []*granaryv1.Hit }

// compareWithLoaded sends the same n queries to new processes and to one that has loaded the index, and reports how
// well their hits agree. No process gets a request twice, so none is answered from the result cache.
func (s *coldStore) compareWithLoaded(ctx context.Context, n int) error {
	imported := s.corpus.documents[:min(s.documents, len(s.corpus.documents))]
	queries := excerpts(imported, n)

	var cold []bothRankings
	var coldBytes int64
	for few := range slices.Chunk(queries, coldQueries) {
		found, indexBytes, err := s.rankCold(ctx, few)
		if err != nil {
			return err
		}
		cold, coldBytes = append(cold, found...), max(coldBytes, indexBytes)
	}

	loaded, loadedBytes, err := s.rankLoaded(ctx, queries, imported)
	if err != nil {
		return err
	}

	// The sizes show whether the two sides really were in different states.
	setting := fmt.Sprintf("the index reports at most %s when cold, and %s when loaded; %s",
		megabytes(coldBytes), megabytes(loadedBytes), s.setting())
	row("P25: cold searches compared with those of the loaded index", describeAgreement(queries, cold, loaded),
		fmt.Sprintf("goal: equal scores, and an overlap of %.2f", overlapGoal), "–", setting)
	return nil
}

// rankCold sends the queries to a new process. It also returns the memory that the index has afterwards.
func (s *coldStore) rankCold(ctx context.Context, queries []string) ([]bothRankings, int64, error) {
	node := s.original
	defer node.stop()
	if err := node.start(ctx); err != nil {
		return nil, 0, err
	}

	found, err := node.rankAll(ctx, queries)
	if err != nil {
		return nil, 0, err
	}
	health, err := node.indexHealth(ctx)
	return found, health.GetMemoryBytes(), err
}

// rankLoaded is like rankCold, but first has the process load the index.
func (s *coldStore) rankLoaded(ctx context.Context, queries, texts []string) ([]bothRankings, int64, error) {
	node := s.original
	defer node.stop()
	if err := node.start(ctx); err != nil {
		return nil, 0, err
	}

	indexBytes, err := node.loadIndex(ctx, texts)
	if err != nil {
		return nil, 0, err
	}
	found, err := node.rankAll(ctx, queries)
	return found, indexBytes, err
}

func (a api) rankAll(ctx context.Context, queries []string) (found []bothRankings, err error) {
	found = make([]bothRankings, len(queries))
	for i, query := range queries {
		if found[i].keyword, err = a.rank(ctx, query, keywordMode); err != nil {
			return nil, err
		}
		if found[i].semantic, err = a.rank(ctx, query, vectorMode); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// rank returns the ten best hits, if there are any. Diversity is off, so that they are the index's own ranking.
func (a api) rank(ctx context.Context, query string, mode granaryv1.SearchMode) ([]*granaryv1.Hit, error) {
	req := &granaryv1.SearchRequest{
		KnowledgeBase: a.kb,
		Query:         query,
		Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode, Diversity: new(0.0)},
	}

	var res granaryv1.SearchResponse
	err := a.call(ctx, "SearchService/Search", req, &res)

	// A keyword search without a match may fall back to other words, and must then do so in both states.
	if err == nil && mode == vectorMode && res.GetFallbackUsed() != "" {
		err = fmt.Errorf("the semantic search for %q fell back: %s", query, res.GetMessage())
	}
	return res.GetHits(), err
}

// describeAgreement counts equal scores separately, because chunks with the same score may be returned in any order.
func describeAgreement(queries []string, cold, loaded []bothRankings) string {
	var identical, equalScores, shared, wanted int
	for i, query := range queries {
		if slices.EqualFunc(cold[i].keyword, loaded[i].keyword, isSameHit) {
			identical++
		}
		if slices.EqualFunc(cold[i].keyword, loaded[i].keyword, hasSameScore) {
			equalScores++
		} else {
			note("The keyword scores differ for %q.", query)
		}

		shared += countSharedTexts(cold[i].semantic, loaded[i].semantic)
		wanted += len(loaded[i].semantic)
	}

	return fmt.Sprintf(
		"keyword: %d of %d have identical hits and scores, %d have equal scores; semantic: overlap@10 %.3f",
		identical,
		len(queries),
		equalScores,
		float64(shared)/float64(wanted),
	)
}

func isSameHit(a, b *granaryv1.Hit) bool {
	return a.GetDocument() == b.GetDocument() && a.GetChunk() == b.GetChunk() && hasSameScore(a, b)
}

func hasSameScore(a, b *granaryv1.Hit) bool {
	return a.GetScore() == b.GetScore() && a.GetParts().GetBm25() == b.GetParts().GetBm25()
}

// countSharedTexts compares texts instead of names. A large knowledge base repeats its documents, and any copy of a
// chunk is as good a hit as another.
func countSharedTexts(a, b []*granaryv1.Hit) (shared int) {
	unmatched := make(map[string]int)
	for _, hit := range a {
		unmatched[hit.GetText()]++
	}

	for _, hit := range b {
		if unmatched[hit.GetText()] > 0 {
			unmatched[hit.GetText()]--
			shared++
		}
	}
	return shared
}
