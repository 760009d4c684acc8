package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"granary.dev/granary/internal/domain/storeapi"
)

// DeleteAttempts implements storeapi.ChunkStore. Each attempt is deleted in one transaction, together with the
// vectors that no remaining chunk of the scope refers to.
func (s *Store) DeleteAttempts(ctx context.Context, sc storeapi.Scope, attempts []string) (int, error) {
	if err := checkScope(sc); err != nil {
		return 0, err
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	removed := 0
	for _, a := range attempts {
		n := 0
		err := s.bulk.forTenant(sc.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
			return deleteAttemptOn(ctx, tx, sc, a, &n)
		})
		if err != nil {
			return removed, err
		}
		removed += n
	}
	return removed, nil
}

func deleteAttemptOn(ctx context.Context, tx querier, sc storeapi.Scope, attempt string, n *int) (err error) {
	if err := lockScope(ctx, tx, sc); err != nil {
		return err
	}
	*n, err = dropAttempt(ctx, tx, sc, attempt)
	return err
}

// dropAttempt removes an attempt and returns its number of chunks. The caller holds the scope's lock.
func dropAttempt(ctx context.Context, tx querier, sc storeapi.Scope, attempt string) (int, error) {
	_, err := tx.Exec(ctx, `DELETE FROM attempts WHERE tenant = $1 AND uid = $2 AND attempt = $3`,
		sc.Tenant, sc.UID, attempt)
	if err != nil {
		return 0, err
	}
	n, hashes, err := dropChunks(ctx, tx, sc, attempt)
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

// deleteRows deletes the rows that a query selects and locks, and returns their hashes. The query
// returns ctid and hash. DELETE has no ORDER BY, so a single statement could not choose the index.
func deleteRows(ctx context.Context, tx querier, table, query string, args ...any) (hashes []string, err error) {
	rows, err := tx.Query(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	var ctids []pgtype.TID
	var ctid pgtype.TID
	var hash string
	_, err = pgx.ForEachRow(rows, []any{&ctid, &hash}, func() error {
		ctids, hashes = append(ctids, ctid), append(hashes, hash)
		return nil
	})
	if err == nil && len(ctids) > 0 {
		_, err = tx.Exec(ctx, `DELETE FROM `+table+` WHERE ctid = ANY ($1::tid[])`, ctids)
	}
	return hashes, err
}

// dropChunks removes an attempt's chunks, and returns their number and their distinct hashes.
func dropChunks(
	ctx context.Context,
	tx querier,
	sc storeapi.Scope,
	attempt string,
) (n int, hashes []string, err error) {
	hashes, err = deleteRows(ctx, tx, "chunks", `
		SELECT ctid, hash FROM chunks WHERE tenant = $1 AND uid = $2 AND attempt = $3 ORDER BY ordinal FOR UPDATE`,
		sc.Tenant, sc.UID, attempt)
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

// CountAttempts implements storeapi.ChunkStore.
func (s *Store) CountAttempts(
	ctx context.Context,
	sc storeapi.Scope,
	attempts []string,
) (chunks, vectors int, err error) {
	if err := checkScope(sc); err != nil {
		return 0, 0, err
	}
	query := `
		SELECT (SELECT count(*) FROM chunks WHERE tenant = $1 AND uid = $2),
		       (SELECT count(*) FROM vectors WHERE tenant = $1 AND uid = $2)`
	args := []any{sc.Tenant, sc.UID}
	if attempts != nil {
		args = append(args, slices.Compact(slices.Sorted(slices.Values(attempts))))
		query = `
		WITH own AS MATERIALIZED (
			SELECT c.hash FROM unnest($3::text[]) AS a (attempt), LATERAL (
				SELECT hash FROM chunks WHERE tenant = $1 AND uid = $2 AND attempt = a.attempt ORDER BY ordinal) AS c)
		SELECT (SELECT count(*) FROM own),
		       coalesce(sum((SELECT count(*) FROM vectors WHERE tenant = $1 AND uid = $2 AND hash = h.hash)), 0)::bigint
		FROM (SELECT DISTINCT hash FROM own) AS h
		WHERE (` + chunksWithHash + ` AND attempt <> ALL ($3::text[]) ORDER BY hash LIMIT 1) IS NULL`
	}
	err = s.queryRow(ctx, sc.Tenant, query, args, &chunks, &vectors)
	return chunks, vectors, err
}
