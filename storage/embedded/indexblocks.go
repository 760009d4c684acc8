package embedded

import (
	"context"
	"database/sql"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/indexblock"
)

// The statements on blocks take the tenant and the kind of the grain's shards as ?1 and ?2.
const (
	readBlocks = `
		SELECT j.key, i.sum, i.data FROM json_each(?3) j
		CROSS JOIN indexes i ON i.tenant = ?1 AND i.kind = ?2 AND i.id = j.value`
	listBlockSizes = `
		SELECT id, length(data) FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id >= ?3 AND id < ?4
		ORDER BY id LIMIT ?5`
	deleteBlockRange = `DELETE FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id >= ?3 AND id < ?4`
	deleteBlockList  = `DELETE FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id IN (SELECT value FROM json_each(?3))`
)

var insertBlocks = newInsert("indexes", []string{"tenant", "kind", "gen", "parts"}, []string{"id", "sum", "data"})

// ownedBlob scans a blob without the copy that database/sql makes. The driver allocates a new slice for each blob.
type ownedBlob []byte

// Scan implements sql.Scanner.
func (b *ownedBlob) Scan(src any) error {
	*b, _ = src.([]byte) // the table is strict, so anything else is an empty blob
	return nil
}

// ReadIndexBlocks implements storeapi.Store.
func (s *Store) ReadIndexBlocks(ctx context.Context, id storeapi.Identity, names []string) ([][]byte, error) {
	if err := checkIdentity(id); err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return nil, nil
	}

	var (
		at, sum int64
		data    ownedBlob
	)
	blocks := make([][]byte, len(names))
	args := []any{id.Tenant, id.Shard("").Kind, jsonList(indexblock.IDs(names))}
	err := s.read.eachByKey(ctx, readBlocks, args, func(rows *sql.Rows) error {
		if err := rows.Scan(&at, &sum, &data); err != nil {
			return classify(err)
		}
		blocks[at] = data
		return indexblock.Verify(s.codec, names[at], data, sum)
	})
	if err != nil {
		return nil, err
	}
	return blocks, nil
}

// changeBlocks applies the part of a change that concerns blocks. shards is the identity of the grain's shards.
func (s *Store) changeBlocks(t *txn, shards storeapi.Identity, c storeapi.ShardChange) error {
	for _, prefix := range c.RemoveBlocks {
		r := indexblock.WithPrefix(prefix)
		if err := t.exec(deleteBlockRange, shards.Tenant, shards.Kind, r.From, r.Below); err != nil {
			return err
		}
	}
	if len(c.PutBlocks) == 0 {
		return nil
	}

	names := indexblock.SortedNames(c.PutBlocks)
	ids := indexblock.IDs(names)
	if err := t.exec(deleteBlockList, shards.Tenant, shards.Kind, jsonList(ids)); err != nil {
		return err
	}

	rows := t.inserter(insertBlocks, shards.Tenant, shards.Kind, s.newGen(), 0)
	for i, name := range names {
		data := c.PutBlocks[name]
		if err := rows.add(ids[i], int64(s.codec.Sum(data)), data); err != nil {
			return err
		}
	}
	return rows.flush()
}

// DeleteIndexBlocks implements storeapi.Store.
func (s *Store) DeleteIndexBlocks(ctx context.Context, f storeapi.Fence, prefix string) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}

	shards, all := f.Identity.Shard(""), indexblock.WithPrefix(prefix)
	return s.inSteps(ctx, shards.Tenant, func(t *txn) (more bool, err error) {
		if err := checkFence(t, f); err != nil {
			return false, err
		}

		var first []indexblock.Row
		args := []any{shards.Tenant, shards.Kind, all.From, all.Below, indexblock.StepRows}
		err = t.each(listBlockSizes, args, func(rows *sql.Rows) error {
			var row indexblock.Row
			err := rows.Scan(&row.ID, &row.Size)
			first = append(first, row)
			return err
		})
		if err != nil {
			return false, err
		}

		step, rest := all.Cut(first)
		return !rest.IsEmpty(), t.exec(deleteBlockRange, shards.Tenant, shards.Kind, step.From, step.Below)
	})
}
