package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	keywordMode = granaryv1.SearchMode_SEARCH_MODE_KEYWORD
	vectorMode  = granaryv1.SearchMode_SEARCH_MODE_VECTOR
	hybridMode  = granaryv1.SearchMode_SEARCH_MODE_HYBRID
)

var modeNames = map[granaryv1.SearchMode]string{keywordMode: "keyword", vectorMode: "semantic", hybridMode: "hybrid"}

// loadResult is a server's throughput and latency under a load.
type loadResult struct {
	rate          float64
	cpu, p50, p99 time.Duration // per call; cpu is the server's alone
}

func (l loadResult) String() string { return fmt.Sprintf("%.0f/s, %s CPU", l.rate, ms(l.cpu)) }

// underLoad makes n calls on the given number of connections.
func underLoad(connections, n int, cpu func() (time.Duration, error), call func() error) (loadResult, error) {
	before, err := cpu()
	if err != nil {
		return loadResult{}, err
	}
	took, began := make([]time.Duration, n), time.Now()
	err = inParallel(connections, n, func(i int) error {
		start := time.Now()
		err := call()
		took[i] = time.Since(start)
		return err
	})
	if err != nil {
		return loadResult{}, err
	}
	rate := float64(n) / time.Since(began).Seconds()
	after, err := cpu()
	return loadResult{rate, (after - before) / time.Duration(n), quantile(took, 0.5), quantile(took, 0.99)}, err
}

// request returns a top-10 search with a new query.
func (r engineRun) request(mode granaryv1.SearchMode) *granaryv1.SearchRequest {
	return &granaryv1.SearchRequest{
		KnowledgeBase: "kb",
		Query:         r.nextQuery(),
		Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode, TopN: new(int32(10))},
	}
}

func (r engineRun) nextQuery() string {
	n := int(r.asked.Add(1))
	if r.docs != nil {
		return r.docs.queries[n]
	}
	return r.corpus.question(n, r.chunks)
}

// loadRounds is how often a load is sent. The texts of hits are cached in memory, so the first rounds are slower.
const loadRounds = 5

func (r engineRun) searches(ctx context.Context, mode granaryv1.SearchMode) error {
	var first, many loadResult
	for round := range loadRounds {
		var err error
		if many, err = r.searchConcurrently(ctx, r.server.api, mode); err != nil {
			return err
		}
		if round == 0 {
			first = many
		}
	}
	one, err := underLoad(1, r.questions/4, r.server.cpu, func() error {
		_, err := r.server.search(ctx, r.request(mode))
		return err
	})
	if err != nil {
		return err
	}
	goal, ratio := "goal p50 10 ms", times(one.p50, 10*time.Millisecond)
	switch {
	case r.chunks <= 10_000:
		goal, ratio = "goal 1 ms CPU", times(many.cpu, time.Millisecond)
	case r.chunks <= 100_000:
		goal, ratio = "goal 2 ms CPU", times(many.cpu, 2*time.Millisecond)
	}
	r.row(
		modeNames[mode]+" search",
		fmt.Sprintf("%d connections: the first %d %s, the fifth %s; one: p50 %s, p99 %s, %s CPU",
			connections, r.questions, first, many, ms(one.p50), ms(one.p99), ms(one.cpu)),
		goal,
		ratio,
	)
	return r.steps(ctx, mode)
}

// steps prints the median duration of each search step, as reported by explain.
func (r engineRun) steps(ctx context.Context, mode granaryv1.SearchMode) error {
	var last *granaryv1.Explain
	took := make(map[string][]time.Duration)
	for range 31 {
		req := r.request(mode)
		req.Explain = true
		res, err := r.server.search(ctx, req)
		if err != nil {
			return err
		}
		last = res.GetExplain()
		for i, s := range last.GetSteps() {
			if i > 0 && s.GetName() == last.GetSteps()[i-1].GetName() {
				s.Name += " by the second model"
			}
			took[s.GetName()] = append(took[s.GetName()], s.GetTook().AsDuration())
		}
	}
	var parts []string
	for _, s := range last.GetSteps() {
		parts = append(parts, fmt.Sprintf("%s %d", s.GetName(), quantile(took[s.GetName()], 0.5).Microseconds()))
	}
	r.row(fmt.Sprintf("steps %s (way: %s)", modeNames[mode], last.GetWay()), strings.Join(parts, ", ")+" µs", "–", "–")
	return nil
}
