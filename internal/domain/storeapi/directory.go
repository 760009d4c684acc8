package storeapi

import "context"

// OwnerQuery selects owner rows.
type OwnerQuery struct {
	Kind   string   // "" for all
	Tenant string   // "" for all; only for operators and the cluster
	After  Identity // exclusive; the zero value starts at the beginning
	Limit  int
}

// Directory lists every grain that has an owner row.
type Directory interface {
	// Owners lists owner rows in the order of (tenant, kind, id).
	Owners(ctx context.Context, q OwnerQuery) ([]Owner, error)
}
