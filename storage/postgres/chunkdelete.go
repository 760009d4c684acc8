package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/rowgroup"
)

// DeleteAttempts implements storeapi.ChunkStore. Each attempt is deleted in one transaction, together with the
// vectors that no remaining chunk of the scope refers to. Small attempts share a transaction.
func (s *Store) DeleteAttempts(ctx context.Context, sc storeapi.Scope, attempts []string) (removed int, err error) {
	if err := checkScope(sc); err != nil {
		return 0, err
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	for part := range slices.Chunk(attempts, partRows) {
		rows, err := s.countAttemptRows(ctx, sc, part)
		if err != nil {
			return removed, err
		}

		for _, group := range rowgroup.Split(part, rows, partRows) {
			n := 0
			err := s.bulk.forTenant(sc.Tenant).transact(ctx, func(ctx context.Context, tx querier) (err error) {
				n, err = deleteAttemptsOn(ctx, tx, sc, group.Attempts...)
				return err
			})
			if err != nil {
				return removed, err
			}
			removed += n
		}
	}
	return removed, nil
}

// countAttemptRows counts the chunks of each attempt.
func (s *Store) countAttemptRows(ctx context.Context, sc storeapi.Scope, attempts []string) ([]int, error) {
	return collect(ctx, s.bulk.forTenant(sc.Tenant), `
		SELECT (SELECT count(*) FROM (
			SELECT FROM chunks WHERE tenant = $1 AND uid = $2 AND attempt = a.attempt ORDER BY ordinal) AS c)
		FROM unnest($3::text[]) AS a (attempt)`,
		[]any{sc.Tenant, sc.UID, attempts}, pgx.RowTo[int])
}

func deleteAttemptsOn(ctx context.Context, tx querier, sc storeapi.Scope, attempts ...string) (int, error) {
	if err := lockScope(ctx, tx, sc); err != nil {
		return 0, err
	}
	return dropAttempts(ctx, tx, sc, attempts...)
}

// dropAttempts removes attempts and returns their number of chunks. The caller holds the scope's lock.
func dropAttempts(ctx context.Context, tx querier, sc storeapi.Scope, attempts ...string) (int, error) {
	attempts = slices.Compact(slices.Sorted(slices.Values(attempts)))
	_, err := deleteRows(ctx, tx, "attempts", `
		SELECT r.* FROM unnest($3::text[]) AS a (attempt), LATERAL (
			SELECT ctid, attempt FROM attempts WHERE tenant = $1 AND uid = $2 AND attempt = a.attempt FOR UPDATE) AS r`,
		sc.Tenant, sc.UID, attempts)
	if err != nil {
		return 0, err
	}

	n, hashes, err := dropChunks(ctx, tx, sc, attempts...)
	if err != nil {
		return 0, err
	}
	return n, dropVectors(ctx, tx, sc, hashes)
}

// lockScope takes the scope's lock exclusively. It is a separate statement, so that the following statements
// get a snapshot that includes the writers that it waited for.
func lockScope(ctx context.Context, q querier, sc storeapi.Scope) error {
	_, err := q.Exec(ctx, `SELECT pg_advisory_xact_lock($1)`, scopeLock(sc))
	return err
}

// lockRows runs a query that selects and locks rows, and returns the ctid and one key of each.
func lockRows(
	ctx context.Context,
	tx querier,
	query string,
	args ...any,
) (ctids []pgtype.TID, keys []string, err error) {
	rows, err := tx.Query(ctx, query, args...)
	if err != nil {
		return nil, nil, err
	}

	var ctid pgtype.TID
	var key string
	_, err = pgx.ForEachRow(rows, []any{&ctid, &key}, func() error {
		ctids = append(ctids, ctid)
		keys = append(keys, key)
		return nil
	})
	return ctids, keys, err
}

// deleteRows deletes the rows of a query as for [lockRows], and returns their keys. DELETE has no ORDER BY, so a
// single statement could not choose the index.
func deleteRows(ctx context.Context, tx querier, table, query string, args ...any) (keys []string, err error) {
	ctids, keys, err := lockRows(ctx, tx, query, args...)
	if err == nil && len(ctids) > 0 {
		_, err = tx.Exec(ctx, `DELETE FROM `+table+` WHERE ctid = ANY ($1::tid[])`, ctids)
	}
	return keys, err
}

// dropChunks removes the chunks of attempts, and returns their number and their distinct hashes.
func dropChunks(
	ctx context.Context,
	tx querier,
	sc storeapi.Scope,
	attempts ...string,
) (n int, hashes []string, err error) {
	hashes, err = deleteRows(ctx, tx, "chunks", `
		SELECT c.* FROM unnest($3::text[]) AS a (attempt), LATERAL (
			SELECT ctid, hash FROM chunks WHERE tenant = $1 AND uid = $2 AND attempt = a.attempt
			ORDER BY ordinal FOR UPDATE) AS c`,
		sc.Tenant, sc.UID, attempts)
	slices.Sort(hashes)
	return len(hashes), slices.Compact(hashes), err
}

// chunksWithHash selects the chunks of the scope ($1, $2) that have the hash h.hash.
const chunksWithHash = `SELECT 1 FROM chunks WHERE tenant = $1 AND uid = $2 AND hash BETWEEN h.hash AND h.hash`

// dropVectors removes the vectors of these hashes that no chunk of the scope
// refers to, under any model.
func dropVectors(ctx context.Context, tx querier, sc storeapi.Scope, hashes []string) error {
	if len(hashes) == 0 {
		return nil
	}
	_, err := deleteRows(ctx, tx, "vectors", `
		SELECT v.* FROM unnest($3::text[]) AS h (hash), LATERAL (
			SELECT ctid, hash FROM vectors WHERE tenant = $1 AND uid = $2 AND hash = h.hash FOR UPDATE) AS v
		WHERE (`+chunksWithHash+` ORDER BY hash LIMIT 1) IS NULL`,
		sc.Tenant, sc.UID, hashes)
	return err
}

// DeleteScope implements storeapi.ChunkStore. It deletes the vectors first, in batches, so that deleting the
// chunks finds no vectors whose references need checking.
func (s *Store) DeleteScope(ctx context.Context, sc storeapi.Scope) (chunks, vectors int, err error) {
	if err := checkScope(sc); err != nil {
		return 0, 0, err
	}
	for n := rowBatchSize; n >= rowBatchSize; {
		err := s.bulk.forTenant(sc.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
			if err := lockScope(ctx, tx, sc); err != nil {
				return err
			}
			hashes, err := deleteRows(ctx, tx, "vectors", `
				SELECT ctid, hash FROM vectors WHERE tenant = $1 AND uid = $2 ORDER BY hash LIMIT $3 FOR UPDATE`, sc.Tenant, sc.UID, rowBatchSize)
			n = len(hashes)
			return err
		})
		if err != nil {
			return 0, vectors, err
		}
		vectors += n
	}
	attempts, err := s.AttemptsOf(ctx, sc)
	if err != nil {
		return 0, vectors, err
	}
	chunks, err = s.DeleteAttempts(ctx, sc, column(attempts, func(a *storeapi.Attempt) string { return a.ID }))
	return chunks, vectors, err
}

// CountScope implements storeapi.ChunkStore.
func (s *Store) CountScope(ctx context.Context, sc storeapi.Scope) (n storeapi.RowCounts, err error) {
	if err := checkScope(sc); err != nil {
		return n, err
	}

	err = s.queryRow(ctx, sc.Tenant, `
		SELECT (SELECT count(*) FROM chunks WHERE tenant = $1 AND uid = $2),
		       (SELECT count(*) FROM vectors WHERE tenant = $1 AND uid = $2)`,
		[]any{sc.Tenant, sc.UID}, &n.Chunks, &n.Vectors)
	return n, err
}

// CountAttempts implements storeapi.ChunkStore.
func (s *Store) CountAttempts(ctx context.Context, sc storeapi.Scope, attempts []string) ([]storeapi.RowCounts, error) {
	if err := checkScope(sc); err != nil || len(attempts) == 0 {
		return nil, err
	}

	// An attempt has one row for its chunks, and one for its vectors, if it has any.
	type row struct{ Position, Chunks, Vectors int }
	rows, err := collect(ctx, s.bulk.forTenant(sc.Tenant), `
		WITH going AS (
			SELECT attempt, max(n) - 1 AS position FROM unnest($3::text[]) WITH ORDINALITY AS a (attempt, n) GROUP BY attempt),
		own AS MATERIALIZED (
			SELECT a.position, c.hash FROM going AS a, LATERAL (
				SELECT hash FROM chunks WHERE tenant = $1 AND uid = $2 AND attempt = a.attempt ORDER BY ordinal) AS c)
		SELECT position, count(*), 0::bigint FROM own GROUP BY position
		UNION ALL
		SELECT position, 0, sum((SELECT count(*) FROM vectors WHERE tenant = $1 AND uid = $2 AND hash = h.hash))::bigint
		FROM (SELECT hash, max(position) AS position FROM own GROUP BY hash) AS h
		WHERE (`+chunksWithHash+` AND attempt <> ALL ($3::text[]) ORDER BY hash LIMIT 1) IS NULL
		GROUP BY position`,
		[]any{sc.Tenant, sc.UID, attempts}, pgx.RowToStructByPos[row])
	if err != nil {
		return nil, err
	}

	counts := make([]storeapi.RowCounts, len(attempts))
	for _, r := range rows {
		counts[r.Position].Chunks += r.Chunks
		counts[r.Position].Vectors += r.Vectors
	}
	return counts, nil
}
