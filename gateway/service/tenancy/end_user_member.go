package tenancy

import (
	"context"
	"slices"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/gateway/personaldata"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// whileRemoving runs erase, and removes the person if they are a member. Otherwise the reply is nil. A member is stopped
// first, so that they can add nothing more.
func (s erasures) whileRemoving(
	ctx context.Context,
	p tenant.Person,
	erase func() error,
) (removal *nodev1.TenantReply, err error) {
	if !p.IsMember() {
		return nil, erase()
	}

	if s.Allows(kb.FeatureFormerSubjects) || slices.Equal(p.IDs(), []string{p.Address}) {
		if removal, err = s.removeMember(ctx, p.Address, false); err != nil {
			return nil, err
		}
		return removal, erase()
	}

	// The tenant cannot record their other subjects yet, so a retry would not find those without the member.
	wasActive, err := s.deactivateMember(ctx, p.Address)
	if err == nil {
		err = erase()
	}
	if err != nil {
		return nil, err
	}
	return s.removeMember(ctx, p.Address, wasActive)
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
	reply, err := personaldata.AskTenant(ctx, s.Backend, call)
	if apierror.Is(err, apierror.ReasonMemberNotFound) || apierror.Is(err, apierror.ReasonUnknownOperation) {
		return nil, nil
	}
	return reply, err
}
