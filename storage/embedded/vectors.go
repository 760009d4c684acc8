package embedded

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/storage/internal/codec"
)

// PutVectors implements journal.ChunkStore. Many vectors are written in parts:
// after a failure some may be there, which a checkpoint is for.
func (s *Store) PutVectors(ctx context.Context, f journal.Fence, sc journal.Scope, model string, v []journal.Vectors) error {
	if err := errors.Join(checkWriter(f, sc), checkKeys("model", model)); err != nil {
		return err
	}
	if len(v) == 0 {
		return s.Verify(ctx, f)
	}
	if err := s.mayGrow(); err != nil {
		return err
	}
	packed := make([][]byte, len(v))
	for i := range v {
		if err := checkKeys("chunk hash", v[i].Hash); err != nil {
			return err
		}
		var err error
		if packed[i], err = s.codec.Vectors(&v[i]); err != nil {
			return fmt.Errorf("vectors of chunk %s: %w", v[i].Hash, err)
		}
	}
	for from := 0; from < len(v); {
		to, cost := from, 0
		for to < len(v) && to-from < partRows && (to == from || cost+len(packed[to]) <= partBytes) {
			cost += 256 + len(packed[to])
			to++
		}
		err := s.write(ctx, sc.Tenant, cost, func(t *txn) error {
			if err := checkFence(t, f); err != nil {
				return err
			}
			return insertVectors(t, sc, model, v[from:to], packed[from:to])
		})
		if err != nil {
			return err
		}
		from = to
	}
	return nil
}

func insertVectors(t *txn, sc journal.Scope, model string, v []journal.Vectors, packed [][]byte) error {
	scope, err := scopeNumber(t, sc)
	if err != nil {
		return err
	}
	number, err := modelNumber(t, model)
	if err != nil {
		return err
	}
	for i := range v {
		err := t.exec(`
			INSERT INTO vectors (tenant, scope, hash, model, space, data) VALUES (?1, ?2, ?3, ?4, ?5, ?6)
			ON CONFLICT (scope, hash, model) DO NOTHING`,
			sc.Tenant, scope, shortHash(v[i].Hash), number, int64(v[i].Space), packed[i])
		if err != nil {
			return err
		}
	}
	return nil
}

// VectorsByHash implements journal.ChunkStore. journal.ErrCorrupt when one of
// them does not match its checksum.
func (s *Store) VectorsByHash(ctx context.Context, sc journal.Scope, model string, hashes []string,
) (map[string]journal.Vectors, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	out := make(map[string]journal.Vectors, len(hashes))
	if len(hashes) == 0 {
		return out, nil
	}
	list, err := json.Marshal(hashes)
	if err != nil {
		return nil, fmt.Errorf("embedded: encode hashes: %w", err)
	}
	err = s.read.few(ctx, `
		SELECT j.value, v.space, v.data FROM json_each(?3) j
		CROSS JOIN vectors v ON v.scope = `+theScope+` AND v.hash = `+shortHashSQL("j.value")+` AND v.model = `+theModel,
		[]any{sc.Tenant, sc.UID, string(list), model}, func(rows *sql.Rows) error {
			var v journal.Vectors
			var data sql.RawBytes
			if err := rows.Scan(&v.Hash, &v.Space, &data); err != nil {
				return classify(err)
			}
			if err := s.codec.ReadVectors(&v, data); err != nil {
				return fmt.Errorf("chunk %s: %w", v.Hash, err)
			}
			out[v.Hash] = v
			return nil
		})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// ListVectors implements journal.ChunkStore.
func (s *Store) ListVectors(ctx context.Context, sc journal.Scope, model, after string, limit int) (page []journal.Vectors, next string, err error) {
	if err := checkScope(sc); err != nil {
		return nil, "", err
	}
	err = s.read.few(ctx, `
		SELECT hash, space, data FROM vectors WHERE scope = `+theScope+` AND hash > ?3 AND model = `+theModel+` ORDER BY hash LIMIT ?5`,
		[]any{sc.Tenant, sc.UID, shortHash(after), model, limit}, func(rows *sql.Rows) error {
			var v journal.Vectors
			var data sql.RawBytes
			if err := rows.Scan((*longHash)(&v.Hash), &v.Space, &data); err != nil {
				return classify(err)
			}
			_ = s.codec.ReadVectors(&v, data) // leaves a corrupt one empty
			page = append(page, v)
			return nil
		})
	page, next = codec.VectorPage(page, limit)
	return page, next, err
}

// DeleteVectors implements journal.ChunkStore, in bounded steps.
func (s *Store) DeleteVectors(ctx context.Context, f journal.Fence, sc journal.Scope, model string) (int, error) {
	if err := errors.Join(checkWriter(f, sc), checkKeys("model", model)); err != nil {
		return 0, err
	}
	removed, last := 0, any("") // texts come before bytes
	for more := true; more; {
		err := s.write(ctx, sc.Tenant, stepCost, func(t *txn) error {
			if err := checkFence(t, f); err != nil {
				return err
			}
			var rows []int64
			err := t.each(`
				SELECT row, hash FROM vectors WHERE scope = `+theScope+` AND hash > ?3 AND model = `+theModel+` ORDER BY hash LIMIT ?5`,
				[]any{sc.Tenant, sc.UID, last, model, deleteRows}, func(r *sql.Rows) error {
					var row int64
					err := r.Scan(&row, &last)
					rows = append(rows, row)
					return err
				})
			if err != nil {
				return err
			}
			removed += len(rows)
			more = len(rows) == deleteRows
			list, err := json.Marshal(rows)
			if err != nil || len(rows) == 0 {
				return err
			}
			return t.exec(`DELETE FROM vectors WHERE row IN (SELECT value FROM json_each(?1))`, string(list))
		})
		if err != nil {
			return removed, err
		}
	}
	return removed, nil
}
