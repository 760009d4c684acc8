package kb

import (
	"maps"
	"slices"
)

// A verified answer may quote its sources, so its readers must pass their rules. Like those of folders, these rules
// are bound to the answer while events are applied, and are not stored. So every route that restricts, replaces or
// deletes a source reaches its answers in the same event.

// VerifiedAnswers is the part of a [KB] that decides reviews, and keeps each answer in line with its sources.
type VerifiedAnswers struct {
	docs   *Documents
	access *Access
	writer documentWriter

	ids      map[string]struct{}
	bySource map[string]map[string]struct{} // the answers of each document that has any

	changes  []documentReplacement // of answers and sources, by the event that is being applied
	isDryRun bool
}

type documentReplacement struct{ old, now *Document }

// account updates the index after old changed to now. Either may be nil.
func (va *VerifiedAnswers) account(old, now *Document) {
	va.remove(old)
	va.add(now)

	// A dry run undoes only the documents that it names.
	if old == nil || now == nil || va.isDryRun || now.Verification == nil && va.bySource[now.ID] == nil {
		return
	}
	if old.UpdatedSeq != now.UpdatedSeq || old.bound != now.bound {
		va.changes = append(va.changes, documentReplacement{old, now})
	}
}

func (va *VerifiedAnswers) add(d *Document) {
	if d == nil || d.Verification == nil {
		return
	}
	if va.ids == nil {
		va.ids, va.bySource = make(map[string]struct{}), make(map[string]map[string]struct{})
	}

	va.ids[d.ID] = struct{}{}
	for _, s := range d.Verification.Sources {
		if va.bySource[s.ID] == nil {
			va.bySource[s.ID] = make(map[string]struct{})
		}
		va.bySource[s.ID][d.ID] = struct{}{}
	}
}

func (va *VerifiedAnswers) remove(d *Document) {
	if d == nil || d.Verification == nil {
		return
	}

	delete(va.ids, d.ID)
	for _, s := range d.Verification.Sources {
		delete(va.bySource[s.ID], d.ID)
		if len(va.bySource[s.ID]) == 0 {
			delete(va.bySource, s.ID)
		}
	}
}

// followSources updates the verified answers after an event has changed them or their sources.
func (va *VerifiedAnswers) followSources() {
	changes := va.changes
	va.changes = nil

	for _, c := range changes {
		for _, id := range slices.Sorted(maps.Keys(va.bySource[c.now.ID])) {
			va.bindSources(id, va.docs.get(id).Verification.afterChangeOfSource(c))
		}

		if c.now.Verification != nil {
			v := *va.docs.get(c.now.ID).Verification
			v.TextChanged = v.TextChanged || c.replacesContent()
			va.bindSources(c.now.ID, &v)
		}
	}
}

// replacesContent is false for a version with the same bytes, such as one that is reprocessed or fetched again.
func (c documentReplacement) replacesContent() bool {
	return c.old.Source.SHA256 != c.now.Source.SHA256
}

// isReadDifferently reports whether a newer reader has found other text in the same bytes, such as other digits.
func (c documentReplacement) isReadDifferently() bool {
	return c.old.Reread.Pending && c.now.Reread.Changed
}

// afterChangeOfSource returns a copy that notes what has become of one source.
func (v *Verification) afterChangeOfSource(c documentReplacement) *Verification {
	out := *v
	out.Sources = slices.Clone(v.Sources)
	for i, s := range out.Sources {
		switch {
		case s.ID != c.now.ID || s.Deleted:
		case c.now.State == StateDeleting:
			out.Sources[i] = VerifiedSource{ID: s.ID, Deleted: true, WasRestricted: len(s.rules(c.now)) > 0}
		case s.ChangedAfter == 0 && (c.replacesContent() || c.isReadDifferently()):
			out.Sources[i].ChangedAfter = max(1, c.now.Version-1)
		}
	}
	return &out
}

// rules returns what a reader must pass to see the text of a source that the author read.
func (s VerifiedSource) rules(d *Document) []*AccessRule {
	if s.ChangedAfter > 0 {
		return d.AccessAt(s.ChangedAfter).uncombined()
	}
	return d.Access().uncombined()
}

// uncombined returns the rules that a combined rule consists of, or else the rule itself. It accepts nil.
func (r *AccessRule) uncombined() (rules []*AccessRule) {
	if r == nil {
		return nil
	}
	if r.combined == nil {
		return []*AccessRule{r}
	}

	for _, part := range r.combined.rules {
		rules = append(rules, part.uncombined()...)
	}
	return rules
}

// bindSources gives an answer a verification, and the present rules of its sources.
func (va *VerifiedAnswers) bindSources(id string, v *Verification) {
	old := va.docs.get(id)
	d := old.clone()
	d.Verification = v

	inherited := &combinedRule{editorsOnly: d.IsSuspended()}
	for _, s := range v.Sources {
		switch source := va.docs.get(s.ID); {
		case !s.Deleted && source != nil:
			inherited.rules = append(inherited.rules, s.rules(source)...)
			inherited.sources = append(inherited.sources, source)
		case !s.Deleted || s.WasRestricted:
			inherited.rules = append(inherited.rules, nobodyRule())
		}
	}

	d.inherit(inherited)
	va.writer.put(old, d)
	va.access.state.rebindings++
}

// inherit gives a document that is being changed the rules of its sources, or none.
func (d *Document) inherit(rules *combinedRule) {
	d.inherited = rules
	d.setGuards(d.guards().Rules, d.guards().Served)
}

// bindAllSources binds every verified answer again, after the rule of a folder has changed.
func (va *VerifiedAnswers) bindAllSources() {
	for _, id := range slices.Sorted(maps.Keys(va.ids)) {
		va.bindSources(id, va.docs.get(id).Verification)
	}
}

// restore derives what a snapshot does not store about verified answers.
func (va *VerifiedAnswers) restore() {
	va.changes = nil
	for d := range va.docs.Where(func(d *Document) bool { return d.Verification != nil }) {
		va.add(d)
	}
	if len(va.ids) == 0 {
		return
	}

	// No event has happened, so no rule has changed.
	revision := va.access.Policy().Revision
	va.bindAllSources()
	va.access.state.policy.Revision = revision
}

// dropVerification removes the mark of an answer that is being deleted. Its events stay hidden if it was.
func (ac *Access) dropVerification(d *Document) {
	if d.inherited == nil {
		return
	}

	if len(d.inherited.rules) > 0 {
		ac.addFolderGuard(d, Guard{Version: d.Version, Revision: ac.owner.revision, Current: true}, nobodyRule())
	}
	d.Verification = nil
	d.inherit(nil)
}

// earlierSourceRules returns the rules that a verified answer has only from earlier versions of its sources. A copy of
// the knowledge base lacks those versions.
func (d *Document) earlierSourceRules() (rules []*AccessRule) {
	if d.inherited == nil {
		return nil
	}

	for _, source := range d.inherited.sources {
		rules = append(rules, guardRules(source.guards().all(), isCurrentGuard)...)
		for _, s := range d.Verification.Sources {
			if s.ID == source.ID && s.ChangedAfter > 0 {
				rules = append(rules, source.earlierRules(s.ChangedAfter)...)
			}
		}
	}
	return rules
}

// InheritsRules reports whether a verified answer has a restricted source.
func (d *Document) InheritsRules() bool { return d.inherited != nil && len(d.inherited.rules) > 0 }

// SuspendsAnswers reports whether a verified answer is hidden from viewers, which needs no access rule.
func (ac *Access) SuspendsAnswers() bool { return ac.state != nil && ac.state.suspended > 0 }

// reviewedAccess returns what the readers of an answer must pass before and after a review.
func (ac *Access) reviewedAccess(d *Document, e *DocumentVerified) (before, after *AccessRule) {
	rules := []*AccessRule{d.newestAccess()}
	for _, s := range e.Sources {
		rules = append(rules, s.rules(ac.docs.get(s.ID))...)
	}

	policy := ac.Policy()
	return policy.Resolve(d.Access()), policy.Resolve(&AccessRule{combined: &combinedRule{rules: rules}})
}
