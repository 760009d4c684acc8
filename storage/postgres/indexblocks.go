package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/indexblock"
)

// The statements on blocks take the tenant and the kind of the grain's shards as $1 and $2.
const (
	readBlocks = `
		SELECT r.n - 1, b.sum, b.data FROM unnest($3::text[]) WITH ORDINALITY AS r (id, n), LATERAL (
			SELECT sum, data FROM indexes WHERE tenant = $1 AND kind = $2 AND id = r.id LIMIT 1) AS b`
	putBlocks = `
		INSERT INTO indexes (tenant, kind, id, gen, parts, sum, data)
		SELECT $1, $2, unnest($3::text[]), (SELECT nextval('index_gen')), 0, unnest($4::bigint[]), unnest($5::bytea[])
		ON CONFLICT (tenant, kind, id) DO UPDATE SET gen = excluded.gen, sum = excluded.sum, data = excluded.data`
	listBlockSizes = `
		SELECT id, length(data) FROM indexes WHERE tenant = $1 AND kind = $2 AND id >= $3 AND id < $4
		ORDER BY id LIMIT $5`
	// Deleting by ctid would miss a block that is being re-encrypted.
	deleteBlockRange = `DELETE FROM indexes WHERE tenant = $1 AND kind = $2 AND id >= $3 AND id < $4`
)

// ReadIndexBlocks implements storeapi.Store. A search waits for it, so it does not queue behind bulk work.
func (s *Store) ReadIndexBlocks(ctx context.Context, id storeapi.Identity, names []string) ([][]byte, error) {
	if err := checkIdentity(id); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, nil
	}

	blocks, sums := make([][]byte, len(names)), make([]int64, len(names))
	err := s.commits.forTenant(id.Tenant).read(ctx, func(ctx context.Context, q querier) error {
		rows, err := q.Query(ctx, readBlocks, id.Tenant, id.Shard("").Kind, indexblock.IDs(names))
		if err != nil {
			return err
		}

		var (
			at, sum int64
			data    []byte // pgx allocates a new slice for each row
		)
		_, err = pgx.ForEachRow(rows, []any{&at, &sum, &data}, func() error {
			blocks[at], sums[at] = data, sum
			return nil
		})
		return err
	})
	if err != nil {
		return nil, err
	}

	for i, data := range blocks {
		if data == nil {
			continue
		}
		if err := indexblock.Verify(s.codec, names[i], data, sums[i]); err != nil {
			return nil, err
		}
	}
	return blocks, nil
}

// changeBlocks applies the part of a change that concerns blocks. shards is the identity of the grain's shards.
func (s *Store) changeBlocks(ctx context.Context, tx querier, shards storeapi.Identity, c storeapi.ShardChange) error {
	for _, prefix := range c.RemoveBlocks {
		r := indexblock.WithPrefix(prefix)
		if _, err := tx.Exec(ctx, deleteBlockRange, shards.Tenant, shards.Kind, r.From, r.Below); err != nil {
			return err
		}
	}
	if len(c.PutBlocks) == 0 {
		return nil
	}

	names := indexblock.SortedNames(c.PutBlocks)
	blocks := column(names, func(name *string) []byte { return c.PutBlocks[*name] })
	sums := column(blocks, func(data *[]byte) int64 { return int64(s.codec.Sum(*data)) })
	_, err := tx.Exec(ctx, putBlocks, shards.Tenant, shards.Kind, indexblock.IDs(names), sums, blocks)
	return err
}

// DeleteIndexBlocks implements storeapi.Store.
func (s *Store) DeleteIndexBlocks(ctx context.Context, f storeapi.Fence, prefix string) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}

	// Each step starts where the last one ended, so that it does not scan the dead rows before it.
	shards, bulk := f.Identity.Shard(""), s.bulk.forTenant(f.Identity.Tenant)
	for rest := indexblock.WithPrefix(prefix); !rest.IsEmpty(); {
		args := []any{shards.Tenant, shards.Kind, rest.From, rest.Below, indexblock.StepRows}
		first, err := collect(ctx, bulk, listBlockSizes, args, pgx.RowToStructByPos[indexblock.Row])
		if err != nil {
			return err
		}

		var step indexblock.Range
		step, rest = rest.Cut(first)
		err = bulk.transact(ctx, func(ctx context.Context, tx querier) error {
			if _, err := tx.Exec(ctx, deleteBlockRange, shards.Tenant, shards.Kind, step.From, step.Below); err != nil {
				return err
			}
			return holdFence(ctx, tx, f)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
