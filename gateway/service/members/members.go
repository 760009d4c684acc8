package members

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/membertoken"
	"granary.dev/granary/gateway/personaldata"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/personal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// How long links work by default.
const (
	invitationTTL = 3 * 24 * time.Hour
	resetTTL      = 24 * time.Hour
)

// invitationPath is the console's page for links. The token is in the fragment, which browsers send to no server and
// no proxy logs.
const invitationPath = "/console/invitation#"

// members serves granary.v1.MemberService.
type members struct {
	*service.Backend
	cfg Config
}

// CreateMember implements the service.
func (s members) CreateMember(ctx context.Context, req *v1.CreateMemberRequest) (*v1.CreateMemberResponse, error) {
	added, err := s.add(ctx, req, func(call *nodev1.TenantCall) (*nodev1.TenantReply, error) {
		return s.AskTenant(ctx, call, rpc.TakeRequestID(&req.RequestId))
	})
	if err != nil {
		return nil, err
	}

	documents := s.describeAllowedDocuments(ctx, added.GetMember())
	rpc.Warn(ctx, documents...)
	added.Warnings = append(added.Warnings, documents...)
	return added, nil
}

// add adds a member and issues their link. ask sends the call to the tenant.
func (s members) add(
	ctx context.Context,
	req *v1.CreateMemberRequest,
	ask func(*nodev1.TenantCall) (*nodev1.TenantReply, error),
) (*v1.CreateMemberResponse, error) {
	var token string
	create := &nodev1.CreateMember{Request: req, Id: rand.Text()}
	if !req.GetSkipInvitation() && s.cfg.checkEnabled() == nil {
		token, create.Invitation = s.newInvitation(ctx, cmp.Or(req.GetInvitationTtl().AsDuration(), invitationTTL))
	}

	reply, err := ask(&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateMember{CreateMember: create}})
	record, err := rpc.Result(reply.GetMember(), service.ExplainUnknownOperation(err))
	if err != nil {
		return nil, err
	}
	if record.GetInvitation() == "" { // also if the tenant requires single sign-on
		token = ""
	} else if record.GetInvitation() != create.GetInvitation().GetDigest() { // a retry, which cannot get the first link
		return nil, tenant.MemberExistsError(record.GetMember().GetEmail())
	}

	return &v1.CreateMemberResponse{
		Member:     record.GetMember(),
		Invitation: s.showInvitation(ctx, token, record),
		Warnings:   reply.GetWarnings(),
	}, nil
}

// ResetMemberPassword implements the service.
func (s members) ResetMemberPassword(
	ctx context.Context,
	req *v1.ResetMemberPasswordRequest,
) (*v1.ResetMemberPasswordResponse, error) {
	if err := s.cfg.checkEnabled(); err != nil {
		return nil, err
	}

	token, link := s.newInvitation(ctx, cmp.Or(req.GetInvitationTtl().AsDuration(), resetTTL))
	record, err := s.askForMember(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ResetMemberPassword{
		ResetMemberPassword: &nodev1.ResetMemberPassword{Name: req.GetName(), Invitation: link},
	}}, req.GetRequestId())
	if err != nil {
		return nil, err
	}
	if record.GetInvitation() != link.GetDigest() {
		return nil, apierror.Errorf(apierror.CodeAlreadyExists, apierror.ReasonInvitationExists,
			"This request already issued a link, which is returned only once. Reset the password again.")
	}

	return &v1.ResetMemberPasswordResponse{
		Member:     record.GetMember(),
		Invitation: s.showInvitation(ctx, token, record),
	}, nil
}

// GetMember implements the service.
func (s members) GetMember(ctx context.Context, req *v1.GetMemberRequest) (*v1.GetMemberResponse, error) {
	record, err := s.askForMember(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetMember{GetMember: req}}, "")
	return &v1.GetMemberResponse{Member: record.GetMember()}, err
}

// ListMembers implements the service.
func (s members) ListMembers(ctx context.Context, req *v1.ListMembersRequest) (*v1.ListMembersResponse, error) {
	if req.GetQuery() != "" && !s.Allows(kb.FeatureAccounts) {
		return nil, kb.UpgradeUnfinished()
	}

	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListMembers{ListMembers: req}}, "")
	return rpc.Result(reply.GetMembers(), service.ExplainUnknownOperation(err))
}

// UpdateMember implements the service.
func (s members) UpdateMember(ctx context.Context, req *v1.UpdateMemberRequest) (*v1.UpdateMemberResponse, error) {
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateMember{UpdateMember: req}}
	reply, err := s.AskTenant(ctx, call, rpc.TakeRequestID(&req.RequestId))
	record, err := rpc.Result(reply.GetMember(), service.ExplainUnknownOperation(err))
	return &v1.UpdateMemberResponse{Member: record.GetMember(), Warnings: reply.GetWarnings()}, err
}

// DeleteMember implements the service.
func (s members) DeleteMember(ctx context.Context, req *v1.DeleteMemberRequest) (*emptypb.Empty, error) {
	if req.GetRevokeApiKeys() && !s.Allows(kb.FeatureMemberKeys) {
		return nil, kb.UpgradeUnfinished()
	}

	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteMember{DeleteMember: req}}
	reply, err := s.AskTenant(ctx, call, rpc.TakeRequestID(&req.RequestId))
	if err != nil {
		return nil, service.ExplainUnknownOperation(err)
	}

	subjects := reply.GetRemovedSubjects()
	if len(subjects) == 0 { // a node of release 0.6.0
		subjects = []string{tenant.NormalizeEmail(strings.TrimPrefix(req.GetName(), tenant.MemberPrefix))}
	}
	return &emptypb.Empty{}, s.eraseContent(ctx, tenant.PersonOf(subjects...), req.GetName())
}

// eraseContent erases what a removed member has asked and attached.
func (s members) eraseContent(ctx context.Context, removed tenant.Person, name string) error {
	// The removal is committed, so this must finish also if the caller has left.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()

	_, leftAlone, err := personaldata.Of(ctx, s.Backend, s.cfg.Conversations, removed).Erase(ctx, personal.Removal)
	if err != nil {
		s.Log.WarnContext(ctx, "failed to erase the conversations of a removed member", "error", err)
		return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"The member was removed, but their conversations could not be erased. Run: granary user erase %s",
			strings.TrimPrefix(name, tenant.MemberPrefix))
	}

	rpc.Warn(ctx, leftAlone...)
	return nil
}

func (s members) askForMember(ctx context.Context, call *nodev1.TenantCall, key string) (*nodev1.MemberRecord, error) {
	reply, err := s.AskTenant(ctx, call, key)
	return rpc.Result(reply.GetMember(), service.ExplainUnknownOperation(err))
}

// newInvitation generates the token of a link, and what the tenant stores of it.
func (s members) newInvitation(ctx context.Context, ttl time.Duration) (string, *nodev1.NewInvitation) {
	token, digest := membertoken.Invitation.New(caller.FromContext(ctx).Principal.Tenant, s.cfg.Pepper)
	return token, &nodev1.NewInvitation{Digest: digest, Ttl: durationpb.New(ttl)}
}

// showInvitation returns the link with a token, or nil if there is no token.
func (s members) showInvitation(ctx context.Context, token string, record *nodev1.MemberRecord) *v1.Invitation {
	if token == "" {
		return nil
	}

	rpc.NoStore(ctx)
	return &v1.Invitation{
		Url:        s.cfg.BaseURL(ctx) + invitationPath + token,
		Token:      token,
		ExpireTime: record.GetMember().GetInvitationExpireTime(),
	}
}
