package postgres

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

const (
	// partRows and partBytes bound one statement that writes chunks. An attempt that fits is written in one
	// round trip, and a larger one in a transaction.
	partRows  = 512
	partBytes = 512 << 10
	// vectorRows and vectorBytes bound one statement that writes vectors.
	vectorRows  = 512
	vectorBytes = 1 << 20
)

// scopeLock returns the advisory lock of a scope. Writers of chunks and vectors hold it shared until they
// commit. Deleting vectors takes it exclusively, because a vector must not be removed while a chunk that refers
// to it is being committed. A hash collision between scopes only causes needless waiting.
func scopeLock(sc storeapi.Scope) int64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte("chunks\x00" + sc.Tenant + "\x00" + sc.UID)) // never fails
	return int64(h.Sum64())
}

// scopeGuard takes the scope's lock and then checks the fence. Because of this order, taking the lock
// exclusively at any time after a takeover waits for every writer that passed an earlier fence.
const scopeGuard = `granary_guard_v1($1, $2, $3, $4, $5, $6, $7)`

func scopeGuardArgs(f storeapi.Fence, sc storeapi.Scope, exclusive bool, more ...any) []any {
	id := f.Identity
	return append([]any{scopeLock(sc), exclusive, id.Tenant, id.Kind, id.ID, f.Epoch, f.Activation}, more...)
}

// putNewChunks writes the chunks of a new attempt. It returns no row if the attempt already exists.
const putNewChunks = `WITH guard AS MATERIALIZED (
	SELECT ` + scopeGuard + `
), a AS (
	INSERT INTO attempts (tenant, uid, attempt, document, version)
	SELECT $3, $8, $9, $10, $11::bigint FROM guard
	ON CONFLICT (tenant, uid, attempt) DO NOTHING
	RETURNING 1
), c AS (
	INSERT INTO chunks (tenant, uid, attempt, ordinal, hash, model, start_at, end_at, page, kind, language, headings, text, layout)
	SELECT $3, $8, $9, c.* FROM a, unnest($12::bigint[], $13::text[], $14::text[], $15::bigint[], $16::bigint[], $17::bigint[],
		$18::smallint[], $19::text[], $20::text[], $21::bytea[], $22::text[]) AS c)
	SELECT true FROM a`

const insertChunks = `
	INSERT INTO chunks (tenant, uid, attempt, ordinal, hash, model, start_at, end_at, page, kind, language, headings, text, layout)
	SELECT $1, $2, $3, c.* FROM unnest($4::bigint[], $5::text[], $6::text[], $7::bigint[], $8::bigint[], $9::bigint[],
		$10::smallint[], $11::text[], $12::text[], $13::bytea[], $14::text[]) AS c`

// PutChunks implements storeapi.ChunkStore. It is atomic, and readers see the old chunks until the commit.
func (s *Store) PutChunks(ctx context.Context, f storeapi.Fence, a storeapi.Attempt, chunks []storeapi.Chunk) error {
	if err := checkAttempt(f, a, chunks); err != nil {
		return err
	}
	if part := nextChunkBatch(chunks); len(part) > 0 && len(part) == len(chunks) {
		isNew := true
		err := s.bulk.forTenant(a.Tenant).write(ctx, func(ctx context.Context, q querier) (err error) {
			isNew, err = putNewChunksOn(ctx, q, f, a, chunks)
			return err
		})
		if err != nil || isNew {
			return err
		}
	}
	return s.bulk.forTenant(a.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		return replaceChunks(ctx, tx, f, a, chunks)
	})
}

func putNewChunksOn(
	ctx context.Context,
	q querier,
	f storeapi.Fence,
	a storeapi.Attempt,
	rows []storeapi.Chunk,
) (isNew bool, err error) {
	args := scopeGuardArgs(f, a.Scope, false, a.UID, a.ID, a.Document, a.Version)
	err = q.QueryRow(ctx, putNewChunks, append(args, chunkColumnsOf(rows)...)...).Scan(&isNew)
	if isNoRows(err) {
		err = nil
	}
	return isNew, err
}

// nextChunkBatch returns the leading chunks that fit into one statement, and at least one.
func nextChunkBatch(rows []storeapi.Chunk) []storeapi.Chunk {
	size := 0
	for n, c := range rows {
		if n > 0 && (n == partRows || size+len(c.Text) > partBytes) {
			return rows[:n]
		}
		size += len(c.Text)
	}
	return rows
}

func chunkColumnsOf(c []storeapi.Chunk) []any {
	number := func(pick func(*storeapi.Chunk) int) []int64 {
		return column(c, func(c *storeapi.Chunk) int64 { return int64(pick(c)) })
	}
	return []any{
		number(func(c *storeapi.Chunk) int { return c.Ordinal }),
		column(c, func(c *storeapi.Chunk) string { return c.Hash }),
		column(c, func(c *storeapi.Chunk) string { return c.Model }),
		number(func(c *storeapi.Chunk) int { return c.Start }),
		number(func(c *storeapi.Chunk) int { return c.End }),
		number(func(c *storeapi.Chunk) int { return c.Page }),
		column(c, func(c *storeapi.Chunk) int16 { return int16(c.Kind) }),
		column(c, func(c *storeapi.Chunk) string { return c.Language }),
		column(c, func(c *storeapi.Chunk) string { return codec.PackHeadings(c.Headings) }),
		column(c, func(c *storeapi.Chunk) []byte { return []byte(c.Text) }),
		column(c, func(c *storeapi.Chunk) string { return c.Layout }),
	}
}

// replaceChunks writes an attempt that may already exist, and removes the vectors that only its old chunks
// referred to. It does not use COPY: a process that is suspended between two statements loses its session and
// the lock after idleTimeout, but the server waits for the data of a COPY forever.
func replaceChunks(ctx context.Context, tx querier, f storeapi.Fence, a storeapi.Attempt, rows []storeapi.Chunk) error {
	var known bool
	err := tx.QueryRow(ctx, `SELECT EXISTS (SELECT 1 FROM attempts WHERE tenant = $1 AND uid = $2 AND attempt = $3)`,
		a.Tenant, a.UID, a.ID).Scan(&known)
	if err != nil {
		return err
	}
	if _, err := tx.Exec(
		ctx,
		`SELECT `+scopeGuard,
		scopeGuardArgs(f, a.Scope, known || len(rows) == 0)...); err != nil {
		return err
	}
	if len(rows) == 0 {
		_, err := dropAttempts(ctx, tx, a.Scope, a.ID)
		return err
	}
	_, err = tx.Exec(ctx, `
		INSERT INTO attempts (tenant, uid, attempt, document, version) VALUES ($1, $2, $3, $4, $5)
		ON CONFLICT (tenant, uid, attempt) DO UPDATE SET document = excluded.document, version = excluded.version`,
		a.Tenant, a.UID, a.ID, a.Document, a.Version)
	if err != nil {
		return err
	}
	_, hashes, err := dropChunks(ctx, tx, a.Scope, a.ID)
	if err != nil {
		return err
	}
	for len(rows) > 0 {
		part := nextChunkBatch(rows)
		rows = rows[len(part):]
		if _, err := tx.Exec(
			ctx,
			insertChunks,
			append([]any{a.Tenant, a.UID, a.ID}, chunkColumnsOf(part)...)...); err != nil {
			return err
		}
	}
	if !known { // the lock is only shared; vectors of a concurrent write stay until the scope is deleted
		return nil
	}
	return dropVectors(ctx, tx, a.Scope, hashes)
}

// checkAttempt validates an attempt and its chunks.
func checkAttempt(f storeapi.Fence, a storeapi.Attempt, chunks []storeapi.Chunk) error {
	if err := errors.Join(checkWriter(f, a.Scope), checkKeys("attempt", a.ID, "document", a.Document)); err != nil {
		return err
	}
	seen := make(map[int]struct{}, len(chunks))
	for i := range chunks {
		c := &chunks[i]
		if _, duplicate := seen[c.Ordinal]; duplicate || c.Ordinal < 0 {
			return fmt.Errorf("%w: ordinal %d of attempt %s is negative or duplicated", ErrInvalid, c.Ordinal, a.ID)
		}
		seen[c.Ordinal] = struct{}{}
		if err := checkText("chunk hash", c.Hash, "model", c.Model, "language", c.Language); err != nil {
			return err
		}
	}
	return nil
}
