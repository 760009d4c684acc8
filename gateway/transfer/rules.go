package transfer

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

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

// document converts a document for the archive. A caller who is subject to access rules may not read their lists, so
// its archive has rules that allow only itself.
func (e *exporter) document(d *nodev1.ExportDocument) (archive.Document, error) {
	rule, p := e.holders.exportRule(d.GetSpec().GetAccess()), caller.FromContext(e.ctx).Principal
	if rule != nil && !tenant.SeesAllDocuments(p.Grants, e.workspace, e.id) {
		rule = &v1.AccessRule{Id: rule.GetId(), Allow: []*v1.AllowList{{Principals: []string{p.Self()}}}}
	}
	if rule != d.GetSpec().GetAccess() {
		d = proto.CloneOf(d)
		d.Spec.Access = rule
	}
	out, err := toArchiveDocument(d)
	if err == nil {
		out.TokenGroups, err = e.directory.missing(e.ctx, e.Backend, rule.GetDeny())
	}
	return out, err
}

// folderRules converts the rules of folders for the archive.
func (e *exporter) folderRules(rules []*v1.FolderRule) (out []archive.FolderRule, err error) {
	for _, r := range rules {
		rule := archive.FolderRule{
			Folder:        r.GetFolder(),
			KeepWhenMoved: r.GetKeepWhenMoved(),
			Share:         r.GetShare(),
			Followed:      r.GetFollowed(),
		}
		if rule.Access, err = message(e.holders.exportRule(r.GetAccess())); err != nil {
			return nil, err
		}
		if rule.TokenGroups, err = e.directory.missing(e.ctx, e.Backend, r.GetAccess().GetDeny()); err != nil {
			return nil, err
		}
		out = append(out, rule)
	}
	return out, nil
}

// readFolderRules decodes the rules of an archive's folders. The knowledge base validates them.
func (im *importer) readFolderRules(rules []archive.FolderRule) error {
	switch {
	case len(rules) > 0 && !im.Allows(kb.FeatureFolderRules): // a node of the previous release would ignore them
		return kb.UpgradeUnfinished()
	case len(rules) > 2*kb.MaxFolderRules: // as many may have followed files
		return rpc.Invalid(apierror.ReasonArchiveInvalid, "data", "The archive contains too many folder rules.")
	}

	for _, r := range rules {
		if (r.KeepWhenMoved || r.Share != 0) && !im.Allows(kb.FeatureFollowingRules) {
			return kb.UpgradeUnfinished()
		}

		rule := &v1.FolderRule{Folder: r.Folder, KeepWhenMoved: r.KeepWhenMoved, Share: r.Share, Followed: r.Followed}
		if err := decodeSetting(r.Access, &rule.Access, "an invalid folder rule"); err != nil {
			return err
		}
		if err := im.checkDeniedGroups(r.TokenGroups, rule.GetAccess()); err != nil {
			return err
		}
		im.holders.importRule(rule.GetAccess())
		im.folderRules = append(im.folderRules, rule)
	}
	return nil
}

// checkDeniedGroups refuses a rule that denies a group of the source's directory that this tenant lacks,
// because the group's members could then read its documents.
func (im *importer) checkDeniedGroups(tokenGroups []string, rule *v1.AccessRule) error {
	if im.hasDirectory {
		return nil
	}
	denied := slices.DeleteFunc(slices.Clone(rule.GetDeny()), func(p string) bool {
		return slices.Contains(tokenGroups, p)
	})
	missing, err := im.directory.missing(im.ctx, im.Backend, denied)
	if len(missing) > 0 {
		return tenant.MissingDenyGroupsError(missing)
	}
	return err
}

// directory caches which groups are in the tenant's directory, by principal.
type directory struct{ has map[string]bool }

// missing returns those of the principals that are groups outside the directory.
func (d *directory) missing(ctx context.Context, b *service.Backend, principals []string) (groups []string, err error) {
	for _, p := range principals {
		id, isGroup := strings.CutPrefix(p, kb.GroupPrefix)
		if !isGroup {
			continue
		}
		if _, known := d.has[p]; !known {
			if d.has == nil {
				d.has = make(map[string]bool)
			}
			if d.has[p], err = hasGroup(ctx, b, id); err != nil {
				return nil, err
			}
		}
		if !d.has[p] {
			groups = append(groups, p)
		}
	}
	return groups, nil
}

// hasGroup asks as the server, because editors import but may not read the directory.
func hasGroup(ctx context.Context, b *service.Backend, id string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	_, err := b.AskTenantWith(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_ListGroupMembers{
		ListGroupMembers: &v1.ListGroupMembersRequest{
			Group:    id,
			PageSize: 1,
		},
	}}, caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant))
	if apierror.Is(err, apierror.ReasonGroupNotFound) {
		return false, nil
	}
	return err == nil, err
}
