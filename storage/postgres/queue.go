package postgres

import (
	"context"
	"fmt"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// connQueue shares the connections of a pool between tenants, by the time for which each has held them. Statements
// wait here and not in the pool, and outside the circuit breaker, because a full pool is not a lost database.
type connQueue struct {
	*fair.Queue
	// answers counts the statements of all pools that the server has answered. A node's renewals and heartbeats raise
	// it however busy the tenants' pools are.
	answers func() int64
}

// installQueues adds fair queues to the tenants' pools.
func (s *Store) installQueues() {
	answers := func() int64 {
		return s.commits.pool.answers.Load() + s.bulk.pool.answers.Load() + s.leases.answers.Load()
	}

	for _, p := range []*pool{s.commits.pool, s.bulk.pool} {
		queue := fair.New(fair.Config{Name: waits.Database, Slots: int(p.Stat().MaxConns()), LeavesOne: true})
		p.queue = &connQueue{Queue: queue, answers: answers}
	}
}

// runQueued runs an operation when the tenant may take a connection.
func (t tenantPool) runQueued(ctx context.Context, do func(context.Context) error) error {
	q := t.pool.queue
	if q == nil {
		return t.breaker.Run(ctx, do)
	}

	turn, err := q.Enter(ctx, t.tenant)
	if err != nil {
		return err
	}
	defer turn.End()

	// While the server is unreachable, calls fail fast instead of waiting behind those that hang.
	if !turn.TryAcquire() && t.breaker.State().Phase == breaker.Closed {
		if err := t.awaitConnection(ctx, turn); err != nil {
			return err
		}
	}
	return t.breaker.Run(ctx, do)
}

// awaitConnection waits for as long as a statement may take, provided that the server answers others meanwhile.
func (t tenantPool) awaitConnection(ctx context.Context, turn *fair.Turn) error {
	for waited := time.Duration(0); waited < t.pool.timeout; waited += t.pool.acquireTimeout {
		answers := t.pool.queue.answers()
		wait, cancel := context.WithTimeout(ctx, t.pool.acquireTimeout)
		err := turn.Acquire(wait)
		cancel()

		switch {
		case err == nil || ctx.Err() != nil:
			return ctx.Err()
		case t.pool.queue.answers() == answers:
			silent := connLostError{fmt.Errorf("%w: no connection: the server is silent", storeapi.ErrUnavailable)}
			return t.breaker.Run(ctx, func(context.Context) error { return silent })
		}
	}
	return errAllInUse
}
