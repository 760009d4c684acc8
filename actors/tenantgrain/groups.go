package tenantgrain

import (
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (g *tenantGrain) groupProto(id string) *granaryv1.Group {
	return &granaryv1.Group{Id: id, MemberCount: int32(g.tenant.CountMembers(id))}
}

func (g *tenantGrain) changeGroup(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_ChangeGroup) {
	r := op.ChangeGroup
	add := r.GetAdd()
	if g.cfg.Allows(kb.FeatureFoldedAddresses) {
		add = principal.NormalizeAll(add)
	}

	var decided []kb.Event
	g.execute(c, h, command{
		rule: func() (_ []kb.Event, err error) {
			if r.GetSuspend() {
				return g.tenant.SuspendGroup(r.GetGroup())
			}
			decided, err = g.tenant.ChangeGroup(r.GetGroup(), add, r.GetRemove(), r.GetReplace())
			return decided, err
		},
		warn: func([]kb.Event) []string {
			if missing := g.tenant.NotInGroup(r.GetGroup(), r.GetRemove()); len(missing) > 0 {
				return warningf(
					"Not removed, because %q has no such member: %.500s.",
					r.GetGroup(),
					strings.Join(missing, ", "),
				)
			}
			return nil
		},
		reply: func() *nodev1.TenantReply {
			reply := &nodev1.TenantReply{Result: &nodev1.TenantReply_Group{Group: g.groupProto(r.GetGroup())}}
			if len(decided) > 0 && !h.GetInternal() {
				reply.LeftGroups = g.tenant.LeftGroups(decided[0].(*tenant.GroupChanged))
			}
			return reply
		},
	})
}

func (g *tenantGrain) deleteGroup(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DeleteGroup) {
	id := op.DeleteGroup.GetGroup()
	g.execute(c, h, command{
		reply: doneReply,
		rule:  func() ([]kb.Event, error) { return g.tenant.DeleteGroup(id), nil },
		warn: func(events []kb.Event) []string {
			// The rules are in the knowledge bases, so the tenant cannot tell whether one denies the group.
			if g.tenant.CountMembers(id) > 0 {
				return warningf("This change may widen access: rules that deny %q no longer exclude its members.",
					kb.GroupPrefix+id)
			}
			return warnIfUnmatched("Nothing was deleted: the directory has no group %q.", id)(events)
		},
	})
}

func (g *tenantGrain) listGroups(_ *nodev1.Header, op *nodev1.TenantCall_ListGroups) *nodev1.TenantReply {
	after, ok := wire.ParseNameToken(op.ListGroups.GetPageToken())
	if !ok {
		return errorReply(wire.PageTokenError())
	}
	ids, more := g.tenant.GroupIDs(after, wire.PageSize(op.ListGroups.GetPageSize(), 1000))
	out := &granaryv1.ListGroupsResponse{NextPageToken: tokenAfter(ids, more)}
	for _, id := range ids {
		out.Groups = append(out.Groups, g.groupProto(id))
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Groups{Groups: out}}
}

func (g *tenantGrain) listGroupMembers(_ *nodev1.Header, op *nodev1.TenantCall_ListGroupMembers) *nodev1.TenantReply {
	r := op.ListGroupMembers
	after, ok := wire.ParseNameToken(r.GetPageToken())
	if !ok {
		return errorReply(wire.PageTokenError())
	}
	members, more, err := g.tenant.GroupMembers(r.GetGroup(), after, wire.PageSize(r.GetPageSize(), 1000))
	if err != nil {
		return errorReply(err)
	}
	out := &granaryv1.ListGroupMembersResponse{Members: members, NextPageToken: tokenAfter(members, more)}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_GroupMembers{GroupMembers: out}}
}

// tokenAfter returns the token of the page that follows, or "" if none does.
func tokenAfter(page []string, more bool) string {
	if !more {
		return ""
	}
	return wire.FormatNameToken(page[len(page)-1])
}
