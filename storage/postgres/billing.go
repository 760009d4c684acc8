package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/tally"
)

// appendStored is a part of appends; see append.go. The upsert returns the difference to the previous value, which a
// separate read could take from an outdated snapshot.
const appendStored = `, stored AS (
	INSERT INTO counters AS c (tenant, kind, id, name, epoch, value)
	SELECT $1, $2, $3, '` + storeapi.StoredBytesCounter + `', 0, $%d::bigint FROM fenced
	ON CONFLICT (tenant, kind, id, name) DO UPDATE SET epoch = c.value, value = excluded.value
	RETURNING value - epoch AS change), grown AS (
	INSERT INTO usage_storage AS u (tenant, day, part, change)
	SELECT $1, $%d::int, $%d::int, change FROM stored WHERE change <> 0
	ON CONFLICT (tenant, day, part) DO UPDATE SET change = u.change + excluded.change)`

// AddMeters implements storeapi.BillingStore.
func (s *Store) AddMeters(ctx context.Context, b storeapi.MeterBatch) error {
	if err := checkKeys("life", b.Life); err != nil {
		return err
	}

	return s.crossTenant(forUsage).transact(ctx, func(ctx context.Context, q querier) error {
		// The row stays locked, so a retry waits for the outcome of an attempt that is still running.
		advanced, err := q.Exec(ctx, `INSERT INTO usage_batches AS b (life, number) VALUES ($1, $2)
			ON CONFLICT (life) DO UPDATE SET number = excluded.number WHERE b.number < excluded.number`, b.Life, b.Number)
		if err != nil || advanced.RowsAffected() == 0 {
			return err
		}

		ended, err := endsOf(ctx, q, tally.Consumers(b.Consumed))
		if err != nil {
			return err
		}
		return addMeters(ctx, q, usagePart(b.Life), tally.SumMeters(b.Consumed, ended))
	})
}

func addMeters(ctx context.Context, q querier, part int32, m *tally.Meters) error {
	rows := m.Rows()
	if len(rows) == 0 {
		return nil
	}

	_, err := q.Exec(ctx, `
		INSERT INTO usage_meters AS u (tenant, since, day, meter, amount, part)
		SELECT n.*, $6::int FROM unnest($1::text[], $2::bigint[], $3::int[], $4::text[], $5::bigint[]) AS n
		ON CONFLICT (tenant, since, day, meter, part) DO UPDATE SET amount = u.amount + excluded.amount`,
		column(rows, func(r *tally.MeterRow) string { return r.Tenant }),
		column(rows, func(r *tally.MeterRow) int64 { return r.Since }),
		column(rows, func(r *tally.MeterRow) int32 { return int32(r.Day) }),
		column(rows, func(r *tally.MeterRow) string { return string(r.Meter) }),
		column(rows, func(r *tally.MeterRow) int64 { return r.Amount }),
		part,
	)
	return err
}

// Meters implements storeapi.BillingStore.
func (s *Store) Meters(ctx context.Context, tenant string, from, to storeapi.Day) ([]storeapi.MeterDay, error) {
	if err := checkText("tenant", tenant); err != nil {
		return nil, err
	}

	if tenant == "" {
		return collect(ctx, s.crossTenant(forUsage), `
			SELECT day, meter, sum(amount)::bigint FROM usage_meters WHERE day BETWEEN $1 AND $2
			GROUP BY day, meter ORDER BY day, meter`,
			[]any{int32(from), int32(to)}, pgx.RowToStructByPos[storeapi.MeterDay])
	}

	// Under row-level security, only a plain value is a condition of the index, so coalesce has a subquery of its own.
	return collect(ctx, s.commits.forTenant(tenant), `
		SELECT day, meter, sum(amount)::bigint FROM (
			SELECT * FROM usage_meters WHERE tenant = $3 AND day BETWEEN $1 AND $2 AND since = (SELECT coalesce(
				(SELECT (extract(epoch FROM time) * 1000000)::bigint FROM usage_ended WHERE tenant = $3), 0))
			ORDER BY day, meter, part) AS u
		GROUP BY day, meter ORDER BY day, meter`,
		[]any{int32(from), int32(to), tenant}, pgx.RowToStructByPos[storeapi.MeterDay])
}

// StorageChanges implements storeapi.BillingStore.
func (s *Store) StorageChanges(ctx context.Context, tenant string, to storeapi.Day) ([]storeapi.StorageChange, error) {
	if err := checkText("tenant", tenant); err != nil {
		return nil, err
	}

	if tenant == "" {
		return collect(ctx, s.crossTenant(forUsage),
			`SELECT day, sum(change)::bigint FROM usage_storage WHERE day <= $1 GROUP BY day ORDER BY day`,
			[]any{int32(to)}, pgx.RowToStructByPos[storeapi.StorageChange])
	}
	return collect(ctx, s.commits.forTenant(tenant), `
		SELECT day, sum(change)::bigint FROM (
			SELECT * FROM usage_storage WHERE tenant = $2 AND day <= $1 ORDER BY day, part) AS u
		GROUP BY day ORDER BY day`,
		[]any{int32(to), tenant}, pgx.RowToStructByPos[storeapi.StorageChange])
}

// StorageHolders implements storeapi.BillingStore.
func (s *Store) StorageHolders(
	ctx context.Context,
	after storeapi.Identity,
	limit int,
) ([]storeapi.StorageHolder, error) {
	scan := func(r pgx.CollectableRow) (h storeapi.StorageHolder, err error) {
		err = r.Scan(&h.Identity.Tenant, &h.Identity.Kind, &h.Identity.ID, &h.Unrecorded)
		return h, err
	}

	return collect(ctx, s.crossTenant(forOwners), `
		SELECT tenant, kind, id, head > erased
			AND (kind = 'kb' OR kind = 'tenant' AND (SELECT id FROM files WHERE tenant = o.tenant ORDER BY id LIMIT 1) IS NOT NULL)
			AND (SELECT value FROM counters WHERE tenant = o.tenant AND kind = o.kind AND id = o.id AND name = $4) IS NULL
		FROM owner o WHERE (tenant, kind, id) > ($1::text, $2::text, $3::text) ORDER BY tenant, kind, id LIMIT $5`,
		[]any{after.Tenant, after.Kind, after.ID, storeapi.StoredBytesCounter, limit}, scan)
}

// endBilling moves the sums of an erased tenant to the anonymous tenant, and releases what it still stored.
func endBilling(ctx context.Context, q querier, tenant string, day storeapi.Day) error {
	_, err := q.Exec(ctx, `WITH gone AS (DELETE FROM usage_meters WHERE tenant = $1 RETURNING *)
		INSERT INTO usage_meters AS u (tenant, since, day, meter, part, amount)
		SELECT '', 0, day, meter, 0, sum(amount) FROM gone GROUP BY day, meter ORDER BY day, meter
		ON CONFLICT (tenant, since, day, meter, part) DO UPDATE SET amount = u.amount + excluded.amount`, tenant)
	if err != nil {
		return err
	}

	_, err = q.Exec(ctx, `WITH gone AS (DELETE FROM usage_storage WHERE tenant = $1 RETURNING day, change)
		INSERT INTO usage_storage AS u (tenant, day, part, change)
		SELECT '', day, 0, sum(change) FROM (SELECT day, change FROM gone UNION ALL SELECT $2::int, -change FROM gone) AS n
		GROUP BY day ORDER BY day
		ON CONFLICT (tenant, day, part) DO UPDATE SET change = u.change + excluded.change`, tenant, int32(day))
	return err
}
