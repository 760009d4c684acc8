package gateway

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/origin"
	"granary.dev/granary/gateway/scopedtoken"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A scoped token is a signed statement by its parent, an API key or an access token. Nothing is stored
// about it. Each call derives its grants from what the parent may do now, so it ends with the parent.

// Subjects of scoped tokens, in journals and the audit log.
const (
	endUserSubject   = "user:"
	anonymousSubject = "anonymous"
)

var errScopedToken = withCause(CauseSignature, scopedtoken.ErrInvalid)

// admitScoped authenticates a scoped token.
func (g *Gateway) admitScoped(ctx context.Context, token string) (Principal, error) {
	if len(g.cfg.KeyPepper) < minPepper {
		return Principal{}, errScopedToken
	}
	claims, err := scopedtoken.Verify(token, g.cfg.KeyPepper)
	if err != nil {
		return Principal{}, errScopedToken
	}
	return g.admitClaims(ctx, claims)
}

// admitClaims returns the principal of a scoped token, if its parent is still valid.
func (g *Gateway) admitClaims(ctx context.Context, claims *nodev1.ScopedTokenClaims) (Principal, error) {
	if !g.cfg.Upgraded() { // a knowledge base on an older node would ignore the filter
		return Principal{}, withCause(CauseOther, errors.New("scoped tokens are disabled until the upgrade is finished"))
	}
	scope := claims.GetScope()
	p := Principal{Tenant: claims.GetTenant(), Subject: anonymousSubject, Expires: claims.GetExpireTime().AsTime(), KeyID: claims.GetParentKeyId(),
		User: scope.GetUser(), Groups: scope.GetGroups(), Scoped: true, claims: claims}
	if p.User != "" {
		p.Subject = endUserSubject + p.User
	}
	t, err := g.standing(ctx, p.caller())
	switch {
	case err != nil && ctx.Err() != nil:
		return Principal{}, ctx.Err()
	case !t.fresh:
		return Principal{}, unreachable()
	case p.KeyID != "" && t.access.GetKey() == nil:
		return Principal{}, errRevoked
	}
	p.calls, p.keyLimit = t.calls, t.access.GetKey().GetCallsPerMinute()
	p.meet(t.access, t.asked)
	if err := g.admitTenant(t.access); err != nil {
		return p, err
	}
	err = g.delegate(ctx, &p, t.access)
	return p, err
}

// delegate sets a scoped token's grants to what its parent may delegate: as an admin, or as an API key with that
// permission. parent is what the tenant says of the parent.
func (g *Gateway) delegate(ctx context.Context, p *Principal, parent *nodev1.Access) error {
	held, need := accessGrants(parent), tenant.RoleAdmin
	if p.claims.GetParentKeyId() == "" {
		token := Principal{Tenant: p.Tenant, Subject: p.claims.GetParentSubject(), Roles: p.claims.GetParentRoles(), Workspace: p.claims.GetParentWorkspace()}
		token.Grants = append(tokenGrants(token), boundGrants(token, parent)...)
		token.meet(parent, p.asked)
		if err := g.resolveGroups(ctx, &token); err != nil {
			return err
		}
		held, p.asked = token.Grants, token.asked
	} else if parent.GetKey().GetCreateScopedTokens() {
		need = tenant.RoleViewer
	}
	p.Grants = scopedGrants(p.claims, held, need)
	return nil
}

// scopedGrants returns the viewer role in each knowledge base of a token where its parent holds the needed role.
func scopedGrants(claims *nodev1.ScopedTokenClaims, held []tenant.Grant, need tenant.Role) []tenant.Grant {
	var grants []tenant.Grant
	for _, id := range claims.GetScope().GetKnowledgeBases() {
		for _, h := range held {
			g := tenant.Grant{Role: tenant.RoleViewer, Workspace: h.Workspace, KnowledgeBase: id}
			if h.Role.Covers(need) && cmp.Or(h.KnowledgeBase, id) == id && !slices.Contains(grants, g) {
				grants = append(grants, g)
			}
		}
	}
	return grants
}

// confine denies a scoped token the methods that are not open to it, and requests from other origins.
// Other credentials pass.
func confine(c *call, info *connect.CallInfo) error {
	if !c.principal.Scoped {
		return nil
	}
	if allowed := c.principal.claims.GetScope().GetAllowedOrigins(); len(allowed) > 0 {
		if sent := info.RequestHeader().Values("Origin"); len(sent) != 1 || !origin.Match(allowed, sent[0]) {
			return kb.Errorf(kb.CodePermissionDenied, kb.ReasonOriginNotAllowed, "The request's Origin header is missing, or is not one of the token's allowed origins.")
		}
	}
	if !openToScopedTokens[info.Spec.Procedure] {
		return kb.Errorf(kb.CodePermissionDenied, kb.ReasonPermission,
			"A scoped token can only search, get suggestions and facets, ask, give feedback and open the documents that it finds. Use an API key for this request.")
	}
	return nil
}

// scopedCaller returns what a knowledge base must enforce, or nil unless p holds a scoped token.
func (p Principal) scopedCaller() *nodev1.ScopedCaller {
	if !p.Scoped {
		return nil
	}
	return &nodev1.ScopedCaller{Filter: p.claims.GetScope().GetFilter()}
}

// parentID names the parent of a scoped token in the audit log.
func (p Principal) parentID() string {
	return cmp.Or(p.KeyID, "token:"+p.claims.GetParentSubject())
}
