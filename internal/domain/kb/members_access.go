package kb

import (
	"maps"
	"regexp"
	"slices"

	"granary.dev/granary/internal/domain/apierror"
)

// An archive's bytes contain the text of all its members. These rules keep an archive from being a way around
// the access rules and the erasure of its members.

// followers returns a predicate for the members that have no rule of their own.
func (ac *Access) followers(archive *Document) func(*Document) bool {
	ids := ac.followedRules(archive) // for the members in snapshots of earlier releases, which no connector has added
	return func(d *Document) bool {
		return !d.guards().OwnRule && (archive.Item != nil || slices.Contains(ids, d.Rule))
	}
}

// differsFromArchive reports whether a document is a member with a rule that its archive would not give it.
func (ac *Access) differsFromArchive(d *Document) bool {
	archive := ac.docs.get(d.Archive())
	return archive != nil && !slices.Contains(ac.followedRules(archive), d.Rule)
}

// setOwnRule sets [Guards.OwnRule] of a document that is being changed.
func (d *Document) setOwnRule(own bool) {
	if g := d.guards(); g.OwnRule != own {
		g.OwnRule = own
		d.Guards = new(g)
	}
}

// followedRules returns the ids of the rules that an archive gives its members: none, its own, or the narrower one
// that they keep while its new content is not expanded.
func (ac *Access) followedRules(archive *Document) []string {
	ids := []string{""}
	var narrowed *AccessRule
	for _, rule := range append(archive.heldRules(), archive.access) {
		narrowed = ac.Policy().intersect(narrowed, rule)
		ids = append(ids, rule.id(), narrowed.id())
	}
	return ids
}

// memberRule returns the rule for a file of an archive with new content. d is its document, or nil. A rule of its
// own is never widened.
func (ac *Access) memberRule(archive, d *Document, r AddRequest, follows func(*Document) bool) *AccessRule {
	moved := ac.inheritedRule(r, func(o *Document) bool {
		if o.Archive() == archive.ID {
			return !follows(o)
		}
		return archive.Site != "" && ac.isRuledByHand(o, archive.Site)
	})
	if moved != nil && archive.Site != "" { // it may come from a place with more readers
		return ac.Policy().intersect(moved, archive.access)
	}
	if moved != nil {
		return moved
	}
	if d == nil || follows(d) {
		return archive.access
	}
	p, rule := ac.Policy(), d.access
	if d.Source.SHA256 == r.Source.SHA256 {
		return rule
	}
	if p.admitsEveryone(rule) { // only its present text was opened, and the archive may still have the original
		rule = p.intersect(archive.access, rule)
		if earlier := d.guards().Rules; len(earlier) > 0 {
			rule = p.intersect(rule, earlier[len(earlier)-1].rule)
		}
	}
	return rule
}

// ClosedArchives returns the ids of the archives whose bytes the current reader may not get, because they may
// contain text of a member that is hidden from it.
func (ac *Access) ClosedArchives() map[string]bool {
	if ac.viewer == nil {
		return nil
	}
	filter := ac.viewer.reader.Filter
	return ac.archivesWith(func(d *Document) bool {
		return ac.Hides(d) || filter != nil && !filter(d) || slices.ContainsFunc(ac.earlierOwnRules(d), ac.hidesRule)
	})
}

var archiveName = regexp.MustCompile(`(?i)\.(zip|tar|t?gz|t?bz2|t?zst)$`)

// MayHideMembers reports whether an archive is not expanded, and may have files for a folder that the current reader
// may not see.
func (ac *Access) MayHideMembers(d *Document) bool {
	if d.State == StateReady || d.State == StateReadyEmpty || !ac.hidesFolders(ac.Policy().folders) {
		return false
	}
	return ac.docs.HasMembers(d.ID) || archiveName.MatchString(d.Name) || archiveType.MatchString(d.MediaType)
}

// UnexportableArchives returns the ids of the archives that an export omits: the closed ones, and those that may
// contain text which only a member's earlier rule protects, because earlier rules are not exported.
func (ac *Access) UnexportableArchives() map[string]bool {
	ids := ac.archivesWith(func(d *Document) bool { return len(ac.earlierOwnRules(d)) > 0 })
	maps.Copy(ids, ac.ClosedArchives())
	return ids
}

// earlierOwnRules returns the earlier rules of a member that its archive never had.
func (ac *Access) earlierOwnRules(member *Document) (rules []*AccessRule) {
	for _, g := range member.guards().Rules {
		archive := ac.docs.get(member.Archive())
		if g.rule != nil && archive != nil && g.Rule != archive.Rule &&
			!slices.ContainsFunc(archive.guards().Rules, func(a Guard) bool { return a.Rule == g.Rule }) {
			rules = append(rules, g.rule)
		}
	}
	return rules
}

// archivesWith returns the ids of the archives that have a matching member.
func (ac *Access) archivesWith(match func(*Document) bool) map[string]bool {
	if ac.docs.members == nil {
		return nil
	}
	ids := make(map[string]bool)
	for d := range ac.docs.Where(func(d *Document) bool { return d.Archive() != "" }) {
		if archive := d.Archive(); d.State != StateDeleting && !ids[archive] && match(d) {
			ids[archive] = true
		}
	}
	return ids
}

// ClosedArchiveError refuses a reader who does not see all members of an archive.
func ClosedArchiveError(id string) error {
	return AllDocumentsError("the archive has members that you may not see").With("document", id)
}

// CheckMembers refuses a caller's events that would reach a hidden member through its archive, or separate the
// rule or erasure of a member from the archive's bytes.
func (k *KB) CheckMembers(events []Event) error {
	if k.Documents.members == nil &&
		!slices.ContainsFunc(events, func(e Event) bool { return ArchiveOf(originIn(e)) != "" }) {
		return nil
	}
	changes := changesOf(events)
	var hidden map[string]bool
	for _, e := range events {
		id := Subject(e)
		change, changed := changes[id]
		if changed && k.Documents.members[id] > 0 && k.Access.IsRestricted() {
			if hidden == nil {
				hidden = k.Access.archivesWith(k.Access.Hides)
			}
			if hidden[id] {
				return ClosedArchiveError(id)
			}
		}
		d := k.Document(id)
		_, updated := e.(*DocumentUpdated)
		if origin := originIn(e); (updated || origin != "") && ArchiveOf(origin) != d.Archive() && !k.Importing() {
			return apierror.InvalidField(
				"origin",
				"cannot add a document to an archive or take it out; origins that start with "+MemberScheme+" are reserved",
			)
		}
		switch archive := k.Document(d.Archive()); {
		case archive == nil:
		case change.access != nil && change.access.Access != nil && archive.Source.File != "":
			return fileAccessError()
		case change.deleted != nil && archive.State.Pending() && changes[archive.ID].deleted == nil:
			return stateError(d, "belongs to an archive that is being processed; wait for the archive or cancel it")
		}
	}
	return nil
}

// originIn returns the origin that an event gives to its document, or "".
func originIn(e Event) string {
	switch e := e.(type) {
	case *DocumentAdded:
		return e.Origin
	case *DocumentUpdated:
		return e.Origin
	}
	return ""
}

// cancelForExpiry decides to cancel the pending archives whose members expire, so that their bytes can be erased.
func (k *KB) cancelForExpiry(events []Event) (cancels []Event) {
	for _, e := range events {
		if e, ok := e.(*DocumentDeleteRequested); ok && e.Expired {
			archive := k.Document(k.Document(e.ID).Archive())
			if archive != nil && archive.State.Pending() &&
				!slices.ContainsFunc(cancels, func(c Event) bool { return Subject(c) == archive.ID }) {
				cancels = append(cancels, &DocumentCancelled{ID: archive.ID, Version: archive.Version})
			}
		}
	}
	return cancels
}

// eraseFromArchive takes the stored versions from the archive of a member that is being deleted. It returns their
// blobs, which are erased with the member. A pending version stays, because it is the one that lacks the member.
func (k *KB) eraseFromArchive(member *Document) []string {
	old := k.Document(member.Archive())
	if old == nil || old.State == StateDeleting || old.ID == member.ID {
		return nil
	}
	d, keep := old.clone(), ""
	if hasText := d.Live != nil && d.Live.Chunks > 0 && d.Live.Blob == d.Source.Blob; d.State.Pending() || hasText {
		keep = d.Source.Blob
	} else {
		// the hash stays, so that the same file is not added again
		d.Source.Blob, d.Source.Size, d.Refetch, d.Kept = "", 0, false, false
	}
	withoutSource := func(l *Live, input *Input) (*Live, *Input) {
		if l == nil || l.Chunks > 0 || keep != "" && l.Blob == keep {
			return l, input
		}
		l = new(*l)
		l.Blob = ""
		return l, nil
	}
	past := d.past()
	past.Versions = slices.Clone(past.Versions)
	for i, v := range past.Versions {
		past.Versions[i].Live, past.Versions[i].Input = withoutSource(v.Live, v.Input)
	}
	d.Live, past.Seen = withoutSource(d.Live, past.Seen)
	d.setPast(past.Versions, past.Seen)
	k.put(old, d)
	k.erasedArchive = true
	return GarbageBetween(old, d).Blobs
}

// ErasedArchive reports whether an event since the last snapshot has erased versions of an archive. If an earlier
// release wrote that event, their bytes are still stored.
func (k *KB) ErasedArchive() bool { return k.erasedArchive }

// Erased reports whether the bytes were those of an archive, and were erased with one of its members.
func (s Source) Erased() bool { return s.Blob == "" && s.SHA256 != "" }

// ErasedSourceError refuses to read an archive whose bytes were erased.
func ErasedSourceError(d *Document) error {
	return stateError(d,
		"has no source, because the archive was erased with a member that was deleted; add it again without that file")
}
