package kbindex

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// vectorPage is how many rows of vectors one query reads.
const vectorPage = 1024

// vectorLister is the part of [storeapi.ChunkStore] that a scan uses.
type vectorLister interface {
	ListVectors(
		ctx context.Context,
		s storeapi.Scope,
		model, after string,
		limit int,
	) ([]storeapi.Vectors, string, error)
}

// vectorScan passes the stored vectors of a knowledge base to yield, one call at a time, until that returns
// false. Some may come twice.
type vectorScan struct {
	store vectorLister
	scope storeapi.Scope
	yield func(row []byte) bool

	mu   sync.Mutex // guards calls of yield
	done atomic.Bool
}

func (s *vectorScan) run(ctx context.Context, models []string) error {
	for _, model := range models {
		if err := s.readModel(ctx, model); err != nil {
			return err
		}
	}
	return nil
}

// readModel reads one page, and any further ones in three concurrent ranges. The keys are hashes in base64,
// so each range has about a third of them, and its rows are scattered over the disk.
func (s *vectorScan) readModel(ctx context.Context, model string) error {
	first, err := s.readPage(ctx, model, "")
	if err != nil || first == "" {
		return err
	}
	readers, ctx := errgroup.WithContext(ctx)
	for _, r := range [...]struct{ from, to string }{{"", "K"}, {"K", "e"}, {"e", "\x7f"}} {
		readers.Go(func() (err error) {
			for after := max(first, r.from); after != "" && after < r.to && err == nil; {
				after, err = s.readPage(ctx, model, after)
			}
			return err
		})
	}
	return readers.Wait()
}

// readPage returns where the next page starts, or "" if none is left or needed.
func (s *vectorScan) readPage(ctx context.Context, model, after string) (next string, err error) {
	if s.done.Load() {
		return "", nil
	}
	page, next, err := s.store.ListVectors(ctx, s.scope, model, after, vectorPage)
	rows := make([][]byte, 0, len(page))
	for _, v := range page {
		if v.Steps != nil {
			rows = append(rows, v.Steps)
		}
		for _, window := range v.Data {
			rows = append(rows, search.QuantizeRow(window))
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range rows {
		if s.done.Load() || !s.yield(row) {
			s.done.Store(true)
			return "", err
		}
	}
	return next, err
}
