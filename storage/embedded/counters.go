package embedded

import (
	"context"

	"granary.dev/granary/internal/domain/storeapi"
)

// Counters implements storeapi.CounterStore.
func (s *Store) Counters(ctx context.Context, id storeapi.Identity) ([]storeapi.Counter, error) {
	if err := checkIdentity(id); err != nil {
		return nil, err
	}
	return queryAll(ctx, s.read, `
		SELECT name, epoch, value FROM counters WHERE tenant = ?1 AND kind = ?2 AND id = ?3 ORDER BY name`,
		[]any{id.Tenant, id.Kind, id.ID}, func(c *storeapi.Counter) []any { return []any{&c.Name, &c.Epoch, &c.Value} })
}

func applyCounters(t *txn, id storeapi.Identity, b storeapi.Batch) error {
	for _, name := range b.ClearCounters {
		err := t.exec(`DELETE FROM counters WHERE tenant = ?1 AND kind = ?2 AND id = ?3 AND name = ?4`,
			id.Tenant, id.Kind, id.ID, name)
		if err != nil {
			return err
		}
	}
	for _, c := range b.SetCounters {
		err := t.exec(`
			INSERT INTO counters (tenant, kind, id, name, epoch, value) VALUES (?1, ?2, ?3, ?4, ?5, ?6)
			ON CONFLICT (tenant, kind, id, name) DO UPDATE SET epoch = excluded.epoch, value = excluded.value`,
			id.Tenant, id.Kind, id.ID, c.Name, c.Epoch, c.Value)
		if err != nil {
			return err
		}
	}
	return nil
}
