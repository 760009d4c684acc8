package gateway

import (
	"context"

	"granary.dev/granary/gateway/archive"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// exportGroups reads the tenant's group directory.
func (s archives) exportGroups(ctx context.Context) (out []archive.Group, err error) {
	if !s.cfg.Upgraded() {
		return nil, nil
	}
	for req := (&v1.ListGroupsRequest{PageSize: accessPage}); ; {
		page, err := groups(s).ListGroups(ctx, req)
		if err != nil {
			return nil, err
		}
		for _, group := range page.GetGroups() {
			if out, err = s.appendGroup(ctx, out, group.GetId()); err != nil {
				return nil, err
			}
		}
		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			return out, nil
		}
	}
}

func (s archives) appendGroup(ctx context.Context, out []archive.Group, id string) ([]archive.Group, error) {
	for req := (&v1.ListGroupMembersRequest{Group: id, PageSize: archive.MaxGroupLine}); ; {
		page, err := groups(s).ListGroupMembers(ctx, req)
		if kb.Is(err, kb.ReasonGroupNotFound) { // deleted since it was listed
			return out, nil
		}
		if err != nil {
			return nil, err
		}
		out = append(out, archive.Group{ID: id, Members: page.GetMembers()})
		if req.PageToken = page.GetNextPageToken(); req.GetPageToken() == "" {
			return out, nil
		}
	}
}

// Group implements archive.TenantSink. It adds the members to those that the group has. Groups are imported before
// documents, so that no deny list is without its members.
func (im *tenantImporter) Group(g archive.Group) error {
	if _, err := tenant.New("", "").ChangeGroup(g.ID, g.Members, nil, false); err != nil {
		return invalid(kb.ReasonArchiveInvalid, "data", "Group %.80q in the archive has an invalid id or member.", g.ID)
	}
	if im.spec.GetValidateOnly() {
		return nil
	}
	ctx, cancel := context.WithTimeout(im.ctx, defaultUnaryTime)
	defer cancel()
	h, err := header(ctx, "")
	if err != nil {
		return err
	}
	h.Method, h.IdempotencyKey = "", "" // adding members is idempotent
	_, err = im.askTenantWith(ctx, changeGroupCall(&nodev1.ChangeGroup{Group: g.ID, Add: g.Members}), h)
	return err
}
