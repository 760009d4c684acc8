package apps

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/apptoken"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/oauth"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// accessTokenTTL bounds the use of a leaked access token. A revocation does not wait for it.
const accessTokenTTL = time.Hour

// IssueAppTokens implements the service.
func (s apps) IssueAppTokens(ctx context.Context, req *v1.IssueAppTokensRequest) (*v1.IssueAppTokensResponse, error) {
	if err := s.cfg.CheckEnabled(); err != nil {
		return nil, err
	}
	grant, err := s.checkGrant(req)
	if err != nil {
		return nil, err
	}
	if err := s.noteApp(ctx, grant); err != nil {
		return nil, err
	}

	reply, err := s.AskTenantInternally(
		ctx,
		grant.Tenant,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_RotateAppToken{
			RotateAppToken: &nodev1.RotateAppToken{App: grant.App, Generation: grant.Generation},
		}},
	)
	rotation, err := rpc.Result(reply.GetAppRotation(), err)
	if err != nil {
		return nil, err
	}

	caller.FromContext(ctx).Principal.Subject = rotation.GetEmail()
	if rotation.GetGeneration() == 0 {
		s.Log.WarnContext(ctx, "disconnected an app whose code or refresh token was used twice",
			"tenant", grant.Tenant, "app", grant.App)
		return nil, tenant.AppGrantInvalidError()
	}

	rpc.NoStore(ctx)
	return s.signTokens(grant, rotation)
}

// RevokeAppToken implements the service.
func (s apps) RevokeAppToken(ctx context.Context, req *v1.RevokeAppTokenRequest) (*emptypb.Empty, error) {
	client := req.GetClient()
	if err := s.cfg.Clients.Authenticate(client.GetClientId(), client.GetClientSecret()); err != nil {
		return nil, err
	}

	var token apptoken.Claims
	isSigned := apptoken.Refresh.Verify(req.GetToken(), s.cfg.Pepper, &token) ||
		apptoken.Access.Verify(req.GetToken(), s.cfg.Pepper, &token)
	if !isSigned || token.HasExpired(time.Now()) || token.Client != apptoken.Digest(client.GetClientId()) {
		return &emptypb.Empty{}, nil
	}
	if err := s.noteApp(ctx, token); err != nil {
		return nil, err
	}

	_, err := s.AskTenantInternally(ctx, token.Tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_DisconnectApp{DisconnectApp: &nodev1.DisconnectApp{App: token.App}},
	})
	return &emptypb.Empty{}, err
}

// checkGrant returns the claims of a request's code or refresh token, if the request proves that it may use them.
func (s apps) checkGrant(req *v1.IssueAppTokensRequest) (apptoken.Claims, error) {
	var grant apptoken.Claims
	client := req.GetClient()
	if err := s.cfg.Clients.Authenticate(client.GetClientId(), client.GetClientSecret()); err != nil {
		return grant, err
	}

	var isProved bool
	if req.GetCode() == "" {
		isProved = apptoken.Refresh.Verify(req.GetRefreshToken(), s.cfg.Pepper, &grant)
	} else if apptoken.Code.Verify(req.GetCode(), s.cfg.Pepper, &grant) {
		// OAuth 2.1 no longer has the redirect URI in this request, because PKCE protects more.
		hasOtherURI := req.GetRedirectUri() != "" && apptoken.Digest(req.GetRedirectUri()) != grant.RedirectURI
		isProved = oauth.VerifyChallenge(grant.Challenge, req.GetCodeVerifier()) && !hasOtherURI
	}
	if !isProved || grant.HasExpired(time.Now()) || grant.Client != apptoken.Digest(client.GetClientId()) {
		return grant, tenant.AppGrantInvalidError()
	}

	if req.KnowledgeBase != nil && req.GetKnowledgeBase() != grant.KnowledgeBase {
		return grant, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonAppResourceInvalid,
			"The resource is not the one that the member has authorized.")
	}
	return grant, nil
}

// noteApp puts the call into the audit log of the app's tenant, also if it fails.
func (s apps) noteApp(ctx context.Context, claims apptoken.Claims) error {
	reply, err := s.AskTenantInternally(ctx, claims.Tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{App: claims.App}},
	})
	access, err := rpc.Result(reply.GetAccess(), err)
	if err != nil {
		return err
	}

	p := &caller.FromContext(ctx).Principal
	p.Tenant = claims.Tenant
	p.App = claims.App
	p.Subject = caller.SubjectOf(access)
	if since := access.GetSince(); since != nil {
		p.TenantSince = since.AsTime()
	}
	return nil
}

func (s apps) signTokens(grant apptoken.Claims, rotation *nodev1.AppRotation) (*v1.IssueAppTokensResponse, error) {
	end := rotation.GetExpireTime().AsTime()
	ttl := max(time.Second, min(accessTokenTTL, time.Until(end)))

	claims := apptoken.Claims{
		Tenant:        grant.Tenant,
		App:           grant.App,
		Expires:       time.Now().Add(ttl).Unix(),
		Client:        grant.Client,
		KnowledgeBase: grant.KnowledgeBase,
	}
	access, accessErr := apptoken.Access.Sign(claims, s.cfg.Pepper)

	claims.Expires = end.Unix()
	claims.Generation = rotation.GetGeneration()
	refresh, refreshErr := apptoken.Refresh.Sign(claims, s.cfg.Pepper)

	return &v1.IssueAppTokensResponse{
		AccessToken:    access,
		AccessTokenTtl: durationpb.New(ttl),
		RefreshToken:   refresh,
	}, errors.Join(accessErr, refreshErr)
}
