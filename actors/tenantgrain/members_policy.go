package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (p *membership) getPolicy(c grain.Call, _ *nodev1.Header, _ *nodev1.TenantCall_GetSignInPolicy) {
	reply := p.policyReply()
	if sso := reply.GetSignInPolicy().GetSso(); len(sso.GetExemptMembers()) > 0 { // they may have lost their password
		reply.Warnings = p.describeLockout(sso)
	}
	p.answer(c, reply)
}

func (p *membership) updatePolicy(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdateSignInPolicy) {
	sso := op.UpdateSignInPolicy.GetSso()
	p.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			events := p.tenant.Members().SetSignInPolicy(op.UpdateSignInPolicy.GetRequireSecondFactor(), p.cfg.Now())
			if required := op.UpdateSignInPolicy.RequireScim; required != nil {
				events = append(events, p.tenant.SCIM().SetRequired(*required, p.cfg.Now())...)
			}
			if sso == nil { // a client that does not know the requirement must not lift it
				return events, nil
			}

			required, err := p.tenant.SSO().SetPolicy(
				adminOf(h),
				sso.GetRequired(),
				sso.GetExemptMembers(),
				p.cfg.Now(),
			)
			return append(events, required...), err
		},
		reply: p.policyReply,
		warn:  func([]kb.Event) []string { return p.describeLockout(sso) },
	})
}

// describeLockout warns if no admin could sign in without the provider.
func (p *membership) describeLockout(sso *granaryv1.SsoPolicy) []string {
	if !sso.GetRequired() || p.tenant.SSO().HasEmergencyAdmin(sso.GetExemptMembers(), p.cfg.Now()) {
		return nil
	}
	return warningf("No admin with a password is exempt. If single sign-on fails, you need an admin API key, " +
		"or a token from the server's operator.")
}

func (p *membership) policyReply() *nodev1.TenantReply {
	policy := &granaryv1.SignInPolicy{RequireSecondFactor: p.tenant.Members().RequiresSecondFactor()}
	if p.tenant.SCIM().IsRequired() {
		policy.RequireScim = new(true)
	}
	if sso := p.tenant.SSO(); sso.IsRequired() || len(sso.ExemptMembers()) > 0 {
		policy.Sso = &granaryv1.SsoPolicy{Required: sso.IsRequired(), ExemptMembers: sso.ExemptMembers()}
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_SignInPolicy{SignInPolicy: policy}}
}
