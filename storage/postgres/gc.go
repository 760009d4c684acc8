package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/tally"
)

const (
	// blobGrace is how long a blob may stay unclaimed, as an SQL interval.
	blobGrace = "24 hours"
	// leaseGrace is how long the lease of a non-member is retained, as an SQL interval. The row tells a process
	// that resumes late that its incarnation is over. The view would do that too.
	leaseGrace = "7 days"
	// rowBatchSize bounds the rows that one deleting statement handles. partBatchSize does so for rows of half
	// a megabyte or more.
	rowBatchSize  = 1000
	partBatchSize = 8
	// collectionLock is the advisory lock of the one node that runs garbage collection.
	collectionLock = 0x67726e2d636f6c6c // "grn-coll"
)

// collectLoop runs garbage collection at startup and then every hour, until ctx is canceled.
func (s *Store) collectLoop(ctx context.Context) {
	defer close(s.collected)
	tick := time.NewTicker(time.Hour)
	defer tick.Stop()
	for {
		if _, err := s.Collect(ctx); err != nil && ctx.Err() == nil {
			s.log.Error("garbage collection failed", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// Collect runs garbage collection. It removes deleted blobs, blobs that stayed unclaimed for a day, expired
// idempotency records and TTL entries, old leases, and the leftovers of interrupted erasures and index saves.
// The store calls it at startup and every hour. done is false if another node is collecting.
func (s *Store) Collect(ctx context.Context) (done bool, err error) { return s.collectAhead(ctx, 0) }

// collectAhead collects as if the clock were ahead by the given duration.
func (s *Store) collectAhead(ctx context.Context, ahead time.Duration) (done bool, err error) {
	c, err := s.crossTenant(forCollection).conn(ctx)
	if err != nil {
		return false, err
	}
	// The lock is session-level, so the server releases it if this process dies.
	err = c.QueryRow(ctx, `SELECT pg_try_advisory_lock($1)`, int64(collectionLock)).Scan(&done)
	if err == nil && done {
		err = s.collectOn(ctx, ahead)
		_, unlockErr := c.Exec(context.WithoutCancel(ctx), `SELECT pg_advisory_unlock($1)`, int64(collectionLock))
		if unlockErr != nil { // never return a session that may hold the lock to the pool
			_ = c.Conn().Close(context.WithoutCancel(ctx)) // releases the lock
		}
	}
	err = s.crossTenant(forCollection).release(c, err)
	return done, readError(ctx, err)
}

func (s *Store) collectOn(ctx context.Context, ahead time.Duration) error {
	later := fmt.Sprintf("%d microseconds", ahead.Microseconds())
	return errors.Join(
		execInBatches(ctx, s.crossTenant(forCollection), rowBatchSize, `
			UPDATE blobs SET deleted = true WHERE ctid = ANY (ARRAY(
				SELECT ctid FROM blobs WHERE owner_kind = '' AND NOT deleted AND created < now() + $1::interval - interval '`+blobGrace+`'
				ORDER BY created LIMIT $2 FOR UPDATE))`, later),
		s.purgeBlobs(ctx),
		execInBatches(ctx, s.crossTenant(forCollection), rowBatchSize, `
			DELETE FROM idempotency WHERE ctid = ANY (ARRAY(
				SELECT ctid FROM idempotency WHERE expires <= now() + $1::interval LIMIT $2 FOR UPDATE))`, later),
		execInBatches(ctx, s.crossTenant(forCollection), rowBatchSize, `
			DELETE FROM shelf WHERE ctid = ANY (ARRAY(
				SELECT ctid FROM shelf WHERE expires <= now() + $1::interval LIMIT $2 FOR UPDATE))`, later),
		execInBatches(ctx, s.crossTenant(forCollection), partBatchSize, `
			DELETE FROM index_parts WHERE ctid = ANY (ARRAY(
				SELECT p.ctid FROM index_parts p
				WHERE p.gen IS DISTINCT FROM (SELECT gen FROM indexes WHERE tenant = p.tenant AND kind = p.kind AND id = p.id)
				  AND p.written < now() + $1::interval - interval '`+partGrace+`' LIMIT $2))`, later),
		execInBatches(ctx, s.crossTenant(forCollection), rowBatchSize, `
			DELETE FROM node_lease WHERE ctid = ANY (ARRAY(
				SELECT l.ctid FROM node_lease l
				WHERE l.expires < now() + $1::interval - interval '`+leaseGrace+`'
				  AND NOT EXISTS (SELECT 1 FROM cluster_view v WHERE l.node = ANY (v.active)) LIMIT $2 FOR UPDATE OF l))`, later),
		execInBatches(ctx, s.crossTenant(forCollection), rowBatchSize, `
			DELETE FROM usage_users WHERE ctid = ANY (ARRAY(
				SELECT ctid FROM usage_users WHERE last < extract(epoch FROM now() + $1::interval)::bigint / 86400 - `+fmt.Sprint(tally.Kept)+` LIMIT $2 FOR UPDATE))`, later),
		s.finishErasures(ctx),
	)
}

// finishErasures completes erasures whose node died. It may also join one that is in progress, which is
// harmless because the deletions are idempotent.
func (s *Store) finishErasures(ctx context.Context) error {
	list, err := collect(
		ctx,
		s.crossTenant(forCollection),
		`SELECT tenant, kind, id FROM owner WHERE purging LIMIT 1000`,
		nil,
		func(r pgx.CollectableRow) (id storeapi.Identity, err error) {
			return id, r.Scan(&id.Tenant, &id.Kind, &id.ID)
		},
	)
	if err != nil {
		return err
	}
	for _, id := range list {
		// Generation 0 skips the index parts, which are collected by age.
		if err := s.purgeGrain(ctx, id, 0); err != nil {
			return err
		}
	}
	return nil
}

// execInBatches repeats a statement until it changes fewer than bound rows. It passes bound as the statement's
// last parameter.
func execInBatches(ctx context.Context, p runner, bound int64, query string, args ...any) error {
	args = append(args, bound)
	for {
		if err := ctx.Err(); err != nil {
			return err
		}
		if n, err := execOn(ctx, p, query, args...); err != nil || n < bound {
			return err
		}
	}
}
