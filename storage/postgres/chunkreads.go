package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// chunkColumns are the columns that scanChunk expects.
const chunkColumns = `c.ordinal, c.hash, c.model, c.start_at, c.end_at, c.page, c.kind, c.language, c.headings, c.text, c.layout`

func scanChunk(row pgx.CollectableRow, more ...any) (storeapi.Chunk, error) {
	var c storeapi.Chunk
	var headings string
	var text []byte
	dest := append([]any{&c.Ordinal, &c.Hash, &c.Model, &c.Start, &c.End, &c.Page, &c.Kind,
		&c.Language, &headings, &text, &c.Layout}, more...)
	if err := row.Scan(dest...); err != nil {
		return c, err
	}
	c.Text = string(text)
	var err error
	c.Headings, err = codec.UnpackHeadings(headings)
	return c, err
}

// Chunks implements storeapi.ChunkStore.
func (s *Store) Chunks(
	ctx context.Context,
	sc storeapi.Scope,
	attempt string,
	after, limit int,
) ([]storeapi.Chunk, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	if limit <= 0 {
		return nil, nil
	}
	return collect(ctx, s.commits.forTenant(sc.Tenant), `
		SELECT `+chunkColumns+` FROM chunks c
		WHERE c.tenant = $1 AND c.uid = $2 AND c.attempt = $3 AND c.ordinal > $4
		ORDER BY c.ordinal LIMIT $5`,
		[]any{sc.Tenant, sc.UID, attempt, after, limit},
		func(r pgx.CollectableRow) (storeapi.Chunk, error) { return scanChunk(r) })
}

// ChunksByRef implements storeapi.ChunkStore.
func (s *Store) ChunksByRef(ctx context.Context, sc storeapi.Scope, refs []storeapi.ChunkRef,
) (map[storeapi.ChunkRef]storeapi.Chunk, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	out := make(map[storeapi.ChunkRef]storeapi.Chunk, len(refs))
	if len(refs) == 0 {
		return out, nil
	}
	_, err := collect(ctx, s.commits.forTenant(sc.Tenant), `
		SELECT `+chunkColumns+`, c.attempt FROM unnest($3::text[], $4::bigint[]) AS r (attempt, ordinal), LATERAL (
			SELECT * FROM chunks WHERE tenant = $1 AND uid = $2 AND attempt = r.attempt AND ordinal BETWEEN r.ordinal AND r.ordinal
			ORDER BY ordinal LIMIT 1) AS c`,
		[]any{sc.Tenant, sc.UID, column(refs, func(r *storeapi.ChunkRef) string { return r.Attempt }),
			column(refs, func(r *storeapi.ChunkRef) int64 { return int64(r.Ordinal) })},
		func(r pgx.CollectableRow) (struct{}, error) {
			var attempt string
			c, err := scanChunk(r, &attempt)
			out[storeapi.ChunkRef{Attempt: attempt, Ordinal: c.Ordinal}] = c
			return struct{}{}, err
		})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// CountChunks implements storeapi.ChunkStore.
func (s *Store) CountChunks(
	ctx context.Context,
	sc storeapi.Scope,
	attempt, model string,
) (chunks, embedded int, err error) {
	if err := checkScope(sc); err != nil {
		return 0, 0, err
	}
	err = s.queryRow(ctx, sc.Tenant, `
		SELECT count(*), count((SELECT 1 FROM vectors WHERE tenant = $1 AND uid = $2 AND hash = c.hash AND model = $4))
		FROM (SELECT hash FROM chunks WHERE tenant = $1 AND uid = $2 AND attempt = $3 ORDER BY ordinal) AS c`,
		[]any{sc.Tenant, sc.UID, attempt, model}, &chunks, &embedded)
	return chunks, embedded, err
}

// AttemptsOf implements storeapi.ChunkStore. It briefly takes the scope's lock exclusively, to wait for
// previous owners' writes. That is enough, because a writer that gets the lock later also checks its fence
// later.
func (s *Store) AttemptsOf(ctx context.Context, sc storeapi.Scope) ([]storeapi.Attempt, error) {
	if err := checkScope(sc); err != nil {
		return nil, err
	}
	err := s.bulk.forTenant(
		sc.Tenant,
	).read(
		ctx,
		func(ctx context.Context, q querier) error { return lockScope(ctx, q, sc) },
	)
	if err != nil {
		return nil, err
	}
	var out []storeapi.Attempt
	err = s.bulk.forTenant(sc.Tenant).read(ctx, func(ctx context.Context, q querier) (err error) {
		out, err = attemptsOn(ctx, q, sc)
		return err
	})
	return out, err
}

func attemptsOn(ctx context.Context, q querier, sc storeapi.Scope) ([]storeapi.Attempt, error) {
	rows, err := q.Query(ctx, `
		SELECT attempt, document, version FROM attempts WHERE tenant = $1 AND uid = $2 ORDER BY attempt`, sc.Tenant, sc.UID)
	if err != nil {
		return nil, err
	}
	return pgx.AppendRows([]storeapi.Attempt(nil), rows, func(r pgx.CollectableRow) (storeapi.Attempt, error) {
		a := storeapi.Attempt{Scope: sc}
		return a, r.Scan(&a.ID, &a.Document, &a.Version)
	})
}
