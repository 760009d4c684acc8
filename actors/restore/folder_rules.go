package restore

import (
	"cmp"
	"context"
	"net/url"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A folder that was restricted or narrowed since the backup stays so, also for the files that it gets later.

func folderName(knowledgeBase, folder string) string {
	return wire.KBName(knowledgeBase) + "/folders/" + url.PathEscape(folder)
}

// compareFolder is compare for the rule that a folder has in the newer state.
func (c *ruleComparison) compareFolder(now kb.FolderRule) *lostReaders {
	return c.compare(c.restoredPolicy.FolderRule(now.Folder), now.Access)
}

// isUnshared reports whether a folder no longer shares its rule as in the backup, so that it is narrowed by itself.
func (c *ruleComparison) isUnshared(now kb.FolderRule) bool {
	return c.restoredPolicy.Folder(now.Folder).Share != now.Share
}

// keepFolderRules narrows the folders of the copy as in the present knowledge base.
func (c *copier) keepFolderRules(rules *ruleComparison) error {
	for _, now := range rules.newerPolicy.FolderRules() {
		rule := c.chooseRule(folderName(c.from.ID, now.Folder)+accessSuffix, rules.compareFolder(now))
		folder := c.state.Access.Policy().Folder(now.Folder)
		isNewlyKept := now.KeepWhenMoved && !folder.KeepWhenMoved && folder.Access != nil
		if rule == nil && !isNewlyKept {
			continue
		}

		if folder.Access == nil {
			folder.Followed = now.Followed
		}
		if rules.isUnshared(now) {
			folder.Share = 0
		}
		folder.Access = cmp.Or(rule, folder.Access)
		folder.KeepWhenMoved = folder.KeepWhenMoved || now.KeepWhenMoved
		if err := c.add(c.origin(), new(kb.FolderRuleSet(folder))); err != nil {
			return err
		}
	}
	return nil
}

// restrictOrphans gives the members that come back without their archive the rules of their folders as their own,
// because only the archive says where they are.
func (c *copier) restrictOrphans(ctx context.Context) error {
	isOrphan := func(d *kb.Document) bool {
		archive := c.state.Document(d.Archive())
		return archive != nil && archive.State == kb.StateDeleting && len(d.FolderRules()) > 0
	}

	policy := c.state.Access.Policy()
	for d := range c.state.Documents.Where(isOrphan) {
		rule := policy.Narrow(d.Outside(d.FolderRules()).Access(), policy.Resolve(d.Access()))
		if rule == nil {
			continue
		}

		err := c.add(c.origin(), &kb.DocumentAccessChanged{ID: d.ID, Access: rule})
		if err == nil && len(c.pending.Events) >= grain.MaxBatchEvents {
			err = c.flush(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replayFolderRules narrows the folders as in a newer backup.
func (r replayer) replayFolderRules(ctx context.Context, rules *ruleComparison) {
	id := rules.restored.ID()
	for _, now := range rules.newerPolicy.FolderRules() {
		setRule := func(_ string, rule *kb.AccessRule) *nodev1.KnowledgeBaseCall {
			lists := wire.AccessRuleProto(&kb.AccessRule{Allow: rule.Allow, Deny: rule.Deny})
			set := &granaryv1.SetFolderAccessRequest{
				Folder:  now.Folder,
				Change:  &granaryv1.SetFolderAccessRequest_Access{Access: lists},
				Unshare: rules.isUnshared(now),
			}
			if now.KeepWhenMoved {
				set.KeepWhenMoved = new(true)
			}
			return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_SetFolderAccess{SetFolderAccess: set}}
		}
		r.replayRule(ctx, id, folderName(id, now.Folder), rules.compareFolder(now), setRule)
	}
}
