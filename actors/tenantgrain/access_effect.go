package tenantgrain

import (
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// listAudiences tells a knowledge base whom the principals of its rules stand for. The knowledge base decides how much
// of that its caller may learn.
func (g *tenantGrain) listAudiences(_ *nodev1.Header, op *nodev1.TenantCall_ListAudiences) *nodev1.TenantReply {
	r, now := op.ListAudiences, g.cfg.Now()
	audiences, isComplete := tenant.Audiences(g.tenant, r.GetWorkspace(), r.GetKnowledgeBase(), r.GetPrincipals(), now)

	out := &nodev1.Audiences{Partial: !isComplete}
	for _, a := range audiences {
		out.Audiences = append(out.Audiences, &nodev1.Audience{
			Principals: a.Principals,
			Reader: &nodev1.Reader{
				Principals:       a.Reader.Principals,
				DeniedAs:         a.Reader.DeniedAs,
				GroupsIncomplete: a.Reader.GroupsIncomplete,
			},
			SeesAll:      a.SeesAll,
			Known:        a.IsKnown,
			HasMembers:   a.HasMembers,
			FromAccounts: a.FromAccounts,
		})
	}

	for _, k := range tenant.PublicKeysOf(g.tenant, r.GetKnowledgeBase(), now) {
		key := &nodev1.PublicAudience{Id: k.ID, DisplayName: k.DisplayName, Filter: k.Public.Filter}
		out.PublicKeys = append(out.PublicKeys, key)
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Audiences{Audiences: out}}
}
