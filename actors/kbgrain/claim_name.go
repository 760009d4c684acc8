package kbgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// claimName lets the tenant end the grants of a deleted knowledge base before somebody else's gets its name, see
// [tenant.Tenant.ClaimName]. It then calls next with a decider that reports the tenant's warnings. Other writes go on at once.
func claimName(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall, decide decider, next func(decider)) {
	create := creationOf(m)
	if create == nil || isValidateOnly(m) || !g.cfg.Allows(kb.FeatureOrphanedGrants) {
		next(decide)
		return
	}

	// A request that is refused must end no grant. It stays refused if the name becomes free meanwhile.
	if _, err := decide(g, m); err != nil {
		next(func(*kbGrain, *nodev1.KnowledgeBaseCall) (decision, error) { return decision{}, err })
		return
	}

	claim := &nodev1.ClaimName{Id: g.ID().ID, Workspace: create.GetWorkspace(), CreatedBy: m.GetHeader().GetPrincipal()}
	var reply *nodev1.TenantReply
	ask := func(context.Context) (err error) {
		reply, err = g.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_ClaimName{ClaimName: claim}})
		return err
	}

	decideClaimed := func(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
		d, err := decide(g, m)
		d.after = func(send func()) { g.ensureWork().registrar.registerCreated(claim.GetCreatedBy(), send) }
		d.warnAll(reply.GetWarnings())
		return d, err
	}
	g.ensureWork().lookups.run(c, ask, grain.OrReply(c, func() { next(decideClaimed) }))
}
