package embedded

import (
	"context"

	"granary.dev/granary/internal/domain/storeapi"
)

// Owners implements storeapi.Directory.
func (s *Store) Owners(ctx context.Context, q storeapi.OwnerQuery) ([]storeapi.Owner, error) {
	if q.Limit <= 0 {
		return nil, nil
	}
	id := q.After
	return queryAll(ctx, s.read, `
		SELECT tenant, kind, id, epoch, activation, node, head, released, since, hash, erased, anchor, former FROM owner
		WHERE (?1 = '' OR tenant = ?1) AND (?2 = '' OR kind = ?2) AND (tenant, kind, id) > (max(?3, ?1), ?4, ?5)
		ORDER BY tenant, kind, id LIMIT ?6`,
		[]any{q.Tenant, q.Kind, id.Tenant, id.Kind, id.ID, q.Limit}, func(o *storeapi.Owner) []any {
			return []any{
				&o.Identity.Tenant,
				&o.Identity.Kind,
				&o.Identity.ID,
				&o.Epoch,
				&o.Activation,
				&o.Node,
				&o.Head,
				&o.Released,
				(*microTime)(&o.Since),
				&o.Hash,
				&o.Erased,
				&o.Anchor,
				&o.Former,
			}
		})
}
