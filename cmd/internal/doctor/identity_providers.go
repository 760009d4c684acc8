package doctor

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// checkIdentityProviders reports the problems of tenants' own providers. They are warnings, because only the tenant can
// correct them, and no tenant should be able to fail an operator's check.
func (s *Service) checkIdentityProviders(ctx context.Context, r *Report) {
	tenants, err := s.tenantsToCheck(ctx)
	if len(tenants) > maxTenants {
		tenants = tenants[:maxTenants]
		r.Subject = fmt.Sprintf("the identity providers of the %d most recently used tenants", maxTenants)
	}

	// A slow provider must not use up the time of the others.
	problems := make([][]*v1.IdentityProviderProblem, len(tenants))
	failures := make([]error, len(tenants))
	var checking sync.WaitGroup
	for i, tenant := range tenants {
		checking.Go(func() { problems[i], failures[i] = s.CheckProvider(ctx, tenant) })
	}
	checking.Wait()

	for i, tenant := range tenants {
		for _, p := range problems[i] {
			r.Warnf("Tell an admin of the tenant. "+p.GetFix(), "tenant %s: %s", tenant, p.GetMessage())
		}
	}
	if err := cmp.Or(err, cmp.Or(failures...)); err != nil {
		r.Warnf("Fix the other findings, and retry.", "not all tenants were checked: %s", describeError(err))
	}
}
