package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// What admins do when a member gets another address, or leaves.

func (p *membership) changeAddress(c grain.Call, h *nodev1.Header, r *granaryv1.UpdateMemberRequest) {
	p.execute(c, h, command{
		rule: p.withMember(r.GetName(), func(m tenant.Member) ([]kb.Event, error) {
			return p.tenant.Members().ChangeAddress(m, r.GetEmail(), p.cfg.Now())
		}),
		reply: func() *nodev1.TenantReply { return p.memberReply(tenant.MemberPrefix + r.GetEmail()) },
		warn: func(events []kb.Event) []string {
			if len(events) == 0 {
				return nil
			}

			rules := "Access rules that allow only the former address no longer admit the member."
			if p.cfg.Allows(kb.FeatureHandovers) {
				rules = "The member keeps what access rules have granted to the former address, but new rules must name the new one."
			}
			return append(
				p.describeInheritance(tenant.NormalizeEmail(r.GetEmail()), nil),
				rules+" Those that deny the former address still apply.",
			)
		},
	})
}

func (p *membership) setDeactivated(c grain.Call, h *nodev1.Header, r *granaryv1.UpdateMemberRequest) {
	var remaining []tenant.APIKey
	p.execute(c, h, command{
		rule: p.withMember(r.GetName(), func(m tenant.Member) ([]kb.Event, error) {
			if r.GetDeactivated() {
				remaining = p.tenant.Members().KeysOfMember(m.Email)
			}
			return m.SetDeactivated(r.GetDeactivated(), p.cfg.Now()), nil
		}),
		reply: func() *nodev1.TenantReply { return p.memberReply(r.GetName()) },
		warn:  func([]kb.Event) []string { return describeRemainingKeys(remaining) },
	})
}
