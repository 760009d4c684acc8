package embedded

import (
	"context"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/tally"
)

// The endings of the statements that add to sums.
const (
	incrementMeter   = ` ON CONFLICT (tenant, since, day, meter, part) DO UPDATE SET amount = amount + excluded.amount`
	incrementStorage = ` ON CONFLICT (tenant, day, part) DO UPDATE SET change = change + excluded.change`
)

// AddMeters implements storeapi.BillingStore.
func (s *Store) AddMeters(ctx context.Context, b storeapi.MeterBatch) error {
	if err := checkKeys("life", b.Life); err != nil {
		return err
	}
	if s.writer.reserve.scarce.Load() {
		return storeapi.ErrFull // the remaining space is for deletions
	}

	return s.write(ctx, "", 128*(1+len(b.Consumed)), func(t *txn) error {
		advanced, err := t.execCount(`
			INSERT INTO usage_batches (life, number) VALUES (?1, ?2)
			ON CONFLICT (life) DO UPDATE SET number = excluded.number WHERE number < excluded.number`, b.Life, b.Number)
		if err != nil || advanced == 0 {
			return err
		}

		ended, err := endsOf(t, tally.Consumers(b.Consumed))
		if err != nil {
			return err
		}
		return addMeters(t, tally.SumMeters(b.Consumed, ended))
	})
}

func addMeters(t *txn, m *tally.Meters) error {
	const insert = `INSERT INTO usage_meters (tenant, since, day, meter, part, amount) VALUES (?1, ?2, ?3, ?4, 0, ?5)`
	for _, r := range m.Rows() {
		if err := t.exec(
			insert+incrementMeter,
			r.Tenant,
			r.Since,
			int64(r.Day),
			string(r.Meter),
			r.Amount,
		); err != nil {
			return err
		}
	}
	return nil
}

// Meters implements storeapi.BillingStore.
func (s *Store) Meters(ctx context.Context, tenant string, from, to storeapi.Day) ([]storeapi.MeterDay, error) {
	query := `SELECT day, meter, sum(amount) FROM usage_meters WHERE day BETWEEN ?1 AND ?2`
	args := []any{int64(from), int64(to)}
	if tenant != "" {
		query += ` AND tenant = ?3 AND since = coalesce((SELECT time FROM usage_ended WHERE tenant = ?3), 0)`
		args = append(args, tenant)
	}

	return queryAll(ctx, s.read, query+` GROUP BY day, meter ORDER BY day, meter`, args,
		func(m *storeapi.MeterDay) []any { return []any{&m.Day, &m.Meter, &m.Amount} })
}

// putStoredBytes replaces what a grain stores, and adds the difference to its tenant's storage. stored may be nil.
func putStoredBytes(t *txn, id storeapi.Identity, stored *storeapi.StoredBytes) error {
	if stored == nil {
		return nil
	}

	var before int64
	_, err := t.row(`SELECT value FROM counters WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND name = ?4`,
		[]any{id.Tenant, id.Kind, id.ID, storeapi.StoredBytesCounter}, &before)
	if err != nil {
		return err
	}

	counter := storeapi.Counter{Name: storeapi.StoredBytesCounter, Epoch: before, Value: stored.Bytes}
	err = applyCounters(t, id, storeapi.Batch{SetCounters: []storeapi.Counter{counter}})
	if err != nil || stored.Bytes == before {
		return err
	}
	return t.exec(`INSERT INTO usage_storage (tenant, day, part, change) VALUES (?1, ?2, 0, ?3)`+incrementStorage,
		id.Tenant, int64(stored.Day), stored.Bytes-before)
}

// StorageChanges implements storeapi.BillingStore.
func (s *Store) StorageChanges(ctx context.Context, tenant string, to storeapi.Day) ([]storeapi.StorageChange, error) {
	query := `SELECT day, sum(change) FROM usage_storage WHERE day <= ?1`
	args := []any{int64(to)}
	if tenant != "" {
		query += ` AND tenant = ?2`
		args = append(args, tenant)
	}

	return queryAll(ctx, s.read, query+` GROUP BY day ORDER BY day`, args,
		func(c *storeapi.StorageChange) []any { return []any{&c.Day, &c.Bytes} })
}

// StorageHolders implements storeapi.BillingStore.
func (s *Store) StorageHolders(
	ctx context.Context,
	after storeapi.Identity,
	limit int,
) ([]storeapi.StorageHolder, error) {
	return queryAll(ctx, s.read, `
		SELECT tenant, kind, id, head > erased
			AND (kind = 'kb' OR kind = 'tenant' AND EXISTS (SELECT 1 FROM files WHERE tenant = o.tenant))
			AND NOT EXISTS (SELECT 1 FROM counters WHERE tenant = o.tenant AND kind = o.kind AND id = o.id AND name = ?4)
		FROM owner o WHERE (tenant, kind, id) > (?1, ?2, ?3) ORDER BY tenant, kind, id LIMIT ?5`,
		[]any{after.Tenant, after.Kind, after.ID, storeapi.StoredBytesCounter, limit},
		func(h *storeapi.StorageHolder) []any {
			return []any{&h.Identity.Tenant, &h.Identity.Kind, &h.Identity.ID, &h.Unrecorded}
		})
}

// endBilling moves the sums of an erased tenant to the anonymous tenant, and releases what it still stored.
func endBilling(t *txn, tenant string, day storeapi.Day) error {
	err := t.exec(`INSERT INTO usage_storage (tenant, day, part, change)
		SELECT '', ?2, 0, -sum(change) FROM usage_storage WHERE tenant = ?1 GROUP BY tenant`+incrementStorage,
		tenant, int64(day))
	if err != nil {
		return err
	}

	for _, query := range []string{
		`INSERT INTO usage_storage (tenant, day, part, change)
			SELECT '', day, 0, change FROM usage_storage WHERE tenant = ?1` + incrementStorage,
		`DELETE FROM usage_storage WHERE tenant = ?1`,
		`INSERT INTO usage_meters (tenant, since, day, meter, part, amount)
			SELECT '', 0, day, meter, 0, amount FROM usage_meters WHERE tenant = ?1` + incrementMeter,
		`DELETE FROM usage_meters WHERE tenant = ?1`,
	} {
		if err := t.exec(query, tenant); err != nil {
			return err
		}
	}
	return nil
}
