package fair

import "time"

// callGap is how long after a call its tenant is expected to make another one.
const callGap = 2 * time.Second

// recentTenants knows whether a tenant has a resource to itself. The last two suffice, because one of them differs from
// any tenant that asks.
type recentTenants [2]struct {
	tenant string
	at     time.Time
}

func (r *recentTenants) add(tenant string) {
	if r[0].tenant != tenant {
		r[1] = r[0]
	}
	r[0].tenant, r[0].at = tenant, time.Now()
}

func (r *recentTenants) hasNeighbor(tenant string) bool {
	other := r[0]
	if other.tenant == tenant {
		other = r[1]
	}
	return time.Since(other.at) < callGap
}
