package kb

import (
	"fmt"
	"maps"
	"slices"
	"strings"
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

// Access is the part of a [KB] that holds access rules, and decides which documents a reader sees.
type Access struct {
	owner  *identity
	docs   *Documents
	state  *accessState // nil until there is an access rule
	viewer *viewer      // nil outside of [Access.As]
}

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

func (ac *Access) ensureState() *accessState {
	if ac.state == nil {
		ac.state = &accessState{inUse: make(map[string]*ruleUse), pending: make(map[string]*ruleUse)}
	}
	return ac.state
}

// InUse reports whether any document of the knowledge base has or had a rule, or a named rule exists.
func (ac *Access) InUse() bool {
	return ac.state != nil && len(ac.state.inUse)+len(ac.state.policy.named) > 0
}

// Policy returns the named rules.
func (ac *Access) Policy() Policy {
	if ac.state == nil {
		return Policy{}
	}
	return ac.state.policy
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

// assign gives a document that is being changed a rule, shared with the documents that have it already.
func (ac *Access) assign(d *Document, rule *AccessRule) {
	if d.Rule, d.access = rule.id(), nil; rule != nil {
		d.access = ac.ensureState().use(rule).rule
	}
}

// count adds a document to the counts of its rule, or subtracts it.
func (ac *Access) count(d *Document, by int) {
	if d.Access() == nil {
		return
	}
	a := ac.ensureState()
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
func (ac *Access) rememberErased(d *Document, seq int64) {
	if d.Access() == nil {
		return
	}
	a := ac.state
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
func (ac *Access) applyNamedRule(seq int64, id string, rule *AccessRule) {
	a := ac.ensureState()
	named := make(map[string]*AccessRule, len(a.policy.named)+1)
	maps.Copy(named, a.policy.named)
	if named[id] = rule; rule == nil {
		delete(named, id)
	}
	a.policy = Policy{Revision: seq, named: named}
}

// applyChanged gives a document that is being changed another rule.
func (ac *Access) applyChanged(d *Document, e *DocumentAccessChanged, seq int64) {
	ac.assign(d, e.Access)
	ac.ensureState().policy.Revision = seq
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

// restore links the documents of a snapshot to their rules. It must run before they are inserted.
func (ac *Access) restore(im *accessImage, docs []*Document) error {
	if im == nil {
		im = &accessImage{}
	} else {
		ac.ensureState().policy = Policy{Revision: im.Revision, named: make(map[string]*AccessRule, len(im.Named))}
		ac.state.erased, ac.state.horizon = im.Erased, im.Horizon
	}
	if slices.Contains(im.Named, nil) || slices.Contains(im.InUse, nil) {
		return fmt.Errorf("kb: snapshot of %q: an access rule is empty", ac.owner.id)
	}
	for _, r := range im.Named {
		ac.state.policy.named[r.ID] = r
	}
	for _, r := range im.InUse {
		ac.state.use(r)
	}
	// A rule that the snapshot lacks becomes a reference that nobody passes.
	for _, e := range im.Erased {
		ac.state.use(&AccessRule{ID: e.Rule}).erased++
	}
	for _, d := range docs {
		if d != nil && d.Rule != "" {
			ac.assign(d, &AccessRule{ID: d.Rule})
		}
	}
	return nil
}
