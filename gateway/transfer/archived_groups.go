package transfer

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// exportGroups reads the tenant's group directory.
func (s archives) exportGroups(ctx context.Context) (out []archive.Group, err error) {
	if !s.Allows(kb.FeatureAccessRules) {
		return nil, nil
	}
	h, err := readHolders(ctx, s.Backend, time.Now())
	if err != nil {
		return nil, err
	}

	for req := (&v1.ListGroupsRequest{PageSize: accessPage}); ; {
		reply, err := s.AskTenant(
			ctx,
			&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroups{ListGroups: req}},
			"",
		)
		page, err := rpc.Result(reply.GetGroups(), err)
		if err != nil {
			return nil, err
		}
		for _, group := range page.GetGroups() {
			if out, err = s.appendGroup(ctx, h, out, group.GetId()); err != nil {
				return nil, err
			}
		}
		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			return out, nil
		}
	}
}

func (s archives) appendGroup(ctx context.Context, h holders, out []archive.Group, id string) ([]archive.Group, error) {
	for req := (&v1.ListGroupMembersRequest{Group: id, PageSize: archive.MaxGroupLine}); ; {
		reply, err := s.AskTenant(
			ctx,
			&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroupMembers{ListGroupMembers: req}},
			"",
		)
		page, err := rpc.Result(reply.GetGroupMembers(), err)
		if apierror.Is(err, apierror.ReasonGroupNotFound) { // deleted since it was listed
			return out, nil
		}
		if err != nil {
			return nil, err
		}

		members := h.exportMembers(page.GetMembers())
		if len(members) == 0 {
			out = append(out, archive.Group{ID: id})
		}
		for line := range slices.Chunk(members, archive.MaxGroupLine) {
			out = append(out, archive.Group{ID: id, Members: line})
		}

		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			return out, nil
		}
	}
}

// Group implements archive.TenantSink. It adds the members to those that the group has. Groups are imported before
// documents, so that no deny list is without its members.
func (im *tenantImporter) Group(g archive.Group) error {
	if _, err := tenant.New("", "").ChangeGroup(g.ID, g.Members, nil, false); err != nil {
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data",
			"Group %.80q in the archive has an invalid id or member.", g.ID)
	}
	if im.spec.GetValidateOnly() {
		return nil
	}
	for i, m := range g.Members {
		g.Members[i] = im.holders.importMember(m)
	}

	ctx, cancel := context.WithTimeout(im.ctx, rpc.DefaultUnaryTime)
	defer cancel()
	h, err := caller.NewHeader(ctx, "")
	if err != nil {
		return err
	}
	h.Method, h.IdempotencyKey = "", "" // adding members is idempotent
	_, err = im.AskTenantWith(ctx, service.ChangeGroupCall(&nodev1.ChangeGroup{Group: g.ID, Add: g.Members}), h)
	return err
}
