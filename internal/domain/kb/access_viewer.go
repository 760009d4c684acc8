package kb

import "slices"

// viewer is the restricted reader on whose behalf the state is being read. See [Access.As].
type viewer struct {
	reader  *Reader
	decided map[*AccessRule]bool
}

// As calls f with the state as a reader sees it. A nil reader sees everything. During f, [KB.Find], the
// commands that use it, duplicate detection, cursors and batches treat hidden documents as missing. Iterators and
// totals such as [Documents.All] do not, because quotas and background work depend on them; filter with [Access.Hides].
//
// f must only read and decide. It must not apply events or call back into other requests.
func (ac *Access) As(r *Reader, f func()) {
	if r != nil {
		before := ac.viewer
		ac.viewer = &viewer{reader: r}
		defer func() { ac.viewer = before }()
	}
	f()
}

// IsRestricted reports whether access rules may hide something from the current reader. It does not depend on
// whether they do, so that behavior which follows from it reveals no hidden document.
func (ac *Access) IsRestricted() bool { return ac.viewer != nil && ac.InUse() }

// HidesNone reports whether the current reader is sure to see all documents.
func (ac *Access) HidesNone() bool { return ac.viewer == nil || !ac.InUse() && !ac.HoldsMetadata() }

// Hides reports whether the current reader may not see a document. It is false for nil.
func (ac *Access) Hides(d *Document) bool { return ac.hidesRule(d.Access()) }

// Detached returns [Access.Hides] for the current reader and rules. Another goroutine may use it, also after [Access.As].
func (ac *Access) Detached() (hides func(*Document) bool) {
	var frozen Access
	if ac.viewer != nil {
		frozen = Access{viewer: &viewer{reader: ac.viewer.reader}, state: &accessState{policy: ac.Policy()}}
	}
	return frozen.Hides
}

// HidesVersion reports whether the current reader may not see the text of one version of a document.
func (ac *Access) HidesVersion(d *Document, version int64) bool {
	return ac.hidesRule(d.AccessAt(version))
}

// HidesRevision is [Access.HidesVersion] for the text that a document had at a revision.
func (ac *Access) HidesRevision(d *Document, revision int64) bool {
	return ac.Hides(d) || slices.ContainsFunc(d.eventRules(revision), ac.hidesRule)
}

func (ac *Access) hidesRule(rule *AccessRule) bool {
	v := ac.viewer
	if v == nil || rule == nil {
		return false
	}
	allowed, known := v.decided[rule]
	if !known {
		if v.decided == nil {
			v.decided = make(map[*AccessRule]bool)
		}
		allowed = ac.Policy().Allows(v.reader, rule)
		v.decided[rule] = allowed
	}
	return !allowed
}

// VisibleGroups is [View.Groups] of the documents that the current reader may see.
func (ac *Access) VisibleGroups(yield func(Group) bool) {
	ac.docs.View().Groups(func(g Group) bool { return ac.Hides(g.Sample) || yield(g) })
}

// FiltersHistory reports whether events must pass [Access.HistoryFilter]. A verified answer can hide them without a rule.
func (ac *Access) FiltersHistory() bool { return ac.InUse() || ac.state != nil && ac.state.answers > 0 }

// HistoryFilter returns a predicate that reports whether the current reader may see what was recorded about a
// document at a revision. Revision 0 stands for any time. The document's current rule decides, or its last one
// if it is erased, together with its [Guards]. If they are no longer known, nothing is shown.
// Use the predicate only inside [Access.As].
func (ac *Access) HistoryFilter() func(id string, revision int64) bool {
	if ac.viewer == nil || !ac.FiltersHistory() {
		return func(string, int64) bool { return true }
	}
	a, hidden := ac.state, make(map[string][]erasedDocument)
	for _, e := range a.erased {
		if ac.hidesRule(a.inUse[e.Rule].rule) {
			hidden[e.ID] = append(hidden[e.ID], e)
		}
	}
	return func(id string, revision int64) bool {
		d := ac.docs.get(id)
		switch {
		case d != nil && d.CreatedSeq <= revision:
			return !ac.HidesRevision(d, revision)
		case revision == 0:
			return !ac.Hides(d) && len(hidden[id]) == 0 && (d != nil || a.horizon == 0)
		}
		return revision > a.horizon && !slices.ContainsFunc(hidden[id], func(e erasedDocument) bool {
			return e.From <= revision && revision <= e.To
		})
	}
}

// CountHiddenPending counts the documents in each pending stage that a reader may not see. Its cost depends on
// the rules of pending documents, not on the size of the knowledge base.
func (ac *Access) CountHiddenPending(p Policy, r *Reader) (n [PendingReindex + 1]int) {
	if ac.state == nil || r == nil {
		return n
	}
	for rule, stages := range ac.state.pending {
		if !p.Allows(r, rule) {
			for stage, count := range stages {
				n[stage] += int(count)
			}
		}
	}
	return n
}

// CountVisiblePending counts the pending documents that the current reader may see.
func (ac *Access) CountVisiblePending() int {
	n := ac.docs.Pending()
	if ac.viewer != nil {
		hidden := ac.CountHiddenPending(ac.Policy(), ac.viewer.reader)
		n -= hidden[PendingKeywordIndex] + hidden[PendingReplacement] + hidden[PendingVectors] + hidden[PendingReindex]
	}
	return n
}

// identityTakenError refuses an id or origin that belongs to a hidden document, without describing that document.
func identityTakenError() error {
	return AllDocumentsError("the id or origin is not available to you")
}

// find looks up a document that the current reader may see.
func (ac *Access) find(id string) (*Document, error) {
	if err := ac.owner.Exists(); err != nil {
		return nil, err
	}
	d := ac.docs.get(id)
	if d == nil || d.State == StateDeleting || ac.Hides(d) {
		return nil, NoDocument(ac.owner.id, id)
	}
	return d, nil
}
