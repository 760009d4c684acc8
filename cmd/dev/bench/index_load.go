package main

import (
	"context"
	"errors"
	"fmt"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// busySearches is the number of searches that make an index busy, so that the server loads all of it.
const busySearches = 300

// indexHealth returns what the server reports about the index. It loads nothing.
func (a api) indexHealth(ctx context.Context) (*granaryv1.IndexHealth, error) {
	var res granaryv1.GetAnalyticsResponse
	err := a.call(ctx, "QualityService/GetAnalytics", &granaryv1.GetAnalyticsRequest{KnowledgeBase: a.kb}, &res)
	return res.GetIndex(), err
}

// loadIndex makes the index busy with hybrid searches for excerpts of texts, and waits for the load that follows. It
// returns the memory of the index.
func (s *server) loadIndex(ctx context.Context, texts []string) (int64, error) {
	for _, query := range excerpts(texts, busySearches) {
		req := &granaryv1.SearchRequest{KnowledgeBase: s.kb, Query: query}
		if err := s.call(ctx, "SearchService/Search", req, nil); err != nil {
			return 0, fmt.Errorf("make the index busy: %w", err)
		}
	}
	if err := s.awaitIdle(ctx); err != nil {
		return 0, err
	}

	health, err := s.indexHealth(ctx)
	if err == nil && (!health.GetLoaded() || health.GetInPlaceChunks() > 0) {
		err = errors.New("the index is busy, but the server has not loaded it")
	}
	return health.GetMemoryBytes(), err
}
