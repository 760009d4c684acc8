package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/auditblock"
)

// auditTables implements auditblock.Source.
type auditTables struct{ store *Store }

// RowsByTime implements auditblock.Source.
func (t auditTables) RowsByTime(ctx context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	// Under row-level security, an index is used only for bounds without functions such as coalesce.
	from, to := q.From, q.To
	if to.IsZero() {
		to = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)
	}
	after, beyond, order := time.Time{}, ">", "time, stream, seq"
	if q.NewestFirst {
		after, beyond, order = to, "<", "time DESC, stream DESC, seq DESC"
	}
	if q.After.Stream != "" {
		after = q.After.Time
	}
	if q.NewestFirst && after.Before(to) { // the scan starts at the bound, not at the cursor
		to = after.Add(time.Microsecond)
	} else if !q.NewestFirst && after.After(from) {
		from = after
	}
	return collect(ctx, t.store.auditPool(q.Tenant), accessColumns+`
		WHERE tenant = $1 AND time >= $2 AND time < $3
		  AND ($4::text = '' OR principal = $4) AND ($5::text = '' OR method = $5)
		  AND (time, stream, seq) `+beyond+` ($6::timestamptz, $7::text, $8::bigint)
		ORDER BY `+order+` LIMIT $9`,
		[]any{q.Tenant, from, to, q.Principal, q.Method, after, q.After.Stream, q.After.Seq, q.Limit}, scanAccess)
}

// RowsBySeq implements auditblock.Source.
func (t auditTables) RowsBySeq(
	ctx context.Context,
	tenant, stream string,
	after, upTo int64,
	limit int,
) ([]storeapi.Access, error) {
	return collect(ctx, t.store.auditPool(tenant), accessColumns+`
		WHERE tenant = $1 AND stream = $2 AND seq > $3 AND seq <= $4 ORDER BY seq LIMIT $5`, []any{tenant, stream, after, upTo, limit}, scanAccess)
}

// BlocksByTime implements auditblock.Source.
func (t auditTables) BlocksByTime(ctx context.Context, q auditblock.Query) ([]auditblock.Block, error) {
	query, args := q.SQL()
	return collect(ctx, t.store.auditPool(q.Tenant), query, args, scanBlock)
}

const blocksBySeq = `SELECT ` + auditblock.Columns + ` FROM access_blocks
	WHERE tenant = $1 AND stream = $2 AND last_seq > $3 ORDER BY last_seq LIMIT $4`

// BlocksBySeq implements auditblock.Source.
func (t auditTables) BlocksBySeq(
	ctx context.Context,
	tenant, stream string,
	after int64,
	limit int,
) ([]auditblock.Block, error) {
	return collect(ctx, t.store.auditPool(tenant), blocksBySeq, []any{tenant, stream, after, limit}, scanBlock)
}

func scanBlock(r pgx.CollectableRow) (b auditblock.Block, err error) {
	err = r.Scan(b.Fields()...)
	return b, err
}

func insertBlock(ctx context.Context, tx querier, b *auditblock.Block) error {
	_, err := tx.Exec(
		ctx,
		`INSERT INTO access_blocks (`+auditblock.Columns+`) VALUES ($1, $2, $3, $4, $5, $6, $7)`,
		b.Values()...)
	return err
}

// CompactAccesses implements storeapi.AuditStore. It locks the stream's head first, as PutAccesses does.
func (s *Store) CompactAccesses(ctx context.Context, prev []byte, records []storeapi.Access) error {
	b, err := auditblock.Encode(prev, records)
	if err != nil {
		return err
	}
	conflict := fmt.Errorf("%w: records %d to %d of stream %s", storeapi.ErrCompacted, b.First, b.Last, b.Stream)
	return s.auditPool(b.Tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		tag, err := tx.Exec(
			ctx,
			`UPDATE audit_streams SET compacted = $4 WHERE tenant = $1 AND stream = $2 AND compacted < $3`,
			b.Tenant,
			b.Stream,
			b.First,
			b.Last,
		)
		if err != nil {
			return err
		}
		if tag.RowsAffected() == 0 {
			return conflict
		}
		n, err := deleteAccesses(ctx, tx, b.Tenant, b.Stream, b.First, b.Last, len(records))
		if err != nil {
			return err
		}
		if n != len(records) {
			return conflict
		}
		return insertBlock(ctx, tx, &b)
	})
}

// RetireAccesses implements storeapi.AuditStore. Rows go first: once they are gone, no concurrent
// compaction can put retired records into a new block.
func (s *Store) RetireAccesses(
	ctx context.Context,
	tenant, stream string,
	upTo int64,
	limit int,
) (left bool, err error) {
	if err := checkText("tenant", tenant, "stream", stream); err != nil || limit <= 0 {
		return false, err
	}
	err = s.auditPool(tenant).transact(ctx, func(ctx context.Context, tx querier) error {
		n, err := deleteAccesses(ctx, tx, tenant, stream, 0, upTo, limit)
		if left = n == limit; err != nil || left {
			return err
		}
		step := min(limit, auditblock.RetireStep)
		n, err = deleteBlocks(ctx, tx, tenant, stream, upTo, step)
		if left = n == step; err != nil || left {
			return err
		}
		return trimBlock(ctx, tx, tenant, stream, upTo)
	})
	return left, err
}

// trimBlock removes the records up to upTo from the block that continues beyond it.
func trimBlock(ctx context.Context, tx querier, tenant, stream string, upTo int64) error {
	var b auditblock.Block
	err := tx.QueryRow(ctx, blocksBySeq+` FOR UPDATE`, tenant, stream, upTo, 1).Scan(b.Fields()...)
	if isNoRows(err) || err == nil && b.First > upTo {
		return nil
	}
	if err != nil {
		return err
	}
	if b, err = b.Trim(upTo); err != nil {
		return err
	}
	if _, err := deleteBlocks(ctx, tx, tenant, stream, b.Last, 1); err != nil {
		return err
	}
	return insertBlock(ctx, tx, &b)
}

func deleteAccesses(ctx context.Context, tx querier, tenant, stream string, first, last int64, limit int) (int, error) {
	return deleteInOrder(ctx, tx, "accesses",
		`tenant = $1 AND stream = $2 AND seq BETWEEN $3 AND $4 ORDER BY seq LIMIT $5`,
		tenant, stream, first, last, limit)
}

func deleteBlocks(ctx context.Context, tx querier, tenant, stream string, upTo int64, limit int) (int, error) {
	return deleteInOrder(ctx, tx, "access_blocks",
		`tenant = $1 AND stream = $2 AND last_seq <= $3 ORDER BY last_seq LIMIT $4`, tenant, stream, upTo, limit)
}

// deleteInOrder deletes the rows that a condition with ORDER BY and LIMIT selects, and returns their number.
func deleteInOrder(ctx context.Context, tx querier, table, where string, args ...any) (int, error) {
	return changeRows(
		ctx,
		tx,
		`DELETE FROM `+table+` WHERE ctid = ANY ($1::tid[])`,
		`SELECT ctid FROM `+table+` WHERE `+where+` FOR UPDATE`,
		args...)
}

// AuditBytes returns the disk space of all tenants' access records and checkpoints, with indexes.
func (s *Store) AuditBytes(ctx context.Context) (bytes int64, err error) {
	err = queryRowOn(ctx, s.crossTenant(forHealth), `SELECT sum(pg_total_relation_size(name::regclass))::bigint
		FROM unnest(ARRAY['accesses', 'access_blocks', 'audit_streams', 'audit_checkpoints']) AS name`, nil, &bytes)
	return bytes, err
}
