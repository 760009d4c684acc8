package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/storeapi"
)

// acquire takes over a grain without checking the cluster view. It is for single nodes.
const acquire = `
	INSERT INTO owner AS o (tenant, kind, id, epoch, activation, node, head, since)
	VALUES ($1, $2, $3, 1, $4, $5, 0, now())
	ON CONFLICT (tenant, kind, id) DO UPDATE SET
		epoch = o.epoch + 1, activation = excluded.activation, node = excluded.node, view = 0,
		since = excluded.since, released = false
	RETURNING epoch, head`

// Acquire implements storeapi.Store. With a view in the claim, it is protocol.Acquire. It waits for the
// previous owner's write in flight, but no longer than such a write can take. A lost response is ErrUnavailable
// rather than in doubt: nobody holds the fence that it created, and the next acquisition supersedes it.
func (s *Store) Acquire(ctx context.Context, id storeapi.Identity, c storeapi.Claim) (storeapi.Fence, int64, error) {
	if err := errors.Join(checkIdentity(id), checkText("node", c.Node)); err != nil {
		return storeapi.Fence{}, 0, err
	}
	f := storeapi.Fence{Identity: id, Node: c.Node}
	var head int64
	deadline := time.Now().Add(commitTimeout)
	for {
		activation, err := uuid.NewRandom()
		if err != nil {
			return storeapi.Fence{}, 0, fmt.Errorf("postgres: new activation: %w", err)
		}
		f.Activation = activation.String()
		err = s.commits.forFencing(id.Tenant).write(ctx, func(ctx context.Context, q querier) error {
			return acquireOn(ctx, q, &f, &head, c, s.ttl)
		})
		switch {
		case err == nil:
			return f, head, nil
		case sqlState(err) == codeLockWait && time.Now().Before(deadline):
			// A suspended process holds the row lock. Its session ends within idleTimeout, so retry.
		case errors.Is(err, storeapi.ErrInDoubt):
			return storeapi.Fence{}, 0, fmt.Errorf("%w: no response when acquiring %s: %s",
				storeapi.ErrUnavailable, id, err.Error())
		default:
			return storeapi.Fence{}, 0, err
		}
	}
}

// acquireOn runs the acquisition, and sets f.Epoch and *head.
func acquireOn(
	ctx context.Context,
	q querier,
	f *storeapi.Fence,
	head *int64,
	c storeapi.Claim,
	ttl time.Duration,
) error {
	id := f.Identity
	if c.View <= 0 {
		return q.QueryRow(ctx, acquire, id.Tenant, id.Kind, id.ID, f.Activation, f.Node).Scan(&f.Epoch, head)
	}
	var since *time.Time
	if !c.SinceTime.IsZero() {
		since = &c.SinceTime
	}
	var placed bool
	var epoch, at *int64 // NULL unless it was acquired
	var holder *string   // NULL unless it is held
	var wait *time.Duration
	err := q.QueryRow(ctx, `
		SELECT placed, new_epoch, at_head, holder, wait FROM granary_acquire_v1($1, $2, $3, $4, $5, $6, $7, $8, $9)`,
		id.Tenant, id.Kind, id.ID, f.Activation, f.Node, c.View, c.Since, since, ttl).
		Scan(&placed, &epoch, &at, &holder, &wait)
	switch {
	case err != nil:
		return err
	case !placed:
		return fmt.Errorf("%w: %s under view %d", storeapi.ErrNotPlaced, id, c.View)
	case epoch != nil && at != nil:
		f.Epoch, *head = *epoch, *at
		return nil
	case holder != nil && wait != nil:
		return &storeapi.HeldError{By: *holder, RetryAfter: *wait}
	}
	return fmt.Errorf("%w: unknown outcome of acquiring %s", storeapi.ErrUnavailable, id)
}
