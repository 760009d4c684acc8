package caller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/origin"
	"granary.dev/granary/gateway/scopedtoken"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A scoped token is a signed statement by its parent, an API key or an access token. Nothing is stored
// about it. Each call derives its grants from what the parent may do now, so it ends with the parent.

var errScopedToken = withCause(CauseSignature, scopedtoken.ErrInvalid)

// admitScoped authenticates a scoped token.
func (auth *Authenticator) admitScoped(ctx context.Context, token string) (Principal, error) {
	if len(auth.cfg.KeyPepper) < MinPepper {
		return Principal{}, errScopedToken
	}
	claims, err := scopedtoken.Verify(token, auth.cfg.KeyPepper)
	if err != nil {
		return Principal{}, errScopedToken
	}
	return auth.AdmitClaims(ctx, claims)
}

// AdmitClaims returns the principal of a scoped token, if its parent is still valid.
func (auth *Authenticator) AdmitClaims(ctx context.Context, claims *nodev1.ScopedTokenClaims) (Principal, error) {
	if !auth.cfg.Allows(kb.FeatureScopedTokens) { // a knowledge base on an older node would ignore the filter
		return Principal{}, withCause(
			CauseOther,
			errors.New("scoped tokens are disabled until the upgrade is finished"),
		)
	}
	scope := claims.GetScope()
	p := Principal{
		Tenant:  claims.GetTenant(),
		Subject: tenant.AnonymousSubject,
		Expires: claims.GetExpireTime().AsTime(),
		KeyID:   claims.GetParentKeyId(),
		User:    scope.GetUser(),
		Groups:  scope.GetGroups(),
		Scoped:  true,
		Claims:  claims,

		ProviderVersion: claims.GetParentProviderVersion(),
	}
	if err := auth.checkProvider(ctx, &p); err != nil {
		return Principal{}, err
	}
	if p.User != "" {
		p.Subject = tenant.EndUserSubject + p.User
	}
	t, err := auth.lookupAccess(ctx, p.cacheKey())
	switch {
	case err != nil && ctx.Err() != nil:
		return Principal{}, ctx.Err()
	case !t.fresh:
		return Principal{}, Unreachable()
	case p.KeyID != "" && t.access.GetKey() == nil:
		return Principal{}, errRevoked
	}
	p.calls, p.keyLimit = t.calls, t.access.GetKey().GetCallsPerMinute()
	p.noteTenant(t.access, t.checkedAt)
	if err := auth.admitTenant(t.access); err != nil {
		return p, err
	}
	err = auth.delegate(ctx, &p, t.access)
	return p, err
}

// delegate sets a scoped token's grants to what its parent may delegate: as an admin, or as an API key with that
// permission. parent is what the tenant says of the parent.
func (auth *Authenticator) delegate(ctx context.Context, p *Principal, parent *nodev1.Access) error {
	held, need := accessGrants(parent), tenant.RoleAdmin
	if p.Claims.GetParentKeyId() == "" {
		token := Principal{
			Tenant:    p.Tenant,
			Subject:   p.Claims.GetParentSubject(),
			Roles:     p.Claims.GetParentRoles(),
			Workspace: p.Claims.GetParentWorkspace(),
		}
		token.linkMember(parent)
		token.Grants = append(tokenGrants(token), boundGrants(token, parent)...)
		token.noteTenant(parent, p.checkedAt)
		if err := auth.resolveGroups(ctx, &token); err != nil {
			return err
		}
		held, p.checkedAt = token.Grants, token.checkedAt
	} else if parent.GetKey().GetCreateScopedTokens() {
		need = tenant.RoleViewer
	}
	p.Grants = scopedGrants(p.Claims, held, need)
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
// It also limits the methods of a delegated key. Other credentials pass.
func confine(c *Call, info *connect.CallInfo) error {
	if c.Principal.IsDelegated() {
		return c.Principal.delegation.confine(info.Spec.Procedure)
	}
	if !c.Principal.Scoped {
		return nil
	}
	hosted := c.Principal.Public != nil && isSameOrigin(info.RequestHeader())
	if allowed := c.Principal.Claims.GetScope().GetAllowedOrigins(); len(allowed) > 0 && !hosted {
		if sent := info.RequestHeader().Values("Origin"); len(sent) != 1 || !origin.Match(allowed, sent[0]) {
			return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonOriginNotAllowed,
				"The request's Origin header is missing, or is not one of the token's allowed origins.")
		}
	}
	if !openToScopedTokens[info.Spec.Procedure] {
		return apierror.Errorf(
			apierror.CodePermissionDenied,
			apierror.ReasonPermission,
			"A scoped token or public key can only search, get suggestions and facets, ask, give feedback and open the documents that it finds. Use an API key for this request.",
		)
	}
	return nil
}

// scopedCaller returns what a knowledge base must enforce, or nil unless p is limited like a scoped token.
func (p Principal) scopedCaller() *nodev1.ScopedCaller {
	if !p.Scoped && p.delegation.audience != audiencePublic {
		return nil
	}
	return &nodev1.ScopedCaller{Filter: p.Claims.GetScope().GetFilter()}
}

// ParentID names the parent of a scoped token in the audit log.
func (p Principal) ParentID() string {
	return cmp.Or(p.KeyID, "token:"+p.Claims.GetParentSubject())
}

// CitationToken narrows a scoped token to one document that a call with it has returned. Links get copied and
// shown to LLMs, so they must not carry the token itself. The result keeps the user, parent, expiry and rate limit.
// It has no origins, because the viewer is on this server. It is "" for an invalid token. A public key stays as it is.
func (auth *Authenticator) CitationToken(token, document string) string {
	if IsPublicKey(token) {
		return token
	}
	claims, err := scopedtoken.Verify(token, auth.cfg.KeyPepper)
	if err != nil {
		return ""
	}
	base, id, _ := strings.Cut(strings.TrimPrefix(document, "knowledgeBases/"), "/documents/")
	scope := claims.GetScope()
	if !slices.Contains(scope.GetKnowledgeBases(), base) {
		return ""
	}
	filter := fmt.Sprintf("document = %q", id)
	if own := scope.GetFilter(); own != "" {
		filter += " AND (" + own + ")"
	}
	scope.KnowledgeBases, scope.Filter, scope.AllowedOrigins = []string{base}, filter, nil
	narrowed, _ := scopedtoken.Sign(claims, auth.cfg.KeyPepper) // "" on an error
	return narrowed
}
