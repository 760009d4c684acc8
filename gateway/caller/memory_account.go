package caller

import (
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/tenant"
)

// MemoryAccount names who is charged for the memory of a call, or is "" for an unknown caller. A tenant's end users
// have an account of their own, so that they cannot hold up its uploads.
func (c *Call) MemoryAccount() string {
	switch {
	case c.Operator.Subject != "":
		return "/operators"
	case c.Principal.Tenant != "" && tenant.IsEndUser(c.Principal.Grants):
		return c.Principal.Tenant + "/users"
	}
	return c.Principal.Tenant
}

// MemoryAccountOf is [Call.MemoryAccount] for the holder of an Authorization header. It authorizes nothing, and counts
// no call.
func (auth *Authenticator) MemoryAccountOf(ctx context.Context, authorization, remote string) string {
	token, ok := BearerToken(authorization)
	if !ok {
		return ""
	}

	c := &Call{Remote: remote}
	if _, err := auth.verifyPrincipal(WithCall(ctx, c), connect.Spec{}, token, c); err != nil {
		return ""
	}
	return c.MemoryAccount()
}
