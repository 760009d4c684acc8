package embedded

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/storeapi"
)

// Receipt implements storeapi.ReceiptStore.
func (s *Store) Receipt(ctx context.Context, tenant, name string) (storeapi.Receipt, error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return storeapi.Receipt{}, err
	}
	r := storeapi.Receipt{Name: name}
	err := s.read.row(ctx, `SELECT kb, time, body FROM receipts WHERE tenant = ?1 AND name = ?2 AND cluster = 0`,
		[]any{tenant, name}, &r.KnowledgeBase, (*microTime)(&r.Time), &r.Body)
	if errors.Is(err, sql.ErrNoRows) {
		return storeapi.Receipt{}, fmt.Errorf("%w: receipt", storeapi.ErrNotFound)
	}
	return r, err
}

// Receipts implements storeapi.ReceiptStore.
func (s *Store) Receipts(ctx context.Context, q storeapi.ReceiptQuery) ([]storeapi.ReceiptRow, error) {
	if q.Tenant == "" && !q.Cluster {
		return nil, checkKeys("tenant", q.Tenant)
	}
	after := int64(-1) << 62
	if !q.After.Time.IsZero() {
		after = micros(q.After.Time)
	}
	from, args := "receipts", []any{q.Cluster, q.Tenant, q.KnowledgeBase, after, q.After.Tenant, q.After.Name, q.Limit}
	if q.NamePrefix != "" {
		// LIMIT keeps SQLite from flattening the subquery, so that it uses the primary key rather than the
		// index on time.
		from = "(SELECT * FROM receipts WHERE tenant = ?2 AND name >= ?8 AND name < ?8 || '~' LIMIT -1)"
		args = append(args, q.NamePrefix)
	}
	return queryAll(ctx, s.read, `
		SELECT tenant, name, kb, cluster, time, body FROM `+from+`
		WHERE cluster = ?1 AND (?2 = '' OR tenant = ?2) AND (?3 = '' OR kb = ?3) AND (time, tenant, name) > (?4, ?5, ?6)
		ORDER BY time, tenant, name LIMIT ?7`,
		args, func(r *storeapi.ReceiptRow) []any {
			return []any{&r.Tenant, &r.Name, &r.KnowledgeBase, &r.Cluster, (*microTime)(&r.Time), &r.Body}
		})
}

func addReceipts(t *txn, id storeapi.Identity, b storeapi.Batch) error {
	if b.DropReceipts {
		if err := t.exec(`DELETE FROM receipts WHERE tenant = ?1 AND cluster = 0`, id.Tenant); err != nil {
			return err
		}
	}
	for _, r := range b.AddReceipts {
		err := t.exec(`
			INSERT INTO receipts (tenant, name, kb, cluster, time, body) VALUES (?1, ?2, ?3, ?4, ?5, ?6)
			ON CONFLICT (tenant, name) DO NOTHING`,
			id.Tenant, r.Name, r.KnowledgeBase, r.Cluster, micros(r.Time), blob(r.Body))
		if err != nil {
			return err
		}
	}
	return nil
}
