package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
)

// Receipt implements storeapi.ReceiptStore.
func (s *Store) Receipt(ctx context.Context, tenant, name string) (storeapi.Receipt, error) {
	if err := checkKeys("tenant", tenant); err != nil {
		return storeapi.Receipt{}, err
	}
	unknown := fmt.Errorf("%w: receipt", storeapi.ErrNotFound)
	if !isText(name) {
		return storeapi.Receipt{}, unknown
	}
	r := storeapi.Receipt{Name: name}
	err := s.queryRow(
		ctx,
		tenant,
		`SELECT kb, time, body FROM receipts WHERE tenant = $1 AND name BETWEEN $2 AND $2 AND NOT cluster ORDER BY name`,
		[]any{tenant, name},
		&r.KnowledgeBase,
		&r.Time,
		&r.Body,
	)
	if isNoRows(err) {
		return storeapi.Receipt{}, unknown
	}
	r.Time = r.Time.UTC()
	return r, err
}

// Receipts implements storeapi.ReceiptStore.
func (s *Store) Receipts(ctx context.Context, q storeapi.ReceiptQuery) ([]storeapi.ReceiptRow, error) {
	if q.Tenant == "" && !q.Cluster {
		return nil, checkKeys("tenant", q.Tenant)
	}
	var from reader = s.bulk.forTenant(q.Tenant)
	query := `
		SELECT tenant, name, kb, time, body FROM receipts
		WHERE NOT cluster AND tenant = $1 AND ($2 = '' OR kb = $2) AND (time, tenant, name) > ($3, $4, $5)
		ORDER BY time, tenant, name LIMIT $6`
	args := []any{q.Tenant, q.KnowledgeBase, q.After.Time, q.After.Tenant, q.After.Name, q.Limit}
	if q.NamePrefix != "" {
		// A separate CTE makes the planner use the primary key rather than the index on time.
		query = `WITH receipts AS MATERIALIZED (SELECT * FROM receipts WHERE tenant = $1 AND name >= $7 AND name < $8 ORDER BY name)` + query
		args = append(args, q.NamePrefix, q.NamePrefix+"~")
	}
	if q.Cluster {
		from = s.crossTenant(forReceipts)
		query = `
		SELECT tenant, name, kb, time, body FROM receipts
		WHERE cluster AND ($1 = '' OR tenant = $1) AND ($2 = '' OR kb = $2) AND (time, tenant, name) > ($3, $4, $5)
		ORDER BY time, tenant, name LIMIT $6`
	}
	return collect(ctx, from, query, args,
		func(r pgx.CollectableRow) (row storeapi.ReceiptRow, err error) {
			err = r.Scan(&row.Tenant, &row.Name, &row.KnowledgeBase, &row.Time, &row.Body)
			row.Cluster, row.Time = q.Cluster, row.Time.UTC()
			return row, err
		})
}
