package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// RepeatProviderChange returns the call that repeats a lost [tenant.IdentityProviderSet] or
// [tenant.IdentityProviderRemoved]. It does not contact the provider.
func RepeatProviderChange(e kb.Event) *nodev1.TenantCall {
	if set, ok := e.(*tenant.IdentityProviderSet); ok {
		req := &granaryv1.SetIdentityProviderRequest{IdentityProvider: wire.IdentityProviderProto(&set.Provider)}
		return &nodev1.TenantCall{Operation: &nodev1.TenantCall_SetIdentityProvider{SetIdentityProvider: req}}
	}

	req := &granaryv1.DeleteIdentityProviderRequest{}
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteIdentityProvider{DeleteIdentityProvider: req}}
}

func (g *tenantGrain) setIdentityProvider(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_SetIdentityProvider) {
	provider := wire.IdentityProviderOf(op.SetIdentityProvider.GetIdentityProvider())
	g.execute(c, h, command{
		rule: func() ([]kb.Event, error) { return g.tenant.SetIdentityProvider(provider, g.cfg.Now()), nil },
		reply: func() *nodev1.TenantReply {
			stored := wire.IdentityProviderProto(g.tenant.IdentityProvider())
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_IdentityProvider{IdentityProvider: stored}}
		},
		warn: func(events []kb.Event) []string {
			ending := g.tenant.CountAppsOfProvider(g.cfg.Now())
			if len(events) == 0 || ending == 0 {
				return nil
			}
			return warningf("Apps that members connected through the provider must be connected again: %d.", ending)
		},
	})
}

func (g *tenantGrain) deleteIdentityProvider(
	c grain.Call,
	h *nodev1.Header,
	_ *nodev1.TenantCall_DeleteIdentityProvider,
) {
	g.execute(c, h, command{
		rule:  func() ([]kb.Event, error) { return g.tenant.DeleteIdentityProvider(g.cfg.Now()), nil },
		reply: doneReply,
		warn:  warnIfUnmatched("Nothing was removed: this tenant has no identity provider of its own."),
	})
}
