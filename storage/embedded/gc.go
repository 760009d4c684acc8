package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

const (
	// blobGrace is how long a blob may stay unclaimed.
	blobGrace = 24 * time.Hour
	// collectRows bounds one batch of garbage collection.
	collectRows = 256
	// partStep bounds one batch that deletes index parts.
	partStep = 4
)

// collectLoop runs garbage collection at startup and then periodically, until ctx is canceled.
func (s *Store) collectLoop(ctx context.Context, every time.Duration) {
	defer close(s.collected)
	if err := s.finishInterrupted(ctx); err != nil && ctx.Err() == nil {
		s.log.Error("failed to clean up after the previous run", "err", err)
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		if err := s.Collect(ctx); err != nil && ctx.Err() == nil {
			s.log.Error("garbage collection failed", "err", err)
		}
		if !s.compactWhenIdle(ctx, tick.C) {
			return
		}
	}
}

// compactWhenIdle returns free space to the file system whenever the store is idle, until the next tick. It
// returns false if ctx is canceled.
func (s *Store) compactWhenIdle(ctx context.Context, tick <-chan time.Time) bool {
	compactedAt := int64(-1) // the transaction count at the last compaction
	for {
		before := s.writer.groups.Load()
		select {
		case <-ctx.Done():
			return false
		case <-tick:
			return true
		case <-time.After(idleCheckInterval):
		}
		now := s.writer.groups.Load()
		if now-before > maxIdleGroups || now == compactedAt {
			continue
		}
		if err := s.compact(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("failed to return free space to the file system", "error", err)
		} else if !s.Full() && !s.isWALLarge() {
			compactedAt = now
		}
	}
}

// Collect runs garbage collection. It removes blobs that stayed unclaimed for a day, orphaned blob files, and
// expired idempotency records and TTL entries, and returns free pages to the file system. The store calls it at
// startup and every hour.
func (s *Store) Collect(ctx context.Context) error {
	return errors.Join(
		s.collectBlobs(ctx),
		s.collectFiles(ctx),
		s.collectIdempotencyKeys(ctx),
		s.collectTTLEntries(ctx),
		s.collectUsers(ctx),
		s.shrink(ctx),
	)
}

func (s *Store) collectBlobs(ctx context.Context) error {
	before := micros(s.now().Add(-blobGrace))
	total := 0
	for {
		var files []string
		n := 0
		err := s.write(ctx, "", stepCost, func(t *txn) error {
			files, n = nil, 0
			return t.each(`
				DELETE FROM blobs WHERE rowid IN (
					SELECT rowid FROM blobs WHERE owner_kind = '' AND created < ?1 LIMIT ?2)
				RETURNING id, data IS NULL`,
				[]any{before, collectRows}, func(rows *sql.Rows) error {
					var id string
					var inFile bool
					if err := rows.Scan(&id, &inFile); err != nil {
						return err
					}
					n++
					if inFile {
						files = append(files, id)
					}
					return nil
				})
		})
		if err != nil {
			return err
		}
		for _, id := range files {
			s.removeFile("", id)
		}
		total += n
		if n < collectRows {
			break
		}
	}
	if total > 0 {
		s.log.Info("removed unclaimed blobs", "count", total)
	}
	return nil
}

// collectFiles removes the files that have neither a row nor an open writer. It checks for the writer first,
// because a writer unregisters only after its row is committed.
func (s *Store) collectFiles(ctx context.Context) error {
	return s.files.each(func(id, path string, published bool) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if s.files.writing(id) {
			return nil
		}
		if published {
			var one int
			err := s.read.row(ctx, `SELECT 1 FROM blobs WHERE id = ?1 AND data IS NULL`, []any{id}, &one)
			if err == nil {
				return nil
			}
			if !errors.Is(err, sql.ErrNoRows) {
				return err
			}
			if s.pins.deferRemoval("", id) {
				return nil
			}
		}
		if err := removeDurably(path); err != nil {
			return fmt.Errorf("embedded: remove orphaned file: %w", err)
		}
		s.log.Info("removed orphaned blob file", "blob", id)
		return nil
	})
}

func (s *Store) collectIdempotencyKeys(ctx context.Context) error {
	return s.execInBatches(ctx, "", collectRows, `
			DELETE FROM idempotency WHERE (tenant, kind, id, principal, method, key) IN (
				SELECT tenant, kind, id, principal, method, key FROM idempotency WHERE expires <= ?1 LIMIT ?2)`,
		micros(s.now()))
}

// finishInterrupted cleans up after a crash: it finishes erasures, deletions and replacements of attempts, and
// removes unreferenced index parts. It touches only generations of earlier runs, which have no writers.
func (s *Store) finishInterrupted(ctx context.Context) error {
	return errors.Join(s.finishErasures(ctx), s.finishAttempts(ctx), s.execInBatches(ctx, "", partStep, `
			DELETE FROM index_parts WHERE rowid IN (
				SELECT p.rowid FROM index_parts p
				LEFT JOIN indexes i ON i.tenant = p.tenant AND i.kind = p.kind AND i.id = p.id AND i.gen = p.gen
				WHERE i.gen IS NULL AND p.gen <= ?1 LIMIT ?2)`, s.bootGen))
}

func (s *Store) finishErasures(ctx context.Context) error {
	ids, err := queryAll(ctx, s.read, `SELECT tenant, kind, id FROM owner WHERE purging = 1`, nil,
		func(id *storeapi.Identity) []any { return []any{&id.Tenant, &id.Kind, &id.ID} })
	if err != nil {
		return err
	}
	for _, id := range ids {
		if err := s.purgeGrain(ctx, id, s.bootGen); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) finishAttempts(ctx context.Context) error {
	type found struct {
		storeapi.Attempt
		gen, pending int64
	}
	list, err := queryAll(ctx, s.read, `
		SELECT tenant, uid, attempt, gen, pending FROM attempts
		WHERE pending <> 0 AND abs(pending) <= ?1`, []any{s.bootGen}, func(f *found) []any { return []any{&f.Tenant, &f.UID, &f.ID, &f.gen, &f.pending} })
	if err != nil {
		return err
	}
	for _, f := range list {
		_, err := s.purgeAttempt(ctx, f.Scope, f.ID, purge{below: s.bootGen, keep: f.gen, pending: f.pending})
		if err != nil {
			return err
		}
	}
	return nil
}

// inSteps repeats a bounded step, each in its own write, while the step reports that there is more to do.
func (s *Store) inSteps(ctx context.Context, tenant string, step func(*txn) (more bool, err error)) error {
	for more := true; more; {
		err := s.write(ctx, tenant, stepCost, func(t *txn) (err error) {
			more, err = step(t)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// execInBatches repeats a statement until it changes fewer than bound rows. It passes bound as the statement's
// last parameter.
func (s *Store) execInBatches(ctx context.Context, tenant string, bound int64, query string, args ...any) error {
	args = append(args, bound)
	return s.inSteps(ctx, tenant, func(t *txn) (bool, error) {
		n, err := t.execCount(query, args...)
		return n >= bound, err
	})
}
