package tenancy

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/origin"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/scopedtoken"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Defaults of scoped tokens.
const (
	scopedTTL            = 10 * time.Minute
	scopedCallsPerMinute = 120
)

// maxScopedTokenBytes keeps a token small enough for links and proxies.
const maxScopedTokenBytes = 8 << 10

// CreateScopedToken implements the service.
func (s access) CreateScopedToken(
	ctx context.Context,
	req *v1.CreateScopedTokenRequest,
) (*v1.CreateScopedTokenResponse, error) {
	if err := s.Auth.CountTokenCreation(ctx, req.GetScope().GetUser()); err != nil {
		return nil, err
	}
	if len(s.cfg.KeyPepper) < caller.MinPepper || s.cfg.CheckScopeFilter == nil {
		return nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"Scoped tokens are not enabled on this server.")
	}
	if !s.Allows(kb.FeatureScopedTokens) {
		return nil, kb.UpgradeUnfinished()
	}
	scope, err := s.normalizeScope(req.GetScope())
	if err != nil {
		return nil, err
	}
	parent := caller.FromContext(ctx).Principal
	end := time.Now().Add(cmp.Or(req.GetTtl().AsDuration(), scopedTTL))
	if !parent.Expires.IsZero() && parent.Expires.Before(end) {
		end = parent.Expires
	}
	claims := &nodev1.ScopedTokenClaims{
		Id:          rand.Text(),
		Tenant:      parent.Tenant,
		Scope:       scope,
		ExpireTime:  timestamppb.New(end),
		ParentKeyId: parent.KeyID,
	}
	if parent.KeyID == "" {
		claims.ParentSubject = parent.TokenSubject()
		claims.ParentRoles = parent.Roles
		claims.ParentWorkspace = parent.Workspace
		claims.ParentEmail = parent.Member
		claims.ParentMemberId = parent.Person.GetMemberId()
		claims.ParentProviderVersion = parent.ProviderVersion
	}
	token, err := scopedtoken.Sign(claims, s.cfg.KeyPepper)
	if err != nil {
		return nil, err
	}
	if len(token) > maxScopedTokenBytes {
		return nil, rpc.Invalid(
			apierror.ReasonRequestInvalid,
			"scope",
			"The token would have %d bytes, but the limit is %d. Use fewer groups or a shorter filter.",
			len(token),
			maxScopedTokenBytes,
		)
	}
	if err := s.checkDelegation(ctx, claims); err != nil {
		return nil, err
	}
	rpc.NoStore(ctx)
	return &v1.CreateScopedTokenResponse{Token: token, ExpireTime: claims.GetExpireTime()}, nil
}

// normalizeScope validates a scope, and returns it with plain ids and defaults.
func (s access) normalizeScope(in *v1.TokenScope) (*v1.TokenScope, error) {
	out := &v1.TokenScope{
		User:           in.GetUser(),
		Research:       in.GetResearch(),
		Groups:         in.GetGroups(),
		Filter:         in.GetFilter(),
		AllowedOrigins: in.GetAllowedOrigins(),
		CallsPerMinute: cmp.Or(in.GetCallsPerMinute(), scopedCallsPerMinute),
	}
	for _, name := range in.GetKnowledgeBases() {
		id, _, err := rpc.ParseKnowledgeBase("scope.knowledge_bases", name)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(out.KnowledgeBases, id) {
			out.KnowledgeBases = append(out.KnowledgeBases, id)
		}
	}
	if out.User != "" && !caller.ValidSubject(out.User) {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "scope.user",
			"The user must not contain control or invisible characters.")
	}
	for i, group := range out.Groups {
		if !caller.ValidSubject(group) {
			return nil, rpc.Invalid(apierror.ReasonRequestInvalid, fmt.Sprintf("scope.groups[%d]", i),
				"A group must not contain control or invisible characters.")
		}
	}
	out.AllowInstructions = in.GetAllowInstructions()
	return out, cmp.Or(checkOrigins("scope", out.AllowedOrigins), s.cfg.CheckScopeFilter(out.Filter))
}

// checkOrigins validates the field allowed_origins of the message at a path.
func checkOrigins(path string, patterns []string) error {
	for i, pattern := range patterns {
		if err := origin.Check(pattern); err != nil {
			return rpc.Invalid(apierror.ReasonRequestInvalid, fmt.Sprintf("%s.allowed_origins[%d]", path, i),
				"The origin %v.", err)
		}
	}
	return nil
}

// checkDelegation fails unless the token could search each of its knowledge bases now. A mistake is then
// reported to the backend that made it, and not to the end user.
func (s access) checkDelegation(ctx context.Context, claims *nodev1.ScopedTokenClaims) error {
	holder, err := s.Auth.AdmitClaims(ctx, claims)
	if err != nil {
		if caller.IsUnavailable(err) || caller.IsLockedOut(err) || ctx.Err() != nil {
			return err
		}
		return caller.Unauthenticated() // the key was revoked during the call
	}
	parent := caller.FromContext(ctx).Principal
	for _, id := range claims.GetScope().GetKnowledgeBases() {
		// The parent asks first, so that it learns nothing about knowledge bases that it cannot view.
		reply, err := s.AskKnowledgeBase(
			ctx,
			id,
			&nodev1.KnowledgeBaseCall{
				Operation: &nodev1.KnowledgeBaseCall_Get{Get: &v1.GetKnowledgeBaseRequest{Name: id}},
			},
			"",
		)
		if err != nil {
			return err
		}
		if !tenant.AllowsKB(
			holder.Grants,
			tenant.RoleViewer,
			kb.WorkspaceOr(reply.GetKnowledgeBase().GetWorkspace()),
			id,
		) {
			return apierror.Errorf(
				apierror.CodePermissionDenied,
				apierror.ReasonPermission,
				"A scoped token acts for any user, so %s cannot create one. "+
					"It needs the admin role in knowledge base %q, or must be an API key with create_scoped_tokens (granary key create --scoped-tokens).",
				parent.Subject,
				id,
			).With(
				"required_role",
				caller.RoleAdmin,
			)
		}
	}
	return nil
}
