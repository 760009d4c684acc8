package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestPartsStopOnceInReverseOrderAlthoughOneFails(t *testing.T) {
	var p Parts
	var stopped []string
	failure := errors.New("stuck")

	p.Spawn("store", func(ctx context.Context) {
		<-ctx.Done()
		stopped = append(stopped, "store")
	})
	p.Push("gateway", func(context.Context) error {
		stopped = append(stopped, "gateway")
		return failure
	})

	for range 2 {
		if err := p.Stop(
			t.Context(),
		); !errors.Is(err, failure) ||
			!slices.Equal(stopped, []string{"gateway", "store"}) {
			t.Errorf("stopped %v: %v", stopped, err)
		}
	}
}

func TestAbandonGivesEachPartItsOwnTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Parts
		for _, name := range []string{"store", "grains"} {
			p.Push(name, func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
		}

		began := time.Now()
		p.Abandon(t.Context(), time.Second, slog.New(slog.DiscardHandler))
		if err := p.Stop(t.Context()); err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}
