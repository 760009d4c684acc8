package members

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/console/signin"
	"granary.dev/granary/gateway/membertoken"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// RelyingParty finishes sign-ins at the identity providers of tenants.
type RelyingParty interface {
	FinishSignIn(ctx context.Context, a auth.Attempt, p *v1.IdentityProvider, callbackURL string) (auth.SignIn, error)
}

// BeginSingleSignOn implements the service.
func (s sessions) BeginSingleSignOn(
	ctx context.Context,
	req *v1.BeginSingleSignOnRequest,
) (*v1.BeginSingleSignOnResponse, error) {
	tenantID := cmp.Or(req.GetTenant(), s.cfg.DefaultTenant)
	provider, err := s.Auth.FindProvider(ctx, tenantID, caller.FromContext(ctx).Remote)
	if err != nil {
		return nil, err
	}
	if provider.GetPreset() == "" {
		return nil, tenant.SSOFailedError("No single sign-on with a preset is set up for %q.", tenantID)
	}

	attempt := auth.NewAttempt(tenantID, provider, signin.RedirectURI(s.cfg.BaseURL(ctx), tenantID))
	sealed, err := attempt.Seal(s.cfg.Pepper)

	rpc.NoStore(ctx)
	return &v1.BeginSingleSignOnResponse{AuthorizationUrl: attempt.AuthorizationURL(provider), Attempt: sealed}, err
}

// FinishSingleSignOn implements the service.
func (s sessions) FinishSingleSignOn(
	ctx context.Context,
	req *v1.FinishSingleSignOnRequest,
) (*v1.FinishSingleSignOnResponse, error) {
	attempt, err := auth.OpenAttempt(req.GetAttempt(), s.cfg.Pepper)
	if err != nil {
		return nil, err
	}

	// Each try makes the server call the provider, so the failed ones count like wrong passwords.
	remote := caller.FromContext(ctx).Remote
	if err := s.addresses.charge(remote); err != nil {
		return nil, err
	}
	provider, err := s.providerOf(ctx, attempt)
	if err != nil {
		return nil, err
	}
	person, err := s.cfg.Providers.FinishSignIn(ctx, attempt, provider, req.GetCallbackUrl())
	if err != nil {
		return nil, err
	}

	// If the tenant rejects the person, the audit log names their account.
	noteMember(ctx, person.Confirmation.GetIdentity().GetSubject(), caller.CredentialSSO)

	token, digest := membertoken.Session.New(attempt.Tenant, s.cfg.Pepper)
	start := &nodev1.TenantCall_StartSsoSession{StartSsoSession: &nodev1.StartSsoSession{
		Confirmation: person.Confirmation,
		NewMemberId:  rand.Text(),
		Session:      digest,
		ExpireTime:   timestamppb.New(time.Now().Add(s.cfg.SessionLifetime)),
		IdleTimeout:  durationpb.New(s.cfg.SessionIdleTimeout),
		Client:       describeClient(userAgent(ctx)),
	}}
	reply, err := s.AskTenantInternally(ctx, attempt.Tenant, &nodev1.TenantCall{Operation: start})
	access, err := rpc.Result(reply.GetAccess(), err)
	if err != nil {
		return nil, err
	}

	s.addresses.refund(remote)
	noteMember(ctx, caller.SubjectOf(access), caller.CredentialSSO)
	return &v1.FinishSingleSignOnResponse{Session: s.showSession(ctx, token, access.GetSessionExpireTime())}, nil
}

// providerOf returns the present settings of the provider at which an attempt began. Its code must reach no other one.
func (s sessions) providerOf(ctx context.Context, a auth.Attempt) (*v1.IdentityProvider, error) {
	reply, err := s.AskTenantInternally(ctx, a.Tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{IdentityProvider: true}},
	})
	if err != nil {
		return nil, err
	}
	noteTenant(ctx, a.Tenant, reply.GetAccess().GetSince())

	provider := reply.GetAccess().GetIdentityProvider()
	if s.cfg.Providers == nil || a.Tested != nil || !a.BeganAt(provider) {
		return nil, tenant.SSOFailedError("The settings of single sign-on have just changed. Sign in again.")
	}
	return provider, nil
}

// RelinkMembers implements the service.
func (s members) RelinkMembers(ctx context.Context, req *v1.RelinkMembersRequest) (*v1.RelinkMembersResponse, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_RelinkMembers{RelinkMembers: req}}
	reply, err := s.AskTenant(ctx, call, rpc.TakeRequestID(&req.RequestId))
	return rpc.Result(reply.GetRelinked(), service.ExplainUnknownOperation(err))
}
