package qdrant

import (
	"context"
	"maps"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// lossMemory is how long a loss is reported after it was last seen. Another node may have repaired it since.
const lossMemory = 15 * time.Minute

// losses has the knowledge bases that this process has found to have lost their vectors.
type losses struct {
	mu   sync.Mutex
	seen map[storeapi.Scope]time.Time
}

// note reports whether it is the first loss.
func (l *losses) note(sc storeapi.Scope) (isFirst bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.seen == nil {
		l.seen = make(map[storeapi.Scope]time.Time)
	}
	isFirst = len(l.seen) == 0
	l.seen[sc] = time.Now()
	return isFirst
}

func (l *losses) forget(sc storeapi.Scope) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.seen, sc)
}

// reportLoss notes a loss for the operator, and returns its error.
func (s *Store) reportLoss(sc storeapi.Scope) error {
	if s.losses.note(sc) {
		s.cfg.Logger.Error("Qdrant has lost the vectors of a knowledge base; run granary cluster repair-vectors",
			"tenant", sc.Tenant)
	}
	return storeapi.LostVectorsError()
}

// witness is the last knowledge base that has searched a collection, which then had an ID.
type witness struct {
	scope storeapi.Scope
	id    string
}

// checkWitnesses notes the loss of a collection without waiting for the next search of it.
func (s *Store) checkWitnesses(ctx context.Context) {
	for name, last := range s.witnesses.Range {
		callCtx, cancel := context.WithTimeout(ctx, inspectTimeout)
		id, err := s.readID(callCtx, name.(string))
		cancel()

		// It testifies once, because its knowledge base may move to another node, and be repaired there.
		if w := last.(witness); err == nil && id != w.id && s.witnesses.CompareAndDelete(name, last) {
			_ = s.reportLoss(w.scope)
		}
	}
}

// dismissWitnesses forgets the witnesses that no longer need their collections, after a repair or an erasure.
func (s *Store) dismissWitnesses(isOutdated func(witness) bool) {
	for name, last := range s.witnesses.Range {
		if isOutdated(last.(witness)) {
			s.witnesses.CompareAndDelete(name, last)
		}
	}
}

// LostScopes counts the knowledge bases whose vectors were recently found to be lost.
func (s *Store) LostScopes() int {
	s.losses.mu.Lock()
	defer s.losses.mu.Unlock()

	maps.DeleteFunc(s.losses.seen, func(_ storeapi.Scope, at time.Time) bool { return time.Since(at) > lossMemory })
	return len(s.losses.seen)
}
