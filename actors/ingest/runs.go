package ingest

import (
	"context"
	"maps"
	"slices"
	"sync"

	"granary.dev/granary/internal/domain/storeapi"
)

// Runs is the registry of a node's active runs. A canceled run takes a moment to end and may still write
// until then. An erasure therefore waits for the runs of an attempt before it deletes the attempt's data.
type Runs struct {
	mu          sync.Mutex
	active      map[*activeRun]struct{}
	interrupted map[string]struct{} // attempts whose runs ended because the activation did, not because the process crashed
}

type activeRun struct {
	scope    storeapi.Scope
	attempts []string
	ended    chan struct{}
}

func newRuns() *Runs {
	return &Runs{active: make(map[*activeRun]struct{}), interrupted: make(map[string]struct{})}
}

// AnyAttempt registers a writer that may write external vectors of any committed attempt of its knowledge base.
const AnyAttempt = "*"

// Begin registers a writer for some attempts. Call end when it can no longer write. end is idempotent.
func (r *Runs) Begin(s storeapi.Scope, attempts ...string) (end func()) {
	l := &activeRun{scope: s, attempts: attempts, ended: make(chan struct{})}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active[l] = struct{}{}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if _, ok := r.active[l]; ok {
			delete(r.active, l)
			close(l.ended)
		}
	}
}

// Snapshot returns a registry of the runs that are active now, to wait for them and not for later ones.
func (r *Runs) Snapshot() *Runs {
	r.mu.Lock()
	defer r.mu.Unlock()
	return &Runs{active: maps.Clone(r.active)}
}

// Wait waits until the matching runs have ended, or ctx is done. A nil match selects all runs.
func (r *Runs) Wait(ctx context.Context, match func(*activeRun) bool) error {
	for _, l := range r.matching(match) {
		select {
		case <-l.ended:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (r *Runs) matching(match func(*activeRun) bool) []*activeRun {
	r.mu.Lock()
	defer r.mu.Unlock()
	var out []*activeRun
	for l := range r.active {
		if match == nil || match(l) {
			out = append(out, l)
		}
	}
	return out
}

// MatchAttempts matches the runs of these attempts.
func MatchAttempts(s storeapi.Scope, attempts []string) func(*activeRun) bool {
	wanted := make(map[string]bool, len(attempts))
	for _, a := range attempts {
		wanted[a] = true
	}

	return func(l *activeRun) bool {
		return l.scope == s && len(wanted) > 0 && slices.ContainsFunc(l.attempts, func(a string) bool {
			return a == AnyAttempt || wanted[a]
		})
	}
}

// MatchOtherAttempts matches the runs of a knowledge base except those of these attempts and of [AnyAttempt].
func MatchOtherAttempts(s storeapi.Scope, except map[string]bool) func(*activeRun) bool {
	return func(l *activeRun) bool {
		return l.scope == s && slices.ContainsFunc(l.attempts, func(a string) bool {
			return a != AnyAttempt && !except[a]
		})
	}
}

// MatchScope matches all runs of a knowledge base.
func MatchScope(s storeapi.Scope) func(*activeRun) bool {
	return func(l *activeRun) bool { return l.scope == s }
}

// maxInterrupted bounds the marks left by activations that never returned to this node.
const maxInterrupted = 10_000

// MarkInterrupted records that an attempt's run ended because its activation did.
func (r *Runs) MarkInterrupted(attempt string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.interrupted) < maxInterrupted {
		r.interrupted[attempt] = struct{}{}
	}
}

// WasInterrupted reports whether an attempt is marked as interrupted, and clears the mark.
func (r *Runs) WasInterrupted(attempt string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.interrupted[attempt]
	delete(r.interrupted, attempt)
	return ok
}
