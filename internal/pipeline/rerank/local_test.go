package rerank_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline/rerank"
)

// slowModel returns its logits after a delay.
type slowModel struct {
	delay  time.Duration
	logits []float32
}

func (m slowModel) Score(ctx context.Context, _ string, _ []string) ([]float32, error) {
	select {
	case <-time.After(m.delay):
		return m.logits, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func cores() *fair.Queue { return fair.NewGate(runtime.GOMAXPROCS(0)).Rerank }

func TestLocalScoresKeepLargeLogitsApart_N4(t *testing.T) {
	scores, err := rerank.NewLocal(
		slowModel{logits: []float32{-11, 0, 7, 10}},
		time.Hour,
		cores(),
	).Scores(
		t.Context(),
		"q",
		make([]string, 4),
	)
	if err != nil || !slices.IsSorted(scores) || scores[0] < 0 || scores[1] != 0.5 || scores[3] > 1 ||
		scores[3]-scores[2] < 0.03 {
		t.Errorf("got %v, %v", scores, err)
	}
}

func TestALocalRerankerStopsAtItsTimeout_N4(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		_, err := rerank.NewLocal(slowModel{delay: time.Hour}, 0, cores()).Scores(t.Context(), "q", nil)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != rerank.DefaultTimeout {
			t.Errorf("got %v after %s", err, time.Since(start))
		}
	})
}

func TestAnOverloadedLocalRerankerFinishesWhatItStarts_N4(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cpus := runtime.GOMAXPROCS(0)
		local, results := rerank.NewLocal(slowModel{delay: 1500 * time.Millisecond}, 0, cores()), make(chan error)
		for range 5 * cpus {
			go func() {
				_, err := local.Scores(t.Context(), "q", nil)
				results <- err
			}()
		}
		counts := make(map[error]int)
		for range 5 * cpus {
			counts[<-results]++
		}
		if counts[nil] != cpus || counts[rerank.ErrBusy] != 4*cpus {
			t.Errorf("with %d CPUs: %v", cpus, counts)
		}
	})
}

func TestALocalRerankerServesATenantBesideOneThatOverloadsIt_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		local := rerank.NewLocal(slowModel{delay: 1500 * time.Millisecond}, 0, cores())
		var noise sync.WaitGroup
		defer noise.Wait()
		for range 5 * runtime.GOMAXPROCS(0) {
			noise.Go(func() { _, _ = local.Scores(fair.WithTenant(t.Context(), "noisy"), "q", nil) })
		}
		synctest.Wait()

		if _, err := local.Scores(fair.WithTenant(t.Context(), "quiet"), "q", nil); err != nil {
			t.Error(err)
		}
	})
}
