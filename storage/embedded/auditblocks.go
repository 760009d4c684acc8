package embedded

import (
	"context"
	"fmt"
	"math"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/auditblock"
)

// auditTables implements auditblock.Source.
type auditTables struct{ read *reader }

const accessColumns = `tenant, stream, seq, time, phase, principal, credential, key_id, method, resource, remote,
	request_id, code, reason, duration, count, hash`

func (t auditTables) rows(ctx context.Context, query string, args ...any) ([]storeapi.Access, error) {
	list, err := queryAll(ctx, t.read, query, args, func(a *storeapi.Access) []any {
		return []any{
			&a.Tenant,
			&a.Stream,
			&a.Seq,
			(*microTime)(&a.Time),
			&a.Phase,
			&a.Principal,
			&a.Credential,
			&a.KeyID,
			&a.Method,
			&a.Resource,
			&a.Remote,
			&a.RequestID,
			&a.Code,
			&a.Reason,
			(*int64)(&a.Duration),
			&a.Count,
			&a.Hash,
		}
	})
	for i := range list {
		list[i].Duration *= time.Microsecond
	}
	return list, err
}

// RowsByTime implements auditblock.Source.
func (t auditTables) RowsByTime(ctx context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	from, to, after := int64(math.MinInt64), int64(math.MaxInt64), int64(math.MinInt64)
	if !q.From.IsZero() {
		from = micros(q.From)
	}
	if !q.To.IsZero() {
		to = micros(q.To)
	}
	beyond, order := ">", "time, stream, seq"
	if q.NewestFirst {
		beyond, order, after = "<", "time DESC, stream DESC, seq DESC", math.MaxInt64
	}
	if q.After.Stream != "" {
		after = micros(q.After.Time)
		if q.NewestFirst {
			to = min(to, after+1)
		} else {
			from = max(from, after)
		}
	}
	// The keys are found first, in the index alone: SQLite would read each row before it filters.
	return t.rows(ctx, `SELECT `+accessColumns+` FROM (
			SELECT stream AS of_stream, seq AS of_seq FROM accesses
			WHERE tenant = ?1 AND time >= ?2 AND time < ?3 AND (?4 = '' OR principal = ?4) AND (?5 = '' OR method = ?5)
			  AND (time, stream, seq) `+beyond+` (?6, ?7, ?8)
			ORDER BY `+order+` LIMIT ?9)
		CROSS JOIN accesses ON tenant = ?1 AND stream = of_stream AND seq = of_seq
		ORDER BY `+order,
		q.Tenant, from, to, q.Principal, q.Method, after, q.After.Stream, q.After.Seq, q.Limit)
}

// RowsBySeq implements auditblock.Source.
func (t auditTables) RowsBySeq(
	ctx context.Context,
	tenant, stream string,
	after, upTo int64,
	limit int,
) ([]storeapi.Access, error) {
	return t.rows(ctx, `SELECT `+accessColumns+` FROM accesses
		WHERE tenant = ?1 AND stream = ?2 AND seq > ?3 AND seq <= ?4 ORDER BY seq LIMIT ?5`, tenant, stream, after, upTo, limit)
}

// BlocksByTime implements auditblock.Source.
func (t auditTables) BlocksByTime(ctx context.Context, q auditblock.Query) ([]auditblock.Block, error) {
	query, args := q.SQL()
	return queryAll(ctx, t.read, query, args, (*auditblock.Block).Fields)
}

const blocksBySeq = `SELECT ` + auditblock.Columns + ` FROM access_blocks
	WHERE tenant = ?1 AND stream = ?2 AND last_seq > ?3 ORDER BY last_seq LIMIT ?4`

// BlocksBySeq implements auditblock.Source.
func (t auditTables) BlocksBySeq(
	ctx context.Context,
	tenant, stream string,
	after int64,
	limit int,
) ([]auditblock.Block, error) {
	return queryAll(ctx, t.read, blocksBySeq, []any{tenant, stream, after, limit}, (*auditblock.Block).Fields)
}

// putBlock replaces the block that ends with the same record, if there is one.
const putBlock = `INSERT OR REPLACE INTO access_blocks (` + auditblock.Columns + `) VALUES (?, ?, ?, ?, ?, ?, ?)`

// CompactAccesses implements storeapi.AuditStore.
func (s *Store) CompactAccesses(ctx context.Context, prev []byte, records []storeapi.Access) error {
	b, err := auditblock.Encode(prev, records)
	if err != nil {
		return err
	}
	key := []any{b.Tenant, b.Stream, b.First, b.Last}
	return s.write(ctx, "", stepCost, func(t *txn) error {
		moved, err := t.execCount(
			`UPDATE audit_streams SET compacted = ?4 WHERE tenant = ?1 AND stream = ?2 AND compacted < ?3`,
			key...)
		if err != nil {
			return err
		}
		deleted, err := t.execCount(`DELETE FROM accesses WHERE tenant = ?1 AND stream = ?2 AND seq BETWEEN ?3 AND ?4`,
			key...)
		if err != nil {
			return err
		}
		if moved == 0 || deleted != int64(len(records)) {
			return fmt.Errorf("%w: records %d to %d of stream %s", storeapi.ErrCompacted, b.First, b.Last, b.Stream)
		}
		return t.exec(putBlock, b.Values()...)
	})
}

// RetireAccesses implements storeapi.AuditStore.
func (s *Store) RetireAccesses(
	ctx context.Context,
	tenant, stream string,
	upTo int64,
	limit int,
) (left bool, err error) {
	if limit <= 0 {
		return false, nil
	}
	err = s.write(ctx, "", stepCost, func(t *txn) error {
		n, err := t.execCount(`
			DELETE FROM accesses WHERE tenant = ?1 AND stream = ?2 AND seq IN (
				SELECT seq FROM accesses WHERE tenant = ?1 AND stream = ?2 AND seq <= ?3 ORDER BY seq LIMIT ?4)`, tenant, stream, upTo, limit)
		if left = n == int64(limit); err != nil || left {
			return err
		}
		step := min(limit, auditblock.RetireStep)
		n, err = t.execCount(`
			DELETE FROM access_blocks WHERE rowid IN (
				SELECT rowid FROM access_blocks WHERE tenant = ?1 AND stream = ?2 AND last_seq <= ?3 ORDER BY last_seq LIMIT ?4)`, tenant, stream, upTo, step)
		if left = n == int64(step); err != nil || left {
			return err
		}
		return trimBlock(t, tenant, stream, upTo)
	})
	return left, err
}

// trimBlock removes the records up to upTo from the block that continues beyond it.
func trimBlock(t *txn, tenant, stream string, upTo int64) error {
	var b auditblock.Block
	found, err := t.row(blocksBySeq, []any{tenant, stream, upTo, 1}, b.Fields()...)
	if !found || b.First > upTo {
		return err
	}
	if b, err = b.Trim(upTo); err != nil {
		return err
	}
	return t.exec(putBlock, b.Values()...)
}
