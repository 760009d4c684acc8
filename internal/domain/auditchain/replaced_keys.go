package auditchain

import (
	"context"
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
)

// sampledLogs is how many tenants' logs [Service.UnknownKeys] reads. One key signs the checkpoints of all tenants, so a
// few logs reveal that it was replaced.
const sampledLogs = 16

// UnknownKeys returns the ids of keys that have signed stored checkpoints, and that the signer does not trust. It reads
// only the first and the last checkpoint of a few logs, so that a starting server can afford it.
func (d *Service) UnknownKeys(ctx context.Context) ([]string, error) {
	tenants, err := d.Store.AuditTenants(ctx, "", sampledLogs)
	if err != nil {
		return nil, err
	}

	unknown := map[string]bool{}
	for _, tenant := range append(tenants, "") { // "" is the cluster's own log
		ends, err := firstAndLast(ctx, d.Store, tenant)
		if err != nil {
			return nil, err
		}
		for _, c := range ends {
			if d.Signer.Public()[c.KeyID] == nil {
				unknown[c.KeyID] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(unknown)), nil
}

// firstAndLast returns the oldest and the newest retained checkpoint of a log, or none.
func firstAndLast(ctx context.Context, s storeapi.AuditStore, tenant string) ([]storeapi.Checkpoint, error) {
	last, ok, err := Last(ctx, s, tenant)
	if !ok {
		return nil, err
	}
	first, err := s.Checkpoints(ctx, tenant, 0, 1)
	return append(first, last), err
}
