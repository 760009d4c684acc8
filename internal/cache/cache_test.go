package cache

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const keep = 5 * time.Minute

func open(t *testing.T, maxBytes int64) *Cache {
	t.Helper()
	c, err := New(Config{MaxBytes: maxBytes, TTL: keep})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// ask looks up a tenant's question and reports whether the value had to be computed.
func ask(t *testing.T, c *Cache, tenant, question string) (computed bool) {
	t.Helper()
	v, err := Get(t.Context(), c, Questions, KeyOf(tenant, question), func(context.Context) (string, int, error) {
		computed = true
		return tenant + question, 1000, nil
	})
	if v != tenant+question || err != nil {
		t.Fatalf("%q, %v", v, err)
	}
	return computed
}

func TestRecentValuesAreServedFromTheCache_D1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(t, 1<<20)
		if !ask(t, c, "acme", "how") || ask(t, c, "acme", "how") {
			t.Error("computed not once")
		}
		if !ask(t, c, "acme", "why") || !ask(t, c, "globex", "how") || !ask(t, c, "acmeh", "ow") {
			t.Error("another question, or another tenant's, has the same value")
		}
		time.Sleep(keep + time.Minute)
		if !ask(t, c, "acme", "how") {
			t.Error("kept for longer than set")
		}
		if s := c.Stats().Questions; s != (Counts{Hits: 1, Misses: 5}) {
			t.Errorf("%+v", s)
		}
		c.Close()
		if c.Close(); c.Stats().Bytes != 0 {
			t.Errorf("%d bytes after the end", c.Stats().Bytes)
		}
	})
}

// Concurrent callers share one computation. Each waits only until its own context ends, and canceling one
// does not affect the others.
func TestEqualQuestionsAtOnceAreComputedOnce_D1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := open(t, 1<<20)
		var computed atomic.Int64
		compute := func(ctx context.Context) (int64, int, error) {
			n := computed.Add(1)
			select {
			case <-time.After(time.Second):
				return n, 8, nil
			case <-ctx.Done():
				return 0, 0, ctx.Err()
			}
		}
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		var all sync.WaitGroup
		get := func(ctx context.Context, want int64, wrong error) {
			all.Go(func() {
				if v, err := Get(
					ctx,
					c,
					Questions,
					KeyOf("acme", "how"),
					compute,
				); v != want ||
					!errors.Is(err, wrong) {
					t.Errorf("%d, %v; want %d, %v", v, err, want, wrong)
				}
			})
		}
		get(impatient, 0, context.DeadlineExceeded)
		synctest.Wait()
		for range 20 {
			get(t.Context(), 2, nil)
		}
		all.Wait()
		if n := computed.Load(); n != 2 {
			t.Errorf("computed %d times", n)
		}
		c.Close()
	})
}

func TestTenantEntriesAreInvalidated_I3(t *testing.T) {
	c := open(t, 1<<20)
	ask(t, c, "acme", "how")
	ask(t, c, "globex", "how")
	c.Forget("acme")
	if ask(t, c, "globex", "how") || !ask(t, c, "acme", "how") {
		t.Error("the wrong one, or nobody, is forgotten")
	}
}

// An unused cache allocates almost no memory.
func TestAnEmptyCacheTakesNoMemory_D1(t *testing.T) {
	const caches = 100
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for range caches {
		open(t, 256<<20)
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / caches; each > 64<<10 {
		t.Errorf("%d bytes", each)
	}
}

func TestErrorsAreNotCached(t *testing.T) {
	c := open(t, 1<<20)
	down := errors.New("down")
	_, err := Get(t.Context(), c, Questions, KeyOf("acme", "how"), func(context.Context) (string, int, error) {
		return "", 0, down
	})
	if !errors.Is(err, down) || !ask(t, c, "acme", "how") {
		t.Errorf("%v, and it lasts", err)
	}
}

func TestMemoryIsBounded_D1(t *testing.T) {
	const limit = 1 << 20
	c := open(t, limit)
	for i := range 5000 {
		ask(t, c, "acme", fmt.Sprint(i))
	}
	if b := c.Stats().Bytes; b > limit || b < limit/2 {
		t.Errorf("%d bytes of %d", b, limit)
	}
}

func TestNilCacheAlwaysComputes(t *testing.T) {
	var none *Cache
	for range 2 {
		if !ask(t, none, "acme", "how") || none.Stats() != (Stats{}) {
			t.Error("something is kept")
		}
	}
	none.Close()
}
