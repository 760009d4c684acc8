package grain

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	failingAfter  = 5 * time.Second  // how long a store must refuse a grain before that is reported
	refusalLife   = 10 * time.Second // how long such a failure counts without being repeated
	damageLife    = 10 * time.Minute // the same for a failure that no retry can fix
	maxFailingIDs = 1000
)

// step is what a grain failed to do.
type step uint8

const (
	stepLoad step = iota
	stepCommit
	steps
)

// Failures tracks the grains of a node that cannot be loaded or cannot commit.
type Failures struct {
	count atomic.Int64 // len(failing), so that a success takes no lock

	mu        sync.Mutex
	failing   map[failureKey]failure
	succeeded [steps]time.Time // the last success of any grain while another was failing
}

type failureKey struct {
	id   storeapi.Identity
	step step
}

type failure struct {
	first, last time.Time
	transient   bool
}

func (f failure) isExpired(now time.Time) bool {
	return now.Sub(f.last) > damageLife || f.transient && now.Sub(f.last) > refusalLife
}

// note records the outcome of a load or a commit.
func (f *Failures) note(id storeapi.Identity, s step, err error, clock func() time.Time) {
	if err == nil && f.count.Load() == 0 || isMoved(err) {
		return
	}
	now, key := clock(), failureKey{id, s}
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.count.Store(int64(len(f.failing))) }()
	if err == nil {
		delete(f.failing, key)
		f.succeeded[s] = now
		return
	}
	known, ok := f.failing[key]
	if !ok && len(f.failing) >= maxFailingIDs {
		return
	}
	if !ok || known.isExpired(now) {
		known.first = now
	}
	known.last, known.transient = now, isTransient(err)
	if f.failing == nil {
		f.failing = make(map[failureKey]failure)
	}
	f.failing[key] = known
}

func isTransient(err error) bool {
	return slices.ContainsFunc(
		[]error{
			storeapi.ErrUnavailable,
			storeapi.ErrInDoubt,
			storeapi.ErrHeld,
			storeapi.ErrNotPlaced,
			context.DeadlineExceeded,
		},
		func(target error) bool { return errors.Is(err, target) },
	)
}

// List returns the failing grains in order. Refusals from before since are ignored: an outage of
// the store explains them. stuck reports that the store refuses a grain, and that no other grain
// has got through meanwhile.
func (f *Failures) List(since, now time.Time) (ids []string, stuck bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for key, x := range f.failing {
		switch {
		case x.isExpired(now):
			delete(f.failing, key)
		case !x.transient:
			ids = append(ids, key.id.String())
		case min(x.last.Sub(x.first), x.last.Sub(since)) >= failingAfter:
			ids, stuck = append(ids, key.id.String()), stuck || f.succeeded[key.step].Before(x.first)
		}
	}
	f.count.Store(int64(len(f.failing)))
	slices.Sort(ids)
	return slices.Compact(ids), stuck
}
