package embedded

import (
	"context"
	"database/sql"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/rowgroup"
)

// deleteRows bounds what one step of a deletion removes.
const deleteRows = 128

// listedAttempts selects the attempts of the scope (?1, ?2) that the JSON list ?3 names, with their last positions in it.
const listedAttempts = `
	SELECT a.number, a.gen, max(j.key) AS position FROM json_each(?3) j
	CROSS JOIN attempts a ON a.tenant = ?1 AND a.uid = ?2 AND a.attempt = j.value GROUP BY a.number`

// DeleteAttempts implements storeapi.ChunkStore. Attempts that fit into one step are deleted together.
//
// A larger attempt is first hidden by one commit. Its rows, and the vectors that no remaining chunk of the scope
// refers to, are then deleted in steps. After a crash, AttemptsOf still lists the attempt, and the next start
// finishes the deletion.
func (s *Store) DeleteAttempts(ctx context.Context, sc storeapi.Scope, attempts []string) (removed int, err error) {
	if err := checkScope(sc); err != nil {
		return 0, err
	}

	for part := range slices.Chunk(attempts, deleteRows) {
		rows, err := s.countAttemptRows(ctx, sc, part)
		if err != nil {
			return removed, err
		}

		for _, group := range rowgroup.Split(part, rows, deleteRows) {
			n, err := s.deleteGroup(ctx, sc, group)
			removed += n
			if err != nil {
				return removed, err
			}
		}
	}
	return removed, nil
}

// countAttemptRows counts the chunk rows of each attempt, including those that are not visible.
func (s *Store) countAttemptRows(ctx context.Context, sc storeapi.Scope, attempts []string) ([]int, error) {
	return queryAll(ctx, s.read, `
		SELECT (SELECT count(*) FROM attempts a CROSS JOIN chunks c ON c.attempt = a.number
		        WHERE a.tenant = ?1 AND a.uid = ?2 AND a.attempt = j.value)
		FROM json_each(?3) j ORDER BY j.key`,
		[]any{sc.Tenant, sc.UID, jsonList(attempts)}, oneColumn[int])
}

func (s *Store) deleteGroup(ctx context.Context, sc storeapi.Scope, group rowgroup.Group) (removed int, err error) {
	if group.Rows > deleteRows {
		return s.deleteAttempt(ctx, sc, group.Attempts[0], func(*txn) error { return nil })
	}

	cost := 256 + group.Rows*stepCost/deleteRows
	err = s.write(ctx, sc.Tenant, cost, func(t *txn) (err error) {
		removed, err = deleteWholeAttempts(t, sc, group.Attempts)
		return err
	})
	if err != nil {
		return 0, err
	}
	return removed, nil
}

// deleteWholeAttempts deletes attempts with all their rows, and returns the number of visible ones. A write of one of
// them that is in progress fails, because its row in attempts is gone.
func deleteWholeAttempts(t *txn, sc storeapi.Scope, attempts []string) (visible int, err error) {
	const withGoing = `WITH going AS MATERIALIZED (` + listedAttempts + `) `
	args := []any{sc.Tenant, sc.UID, jsonList(attempts)}

	_, err = t.row(
		withGoing+`SELECT count(*) FROM going a CROSS JOIN chunks c ON c.attempt = a.number AND c.gen = a.gen`,
		args,
		&visible,
	)
	if err != nil {
		return 0, err
	}

	// Each statement finds its rows through those that the next one deletes.
	for _, statement := range []string{
		withGoing + `DELETE FROM vectors WHERE row IN (
			SELECT v.row FROM going a CROSS JOIN chunks own ON own.attempt = a.number
			CROSS JOIN vector_hashes v ON v.level IN (0, 1) AND v.scope = own.scope AND v.hash = own.hash
			WHERE NOT EXISTS (` + chunksOfVector + ` AND c.attempt NOT IN (SELECT number FROM going)))`,
		withGoing + `DELETE FROM chunks WHERE attempt IN (SELECT number FROM going)`,
		`DELETE FROM attempts WHERE tenant = ?1 AND uid = ?2 AND attempt IN (SELECT value FROM json_each(?3))`,
	} {
		if err := t.exec(statement, args...); err != nil {
			return 0, err
		}
	}
	return visible, nil
}

// deleteAttempt deletes one attempt, unless allowed returns an error in the first transaction.
func (s *Store) deleteAttempt(
	ctx context.Context,
	sc storeapi.Scope,
	attempt string,
	allowed func(*txn) error,
) (int, error) {
	p, known, err := s.hideAttempt(ctx, sc, attempt, allowed)
	if err != nil || !known {
		return 0, err
	}
	return s.purgeAttempt(context.WithoutCancel(ctx), sc, attempt, p)
}

// purge selects the rows of an attempt to delete: the generations less than below, except keep.
type purge struct {
	below   int64
	keep    int64 // 0: none
	counted int64 // the generation that was visible, whose rows are counted for the caller
	pending int64 // the expected attempts.pending; another value means a newer write
}

// hideAttempt makes an attempt invisible, and makes any write of it in progress fail.
func (s *Store) hideAttempt(
	ctx context.Context,
	sc storeapi.Scope,
	attempt string,
	allowed func(*txn) error,
) (purge, bool, error) {
	var p purge
	var known bool
	err := s.write(ctx, sc.Tenant, 256, func(t *txn) error {
		err := allowed(t)
		if err != nil {
			return err
		}
		known, err = t.row(`SELECT gen FROM attempts WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3`,
			[]any{sc.Tenant, sc.UID, attempt}, &p.counted)
		if err != nil || !known {
			return err
		}
		p.below = s.newGen()
		p.pending = -p.below
		return t.exec(`
			UPDATE attempts SET gen = 0, pending = ?4 WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3`,
			sc.Tenant, sc.UID, attempt, p.pending)
	})
	return p, known, err
}

// purgeAttempt deletes invisible rows in batches, and then clears the attempt's pending marker. It returns the
// number of deleted rows of the generation p.counted.
func (s *Store) purgeAttempt(ctx context.Context, sc storeapi.Scope, attempt string, p purge) (int, error) {
	removed := 0
	err := s.inSteps(ctx, sc.Tenant, func(t *txn) (bool, error) {
		rows, counted, err := deleteChunkStep(t, sc, attempt, p)
		if err != nil {
			return false, err
		}
		removed += counted
		if rows == deleteRows {
			return true, nil
		}
		return false, endPurge(t, sc, attempt, p)
	})
	return removed, err
}

func endPurge(t *txn, sc storeapi.Scope, attempt string, p purge) error {
	args := []any{sc.Tenant, sc.UID, attempt, p.pending}
	err := t.exec(`
		DELETE FROM attempts
		WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3 AND pending = ?4 AND gen = 0`, args...)
	if err != nil {
		return err
	}
	return t.exec(`
		UPDATE attempts SET pending = 0
		WHERE tenant = ?1 AND uid = ?2 AND attempt = ?3 AND pending = ?4`, args...)
}

func deleteChunkStep(t *txn, sc storeapi.Scope, attempt string, p purge) (rows, counted int, err error) {
	var ids []int64
	hashes := map[string]struct{}{}
	err = t.each(`
		SELECT row, gen, hash FROM chunks
		WHERE attempt = `+attemptNumberSQL+` AND gen < ?4 AND gen <> ?5 LIMIT ?6`,
		[]any{sc.Tenant, sc.UID, attempt, p.below, p.keep, deleteRows}, func(r *sql.Rows) error {
			var id, gen int64
			var hash string
			if err := r.Scan(&id, &gen, (*longHash)(&hash)); err != nil {
				return err
			}
			ids = append(ids, id)
			hashes[hash] = struct{}{}
			if gen == p.counted {
				counted++
			}
			return nil
		})
	if err != nil || len(ids) == 0 {
		return 0, 0, err
	}
	err = t.exec(`DELETE FROM chunks WHERE row IN (SELECT value FROM json_each(?1))`, jsonList(ids))
	if err != nil {
		return 0, 0, err
	}
	return len(ids), counted, deleteUnreferenced(t, sc, hashes)
}

// deleteUnreferenced removes the vectors of these hashes that no chunk of the
// scope refers to, under any model.
func deleteUnreferenced(t *txn, sc storeapi.Scope, hashes map[string]struct{}) error {
	for hash := range hashes {
		err := t.exec(`
			DELETE FROM vectors WHERE row IN (
				SELECT row FROM `+vectorKeys+` v WHERE scope = `+scopeNumberSQL+` AND hash = ?3 AND NOT EXISTS (`+chunksOfVector+`))`,
			sc.Tenant, sc.UID, shortHash(hash))
		if err != nil {
			return err
		}
	}
	return nil
}

// DeleteScope implements storeapi.ChunkStore. It also deletes vectors that have no chunk.
func (s *Store) DeleteScope(ctx context.Context, sc storeapi.Scope) (chunks, vectors int, err error) {
	if err := checkScope(sc); err != nil {
		return 0, 0, err
	}
	// Delete the vectors first. They are most of the data, and deleting the chunks then finds no vectors whose
	// references need checking.
	err = s.inSteps(ctx, sc.Tenant, func(t *txn) (bool, error) {
		n, err := t.execCount(`
				DELETE FROM vectors WHERE row IN (
					SELECT row FROM `+vectorKeys+` WHERE scope = `+scopeNumberSQL+` LIMIT ?3)`,
			sc.Tenant, sc.UID, deleteRows)
		vectors += int(n)
		return n == deleteRows, err
	})
	if err != nil {
		return 0, vectors, err
	}
	attempts, err := s.AttemptsOf(ctx, sc)
	if err != nil {
		return 0, vectors, err
	}
	ids := make([]string, len(attempts))
	for i, a := range attempts {
		ids[i] = a.ID
	}
	chunks, err = s.DeleteAttempts(ctx, sc, ids)
	if err == nil {
		err = s.write(ctx, sc.Tenant, 256, func(t *txn) error { return forgetScope(t, sc) })
	}
	return chunks, vectors, err
}

// CountScope implements storeapi.ChunkStore.
func (s *Store) CountScope(ctx context.Context, sc storeapi.Scope) (n storeapi.RowCounts, err error) {
	if err := checkScope(sc); err != nil {
		return n, err
	}

	err = s.read.row(ctx, `
		SELECT (SELECT count(*) FROM attempts a CROSS JOIN chunks c ON c.attempt = a.number AND c.gen = a.gen
		        WHERE a.tenant = ?1 AND a.uid = ?2),
		       (SELECT count(*) FROM `+vectorKeys+` WHERE scope = `+scopeNumberSQL+`)`,
		[]any{sc.Tenant, sc.UID}, &n.Chunks, &n.Vectors)
	return n, err
}

// CountAttempts implements storeapi.ChunkStore.
func (s *Store) CountAttempts(ctx context.Context, sc storeapi.Scope, attempts []string) ([]storeapi.RowCounts, error) {
	if err := checkScope(sc); err != nil || len(attempts) == 0 {
		return nil, err
	}

	// An attempt has one row for its chunks, and one for its vectors if it has any.
	type row struct{ position, chunks, vectors int }
	rows, err := queryAll(ctx, s.read, `
		WITH going AS MATERIALIZED (`+listedAttempts+`),
		hashes AS MATERIALIZED (
			SELECT c.scope, c.hash, max(a.position) AS position
			FROM going a CROSS JOIN chunks c ON c.attempt = a.number GROUP BY c.scope, c.hash)
		SELECT a.position, (SELECT count(*) FROM chunks c WHERE c.attempt = a.number AND c.gen = a.gen), 0 FROM going a
		UNION ALL
		SELECT own.position, 0, count(*) FROM hashes own
		CROSS JOIN vector_hashes v ON v.level IN (0, 1) AND v.scope = own.scope AND v.hash = own.hash
		WHERE NOT EXISTS (`+chunksOfVector+` AND c.attempt NOT IN (SELECT number FROM going))
		GROUP BY own.position`,
		[]any{sc.Tenant, sc.UID, jsonList(attempts)},
		func(r *row) []any { return []any{&r.position, &r.chunks, &r.vectors} })
	if err != nil {
		return nil, err
	}

	counts := make([]storeapi.RowCounts, len(attempts))
	for _, r := range rows {
		counts[r.position].Chunks += r.chunks
		counts[r.position].Vectors += r.vectors
	}
	return counts, nil
}
