package fair_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/fair"
)

func TestSpreadUsesOnlySlotsThatAreToSpare_B6(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*testing.T, *fair.Queue)
		want    time.Duration
	}{
		"alone": {func(*testing.T, *fair.Queue) {}, 2 * time.Second},
		"beside a neighbor": {func(t *testing.T, q *fair.Queue) {
			other, _ := q.Take(t.Context(), "globex")
			other.End()
		}, 4 * time.Second},
		"until a request waits": {func(t *testing.T, q *fair.Queue) {
			time.AfterFunc(time.Millisecond, func() {
				other, _ := q.Take(t.Context(), "acme")
				other.End()
			})
		}, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := fair.NewGate(2).Search
				turn, _ := q.Take(t.Context(), "acme")
				c.prepare(t, q)

				began := time.Now()
				var done atomic.Int32
				turn.Spread(4, func(item int) {
					time.Sleep(time.Second)
					done.Add(1 << item)
				})

				took, used := time.Since(began), turn.End()
				if took != c.want || used != 4*time.Second || done.Load() != 0b1111 || q.Stats().Holding != 0 {
					t.Errorf("items %b took %v, and were charged %v; %+v", done.Load(), took, used, q.Stats())
				}
			})
		})
	}
}

func TestAPanicInSpreadReachesTheCaller_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := fair.New(fair.Config{Slots: 2})
		turn, _ := q.Take(t.Context(), "acme")
		defer func() {
			if p := recover(); p != "broken" || q.Stats().Holding != 1 {
				t.Errorf("recovered %v; %+v", p, q.Stats())
			}
		}()

		turn.Spread(2, func(int) {
			time.Sleep(time.Second)
			panic("broken")
		})
	})
}
