package grain

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// serialStore saves one snapshot at a time, in 10 ms each.
type serialStore struct {
	storeapi.Store
	writer          chan struct{}
	saved, timedOut atomic.Int64
}

func (s *serialStore) SaveSnapshot(ctx context.Context, _ storeapi.Fence, _ storeapi.Snapshot) error {
	select {
	case s.writer <- struct{}{}:
	case <-ctx.Done():
		s.timedOut.Add(1)
		return ctx.Err()
	}
	time.Sleep(10 * time.Millisecond)
	s.saved.Add(1)
	<-s.writer
	return nil
}

func TestStoppingManyGrainsTimesOutNoSnapshot_P5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &serialStore{writer: make(chan struct{}, 1)}
		cfg := &Config{Store: store, Logger: slog.New(slog.DiscardHandler)}
		start := time.Now()
		var grains sync.WaitGroup
		for range 1000 { // twice as many as the store can save in time
			grains.Go(func() {
				(&Core{cfg: cfg}).saveIfTime(
					storeapi.Fence{},
					storeapi.Snapshot{},
					&Frozen{Encode: func() ([]byte, error) { return nil, nil }},
				)
			})
		}
		grains.Wait()
		if took := time.Since(start); store.timedOut.Load() > 0 || store.saved.Load() < 500 ||
			took > DrainTimeout-releaseTimeout {
			t.Errorf("saved %d snapshots in %v, and %d timed out", store.saved.Load(), took, store.timedOut.Load())
		}
	})
}
