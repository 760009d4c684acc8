package apps

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/apptoken"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/oauth"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// DescribeAuthorization implements the service.
func (s apps) DescribeAuthorization(
	ctx context.Context,
	req *v1.DescribeAuthorizationRequest,
) (*v1.DescribeAuthorizationResponse, error) {
	a, err := s.parseAuthorization(ctx, req.GetQuery())
	if err != nil {
		return nil, err
	}
	return &v1.DescribeAuthorizationResponse{App: appOf(a), Local: a.IsLocal, Publisher: a.Publisher}, nil
}

// DecideAuthorization implements the service.
func (s apps) DecideAuthorization(
	ctx context.Context,
	req *v1.DecideAuthorizationRequest,
) (*v1.DecideAuthorizationResponse, error) {
	a, err := s.parseAuthorization(ctx, req.GetQuery())
	if err != nil {
		return nil, err
	}
	if !req.GetApprove() {
		denied, err := a.Deny()
		return &v1.DecideAuthorizationResponse{RedirectUrl: denied}, err
	}

	id, err := s.connect(ctx, a)
	if err != nil {
		return nil, err
	}
	code, err := apptoken.Code.Sign(apptoken.Claims{
		Tenant:        caller.FromContext(ctx).Principal.Tenant,
		App:           id,
		Expires:       time.Now().Add(tenant.AppCodeLifetime).Unix(),
		Client:        apptoken.Digest(a.ClientID),
		KnowledgeBase: a.KnowledgeBase,
		Challenge:     a.Challenge,
		RedirectURI:   apptoken.Digest(a.RedirectURI),
	}, s.cfg.Pepper)
	if err != nil {
		return nil, err
	}

	rpc.NoStore(ctx)
	approved, err := a.Approve(code)
	return &v1.DecideAuthorizationResponse{RedirectUrl: approved}, err
}

// ListConnectedApps implements the service.
func (s apps) ListConnectedApps(
	ctx context.Context,
	req *v1.ListConnectedAppsRequest,
) (*v1.ListConnectedAppsResponse, error) {
	list := &nodev1.ListApps{Member: req.GetMember(), Caller: callingMember(ctx)}
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListApps{ListApps: list}}, "")
	return rpc.Result(reply.GetApps(), service.ExplainUnknownOperation(err))
}

// DisconnectApp implements the service.
func (s apps) DisconnectApp(ctx context.Context, req *v1.DisconnectAppRequest) (*emptypb.Empty, error) {
	done, err := s.ChangeTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_DisconnectApp{
		DisconnectApp: &nodev1.DisconnectApp{App: req.GetName(), Caller: callingMember(ctx)},
	}}, "")
	return done, service.ExplainUnknownOperation(err)
}

// callingMember returns the address of the member who calls in person, or "".
func callingMember(ctx context.Context) string {
	if p := caller.FromContext(ctx).Principal; p.App == "" && p.User == "" && !p.Scoped {
		return p.Member
	}
	return ""
}

func (s apps) parseAuthorization(ctx context.Context, query string) (oauth.Authorization, error) {
	if err := s.cfg.CheckEnabled(); err != nil {
		return oauth.Authorization{}, err
	}
	if callingMember(ctx) == "" {
		return oauth.Authorization{}, tenant.MemberRequiredError()
	}
	return s.cfg.Clients.ParseAuthorization(ctx, s.cfg.BaseURL(ctx), query)
}

// connect records the caller's consent, and returns the id of the app.
func (s apps) connect(ctx context.Context, a oauth.Authorization) (string, error) {
	p := caller.FromContext(ctx).Principal
	id := strings.ToLower(rand.Text())

	consent := &nodev1.ConnectApp{Email: p.Member, App: appOf(a), Claims: p.TokenClaims(), Session: p.Session}
	consent.App.Name = tenant.AppPrefix + id
	if consent.GetClaims() != nil {
		consent.App.ExpireTime = timestamppb.New(time.Now().Add(s.cfg.SSOLifetime))
	}

	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_ConnectApp{ConnectApp: consent}}
	_, err := s.AskTenantInternally(ctx, p.Tenant, call)
	return id, err
}

func appOf(a oauth.Authorization) *v1.ConnectedApp {
	return &v1.ConnectedApp{DisplayName: a.ClientName, Destination: a.Destination, KnowledgeBase: a.KnowledgeBase}
}
