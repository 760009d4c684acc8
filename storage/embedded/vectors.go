package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// PutVectors implements storeapi.ChunkStore. Many vectors are written in several parts, so some may be stored
// after a failure. They serve as a checkpoint for the retry.
func (s *Store) PutVectors(
	ctx context.Context,
	f storeapi.Fence,
	sc storeapi.Scope,
	model string,
	v []storeapi.Vectors,
) error {
	if err := errors.Join(checkWriter(f, sc), checkKeys("model", model)); err != nil {
		return err
	}
	if len(v) == 0 {
		return s.Verify(ctx, f)
	}
	rows := make([]vectorRow, len(v))
	for i := range v {
		if err := checkKeys("chunk hash", v[i].Hash); err != nil {
			return err
		}
		data, err := s.codec.Vectors(&v[i])
		if err != nil {
			return fmt.Errorf("vectors of chunk %s: %w", v[i].Hash, err)
		}
		rows[i] = vectorRow{v[i].Hash, int64(v[i].Space), data}
	}
	return writeInParts(
		ctx,
		s,
		sc.Tenant,
		rows,
		func(r vectorRow) int { return len(r.data) },
		func(t *txn, part []vectorRow) error {
			if err := checkFence(t, f); err != nil {
				return err
			}
			return insertVectors(t, sc, model, part)
		},
	)
}

// vectorRow is a vector ready to be stored.
type vectorRow struct {
	hash  string
	space int64
	data  []byte
}

var insertVector = newInsert("vectors", []string{"tenant", "scope", "model"}, []string{"hash", "space", "data"})

// insertVectors inserts the rows whose hashes are new.
func insertVectors(t *txn, sc storeapi.Scope, model string, rows []vectorRow) error {
	scope, err := scopeNumber(t, sc)
	if err != nil {
		return err
	}
	number, err := modelNumber(t, model)
	if err != nil {
		return err
	}
	stored, err := storedHashes(t, sc, model, rows)
	if err != nil {
		return err
	}

	before := len(stored)
	w := t.inserter(insertVector, sc.Tenant, scope, number)
	for _, r := range rows {
		if stored[r.hash] {
			continue
		}
		stored[r.hash] = true
		if err := w.add(shortHash(r.hash), r.space, r.data); err != nil {
			return err
		}
	}
	if err := w.flush(); err != nil {
		return err
	}
	return t.w.vectorHashes.add(t, len(stored)-before)
}

// storedHashes returns the hashes of those rows that are stored already.
func storedHashes(t *txn, sc storeapi.Scope, model string, rows []vectorRow) (map[string]bool, error) {
	hashes := make([]string, len(rows))
	for i, r := range rows {
		hashes[i] = r.hash
	}
	stored := make(map[string]bool, len(rows))
	return stored, t.each(
		`SELECT j.value FROM `+keysOfHashes(),
		[]any{sc.Tenant, sc.UID, jsonList(hashes), model},
		func(r *sql.Rows) error {
			var hash string
			err := r.Scan(&hash)
			stored[hash] = true
			return err
		},
	)
}

// keysOfHashes joins the hashes j in the JSON list ?3 with their entries k in scopeNumberSQL and modelNumberSQL.
func keysOfHashes() string {
	return `json_each(?3) j CROSS JOIN ` + vectorKeys + ` k ON k.scope = ` + scopeNumberSQL + ` AND k.hash = ` + shortHashSQL(
		"j.value",
	) + ` AND k.model = ` + modelNumberSQL
}

// VectorsByHash implements storeapi.ChunkStore. storeapi.ErrCorrupt when one of
// them does not match its checksum.
func (s *Store) VectorsByHash(ctx context.Context, sc storeapi.Scope, model string, hashes []string,
) (map[string]storeapi.Vectors, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	out := make(map[string]storeapi.Vectors, len(hashes))
	if len(hashes) == 0 {
		return out, nil
	}
	err := s.read.eachByKey(
		ctx,
		`SELECT j.value, v.space, v.data FROM `+keysOfHashes()+` CROSS JOIN vectors v ON v.row = k.row`,
		[]any{sc.Tenant, sc.UID, jsonList(hashes), model},
		func(rows *sql.Rows) error {
			var v storeapi.Vectors
			var data sql.RawBytes
			if err := rows.Scan(&v.Hash, &v.Space, &data); err != nil {
				return classify(err)
			}
			if err := s.codec.ReadVectors(&v, data); err != nil {
				return fmt.Errorf("chunk %s: %w", v.Hash, err)
			}
			out[v.Hash] = v
			return nil
		},
	)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// ListVectors implements storeapi.ChunkStore.
func (s *Store) ListVectors(
	ctx context.Context,
	sc storeapi.Scope,
	model, after string,
	limit int,
) (page []storeapi.Vectors, next string, err error) {
	if err := checkScope(sc); err != nil {
		return nil, "", err
	}
	err = s.read.eachByKey(
		ctx,
		`SELECT k.hash, v.space, v.data FROM (`+vectorKeysAfter+`) k CROSS JOIN vectors v ON v.row = k.row ORDER BY k.hash`,
		[]any{sc.Tenant, sc.UID, shortHash(after), model, limit},
		func(rows *sql.Rows) error {
			var v storeapi.Vectors
			var data sql.RawBytes
			if err := rows.Scan((*longHash)(&v.Hash), &v.Space, &data); err != nil {
				return classify(err)
			}
			_ = s.codec.ReadVectors(&v, data) // leaves a corrupt one empty
			page = append(page, v)
			return nil
		},
	)
	page, next = codec.VectorPage(page, limit)
	return page, next, err
}

// DeleteVectors implements storeapi.ChunkStore, in bounded steps.
func (s *Store) DeleteVectors(ctx context.Context, f storeapi.Fence, sc storeapi.Scope, model string) (int, error) {
	if err := errors.Join(checkWriter(f, sc), checkKeys("model", model)); err != nil {
		return 0, err
	}
	removed, last := 0, any("") // SQLite sorts text before blobs
	err := s.inSteps(ctx, sc.Tenant, func(t *txn) (bool, error) {
		if err := checkFence(t, f); err != nil {
			return false, err
		}
		var rows []int64
		err := t.each(vectorKeysAfter, []any{sc.Tenant, sc.UID, last, model, deleteRows}, func(r *sql.Rows) error {
			var row int64
			err := r.Scan(&row, &last)
			rows = append(rows, row)
			return err
		})
		if err != nil || len(rows) == 0 {
			return false, err
		}
		removed += len(rows)
		return len(rows) == deleteRows, t.exec(`DELETE FROM vectors WHERE row IN (SELECT value FROM json_each(?1))`,
			jsonList(rows))
	})
	return removed, err
}
