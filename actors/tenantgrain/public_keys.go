package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (g *tenantGrain) createPublicKey(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_CreatePublicKey) {
	q := op.CreatePublicKey.GetRequest()
	k := tenant.APIKey{
		ID:          op.CreatePublicKey.GetId(),
		DisplayName: q.GetDisplayName(),
		Created:     g.cfg.Now(),
		CreatedBy:   h.GetPrincipal(),
		Public: &tenant.PublicKey{
			KnowledgeBase: wire.ResourceID(q.GetKnowledgeBase()),
			Filter:        q.GetFilter(),
			Limits:        publicLimitsOf(q.GetLimits()),
		},
	}
	g.execute(c, h, command{
		reply: func() *nodev1.TenantReply { return g.keyReply(k.ID) },
		rule: func() ([]kb.Event, error) {
			return g.tenant.CreatePublicKey(callerGrants(h), k)
		},
	})
}

func (g *tenantGrain) updatePublicKey(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdatePublicKey) {
	q := op.UpdatePublicKey
	id := wire.ResourceID(q.GetName())
	g.execute(c, h, command{
		reply: func() *nodev1.TenantReply { return g.keyReply(id) },
		rule: func() ([]kb.Event, error) {
			return g.tenant.UpdatePublicKey(id, publicLimitsOf(q.GetLimits()), q.GetUpdateMask().GetPaths())
		},
	})
}

func publicLimitsOf(l *granaryv1.PublicKeyLimits) tenant.PublicLimits {
	return tenant.PublicLimits{
		Origins:        l.GetAllowedOrigins(),
		CallsPerMinute: l.GetCallsPerMinute(),
		AnswersPerDay:  l.GetAnswersPerDay(),
	}
}

// publicKeyProto returns nil for a secret key.
func publicKeyProto(t *tenant.Tenant, k tenant.APIKey) *granaryv1.PublicKey {
	if k.Public == nil {
		return nil
	}
	l := k.Public.Limits
	return &granaryv1.PublicKey{
		Key:           t.PublicKeyText(k.ID),
		KnowledgeBase: k.Public.KnowledgeBase,
		Filter:        k.Public.Filter,
		Limits: &granaryv1.PublicKeyLimits{
			AllowedOrigins: l.Origins,
			CallsPerMinute: l.VisitorRate(),
			AnswersPerDay:  l.AnswersPerDay,
		},
	}
}
