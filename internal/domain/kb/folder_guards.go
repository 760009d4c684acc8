package kb

import "slices"

// A document loses a folder's rule if it moves, or if that rule is widened or removed. As with its own rule, this opens
// only its present text. See [Guards.Folders].

// guardOlderText keeps a folder's rule for the previous versions of a document that is being changed.
func (ac *Access) guardOlderText(d *Document, rule *AccessRule) {
	g := Guard{Version: d.Version - 1, Revision: ac.owner.revision, Current: d.servesOlderText() && d.State.Pending()}
	if !g.Current && d.Live != nil {
		g.Version, g.Revision = d.Live.Version-1, d.Shown-1
	}
	if g.Version > 0 {
		ac.addFolderGuard(d, g, rule)
	}
}

// holdFolderRules keeps the rules of its folders for a document whose deletion has just erased its origin.
func (ac *Access) holdFolderRules(old, d *Document) {
	if old.State == StateDeleting {
		return
	}

	g := Guard{Version: d.Version, Revision: ac.owner.revision, Current: true}
	for _, r := range old.FolderRules() {
		ac.addFolderGuard(d, g, r.Access)
	}

	// A redacted journal no longer says where the document was, but its events still have its id.
	if old.Name == "" && old.Source.SHA256+old.Source.URL == "" {
		ac.addFolderGuard(d, g, nobodyRule())
	}
	d.setBound(nil)
}

// addFolderGuard adds a guard with a rule, unless an earlier one is as strict. [Document.setBound] must follow.
func (ac *Access) addFolderGuard(d *Document, g Guard, rule *AccessRule) {
	guards := d.guards()
	if slices.ContainsFunc(guards.Folders, func(earlier Guard) bool {
		return earlier.Version >= g.Version && (earlier.Current || !g.Current) && earlier.rule.alwaysImplies(rule)
	}) {
		return
	}

	g.Rule, g.rule = rule.ID, rule
	list := append(slices.Clone(guards.Folders), g)
	if len(list) > maxGuards {
		nobody := nobodyRule()
		list[1] = Guard{
			Rule:     nobody.ID,
			rule:     nobody,
			Version:  max(list[0].Version, list[1].Version),
			Revision: max(list[0].Revision, list[1].Revision),
			Current:  list[0].Current || list[1].Current,
		}
		list = list[1:]
	}

	guards.Folders = list
	d.Guards = &guards
}

// isHeldByFolder reports whether a rule that the document has lost still applies to all of it.
func (d *Document) isHeldByFolder() bool {
	return slices.ContainsFunc(d.guards().Folders, isCurrentGuard)
}

// releaseFolderGuards is [releaseGuards] for [Guards.Folders] of a document that is being changed.
func (d *Document) releaseFolderGuards(last int64) {
	if !d.isHeldByFolder() {
		return
	}

	guards := d.guards()
	guards.Folders = slices.Clone(guards.Folders)
	for i, g := range guards.Folders {
		guards.Folders[i].Current, guards.Folders[i].Version = false, min(g.Version, last)
	}
	d.Guards = &guards
	d.setGuards(guards.Rules, guards.Served)
}
