package storeops

import (
	"context"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/outage"
)

// OwnerRows is the part of a store that [Tenants] reads.
type OwnerRows interface {
	storeapi.Directory
	Owner(ctx context.Context, id storeapi.Identity) (storeapi.Owner, error)
}

// Tenants finds tenants by their owner rows.
type Tenants struct{ Store OwnerRows }

// TenantIDs implements operator.TenantDirectory.
func (t Tenants) TenantIDs(ctx context.Context, after string, limit int) ([]string, error) {
	q := storeapi.OwnerQuery{Kind: grain.KindTenant, Limit: limit}
	if after != "" {
		q.After = storeapi.Identity{Kind: grain.KindTenant, Tenant: after, ID: after}
	}

	owners, err := t.Store.Owners(ctx, q)
	ids := make([]string, len(owners))
	for i, o := range owners {
		ids[i] = o.Identity.Tenant
	}
	return ids, err
}

// Exists reports whether a tenant has events of its own. It only reads the store, whereas activating the grain of
// a name that somebody typed would write a row.
func (t Tenants) Exists(ctx context.Context, id string) (bool, error) {
	ctx = outage.FailFast(ctx) // anybody can make up names, and each would get its own share of the waiting places

	owner, err := t.Store.Owner(ctx, storeapi.Identity{Kind: grain.KindTenant, Tenant: id, ID: id})
	if errors.Is(err, storeapi.ErrNotFound) {
		return false, nil
	}
	return owner.Head > owner.Former, err
}
