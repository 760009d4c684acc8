package main

import (
	"context"
	"errors"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// firstSearch is the cost of one first search, or the median of several.
type firstSearch struct {
	cpu, wait          time.Duration // of the activation and the search together
	activation, search time.Duration // the two parts of cpu

	database time.Duration // CPU time of PostgreSQL
	before   time.Duration // CPU time of the process until the activation, which shows work that moved into the start
	after    time.Duration // CPU time of the process from the response until it is idle

	growth           int64 // anonymous resident bytes that the activation and the search add
	activationGrowth int64

	corrected int // queries in which the server has corrected a typo
}

// measureFirstSearch returns the median of one run for each query, each in a new process on the store of source.
//
// With onCopies, each run gets a copy of that store. If a search repairs a stored index that deletions have spoilt,
// only the first of several runs on the store itself shows their cost.
func (s *coldStore) measureFirstSearch(
	ctx context.Context,
	source *server,
	kind coldSearch,
	onCopies bool,
) (_ firstSearch, err error) {
	runs := make([]firstSearch, len(kind.queries))
	for i, query := range kind.queries {
		node := source
		if onCopies {
			node = s.copy
			if err := s.makeCopy(ctx, source, node); err != nil {
				return firstSearch{}, err
			}
		}

		// Waiting for the background work takes longer than all the rest, so only one run does.
		if runs[i], err = s.searchNewProcess(ctx, node, kind, query, i == 0); err != nil {
			return firstSearch{}, err
		}

		// A store that is used again needs a proper stop, or the next process waits for this one's lease.
		if onCopies {
			node.kill()
		} else {
			node.stop()
		}
	}
	return medianSearch(runs), nil
}

// searchNewProcess starts a process, and measures its first search, and optionally the background work that follows.
func (s *coldStore) searchNewProcess(
	ctx context.Context,
	node *server,
	kind coldSearch,
	query string,
	untilIdle bool,
) (search firstSearch, err error) {
	if err := s.startWarm(ctx, node); err != nil {
		return search, err
	}
	caller := node.api
	if kind.reader != "" {
		if caller, err = node.user(kind.reader); err != nil {
			return search, err
		}
	}

	search, err = activateAndSearch(ctx, node, caller, &granaryv1.SearchRequest{Query: query, Filter: kind.filter})
	if err != nil || !untilIdle {
		return search, err
	}

	if err := node.awaitIdle(ctx); err != nil {
		return search, err
	}
	idle, err := node.cpu()
	search.after = idle - search.before - search.cpu
	return search, err
}

// activateAndSearch activates the knowledge base with GetKnowledgeBase, which its actor answers from its state without
// the index. The search follows at once, so work that the activation leaves running counts toward it.
func activateAndSearch(
	ctx context.Context,
	node *server,
	caller api,
	req *granaryv1.SearchRequest,
) (firstSearch, error) {
	databaseBefore := databaseCPU(node)
	memoryBefore := node.resident().own
	before, beforeErr := node.cpu()
	began := time.Now()

	_, activationErr := node.state(ctx)
	activated, activatedErr := node.cpu()
	memoryActivated := node.resident().own

	res, searchErr := caller.search(ctx, req)
	wait := time.Since(began)
	answered, answeredErr := node.cpu()
	memoryAnswered := node.resident().own

	search := firstSearch{
		cpu:              answered - before,
		wait:             wait,
		activation:       activated - before,
		search:           answered - activated,
		database:         databaseCPU(node) - databaseBefore,
		before:           before,
		growth:           memoryAnswered - memoryBefore,
		activationGrowth: memoryActivated - memoryBefore,
		corrected:        min(1, len(res.GetCorrections())),
	}
	return search, errors.Join(activationErr, searchErr, beforeErr, activatedErr, answeredErr)
}

// medianSearch takes the median of each figure, so the parts need not add up. Only the first run has the CPU time
// afterwards.
func medianSearch(runs []firstSearch) firstSearch {
	var cpu []time.Duration
	corrected := 0
	for _, run := range runs {
		cpu = append(cpu, run.cpu)
		corrected += run.corrected
	}
	note("CPU time of each first search: %v", cpu)

	return firstSearch{
		cpu:              quantile(cpu, 0.5),
		wait:             medianOf(runs, func(r firstSearch) time.Duration { return r.wait }),
		activation:       medianOf(runs, func(r firstSearch) time.Duration { return r.activation }),
		search:           medianOf(runs, func(r firstSearch) time.Duration { return r.search }),
		database:         medianOf(runs, func(r firstSearch) time.Duration { return r.database }),
		before:           medianOf(runs, func(r firstSearch) time.Duration { return r.before }),
		after:            runs[0].after,
		growth:           medianOf(runs, func(r firstSearch) int64 { return r.growth }),
		activationGrowth: medianOf(runs, func(r firstSearch) int64 { return r.activationGrowth }),
		corrected:        corrected,
	}
}

func medianOf[T ~int64](runs []firstSearch, figure func(firstSearch) T) T {
	values := make([]T, len(runs))
	for i, run := range runs {
		values[i] = figure(run)
	}
	return quantile(values, 0.5)
}
