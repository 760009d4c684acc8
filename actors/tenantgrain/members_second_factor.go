package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// What admins do with second factors. Members change their own as they start a session.

func (p *membership) resetSecondFactor(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ResetMemberSecondFactor) {
	name := op.ResetMemberSecondFactor.GetName()
	p.execute(c, h, command{
		rule: p.withMember(name, func(m tenant.Member) ([]kb.Event, error) {
			return p.tenant.ResetSecondFactor(adminOf(h), m, p.cfg.Now())
		}),
		reply: func() *nodev1.TenantReply { return p.memberReply(name) },
		warn:  warnIfUnmatched("Nothing was changed: the member has no second factor."),
	})
}

func (p *membership) getPolicy(c grain.Call, _ *nodev1.Header, _ *nodev1.TenantCall_GetSignInPolicy) {
	p.answer(c, p.policyReply())
}

func (p *membership) updatePolicy(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdateSignInPolicy) {
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			return p.tenant.Members().SetSignInPolicy(op.UpdateSignInPolicy.GetRequireSecondFactor(), p.cfg.Now()), nil
		},
		reply: p.policyReply,
	})
}

func (p *membership) policyReply() *nodev1.TenantReply {
	policy := &granaryv1.SignInPolicy{RequireSecondFactor: p.tenant.Members().RequiresSecondFactor()}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_SignInPolicy{SignInPolicy: policy}}
}
