//go:build unix

package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/pgtest"
)

// appender is an owner that appends with a new idempotency key each time. After a failed commit it acts like a
// grain: it acquires again and looks up the key.
type appender struct {
	s       *Store
	id      storeapi.Identity
	f       storeapi.Fence
	head    int64
	acked   map[string]bool // keys that were acknowledged, or found recorded
	inDoubt *atomic.Int64   // commits whose response was lost, shared by all appenders
	found   int             // failed commits whose key was found recorded
	commits *atomic.Int64
}

func (l *appender) run(ctx context.Context, stop <-chan struct{}) error {
	for n := 0; ; n++ {
		select {
		case <-stop:
			return nil
		default:
		}
		if err := l.once(ctx, fmt.Sprint("key-", n)); err != nil {
			return err
		}
	}
}

func (l *appender) once(ctx context.Context, key string) error {
	k := storeapi.IdempotencyKey{Principal: "alice", Method: "Add", Key: key}
	for {
		err := l.s.Append(ctx, l.f, storeapi.Batch{
			Head:   l.head,
			Events: []storeapi.Event{{Seq: l.head + 1, Time: time.Now(), Type: "added", Data: []byte(key)}},
			Idempotency: []storeapi.Idempotency{{
				IdempotencyKey: k,
				Response:       []byte(key),
				Expires:        time.Now().Add(time.Hour),
			}},
		})
		if err == nil {
			l.head++
			l.acked[key] = true
			l.commits.Add(1)
			return nil
		}
		if errors.Is(err, storeapi.ErrInDoubt) {
			l.inDoubt.Add(1)
		} else if !errors.Is(err, storeapi.ErrUnavailable) {
			return fmt.Errorf("append: %w", err)
		}
		for l.f, l.head, err = l.s.Acquire(ctx, l.id, storeapi.Claim{Node: "n"}); err != nil; l.f, l.head, err = l.s.Acquire(ctx, l.id, storeapi.Claim{Node: "n"}) {
			if !errors.Is(err, storeapi.ErrUnavailable) {
				return fmt.Errorf("acquire: %w", err)
			}
		}
		_, applied, err := l.s.FindIdempotency(ctx, l.f, k)
		for errors.Is(err, storeapi.ErrUnavailable) {
			_, applied, err = l.s.FindIdempotency(ctx, l.f, k)
		}
		if err != nil || applied {
			l.found++
			l.acked[key] = true
			return err
		}
	}
}

// check verifies that the journal has each acknowledged key exactly once, and nothing else.
func (l *appender) check(t *testing.T) {
	t.Helper()
	seen := map[string]bool{}
	for after := int64(0); ; {
		page, err := l.s.Events(t.Context(), l.id, after, 500)
		if check(t, err); len(page) == 0 {
			break
		}
		for _, e := range page {
			after++
			if key := string(e.Data); e.Seq != after || seen[key] || !l.acked[key] {
				t.Fatalf("%s: event %d at place %d has key %q (seen %v, known %v)",
					l.id, e.Seq, after, key, seen[key], l.acked[key])
			}
			seen[string(e.Data)] = true
		}
	}
	if len(seen) != len(l.acked) {
		t.Fatalf("INV4: %s has %d events, %d were acknowledged", l.id, len(seen), len(l.acked))
	}
}

func TestINV4_INV5_AcknowledgedSurvivesACrashOfTheServerInTheMiddleOfALoad(t *testing.T) {
	srv := dedicatedServer(t, pgtest.Options{Fsync: true})
	s := openAt(t, srv.URL("postgres"))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var commits, inDoubt atomic.Int64
	appenders := make([]*appender, 8)
	errs := make([]error, len(appenders))
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for i := range appenders {
		l := &appender{
			s:       s,
			id:      storeapi.Identity{Kind: "kb", Tenant: "acme", ID: fmt.Sprint("k", i)},
			acked:   map[string]bool{},
			commits: &commits,
			inDoubt: &inDoubt,
		}
		appenders[i] = l
		var err error
		l.f, l.head, err = s.Acquire(ctx, l.id, storeapi.Claim{Node: "n"})
		check(t, err)
		wg.Go(func() { errs[i] = l.run(ctx, stop) })
	}
	progress := func(n int64) {
		for target := commits.Load() + n; commits.Load() < target && ctx.Err() == nil; {
			time.Sleep(time.Millisecond) // there is no signal to wait for
		}
	}
	// A restart may fall between two commits, so repeat until one interrupts a commit.
	for i := 0; i < 3 || inDoubt.Load() == 0 && i < 30; i++ {
		mode := pgtest.Immediate
		if i == 1 {
			mode = pgtest.Fast
		}
		progress(100)
		check(t, srv.Restart(ctx, mode))
		start := time.Now()
		progress(1)
		t.Logf("first commit %v after the server was back", time.Since(start))
	}
	progress(100)
	close(stop)
	wg.Wait()
	check(t, errors.Join(errs...), ctx.Err())
	found := 0
	for _, l := range appenders {
		l.check(t)
		found += l.found
	}
	if inDoubt.Load() == 0 {
		t.Fatal("no commit was in doubt: the restarts hit nothing")
	}
	t.Logf("%d commits, %d in doubt, %d keys found recorded; %+v", commits.Load(), inDoubt.Load(), found, s.Stats())
}
