package members

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/membertoken"
	"granary.dev/granary/gateway/password"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/gateway/sessioncookie"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// sessions serves granary.v1.SessionService. Its calls arrive without a principal. Each method fills that in as far as
// the request proves it, for the audit log and the journal.
type sessions struct {
	*service.Backend
	cfg       Config
	hasher    *password.Hasher
	addresses *addressThrottle
}

// signIn is a request for a session whose password or link is right.
type signIn struct {
	*nodev1.StartSession
	member *nodev1.SignInCandidate
}

// SignIn implements the service.
func (s sessions) SignIn(ctx context.Context, req *v1.SignInRequest) (*v1.SignInResponse, error) {
	proof, err := s.checkPassword(ctx, req.GetTenant(), req.GetEmail(), req.GetPassword())
	if err != nil {
		return nil, err
	}

	session, err := s.start(ctx, proof, req.GetCode())
	return &v1.SignInResponse{Session: session}, err
}

// ChangePassword implements the service.
func (s sessions) ChangePassword(
	ctx context.Context,
	req *v1.ChangePasswordRequest,
) (*v1.ChangePasswordResponse, error) {
	// The new password is checked first, so that rejecting it does not count as a failed sign-in.
	tenantID := cmp.Or(req.GetTenant(), s.cfg.DefaultTenant)
	if err := password.Check("new_password", req.GetNewPassword(), tenantID, req.GetEmail()); err != nil {
		return nil, err
	}

	proof, err := s.checkPassword(ctx, tenantID, req.GetEmail(), req.GetPassword())
	if err != nil {
		return nil, err
	}
	if proof.NewPasswordHash, err = s.hasher.Hash(chargedToTenant(ctx), req.GetNewPassword()); err != nil {
		return nil, err
	}

	session, err := s.start(ctx, proof, req.GetCode())
	return &v1.ChangePasswordResponse{Session: session}, err
}

// GetInvitation implements the service.
func (s sessions) GetInvitation(ctx context.Context, req *v1.GetInvitationRequest) (*v1.GetInvitationResponse, error) {
	proof, err := s.checkInvitation(ctx, req.GetToken())
	if err != nil {
		return nil, err
	}

	rpc.NoStore(ctx)
	return &v1.GetInvitationResponse{Tenant: caller.FromContext(ctx).Principal.Tenant, Email: proof.GetEmail()}, nil
}

// AcceptInvitation implements the service.
func (s sessions) AcceptInvitation(
	ctx context.Context,
	req *v1.AcceptInvitationRequest,
) (*v1.AcceptInvitationResponse, error) {
	proof, err := s.checkInvitation(ctx, req.GetToken())
	if err != nil {
		return nil, err
	}

	tenantID := caller.FromContext(ctx).Principal.Tenant
	if err := password.Check("password", req.GetPassword(), tenantID, proof.GetEmail()); err != nil {
		return nil, err
	}
	if proof.NewPasswordHash, err = s.hasher.Hash(chargedToTenant(ctx), req.GetPassword()); err != nil {
		return nil, err
	}

	var recoveryCodes []string
	if factor := req.GetNewSecondFactor(); factor != nil {
		proof.SecondFactorChange, recoveryCodes = s.confirmSecondFactor(proof, factor)
	}

	session, err := s.start(ctx, proof, req.GetCode())
	if err != nil {
		return nil, err
	}
	return &v1.AcceptInvitationResponse{Session: session, RecoveryCodes: recoveryCodes}, nil
}

// SignOut implements the service.
func (s sessions) SignOut(ctx context.Context, req *v1.SignOutRequest) (*emptypb.Empty, error) {
	tenantID, digest, ok := membertoken.Session.Parse(sessioncookie.Take(ctx, req.GetToken()), s.cfg.Pepper)
	if !ok {
		return &emptypb.Empty{}, nil
	}

	reply, err := s.AskTenantInternally(ctx, tenantID, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{Session: digest}},
	})
	if err != nil || reply.GetAccess().GetMember() == "" {
		return &emptypb.Empty{}, err
	}

	noteTenant(ctx, tenantID, reply.GetAccess().GetSince())
	noteMember(ctx, caller.SubjectOf(reply.GetAccess()), caller.CredentialSession)
	caller.FromContext(ctx).Principal.Session = digest

	_, err = s.AskTenantInternally(ctx, tenantID, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_EndSession{EndSession: &nodev1.EndSession{Session: digest}},
	})
	return &emptypb.Empty{}, err
}

// checkPassword returns the proof with which a member's session can start.
func (s sessions) checkPassword(ctx context.Context, tenantID, email, secret string) (*signIn, error) {
	if err := s.cfg.checkEnabled(); err != nil {
		return nil, err
	}
	remote := caller.FromContext(ctx).Remote
	if err := s.addresses.charge(remote); err != nil {
		return nil, err
	}

	candidate, err := s.findCandidate(ctx, cmp.Or(tenantID, s.cfg.DefaultTenant), tenant.NormalizeEmail(email))
	if err != nil {
		// No password is checked, so this is no guess. If it counted, a program that keeps trying a throttled account
		// would lock out everybody at its address. A client that hangs up may have used an attempt of the account.
		if ctx.Err() == nil {
			s.addresses.refund(remote)
		}
		return nil, err
	}

	// Without a candidate the hash is empty, and checking it takes as long as for a member.
	matches, err := s.hasher.Matches(chargedToTenant(ctx), secret, candidate.GetPasswordHash())
	if err != nil {
		return nil, err
	}
	if !matches {
		return nil, tenant.SignInFailedError()
	}

	s.addresses.refund(remote)
	noteMember(ctx, cmp.Or(candidate.GetSubject(), candidate.GetEmail()), caller.CredentialPassword)
	start := &nodev1.StartSession{Email: candidate.GetEmail(), PasswordHash: candidate.GetPasswordHash()}
	return &signIn{StartSession: start, member: candidate}, nil
}

// findCandidate looks up the member with an address, which counts as an attempt at that account. It returns nil if the
// tenant does not exist.
func (s sessions) findCandidate(ctx context.Context, tenantID, email string) (*nodev1.SignInCandidate, error) {
	if !rpc.ValidTenant(tenantID) {
		return nil, nil
	}

	exists, err := s.cfg.HasTenant(ctx, tenantID)
	if err != nil {
		return nil, caller.Unreachable()
	}
	if !exists {
		return nil, nil
	}
	return s.begin(ctx, tenantID, &nodev1.BeginSignIn{Email: email})
}

// checkInvitation returns the proof with which the holder of a link can set a password.
func (s sessions) checkInvitation(ctx context.Context, token string) (*signIn, error) {
	if err := s.cfg.checkEnabled(); err != nil {
		return nil, err
	}
	tenantID, digest, ok := membertoken.Invitation.Parse(token, s.cfg.Pepper)
	if !ok {
		return nil, tenant.InvitationInvalidError()
	}

	candidate, err := s.begin(ctx, tenantID, &nodev1.BeginSignIn{Invitation: digest})
	if err != nil {
		return nil, err
	}

	noteMember(ctx, cmp.Or(candidate.GetSubject(), candidate.GetEmail()), caller.CredentialPassword)
	start := &nodev1.StartSession{Email: candidate.GetEmail(), Invitation: digest}
	return &signIn{StartSession: start, member: candidate}, nil
}

func (s sessions) begin(ctx context.Context, tenantID string, r *nodev1.BeginSignIn) (*nodev1.SignInCandidate, error) {
	reply, err := s.AskTenantInternally(
		ctx,
		tenantID,
		&nodev1.TenantCall{Operation: &nodev1.TenantCall_BeginSignIn{BeginSignIn: r}},
	)
	if err := rpc.Check(reply.GetSignInCandidate(), err); err != nil {
		return nil, err
	}

	noteTenant(ctx, tenantID, reply.GetSignInCandidate().GetSince())
	return reply.GetSignInCandidate(), nil
}

// start starts a session for the member of a proof. The tenant decides whether they need the code.
func (s sessions) start(ctx context.Context, proof *signIn, code string) (*v1.Session, error) {
	if proof.GetSecondFactorChange() != nil && !s.Allows(kb.FeatureAccounts) {
		return nil, kb.UpgradeUnfinished()
	}

	tenantID := caller.FromContext(ctx).Principal.Tenant
	token, digest := membertoken.Session.New(tenantID, s.cfg.Pepper)

	proof.Code = s.checkCode(proof, code)
	proof.Client = describeClient(userAgent(ctx))
	proof.Session = digest
	proof.ExpireTime = timestamppb.New(time.Now().Add(s.cfg.SessionLifetime))
	proof.IdleTimeout = durationpb.New(s.cfg.SessionIdleTimeout)
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_StartSession{StartSession: proof.StartSession}}
	if _, err := s.AskTenantInternally(ctx, tenantID, call); err != nil {
		return nil, err
	}

	return s.showSession(ctx, token, proof.GetExpireTime()), nil
}

// showSession hands a new session to the caller.
func (s sessions) showSession(ctx context.Context, token string, expires *timestamppb.Timestamp) *v1.Session {
	if s.Allows(kb.FeatureIdentities) { // a node of release 0.6.0 would not read the cookie
		var replaced string
		token, replaced = sessioncookie.Issue(ctx, token, expires.AsTime())

		// That may be another tenant's session, so the call is not in this member's name. If it fails, the idle timeout ends it.
		if tenantID, digest, ok := membertoken.Session.Parse(replaced, s.cfg.Pepper); ok {
			end := &nodev1.TenantCall_EndSession{EndSession: &nodev1.EndSession{Session: digest}}
			_, _ = s.AskTenantWith(ctx, &nodev1.TenantCall{Operation: end}, caller.SystemHeader(tenantID))
		}
	}

	rpc.NoStore(ctx)
	return &v1.Session{Token: token, ExpireTime: expires}
}

// chargedToTenant names the call's tenant for the hasher's queue. All tenants that do not exist count as one.
func chargedToTenant(ctx context.Context) context.Context {
	return fair.WithTenant(ctx, caller.FromContext(ctx).Principal.Tenant)
}

// noteTenant puts the call into a tenant's audit log, also if it fails.
func noteTenant(ctx context.Context, tenantID string, since *timestamppb.Timestamp) {
	p := &caller.FromContext(ctx).Principal
	p.Tenant = tenantID
	if since != nil {
		p.TenantSince = since.AsTime()
	}
}

// noteMember records whom the request has proved to come from.
func noteMember(ctx context.Context, subject, credential string) {
	c := caller.FromContext(ctx)
	c.Principal.Subject = subject
	c.SignedInWith = credential
}
