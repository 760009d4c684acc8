package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
	"granary.dev/granary/storage/internal/indexblock"
)

const (
	// indexInline is the largest index kept in one row, in bytes.
	indexInline = 256 << 10
	// indexPart is the size of one part of a larger index, in bytes.
	indexPart = 1 << 20
	// partGrace is the age at which unreferenced index parts are collected. Younger ones may belong to a save
	// in progress.
	partGrace = "1 hour"
)

// publishIndex makes an index the grain's current one, under the fence. $6 is its generation, or NULL for an
// inline index, which gets one here. All $7 parts must exist. $10 is the grain's erasure count when the save
// began, or NULL, so that an index from before an erasure cannot reappear after it. Of two concurrent saves,
// the one that began later wins.
const publishIndex = `WITH fenced AS (` + lockOwnerRow + `), here AS (
	SELECT fenced.erasures, $7::bigint = 0 OR $7::bigint = (SELECT count(*) FROM index_parts
		WHERE tenant = $1 AND kind = $2 AND id = $3 AND gen = $6::bigint) AS complete
	FROM fenced
), put AS (
	INSERT INTO indexes AS i (tenant, kind, id, gen, parts, sum, data)
	SELECT $1, $2, $3, coalesce($6::bigint, nextval('index_gen')), $7::bigint, $8::bigint, $9::bytea
	FROM here WHERE complete AND erasures = coalesce($10::bigint, erasures)
	ON CONFLICT (tenant, kind, id) DO UPDATE SET
		gen = excluded.gen, parts = excluded.parts, sum = excluded.sum, data = excluded.data
	WHERE excluded.gen > i.gen
	RETURNING gen)
	SELECT here.erasures,
		complete OR EXISTS (SELECT 1 FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3 AND gen > $6::bigint),
		coalesce((SELECT parts FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3), 0),
		coalesce((SELECT gen FROM put), 0)
	FROM here`

// indexSave is the state of one call of SaveIndex.
type indexSave struct {
	fence         storeapi.Fence
	gen           *int64 // nil for an inline index
	startErasures *int64 // the erasure count before the first part; nil for an inline index
	parts         int64
	sum           uint32
	inline        []byte

	published int64 // its generation, or 0 if a later save won
	replaced  int64 // the number of parts of the previous index
}

// SaveIndex implements storeapi.Store. A large index is written in parts under a new generation, without
// locking the owner row. The row that names the generation is updated last, under the fence, so readers see
// either the old index or the new one.
func (s *Store) SaveIndex(ctx context.Context, f storeapi.Fence, data []byte) error {
	return s.SaveIndexFrom(ctx, f, bytes.NewReader(data), int64(len(data)))
}

// SaveIndexFrom implements storeapi.Store.
func (s *Store) SaveIndexFrom(ctx context.Context, f storeapi.Fence, r io.Reader, size int64) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	save := &indexSave{fence: f, inline: []byte{}}
	if size > indexInline {
		if err := s.saveParts(ctx, save, r, size); err != nil {
			return err
		}
	} else {
		save.inline = make([]byte, size)
		if _, err := io.ReadFull(r, save.inline); err != nil {
			return fmt.Errorf("postgres: read index to save: %w", err)
		}
		save.sum = s.codec.Sum(save.inline)
	}
	err := s.bulk.forTenant(f.Identity.Tenant).write(ctx, save.publishOn)
	switch {
	case err == nil && save.published != 0 && save.replaced > 0:
		s.purgeLogged(ctx, f.Identity, 0, save.published)
	case save.gen == nil, errors.Is(err, storeapi.ErrInDoubt): // there are no parts, or they may be published
	case err != nil || save.published == 0: // failed, or a later save won
		s.purgeLogged(ctx, f.Identity, *save.gen, *save.gen+1)
	}
	return err
}

// saveParts checks the fence, to fail early, and writes the parts.
func (s *Store) saveParts(ctx context.Context, save *indexSave, r io.Reader, size int64) error {
	f := save.fence
	var gen, startErasures int64
	err := s.queryRow(ctx, f.Identity.Tenant, `
		SELECT nextval('index_gen'), erasures FROM owner
		WHERE tenant = $1 AND kind = $2 AND id = $3 AND epoch = $4 AND activation = $5 AND NOT released`,
		fenceArgs(f), &gen, &startErasures)
	if isNoRows(err) {
		return fenced(f)
	}
	if err != nil {
		return err
	}
	save.gen, save.startErasures = &gen, &startErasures
	part := make([]byte, indexPart)
	for ; size > 0; save.parts++ {
		part = part[:min(indexPart, size)]
		size -= int64(len(part))
		_, err := io.ReadFull(r, part)
		if err == nil {
			save.sum = s.codec.SumMore(save.sum, part)
			err = execute(ctx, s.bulk.forTenant(f.Identity.Tenant), `
					INSERT INTO index_parts (tenant, kind, id, gen, part, data) VALUES ($1, $2, $3, $4, $5, $6)`,
				f.Identity.Tenant, f.Identity.Kind, f.Identity.ID, gen, save.parts, part)
		}
		if err != nil {
			s.purgeLogged(ctx, f.Identity, gen, gen+1)
			return err
		}
	}
	return nil
}

// publishOn runs publishIndex.
func (save *indexSave) publishOn(ctx context.Context, q querier) error {
	var erasures int64
	var complete bool
	err := q.QueryRow(ctx, publishIndex,
		fenceArgs(save.fence, save.gen, save.parts, int64(save.sum), save.inline, save.startErasures)...).
		Scan(&erasures, &complete, &save.replaced, &save.published)
	switch {
	case isNoRows(err):
		return fenced(save.fence)
	case err != nil:
		return err
	case save.startErasures != nil && *save.startErasures != erasures:
		return fmt.Errorf("%w: %s was erased while its index was being written",
			storeapi.ErrFenced, save.fence.Identity)
	case !complete:
		return fmt.Errorf("%w: parts of the index of %s were garbage collected before it was complete",
			storeapi.ErrUnavailable, save.fence.Identity)
	}
	return nil
}

// purgeLogged is purgeParts that only logs a failure, because garbage collection removes the parts later.
func (s *Store) purgeLogged(ctx context.Context, id storeapi.Identity, from, below int64) {
	if err := s.purgeParts(context.WithoutCancel(ctx), id, from, below); err != nil {
		s.log.Warn("failed to delete unused index parts; garbage collection will remove them",
			"grain", id.String(), "err", err)
	}
}

// purgeParts deletes a grain's index parts of the generations in [from, below), except the current one. It
// deletes a few megabytes at a time.
func (s *Store) purgeParts(ctx context.Context, id storeapi.Identity, from, below int64) error {
	return execInBatches(ctx, s.bulk.forTenant(id.Tenant), partBatchSize, `
		DELETE FROM index_parts WHERE ctid = ANY (ARRAY(
			SELECT p.ctid FROM index_parts p
			WHERE p.tenant = $1 AND p.kind = $2 AND p.id = $3 AND p.gen >= $4 AND p.gen < $5
			  AND p.gen IS DISTINCT FROM (SELECT gen FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3)
			LIMIT $6))`, id.Tenant, id.Kind, id.ID, from, below)
}

// OpenIndex implements storeapi.Store. Each part is a separate query, so a slow reader holds no connection.
func (s *Store) OpenIndex(ctx context.Context, id storeapi.Identity) (io.ReadCloser, error) {
	if err := checkIdentity(id); err != nil {
		return nil, err
	}
	p := codec.Parts{Name: "search index of " + id.String()}
	var gen, sum int64
	err := s.queryRow(
		ctx,
		id.Tenant,
		`SELECT gen, parts, sum, data FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3`,
		[]any{id.Tenant, id.Kind, id.ID},
		&gen,
		&p.Count,
		&sum,
		&p.Inline,
	)
	if isNoRows(err) {
		return nil, fmt.Errorf("%w: %s", storeapi.ErrNotFound, p.Name)
	}
	if err != nil {
		return nil, err
	}
	p.Sum = uint32(sum)
	p.Fetch = func(n int, _ []byte) (part []byte, err error) {
		err = queryRowOn(ctx, s.bulk.forTenant(id.Tenant), `
				SELECT (SELECT data FROM index_parts WHERE tenant = $1 AND kind = $2 AND id = $3 AND gen = $4 AND part = $5)`,
			[]any{id.Tenant, id.Kind, id.ID, gen, n}, &part)
		return part, err
	}
	return s.codec.Open(p), nil
}

// IndexShards implements storeapi.Store. Its scan ends before the blocks, of which there may be 100,000.
func (s *Store) IndexShards(ctx context.Context, id storeapi.Identity) ([]string, error) {
	return collect(
		ctx,
		s.bulk.forTenant(id.Tenant),
		`SELECT id FROM indexes WHERE tenant = $1 AND kind = $2 AND id < $3 ORDER BY id`,
		[]any{id.Tenant, id.Shard("").Kind, indexblock.Mark},
		pgx.RowTo[string],
	)
}

// ChangeIndexShards implements storeapi.Store.
func (s *Store) ChangeIndexShards(ctx context.Context, f storeapi.Fence, c storeapi.ShardChange) error {
	if err := indexblock.Check(c); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}

	shards := f.Identity.Shard("")
	return s.bulk.forTenant(shards.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		if err := s.changeShardValues(ctx, tx, shards, c); err != nil {
			return err
		}
		if err := s.changeBlocks(ctx, tx, shards, c); err != nil {
			return err
		}
		return holdFence(ctx, tx, f)
	})
}

// changeShardValues applies the part of a change that does not concern blocks.
func (s *Store) changeShardValues(
	ctx context.Context,
	tx querier,
	shards storeapi.Identity,
	c storeapi.ShardChange,
) error {
	for _, name := range c.Replaced() {
		_, err := tx.Exec(ctx, `DELETE FROM indexes WHERE tenant = $1 AND kind = $2 AND id = $3`,
			shards.Tenant, shards.Kind, name)
		if err != nil {
			return err
		}
	}

	for name, data := range c.Put {
		_, err := tx.Exec(ctx, `
			INSERT INTO indexes (tenant, kind, id, gen, parts, sum, data)
			VALUES ($1, $2, $3, nextval('index_gen'), 0, $4, $5)`,
			shards.Tenant, shards.Kind, name, int64(s.codec.Sum(data)), blob(data))
		if err != nil {
			return err
		}
	}
	return nil
}

// holdFence fails unless f is the current fence, and locks the owner row until the transaction ends. It should be the
// last statement, so that commits wait for that row only briefly.
func holdFence(ctx context.Context, tx querier, f storeapi.Fence) error {
	tag, err := tx.Exec(ctx, lockOwnerRow, fenceArgs(f)...)
	if err == nil && tag.RowsAffected() == 0 {
		err = fenced(f)
	}
	return err
}
