package postgres

import "context"

// purpose is a reason to access the rows of more than one tenant.
type purpose string

// These are all the permitted purposes. A test lists which function uses which.
const (
	forHealth      purpose = "what the database is and whether it answers"
	forSecrets     purpose = "what all nodes share"
	forWakeups     purpose = "work that is due, whosever it is"
	forDeadLetters purpose = "what operators see of work that was given up"
	forReceipts    purpose = "proofs of erased tenants, which operators keep"
	forOwners      purpose = "grains of all tenants, for the planner and operators"
	forKeys        purpose = "changes of keys, in one order over all tenants"
	forAccesses    purpose = "records of calls, written for several tenants at once, and of nobody's"
	forUsage       purpose = "sums of what all tenants did, and when nodes served"
	forCollection  purpose = "leftovers"
	forObjects     purpose = "objects in the bucket, for sweeps and moves"
	forBackup      purpose = "backups of all tenants"
)

// crossTenant returns the pool whose role sees the rows of all tenants. Work on behalf of one tenant must use
// tenantPools.forTenant instead.
func (s *Store) crossTenant(purpose) *pool { return s.wide }

// auditPool returns the pool for one tenant's audit records. Unauthenticated calls are recorded under the
// tenant "", which row-level security never matches, so they need the cross-tenant pool.
func (s *Store) auditPool(tenant string) tenantPool {
	if tenant == "" {
		return tenantPool{pool: s.crossTenant(forAccesses)}
	}
	return s.commits.forTenant(tenant)
}

// queryRow reads one row as a tenant. It returns pgx.ErrNoRows if there is none.
func (s *Store) queryRow(ctx context.Context, tenant, query string, args []any, dest ...any) error {
	return queryRowOn(ctx, s.commits.forTenant(tenant), query, args, dest...)
}

// queryRowOn is queryRow on a given pool.
func queryRowOn(ctx context.Context, p reader, query string, args []any, dest ...any) error {
	var err error
	outer := p.read(ctx, func(ctx context.Context, q querier) error {
		err = q.QueryRow(ctx, query, args...).Scan(dest...)
		return err
	})
	if isNoRows(err) {
		return err
	}
	return outer
}
