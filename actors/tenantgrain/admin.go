package tenantgrain

import (
	"cmp"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// defaultUndeleteWindow is how long a deleted tenant can be restored, unless the request sets a window.
const defaultUndeleteWindow = 30 * 24 * time.Hour

func (g *tenantGrain) createTenant(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_CreateTenant) {
	g.administer(c, h, func() ([]kb.Event, error) { return g.tenant.Create(g.specOf(op.CreateTenant)) })
}

func (g *tenantGrain) specOf(r *granaryv1.CreateTenantRequest) tenant.Spec {
	return tenant.Spec{
		DisplayName: r.GetDisplayName(),
		Tier:        cmp.Or(settings.Tier(r.GetTier()), g.tenant.Tier()),
		Overrides:   wire.LimitsOf(r.GetLimitOverrides()),
	}
}

// onboardTenant creates the tenant and its first admin key in one commit.
func (g *tenantGrain) onboardTenant(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_OnboardTenant) {
	r := op.OnboardTenant
	k := tenant.APIKey{
		ID:          r.GetKeyId(),
		DisplayName: "First admin key",
		MAC:         r.GetKeyMac(),
		Created:     g.cfg.Now(),
		CreatedBy:   h.GetPrincipal(),
	}
	g.execute(c, h, command{
		rule: func() ([]kb.Event, error) { return g.tenant.Onboard(g.specOf(r.GetRequest()), k) },
		reply: func() *nodev1.TenantReply {
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_Onboarded{Onboarded: &granaryv1.CreateTenantResponse{
				Tenant:   g.describe().GetTenant(),
				AdminKey: g.keyReply(k.ID).GetKey(),
			}}}
		},
	})
}

func (g *tenantGrain) updateTenant(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdateTenant) {
	r := op.UpdateTenant
	g.administer(c, h, func() ([]kb.Event, error) {
		s := g.tenant.Spec()
		if r.DisplayName != nil {
			s.DisplayName = r.GetDisplayName()
		}
		if r.Tier != nil {
			s.Tier = settings.Tier(r.GetTier())
		}
		if r.GetLimitOverrides() != nil {
			s.Overrides = wire.LimitsOf(r.GetLimitOverrides())
		}
		return g.tenant.Update(r.GetEtag(), s)
	})
}

func (g *tenantGrain) suspendTenant(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_SuspendTenant) {
	r := op.SuspendTenant
	g.administer(c, h, func() ([]kb.Event, error) { return g.tenant.Suspend(r.GetEtag(), r.GetReason()) })
}

func (g *tenantGrain) resumeTenant(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ResumeTenant) {
	g.administer(c, h, func() ([]kb.Event, error) { return g.tenant.Resume(op.ResumeTenant.GetEtag()) })
}

func (g *tenantGrain) deleteTenant(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DeleteTenant) {
	r, window := op.DeleteTenant, defaultUndeleteWindow
	if w := r.GetUndeleteFor(); w != nil {
		window = w.AsDuration()
	}
	g.administer(c, h, func() ([]kb.Event, error) { return g.tenant.Delete(r.GetEtag(), g.cfg.Now().Add(window)) })
}

func (g *tenantGrain) undeleteTenant(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UndeleteTenant) {
	g.administer(c, h, func() ([]kb.Event, error) { return g.tenant.Undelete(op.UndeleteTenant.GetEtag()) })
}

func (g *tenantGrain) describeTenant(_ *nodev1.Header, _ *nodev1.TenantCall_DescribeTenant) *nodev1.TenantReply {
	return g.describe()
}

// administer executes an operator's command, and replies with the tenant once the knowledge
// bases know its new state.
func (g *tenantGrain) administer(c grain.Call, h *nodev1.Header, rule func() ([]kb.Event, error)) {
	g.execute(c, h, command{rule: rule, reply: g.describe, after: g.propagateState})
}

// propagateState starts the work that a changed state makes due, sends the settings to the knowledge
// bases, and calls then.
func (g *tenantGrain) propagateState(then func()) {
	g.purge.startWhenDue()
	g.deliveries.Dispatch()
	g.publishSettings(then)
}

// describe returns the operator's view of the tenant.
func (g *tenantGrain) describe() *nodev1.TenantReply {
	t := g.tenant
	if !t.Known() || t.State() == tenant.StatePurging {
		return errorReply(apierror.Errorf(apierror.CodeNotFound, apierror.ReasonTenantNotFound,
			"tenant %q does not exist", t.ID()).With("tenant", t.ID()))
	}
	out := g.tenantProto()
	out.SuspendReason = t.SuspendReason()
	out.PurgeTime = wire.Timestamp(t.PurgeAt())
	out.CreatedByOperator = t.Explicit()
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Tenant{Tenant: out}}
}
