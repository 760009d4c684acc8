package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// vectorRow is a vector ready to be stored.
type vectorRow struct {
	hash  string
	space int16
	data  []byte
}

// PutVectors implements storeapi.ChunkStore. Many vectors are written in several statements, so some may be
// stored after a failure. They serve as a checkpoint for the retry.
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
	rows := make([]vectorRow, len(v))
	for i := range v {
		if err := checkKeys("chunk hash", v[i].Hash); err != nil {
			return err
		}
		data, err := s.codec.Vectors(&v[i])
		if err != nil {
			return fmt.Errorf("vectors of chunk %s: %w", v[i].Hash, err)
		}
		rows[i] = vectorRow{v[i].Hash, int16(v[i].Space), data}
	}
	if len(rows) == 0 {
		return s.Verify(ctx, f)
	}
	// Sort, so that two writers of the same hashes cannot deadlock. The sort is stable, so that the first
	// vector of a hash wins.
	slices.SortStableFunc(rows, func(a, b vectorRow) int { return cmp.Compare(a.hash, b.hash) })
	for len(rows) > 0 {
		n, size := 0, 0
		for n < len(rows) && n < vectorRows && (n == 0 || size+len(rows[n].data) <= vectorBytes) {
			size += len(rows[n].data)
			n++
		}
		part := rows[:n]
		rows = rows[n:]
		if err := insertVectors(ctx, s.bulk.forTenant(sc.Tenant), f, sc, model, part); err != nil {
			return err
		}
	}
	return nil
}

func insertVectors(
	ctx context.Context,
	p runner,
	f storeapi.Fence,
	sc storeapi.Scope,
	model string,
	rows []vectorRow,
) error {
	return execute(ctx, p, `WITH guard AS MATERIALIZED (
			SELECT `+scopeGuard+`
		)
		INSERT INTO vectors (tenant, uid, model, hash, space, data)
		SELECT $3, $8, $9, v.hash, v.space, v.data
		FROM guard, unnest($10::text[], $11::smallint[], $12::bytea[]) AS v (hash, space, data)
		ON CONFLICT (tenant, uid, hash, model) DO NOTHING`,
		scopeGuardArgs(f, sc, false, sc.UID, model,
			column(rows, func(r *vectorRow) string { return r.hash }),
			column(rows, func(r *vectorRow) int16 { return r.space }),
			column(rows, func(r *vectorRow) []byte { return r.data }))...)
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
	_, err := collect(ctx, s.bulk.forTenant(sc.Tenant), `
		SELECT v.* FROM unnest($3::text[]) AS h (hash), LATERAL (
			SELECT hash, space, data FROM vectors WHERE tenant = $1 AND uid = $2 AND hash = h.hash AND model = $4 LIMIT 1) AS v`,
		[]any{sc.Tenant, sc.UID, hashes, model}, func(r pgx.CollectableRow) (struct{}, error) {
			var v storeapi.Vectors
			var data pgtype.DriverBytes // valid until the next row; decoding copies
			if err := r.Scan(&v.Hash, &v.Space, &data); err != nil {
				return struct{}{}, err
			}
			if err := s.codec.ReadVectors(&v, data); err != nil {
				return struct{}{}, fmt.Errorf("chunk %s: %w", v.Hash, err)
			}
			out[v.Hash] = v
			return struct{}{}, nil
		})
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
	page, err = collect(ctx, s.bulk.forTenant(sc.Tenant), `
		SELECT hash, space, data FROM vectors WHERE tenant = $1 AND uid = $2 AND model = $3 AND hash > $4 ORDER BY hash LIMIT $5`,
		[]any{sc.Tenant, sc.UID, model, after, limit}, func(r pgx.CollectableRow) (v storeapi.Vectors, err error) {
			var data pgtype.DriverBytes // valid until the next row; decoding copies
			if err = r.Scan(&v.Hash, &v.Space, &data); err == nil {
				_ = s.codec.ReadVectors(&v, data) // leaves a corrupt one empty
			}
			return v, err
		})
	page, next = codec.VectorPage(page, limit)
	return page, next, err
}

// DeleteVectors implements storeapi.ChunkStore, in bounded steps.
func (s *Store) DeleteVectors(ctx context.Context, f storeapi.Fence, sc storeapi.Scope, model string) (int, error) {
	if err := errors.Join(checkWriter(f, sc), checkKeys("model", model)); err != nil {
		return 0, err
	}
	removed, last := 0, ""
	for n := rowBatchSize; n >= rowBatchSize; {
		err := s.bulk.forTenant(sc.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
			if _, err := tx.Exec(ctx, `SELECT `+scopeGuard, scopeGuardArgs(f, sc, false)...); err != nil {
				return err
			}
			hashes, err := deleteRows(ctx, tx, "vectors", `
				SELECT ctid, hash FROM vectors WHERE tenant = $1 AND uid = $2 AND model = $3 AND hash > $4 ORDER BY hash LIMIT $5 FOR UPDATE`,
				sc.Tenant, sc.UID, model, last, rowBatchSize)
			if n = len(hashes); n > 0 {
				last = hashes[n-1]
			}
			return err
		})
		if err != nil {
			return removed, err
		}
		removed += n
	}
	return removed, nil
}
