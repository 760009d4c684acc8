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
	owner      *identity
	docs       *Documents
	connectors *Connectors
	state      *accessState // nil until there is an access rule
	viewer     *viewer      // nil outside of [Access.As]
}

// accessState is the access rules of a knowledge base. Most knowledge bases have none, and do not allocate it.
type accessState struct {
	policy  Policy
	inUse   map[string]*ruleUse         // by id
	pending map[*AccessRule]stageCounts // documents that are not fully indexed, by [Document.Access]
	erased  []erasedDocument            // oldest first; only appended to and resliced, so snapshots may share it
	horizon int64                       // erasures up to this revision are no longer in erased
	served  int                         // documents whose rule reads [Reader.Filter]

	answers   int // verified answers
	suspended int // see [Document.IsSuspended]

	replaced   map[string][]replacedVersion // by hash
	lastChange ruleChange
	rebindings int64 // see [Access.Rebindings]

	hasQualified bool // a rule may name a period of an address, which an import can bring from another tenant

	bindings map[binding]*AccessRule // a cache, which may be nil
}

// stageCounts counts documents by pending stage. The first entry is not maintained.
type stageCounts [PendingReindex + 1]int32

// ruleUse counts the references to one rule. The rule of an inline entry lives as long as there are any.
type ruleUse struct {
	rule      *AccessRule
	documents int // that have the rule, or are held by it
	former    int // previous versions and erased documents that it guards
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
		ac.state = &accessState{
			inUse:    make(map[string]*ruleUse),
			pending:  make(map[*AccessRule]stageCounts),
			replaced: make(map[string][]replacedVersion),
		}
	}
	return ac.state
}

// InUse reports whether any document of the knowledge base has or had a rule, or a named or folder rule exists.
func (ac *Access) InUse() bool {
	return ac.state != nil && len(ac.state.inUse)+len(ac.state.policy.named)+len(ac.state.policy.folders) > 0
}

// Policy returns the named rules and the folder rules.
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
		a.hasQualified = a.hasQualified || rule.Own().allowsQualified()
	}
	return u
}

func (a *accessState) dropIfUnused(u *ruleUse) {
	if u.documents+u.former == 0 {
		delete(a.inUse, u.rule.ID)
	}
}

// assign gives a document that is being changed a rule, shared with the documents that have it already.
func (ac *Access) assign(d *Document, rule *AccessRule) {
	if d.Rule, d.access = rule.id(), nil; rule != nil {
		d.access = ac.ensureState().use(rule).rule
	}
}

// account updates the counts after old changed to now.
func (ac *Access) account(old, now *Document) {
	ac.count(now, 1) // first, so that a rule that stays in use is not dropped
	ac.count(old, -1)
	if old != nil && now != nil && old.Access() != now.Access() {
		ac.state.policy.Revision = ac.owner.revision + 1 // of the event being applied
	}
}

// count adds a document to the counts of its rules, or subtracts it.
func (ac *Access) count(d *Document, by int) {
	if d == nil || d.newestAccess() == nil && d.Guards == nil {
		return
	}
	a := ac.ensureState()
	a.indexReplaced(d, by)
	a.count(d.access, true, by)
	for _, g := range d.guards().all() {
		a.count(g.rule, g.Current, by)
	}
	if d.guards().Served != nil || d.inherited != nil {
		a.served += by
	}
	if d.inherited != nil {
		a.answers += by
	}
	if d.inherited != nil && d.inherited.editorsOnly {
		a.suspended += by
	}
	if stage, rule := d.PendingStage(), d.Access(); stage != PendingNone && rule != nil {
		stages := a.pending[rule]
		stages[stage] += int32(by)
		if a.pending[rule] = stages; stages == (stageCounts{}) {
			delete(a.pending, rule)
		}
	}
}

func (a *accessState) count(rule *AccessRule, current bool, by int) {
	if rule == nil {
		return
	}
	u := a.use(rule)
	if current {
		u.documents += by
	} else {
		u.former += by
	}
	a.dropIfUnused(u)
}

// rememberErased keeps the rules of a document that is erased at seq.
func (ac *Access) rememberErased(d *Document, seq int64) {
	for _, g := range d.guards().all() {
		if g.Current {
			g.Revision = seq
		}
		ac.state.rememberErased(d, g.rule, g.Revision)
	}
	ac.state.rememberErased(d, d.access, seq)
}

// rememberErased keeps the rule, if any, that guards a document's events up to a revision.
func (a *accessState) rememberErased(d *Document, rule *AccessRule, to int64) {
	if rule == nil {
		return
	}
	a.count(rule, false, 1)
	a.erased = append(a.erased, erasedDocument{ID: d.ID, From: d.CreatedSeq, To: to, Rule: rule.ID})
	if len(a.erased) > maxErasedRestricted {
		oldest := a.erased[0]
		a.horizon, a.erased = max(a.horizon, oldest.To), a.erased[1:]
		a.count(a.inUse[oldest.Rule].rule, false, -1)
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
	a.policy.Revision, a.policy.named = seq, named
}

// accessImage is the stored form of accessState. Each rule is stored once, and documents refer to it by id.
type accessImage struct {
	Revision int64            `json:"revision,omitempty"`
	Named    []*AccessRule    `json:"named,omitempty"`
	InUse    []*AccessRule    `json:"in_use,omitempty"`
	Erased   []erasedDocument `json:"erased,omitempty"`
	Horizon  int64            `json:"horizon,omitempty"`
	Folders  []FolderRule     `json:"folders,omitempty"`
}

func compareRules(a, b *AccessRule) int { return strings.Compare(a.ID, b.ID) }

func (a *accessState) image() *accessImage {
	if a == nil || a.policy.Revision == 0 && len(a.inUse) == 0 {
		return nil
	}
	im := &accessImage{
		Revision: a.policy.Revision,
		Named:    slices.SortedFunc(maps.Values(a.policy.named), compareRules),
		Erased:   a.erased,
		Horizon:  a.horizon,
		Folders:  a.policy.folders,
	}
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
		ac.state.policy = ac.state.policy.withFolders(im.Folders)
	}
	lacksRule := func(r FolderRule) bool { return r.Access == nil }
	if slices.Contains(im.Named, nil) || slices.ContainsFunc(im.Folders, lacksRule) || slices.Contains(im.InUse, nil) {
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
		ac.state.use(&AccessRule{ID: e.Rule}).former++
	}
	ac.link(docs)
	return nil
}

// link gives the documents of a snapshot their rules.
func (ac *Access) link(docs []*Document) {
	for _, d := range docs {
		if d != nil && d.Rule != "" {
			ac.assign(d, &AccessRule{ID: d.Rule})
		}
		if d != nil && d.Guards != nil {
			ac.restoreGuards(d)
		}
	}
}
