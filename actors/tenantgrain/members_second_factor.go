package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// What admins do with second factors. Members change their own as they start a session.

func (p *membership) resetSecondFactor(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ResetMemberSecondFactor) {
	name := op.ResetMemberSecondFactor.GetName()
	p.execute(c, h, command{
		rule: p.withMember(name, func(m tenant.Member) ([]kb.Event, error) {
			return p.tenant.Members().ResetSecondFactor(adminOf(h), m, p.cfg.Now())
		}),
		reply: func() *nodev1.TenantReply { return p.memberReply(name) },
		warn:  warnIfUnmatched("Nothing was changed: the member has no second factor."),
	})
}
