package answers

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/personal"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// subjectBehind returns the subject of the person whom an application names by an address, so that what it stores for
// them is not mixed with an earlier holder's. It returns "" if that is the address itself, or cannot be found out.
func (b *base) subjectBehind(ctx context.Context, user string) string {
	if !principal.IsAddress(user) || !b.Allows(kb.FeatureFormerSubjects) {
		return ""
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	get := &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{Subject: principal.Fold(user)}}
	header := caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant)
	reply, err := b.AskTenantWith(ctx, &nodev1.TenantCall{Operation: get}, header)
	if err != nil {
		b.Log.WarnContext(ctx, "failed to look up the subject of an address", "error", err)
	}

	if subject := caller.SubjectOf(reply.GetAccess()); !principal.SameUser(subject, user) {
		return subject
	}
	return ""
}

// eraseIfRemoved takes back what was stored for a member whose removal came too early to find it.
func (b *base) eraseIfRemoved(ctx context.Context) {
	p := caller.FromContext(ctx).Principal
	if p.MemberID() == "" {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rpc.DefaultUnaryTime)
	defer cancel()
	get := &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{Subject: p.Subject, MemberId: p.MemberID()}}
	reply, err := b.AskTenantWith(ctx, &nodev1.TenantCall{Operation: get}, caller.SystemHeader(p.Tenant))

	if err == nil && reply.GetAccess().GetMember() == "" {
		targets := []string{kb.UserTarget(p.Subject)}
		stores := personal.Stores{Tenant: p.Tenant, Entries: b.cfg.Conversations, Targets: targets}
		_, err = stores.Erase(ctx, personal.Removal)
	}
	if err != nil && !apierror.Is(err, apierror.ReasonTenantNotFound) {
		b.Log.WarnContext(ctx, "failed to check whether a member was removed during an answer", "error", err)
	}
}
