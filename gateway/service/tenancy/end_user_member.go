package tenancy

import (
	"context"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// subjectsOf returns the subjects under which the data of an end user is stored. A member can have several.
func (s erasures) subjectsOf(ctx context.Context, user string) ([]string, error) {
	reply, err := s.askTenantUnkeyed(ctx, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{Subject: user, AllSubjects: true}},
	})
	if subjects := reply.GetAccess().GetPerson().GetSubjects(); len(subjects) > 0 {
		return subjects, nil
	}
	return []string{user}, err // a node of release 0.6.0 knows no others
}

// deactivateMember deactivates the member that an end user is, if any, and reports whether they were active.
func (s erasures) deactivateMember(ctx context.Context, user string) (wasActive bool, err error) {
	m, err := s.findMember(ctx, user)
	if m == nil || m.GetDeactivated() {
		return false, err
	}

	_, err = s.askAboutMember(ctx, user, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_UpdateMember{UpdateMember: &v1.UpdateMemberRequest{
			Name:        tenant.MemberPrefix + user,
			Deactivated: true,
			UpdateMask:  &fieldmaskpb.FieldMask{Paths: []string{"deactivated"}},
		}},
	})
	return true, err
}

// findMember returns the member that an end user is, or nil.
func (s erasures) findMember(ctx context.Context, user string) (*v1.Member, error) {
	reply, err := s.askAboutMember(ctx, user, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetMember{GetMember: &v1.GetMemberRequest{Name: tenant.MemberPrefix + user}},
	})
	return reply.GetMember().GetMember(), err
}

// removeMember removes the member that an end user is, if any. Otherwise the reply is nil.
func (s erasures) removeMember(ctx context.Context, user string, allowReturn bool) (*nodev1.TenantReply, error) {
	return s.askAboutMember(ctx, user, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_DeleteMember{
			DeleteMember: &v1.DeleteMemberRequest{Name: tenant.MemberPrefix + user, AllowReturn: allowReturn},
		},
	})
}

// askAboutMember sends a call about an end user who may be a member. The reply is nil if they are not.
func (s erasures) askAboutMember(
	ctx context.Context,
	user string,
	call *nodev1.TenantCall,
) (*nodev1.TenantReply, error) {
	if tenant.NormalizeEmail(user) == "" {
		return nil, nil
	}

	// A tenant on a node of the previous release does not know the operation, and has no members.
	reply, err := s.askTenantUnkeyed(ctx, call)
	if apierror.Is(err, apierror.ReasonMemberNotFound) || apierror.Is(err, apierror.ReasonUnknownOperation) {
		return nil, nil
	}
	return reply, err
}

// askTenantUnkeyed is [erasures.askUnkeyed] for the tenant.
func (s erasures) askTenantUnkeyed(ctx context.Context, call *nodev1.TenantCall) (*nodev1.TenantReply, error) {
	h, err := caller.NewHeader(ctx, "")
	if err != nil {
		return nil, err
	}
	h.Method, h.IdempotencyKey = "", ""
	return s.AskTenantWith(ctx, call, h)
}
