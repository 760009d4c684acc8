package kb

import (
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/apierror"
)

// The decisions about documents that enter or leave a restricted folder.

// placedBy returns a document before an event that can move it, and what decides its folder afterwards. old is nil
// for a new document, and both are nil for any other event.
func (ds *Documents) placedBy(e Event) (old, placed *Document) {
	switch e := e.(type) {
	case *DocumentAdded:
		placed = &Document{ID: e.ID, Name: e.Name, MediaType: e.MediaType, Source: e.Source}
		if old = ds.get(e.ID); old != nil {
			placed.Origin = old.Origin
		}
		placed.Origin = ds.origin(placed, e)
	case *DocumentUpdated:
		if old = ds.get(e.ID); old != nil {
			placed = &Document{ID: e.ID, Name: e.Name, MediaType: old.MediaType, Source: old.Source, Origin: e.Origin}
		}
	}
	return old, placed
}

// checkPlacements refuses events that put a document where the rule of the folder could not protect it, or would hide
// it from the caller.
func (f *Folders) checkPlacements(events []Event) error {
	ac := f.access
	if !ac.hasFolderRules() {
		return nil
	}

	for _, e := range events {
		_, placed := ac.docs.placedBy(e)
		if placed == nil {
			continue
		}

		switch rules := ac.Policy().Covering(ac.docs.FolderOf(placed)); {
		case ac.hidesFolders(rules):
			return AllDocumentsError("the access rule of the folder does not let you see the document")
		case len(rules) > 0 && f.isFromTenantFile(placed):
			return apierror.InvalidField(
				"file",
				"cannot be added to a restricted folder or knowledge base, because all "+
					"viewers of the tenant can download the file; upload the content as a document instead",
			)
		}
	}
	return nil
}

func (ac *Access) hidesFolders(rules []FolderRule) bool {
	return slices.ContainsFunc(rules, func(r FolderRule) bool { return ac.hidesRule(r.Access) })
}

// foldersAfter returns the folder rules of the existing documents that some events move, by id. Members move with
// their archive.
func (ac *Access) foldersAfter(events []Event) map[string][]FolderRule {
	if !ac.hasFolderRules() {
		return nil
	}

	moved := make(map[string][]FolderRule)
	for _, e := range events {
		old, placed := ac.docs.placedBy(e)
		if old == nil || old.directory() == placed.directory() {
			continue
		}

		lookUp := func(id string) *Document {
			if id == placed.ID {
				return placed
			}
			return ac.docs.get(id)
		}
		for _, d := range append(ac.docs.membersOf(old.ID), placed) {
			moved[d.ID] = ac.Policy().Covering(folderOf(d.directory(), lookUp))
		}
	}
	return moved
}

// keepFolderRules narrows the rule that a connector's run gives to an item, by those of the folders that its content
// leaves. A run has nobody to ask, and somebody may only have renamed the folder in the source. d is the item's
// document, or nil. A nil rule means that the document keeps what was set by hand.
func (ac *Access) keepFolderRules(rule *AccessRule, d *Document, r AddRequest) *AccessRule {
	if !ac.hasFolderRules() {
		return rule
	}

	var earlier []FolderRule
	if d != nil {
		earlier = d.FolderRules()
	} else { // a source without ids reports a moved file as a new one
		ac.docs.withBytes(r.Source.SHA256, func(twin *Document) bool {
			if ac.connectors.idOf(twin) == r.Site {
				earlier = append(earlier, withoutFolders(twin.FolderRules(), earlier)...)
			}
			return true
		})
	}

	policy := ac.Policy()
	present := policy.Covering(ac.docs.FolderOf(&Document{Origin: r.Origin, Name: r.Name}))
	for _, lost := range lostRules(earlier, present) {
		if rule == nil && d != nil && d.hasRuleByHand() {
			rule = d.access
		}
		rule = policy.intersect(rule, lost.Access)
	}
	return rule
}

// KeepRules returns the events that must precede others, so that moved documents keep the rules of the folders which
// ask for that. A request that gives a document another rule has said who may read it. The events must not be applied
// yet.
func (f *Folders) KeepRules(events []Event) (kept []Event) {
	policy := f.access.Policy()
	if !slices.ContainsFunc(policy.folders, func(r FolderRule) bool { return r.KeepWhenMoved }) {
		return nil
	}

	moved, changes := f.access.foldersAfter(events), changesOf(events)
	var ofMembers []Event // they come last, so that they do not count as different from their archive
	for _, id := range slices.Sorted(maps.Keys(moved)) {
		d := f.docs.get(id)
		if d.State == StateDeleting || changes[id].access != nil || changes[d.Archive()].access != nil {
			continue
		}

		rule := d.access
		for _, lost := range lostRules(d.FolderRules(), moved[id]) {
			if lost.KeepWhenMoved {
				rule = policy.intersect(rule, lost.Access)
			}
		}
		if rule.id() == d.Rule {
			continue
		}

		// A new rule releases those that guard the searchable text of a failed version. See [Access.applyChanged].
		if !d.State.Pending() {
			rule = policy.intersectAll(rule, guardRules(d.guards().all(), isCurrentGuard))
		}
		if e := (&DocumentAccessChanged{ID: id, Access: rule}); d.Archive() == "" {
			kept = append(kept, e)
		} else {
			ofMembers = append(ofMembers, e)
		}
	}
	return append(kept, ofMembers...)
}
