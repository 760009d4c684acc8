package embedded

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"sync"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
	"granary.dev/granary/storage/internal/indexblock"
)

const (
	// indexInline is the size of the largest index that is stored in one row, in bytes.
	indexInline = 256 << 10
	// indexPart is the size of one part of a larger index, in bytes.
	indexPart = 1 << 20
)

// indexRow is the row that makes one generation of a grain's index the current one.
type indexRow struct {
	gen    int64
	parts  int
	sum    uint32
	inline []byte
}

// SaveIndex implements storeapi.Store. A large index is written in parts under a new generation, each part
// under the fence. The row that names the generation is updated last, so readers see either the old index or
// the new one. Of two concurrent saves, the one that began later wins.
func (s *Store) SaveIndex(ctx context.Context, f storeapi.Fence, data []byte) error {
	return s.SaveIndexFrom(ctx, f, bytes.NewReader(data), int64(len(data)))
}

// SaveIndexFrom implements storeapi.Store.
func (s *Store) SaveIndexFrom(ctx context.Context, f storeapi.Fence, r io.Reader, size int64) error {
	if err := checkIdentity(f.Identity); err != nil {
		return err
	}
	if size > indexInline {
		return s.saveParts(ctx, f, r, size)
	}
	row := indexRow{inline: make([]byte, size)}
	if _, err := io.ReadFull(r, row.inline); err != nil {
		return fmt.Errorf("embedded: read index to save: %w", err)
	}
	row.sum = s.codec.Sum(row.inline)
	var replaced int // the previous index's number of parts
	err := s.write(ctx, f.Identity.Tenant, 256+int(size), func(t *txn) error {
		o, err := readOwnerRow(t, f)
		if err != nil {
			return err
		}
		row.gen = s.newGen()
		if _, err := t.row(`SELECT parts FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
			[]any{f.Identity.Tenant, f.Identity.Kind, f.Identity.ID}, &replaced); err != nil {
			return err
		}
		return row.save(t, f, o.erasures)
	})
	if err == nil && replaced > 0 {
		s.purgeLogged(ctx, f.Identity, 0, row.gen)
	}
	return err
}

// saveParts writes a large index. It takes its generation inside the writer, so that generations and erasures
// have one order, and an erasure purges exactly the older generations.
func (s *Store) saveParts(ctx context.Context, f storeapi.Fence, r io.Reader, size int64) error {
	if err := s.checkFreeSpace(); err != nil {
		return err
	}
	row := indexRow{inline: []byte{}}
	var startErasures int64 // the grain's erasure count at the first part
	part := make([]byte, indexPart)
	for ; size > 0; row.parts++ {
		part = part[:min(indexPart, size)]
		size -= int64(len(part))
		_, err := io.ReadFull(r, part)
		if err == nil {
			row.sum = s.codec.SumMore(row.sum, part)
			err = s.write(ctx, f.Identity.Tenant, indexPart, func(t *txn) error {
				return row.addPart(t, s, f, part, &startErasures)
			})
		}
		if err != nil {
			s.purgeLogged(ctx, f.Identity, row.gen, row.gen+1)
			return err
		}
	}
	err := s.write(ctx, f.Identity.Tenant, 256, func(t *txn) error { return row.save(t, f, startErasures) })
	switch {
	case err == nil:
		s.purgeLogged(ctx, f.Identity, 0, row.gen+1) // includes its own parts if a later save won
	case !errors.Is(err, storeapi.ErrInDoubt): // if in doubt, the parts may be published
		s.purgeLogged(ctx, f.Identity, row.gen, row.gen+1)
	}
	return err
}

// addPart writes one part under the fence. The first part allocates the generation.
func (r *indexRow) addPart(t *txn, s *Store, f storeapi.Fence, part []byte, startErasures *int64) error {
	o, err := readOwnerRow(t, f)
	if err != nil {
		return err
	}
	if r.parts == 0 {
		r.gen, *startErasures = s.newGen(), o.erasures
	}
	return t.exec(`
		INSERT INTO index_parts (tenant, kind, id, gen, part, data) VALUES (?1, ?2, ?3, ?4, ?5, ?6)`,
		f.Identity.Tenant, f.Identity.Kind, f.Identity.ID, r.gen, r.parts, part)
}

// save makes the index the grain's current one, under the fence. erasures is the grain's erasure count when the
// save began, so that an index from before an erasure cannot reappear after it.
func (r *indexRow) save(t *txn, f storeapi.Fence, erasures int64) error {
	o, err := readOwnerRow(t, f)
	if err != nil {
		return err
	}
	if o.erasures != erasures {
		return fmt.Errorf("%w: %s was erased while its index was being written", storeapi.ErrFenced, f.Identity)
	}
	return t.exec(`
		INSERT INTO indexes (tenant, kind, id, gen, parts, sum, data) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
		ON CONFLICT (tenant, kind, id) DO UPDATE SET
			gen = excluded.gen, parts = excluded.parts, sum = excluded.sum, data = excluded.data
		WHERE excluded.gen > indexes.gen`,
		f.Identity.Tenant, f.Identity.Kind, f.Identity.ID, r.gen, r.parts, int64(r.sum), r.inline)
}

// purgeLogged is purgeParts that only logs a failure, because the next start removes the parts.
func (s *Store) purgeLogged(ctx context.Context, id storeapi.Identity, from, below int64) {
	if err := s.purgeParts(context.WithoutCancel(ctx), id, from, below); err != nil {
		s.log.Warn("failed to delete unused index parts; the next start will remove them",
			"grain", id.String(), "err", err)
	}
}

// purgeParts deletes a grain's index parts of the generations in [from, below), except the current one. It
// deletes a few megabytes at a time.
func (s *Store) purgeParts(ctx context.Context, id storeapi.Identity, from, below int64) error {
	return s.execInBatches(ctx, id.Tenant, partStep, `
				DELETE FROM index_parts WHERE rowid IN (
					SELECT p.rowid FROM index_parts p
					WHERE p.tenant = ?1 AND p.kind = ?2 AND p.id = ?3 AND p.gen >= ?4 AND p.gen < ?5
					  AND NOT EXISTS (SELECT 1 FROM indexes i WHERE i.tenant = ?1 AND i.kind = ?2
					                  AND i.id = ?3 AND i.gen = p.gen)
					LIMIT ?6)`,
		id.Tenant, id.Kind, id.ID, from, below)
}

// readIndexRow appends the inline data to buffer.
func (s *Store) readIndexRow(ctx context.Context, id storeapi.Identity, buffer []byte) (r indexRow, err error) {
	found := false
	r.inline, err = s.read.copyOut(ctx, buffer, `
		SELECT gen, parts, sum, iif(length(data) > 0, copy_out(?4, data), 0) FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
		[]any{id.Tenant, id.Kind, id.ID}, func(rows *sql.Rows) error {
			found = true
			return classify(rows.Scan(&r.gen, &r.parts, &r.sum, new(int64)))
		})
	if err == nil && !found {
		err = fmt.Errorf("%w: search index of %s", storeapi.ErrNotFound, id)
	}
	return r, err
}

// OpenIndex implements storeapi.Store. Each part is a separate query, so a slow reader holds no connection.
func (s *Store) OpenIndex(ctx context.Context, id storeapi.Identity) (io.ReadCloser, error) {
	if err := checkIdentity(id); err != nil {
		return nil, err
	}
	buffer, _ := s.indexBuffers.Get().(*[]byte)
	if buffer == nil {
		buffer = new([]byte)
	}
	row, err := s.readIndexRow(ctx, id, (*buffer)[:0])
	if err != nil {
		return nil, err
	}
	*buffer = row.inline
	fetch := func(n int, buf []byte) ([]byte, error) {
		return s.read.copyOut(ctx, buf, `
			SELECT copy_out(?6, data) FROM index_parts WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND gen = ?4 AND part = ?5`,
			[]any{id.Tenant, id.Kind, id.ID, row.gen, n}, func(*sql.Rows) error { return nil })
	}
	return s.codec.Open(codec.Parts{
		Name:    "search index of " + id.String(),
		Inline:  row.inline,
		Count:   row.parts,
		Sum:     row.sum,
		Fetch:   fetch,
		Release: sync.OnceFunc(func() { s.indexBuffers.Put(buffer) }),
	}), nil
}

// listShards ends its scan before the blocks, of which there may be 100,000.
const listShards = `
	SELECT id FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id < '` + indexblock.Mark + `' ORDER BY id`

// IndexShards implements storeapi.Store.
func (s *Store) IndexShards(ctx context.Context, id storeapi.Identity) ([]string, error) {
	return s.shardNames(ctx, listShards, id)
}

// shardNames runs a query for names, with the tenant and the kind of the grain's shards as its parameters.
func (s *Store) shardNames(ctx context.Context, query string, id storeapi.Identity) (names []string, err error) {
	err = s.read.eachByKey(ctx, query, []any{id.Tenant, id.Shard("").Kind}, func(rows *sql.Rows) error {
		names = append(names, "")
		return classify(rows.Scan(&names[len(names)-1]))
	})
	return names, err
}

// ChangeIndexShards implements storeapi.Store.
func (s *Store) ChangeIndexShards(ctx context.Context, f storeapi.Fence, c storeapi.ShardChange) error {
	if err := indexblock.Check(c); err != nil {
		return err
	}
	if err := s.checkFreeSpace(); err != nil && len(c.Put)+len(c.PutBlocks) > 0 {
		return err
	}

	cost := stepCost * (len(c.Remove) + len(c.RemoveBlocks))
	for _, values := range []map[string][]byte{c.Put, c.PutBlocks} {
		for _, data := range values {
			cost += 256 + len(data)
		}
	}

	shards := f.Identity.Shard("")
	return s.write(ctx, shards.Tenant, cost, func(t *txn) error {
		if err := checkFence(t, f); err != nil {
			return err
		}
		if err := s.changeShardValues(t, shards, c); err != nil {
			return err
		}
		return s.changeBlocks(t, shards, c)
	})
}

// changeShardValues applies the part of a change that does not concern blocks.
func (s *Store) changeShardValues(t *txn, shards storeapi.Identity, c storeapi.ShardChange) error {
	for _, name := range c.Replaced() {
		err := t.exec(`DELETE FROM indexes WHERE tenant = ?1 AND kind = ?2 AND id = ?3`,
			shards.Tenant, shards.Kind, name)
		if err != nil {
			return err
		}
	}

	for name, data := range c.Put {
		err := t.exec(`INSERT INTO indexes (tenant, kind, id, gen, parts, sum, data) VALUES (?, ?, ?, ?, 0, ?, ?)`,
			shards.Tenant, shards.Kind, name, s.newGen(), int64(s.codec.Sum(data)), blob(data))
		if err != nil {
			return err
		}
	}
	return nil
}
