package kb

import "slices"

// viewer is the restricted reader on whose behalf the state is being read. See [KB.As].
type viewer struct {
	reader  *Reader
	decided map[*AccessRule]bool
}

// As calls f with the state as a reader sees it. A nil reader sees everything. During f, [KB.Find], the
// commands that use it, duplicate detection, cursors and batches treat hidden documents as missing. Iterators and
// totals such as [KB.All] do not, because quotas and background work depend on them; filter with [KB.Hides].
//
// f must only read and decide. It must not apply events or call back into other requests.
func (k *KB) As(r *Reader, f func()) {
	if r != nil {
		before := k.viewer
		k.viewer = &viewer{reader: r}
		defer func() { k.viewer = before }()
	}
	f()
}

// IsRestricted reports whether access rules may hide something from the current reader. It does not depend on
// whether they do, so that behavior which follows from it reveals no hidden document.
func (k *KB) IsRestricted() bool { return k.viewer != nil && k.UsesAccessRules() }

// Hides reports whether the current reader may not see a document. It is false for nil.
func (k *KB) Hides(d *Document) bool { return k.hidesRule(d.Access()) }

func (k *KB) hidesRule(rule *AccessRule) bool {
	v := k.viewer
	if v == nil || rule == nil {
		return false
	}
	allowed, known := v.decided[rule]
	if !known {
		if v.decided == nil {
			v.decided = make(map[*AccessRule]bool)
		}
		allowed = k.Policy().Allows(v.reader, rule)
		v.decided[rule] = allowed
	}
	return !allowed
}

// Visible visits the documents that the current reader may see, in order of creation.
func (k *KB) Visible(yield func(*Document) bool) {
	k.All(func(d *Document) bool { return k.Hides(d) || yield(d) })
}

// HistoryFilter returns a predicate that reports whether the current reader may see what was recorded about a
// document at a revision. Revision 0 stands for any time. The document's current rule decides, or its last one
// if it is erased. If that is no longer known, nothing is shown. Use the predicate only inside [KB.As].
func (k *KB) HistoryFilter() func(id string, revision int64) bool {
	if !k.IsRestricted() {
		return func(string, int64) bool { return true }
	}
	a, hidden := k.access, make(map[string][]erasedDocument)
	for _, e := range a.erased {
		if k.hidesRule(a.inUse[e.Rule].rule) {
			hidden[e.ID] = append(hidden[e.ID], e)
		}
	}
	return func(id string, revision int64) bool {
		d := k.Document(id)
		switch {
		case d != nil && d.CreatedSeq <= revision:
			return !k.Hides(d)
		case revision == 0:
			return !k.Hides(d) && len(hidden[id]) == 0 && (d != nil || a.horizon == 0)
		}
		return revision > a.horizon && !slices.ContainsFunc(hidden[id], func(e erasedDocument) bool { return e.From <= revision && revision <= e.To })
	}
}

// CountHiddenPending counts the documents in each pending stage that a reader may not see. Its cost depends on
// the rules of pending documents, not on the size of the knowledge base.
func (k *KB) CountHiddenPending(p Policy, r *Reader) (n [PendingVectors + 1]int) {
	if k.access == nil || r == nil {
		return n
	}
	for _, u := range k.access.pending {
		if !p.Allows(r, u.rule) {
			for stage, count := range u.stages {
				n[stage] += int(count)
			}
		}
	}
	return n
}

// identityTakenError refuses an id or origin that belongs to a hidden document, without describing that document.
func identityTakenError() error {
	return AllDocumentsError("the id or origin is not available to you")
}
