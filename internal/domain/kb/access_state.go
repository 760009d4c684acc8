package kb

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Events of document-level permissions.
type (
	// AccessRuleSet creates or replaces a named rule.
	AccessRuleSet struct {
		Rule *AccessRule `json:"rule"`
	}
	// AccessRuleDeleted deletes a named rule that no document has.
	AccessRuleDeleted struct {
		ID string `json:"id"`
	}
	// DocumentAccessChanged gives an existing document another rule, or none.
	DocumentAccessChanged struct {
		ID     string      `json:"id"`
		Access *AccessRule `json:"access,omitempty"`
		Site   string      `json:"site,omitempty"` // connector whose run found the change
	}
)

// Type implements Event.
func (*AccessRuleSet) Type() string { return "access_rule.set" }

// Type implements Event.
func (*AccessRuleDeleted) Type() string { return "access_rule.deleted" }

// Type implements Event.
func (*DocumentAccessChanged) Type() string { return "document.access_changed" }

// maxErasedRestricted is how many erased documents keep their rule, which guards their events in the journal.
const maxErasedRestricted = 10_000

// accessState is the access rules of a knowledge base. Most knowledge bases have none, and do not allocate it.
type accessState struct {
	policy  Policy
	inUse   map[string]*ruleUse // by id
	pending map[string]*ruleUse // those with documents that are not fully indexed
	erased  []erasedDocument    // oldest first; only appended to and resliced, so snapshots may share it
	horizon int64               // erasures up to this revision are no longer in erased
}

// ruleUse counts the references to one rule. The rule of an inline entry lives as long as there are any.
type ruleUse struct {
	rule              *AccessRule
	documents, erased int
	stages            [PendingVectors + 1]int32 // the first entry is not maintained
}

// erasedDocument is the lifetime and the last rule of a document that had one.
type erasedDocument struct {
	ID   string `json:"id"`
	From int64  `json:"from"`
	To   int64  `json:"to"`
	Rule string `json:"rule"`
}

func (k *KB) ensureAccess() *accessState {
	if k.access == nil {
		k.access = &accessState{inUse: make(map[string]*ruleUse), pending: make(map[string]*ruleUse)}
	}
	return k.access
}

// UsesAccessRules reports whether any document of the knowledge base has or had a rule, or a named rule exists.
func (k *KB) UsesAccessRules() bool {
	return k.access != nil && len(k.access.inUse)+len(k.access.policy.named) > 0
}

// Policy returns the named rules.
func (k *KB) Policy() Policy {
	if k.access == nil {
		return Policy{}
	}
	return k.access.policy
}

// use returns the entry of a rule, and creates it if necessary.
func (a *accessState) use(rule *AccessRule) *ruleUse {
	u := a.inUse[rule.ID]
	if u == nil {
		u = &ruleUse{rule: rule}
		a.inUse[rule.ID] = u
	}
	return u
}

func (a *accessState) dropIfUnused(u *ruleUse) {
	if u.documents+u.erased == 0 {
		delete(a.inUse, u.rule.ID)
	}
}

// setAccess gives a document that is being changed a rule, shared with the documents that have it already.
func (k *KB) setAccess(d *Document, rule *AccessRule) {
	if d.Rule, d.access = rule.id(), nil; rule != nil {
		d.access = k.ensureAccess().use(rule).rule
	}
}

// countAccess adds a document to the counts of its rule, or subtracts it.
func (k *KB) countAccess(d *Document, by int) {
	if d.Access() == nil {
		return
	}
	a := k.ensureAccess()
	u := a.use(d.access)
	u.documents += by
	if stage := d.PendingStage(); stage != PendingNone {
		u.stages[stage] += int32(by)
		if a.pending[d.Rule] = u; u.stages == [PendingVectors + 1]int32{} {
			delete(a.pending, d.Rule)
		}
	}
	a.dropIfUnused(u)
}

// rememberErased keeps the rule of a document that is erased at seq.
func (k *KB) rememberErased(d *Document, seq int64) {
	if d.Access() == nil {
		return
	}
	a := k.access
	a.use(d.access).erased++
	a.erased = append(a.erased, erasedDocument{ID: d.ID, From: d.CreatedSeq, To: seq, Rule: d.Rule})
	if len(a.erased) > maxErasedRestricted {
		oldest := a.inUse[a.erased[0].Rule]
		a.horizon, a.erased = a.erased[0].To, a.erased[1:]
		oldest.erased--
		a.dropIfUnused(oldest)
	}
}

// applyNamedRule replaces a named rule, or deletes it if rule is nil. It copies the map, which searches may be reading.
func (k *KB) applyNamedRule(seq int64, id string, rule *AccessRule) {
	a := k.ensureAccess()
	named := make(map[string]*AccessRule, len(a.policy.named)+1)
	maps.Copy(named, a.policy.named)
	if named[id] = rule; rule == nil {
		delete(named, id)
	}
	a.policy = Policy{Revision: seq, named: named}
}

func (k *KB) applyAccessChanged(seq int64, at time.Time, e *DocumentAccessChanged) error {
	old := k.Document(e.ID)
	if old == nil || old.State == StateDeleting {
		return fmt.Errorf("document %q does not exist", e.ID)
	}
	d := old.clone()
	k.setAccess(d, e.Access)
	d.touch(seq, at)
	k.replace(d)
	k.account(old, d)
	k.ensureAccess().policy.Revision = seq
	k.changeRun(e.Site, func(r *SiteRun) { r.AccessChanged++ })
	return nil
}

// accessImage is the stored form of accessState. Each rule is stored once, and documents refer to it by id.
type accessImage struct {
	Revision int64            `json:"revision,omitempty"`
	Named    []*AccessRule    `json:"named,omitempty"`
	InUse    []*AccessRule    `json:"in_use,omitempty"`
	Erased   []erasedDocument `json:"erased,omitempty"`
	Horizon  int64            `json:"horizon,omitempty"`
}

func compareRules(a, b *AccessRule) int { return strings.Compare(a.ID, b.ID) }

func (a *accessState) image() *accessImage {
	if a == nil || a.policy.Revision == 0 && len(a.inUse) == 0 {
		return nil
	}
	im := &accessImage{Revision: a.policy.Revision, Named: slices.SortedFunc(maps.Values(a.policy.named), compareRules), Erased: a.erased, Horizon: a.horizon}
	for _, u := range a.inUse {
		im.InUse = append(im.InUse, u.rule)
	}
	slices.SortFunc(im.InUse, compareRules)
	return im
}

// restoreAccess links the documents of a snapshot to their rules. It must run before they are inserted.
func (k *KB) restoreAccess(im *accessImage, docs []*Document) error {
	if im == nil {
		im = &accessImage{}
	} else {
		k.ensureAccess().policy = Policy{Revision: im.Revision, named: make(map[string]*AccessRule, len(im.Named))}
		k.access.erased, k.access.horizon = im.Erased, im.Horizon
	}
	if slices.Contains(im.Named, nil) || slices.Contains(im.InUse, nil) {
		return fmt.Errorf("kb: snapshot of %q: an access rule is empty", k.id)
	}
	for _, r := range im.Named {
		k.access.policy.named[r.ID] = r
	}
	for _, r := range im.InUse {
		k.access.use(r)
	}
	// A rule that the snapshot lacks becomes a reference that nobody passes.
	for _, e := range im.Erased {
		k.access.use(&AccessRule{ID: e.Rule}).erased++
	}
	for _, d := range docs {
		if d != nil && d.Rule != "" {
			k.setAccess(d, &AccessRule{ID: d.Rule})
		}
	}
	return nil
}
