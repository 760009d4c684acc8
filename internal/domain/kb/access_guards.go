package kb

import (
	"cmp"
	"slices"
	"time"
)

// A rule protects text, not a document id. A document's own rule describes its newest version. Text that is older
// also needs each rule that it had when a new version came. Likewise, the filter of a scoped token must match the
// metadata that came with the searchable text.
//
// All of this is derived from the events of format 3, so it also covers what earlier releases wrote.

// maxGuards limits the earlier rules of a document. Versions that lose theirs are hidden from all restricted readers.
const maxGuards = 16

// Guards protects the older text of a document. It is immutable.
type Guards struct {
	Rules []Guard `json:"rules,omitempty"` // oldest first
	// Folders has the rules that the document's folders had, and that no longer cover it. Several may end at one version.
	Folders []Guard `json:"folders,omitempty"`
	// Served is the name and metadata of the searchable text, while a newer version with others is not ready.
	Served *Description `json:"served,omitempty"`
	// Replaced lists recent contents of a connector's file or an archive's member, oldest first.
	Replaced []ReplacedContent `json:"replaced,omitempty"`
	// OwnRule means that a member's rule does not come from its archive, even if the archive has got the same since.
	OwnRule bool `json:"own_rule,omitempty"`

	effective *AccessRule // see [Document.Access]; nil if that is the document's own rule
}

// Guard is an earlier rule of a document. It applies to all versions and events up to its own.
type Guard struct {
	Rule     string `json:"rule,omitempty"` // "" if the document had none
	Version  int64  `json:"version"`        // last version that it covers
	Revision int64  `json:"revision"`       // last event that it covers
	// Current means that the document still serves text that the guard covers, so it applies to the whole document.
	Current bool `json:"current,omitempty"`

	rule *AccessRule
}

// ruleChange is the last [DocumentAccessChanged], until the rest of its commit is applied.
type ruleChange struct {
	before *Document
	seq    int64
	at     time.Time
}

func (d *Document) guards() Guards {
	if d == nil || d.Guards == nil {
		return Guards{}
	}
	return *d.Guards
}

func (g Guards) all() []Guard {
	if len(g.Folders) == 0 {
		return g.Rules
	}
	return slices.Concat(g.Rules, g.Folders)
}

// setGuards gives guards to a document that is being changed, and derives its effective rule.
func (d *Document) setGuards(rules []Guard, served *Description) {
	if len(rules) > maxGuards {
		rules = slices.Clone(rules[1:])
		rules[0].rule = nobodyRule()
		rules[0].Rule = rules[0].rule.ID
	}
	was := d.guards()
	isEmpty := len(rules)+len(was.Folders)+len(was.Replaced) == 0 && served == nil && !was.OwnRule
	if isEmpty && d.inherited == nil {
		d.Guards = nil
		return
	}
	d.Guards = &Guards{Rules: rules, Folders: was.Folders, Served: served, Replaced: was.Replaced, OwnRule: was.OwnRule}
	c := &combinedRule{rules: guardRules(d.Guards.all(), isCurrentGuard)}
	if served != nil {
		c.served = &Document{
			ID:       d.ID,
			Created:  d.Created,
			Live:     d.Live,
			Name:     served.Name,
			Metadata: served.Metadata,
			Types:    served.Types,
		}
	}
	if d.inherited != nil {
		c.rules = append(c.rules, d.inherited.rules...)
		c.sources, c.editorsOnly = d.inherited.sources, d.inherited.editorsOnly
	}

	if len(c.rules)+len(c.sources) > 0 || served != nil || c.editorsOnly {
		c.rules = append(c.rules, d.newestAccess())
		d.Guards.effective = &AccessRule{combined: c}
	}
}

// heldRules returns the document's own earlier rules that still apply to all of it.
func (d *Document) heldRules() []*AccessRule {
	return guardRules(d.guards().Rules, isCurrentGuard)
}

func isCurrentGuard(g Guard) bool { return g.Current }

func guardRules(guards []Guard, applies func(Guard) bool) (rules []*AccessRule) {
	for _, g := range guards {
		if g.rule != nil && applies(g) {
			rules = append(rules, g.rule)
		}
	}
	return rules
}

// Access returns what a reader must pass to see the document, or nil if everybody may. Usually that is the
// document's own rule, whose pointer all documents with that rule share. It accepts nil.
func (d *Document) Access() *AccessRule {
	if d == nil {
		return nil
	}
	return cmp.Or(d.guards().effective, d.bound, d.access)
}

// AccessAt returns what a reader must pass to see the text of one version.
func (d *Document) AccessAt(version int64) *AccessRule {
	if earlier := d.earlierRules(version); earlier != nil {
		return &AccessRule{combined: &combinedRule{rules: append(earlier, d.Access())}}
	}
	return d.Access()
}

// SourceAccess returns the rule for a copy of the newest version's source.
func (d *Document) SourceAccess() *AccessRule {
	if d.Refetch { // the source is still that of the previous version
		return d.Access()
	}
	if earlier := d.earlierSourceRules(); earlier != nil {
		return &AccessRule{combined: &combinedRule{rules: append(earlier, d.newestAccess())}}
	}
	return d.newestAccess()
}

// earlierRules returns the rules that the document had when a version, or any later one, was replaced.
func (d *Document) earlierRules(version int64) []*AccessRule {
	if d.isPrivateVersion(version) || d.predatesSources(version) {
		return []*AccessRule{nobodyRule()}
	}
	return guardRules(d.guards().all(), func(g Guard) bool { return version <= g.Version })
}

// eventRules is [Document.earlierRules] for the event at a revision.
func (d *Document) eventRules(revision int64) []*AccessRule {
	if d.Verification != nil && revision < d.Verification.FirstRevision {
		return []*AccessRule{nobodyRule()}
	}
	return guardRules(d.guards().all(), func(g Guard) bool { return revision <= g.Revision })
}

// servesOlderText reports whether the searchable text or the stored source predates the newest version.
func (d *Document) servesOlderText() bool {
	return d.Refetch || d.Live != nil && d.Live.Version != d.Version && d.Live.Blob != d.Source.Blob
}

// applyChanged gives d, which is about to replace old, another rule. A change by hand applies to the searchable
// text too, unless a new version is pending. A connector's change describes only the newest version.
func (ac *Access) applyChanged(old, d *Document, e *DocumentAccessChanged, seq int64, at time.Time) {
	ac.assign(d, e.Access)
	state := ac.ensureState()
	state.policy.Revision, state.lastChange = seq, ruleChange{old, seq, at}
	g := Guard{Rule: old.Rule, rule: old.access, Version: d.Version - 1, Revision: seq - 1}
	rules := old.guards().Rules
	if g.Current = old.servesOlderText() && (e.Site != "" || old.State.Pending()); !g.Current {
		if old.Live != nil {
			g.Version, g.Revision = old.Live.Version-1, old.Shown-1
		}
		rules = releaseGuards(rules, g.Version)
		d.releaseFolderGuards(g.Version)
	}
	if e.Site == "" {
		d.setOwnRule(ac.differsFromArchive(d))
	}
	d.setGuards(appendGuard(rules, g), old.guards().Served)
}

// appendGuard returns the guards with one more, unless it covers no further version.
func appendGuard(rules []Guard, g Guard) []Guard {
	if g.Version < 1 || len(rules) > 0 && g.Version <= rules[len(rules)-1].Version {
		return rules
	}
	return append(slices.Clip(rules), g)
}

// releaseGuards returns guards that cover only the versions up to last, and not the whole document.
func releaseGuards(rules []Guard, last int64) (out []Guard) {
	for _, g := range rules {
		g.Current, g.Version = false, min(g.Version, last)
		out = appendGuard(out, g)
	}
	return out
}

// applyVersion protects the text of old when d adds a version. A rule change in the same commit came with that
// version, so it does not apply to the older text.
func (ac *Access) applyVersion(old, d *Document, seq int64, at time.Time) {
	if ac.state != nil {
		c := ac.state.lastChange
		if c.before != nil && c.before.ID == d.ID && c.at.Equal(at) && seq-c.seq <= 2 &&
			old.UpdatedSeq == seq-1 { // a cancellation may lie between
			g := Guard{
				Rule:     c.before.Rule,
				rule:     c.before.access,
				Version:  old.Version,
				Revision: c.seq - 1,
				Current:  true,
			}
			d.setOwnRule(d.guards().OwnRule || c.before.guards().OwnRule)
			d.setGuards(appendGuard(c.before.guards().Rules, g), old.guards().Served)
		}
	}
	d.holdDescription(old)
}

// holdDescription keeps the name and metadata of old for the searchable text, if that is older than d's.
func (d *Document) holdDescription(old *Document) {
	if d.Live != nil && d.servesOlderText() && d.guards().Served == nil &&
		(d.Name != old.Name || !d.description().sameMetadata(old.description())) {
		d.setGuards(d.guards().Rules, &Description{Name: old.Name, Metadata: old.Metadata, Types: old.Types})
	}
}

// applyDescription is [Access.applyChanged] for the name and metadata that a token's filter reads.
func (d *Document) applyDescription(old *Document, e *DocumentUpdated) {
	if e.Site != "" || d.State.Pending() {
		d.holdDescription(old)
	} else if d.guards().Served != nil && !e.sameMetadata(old.description()) {
		d.setGuards(d.Guards.Rules, nil)
	}
}

// settleGuards limits the guards to previous versions once the document serves no older text.
func (d *Document) settleGuards() {
	if d.State != StateDeleting && !d.servesOlderText() {
		d.releaseFolderGuards(d.Version)
	}

	switch g := d.guards(); {
	case !d.servesOlderText() && (g.Served != nil || slices.ContainsFunc(g.Rules, isCurrentGuard)):
		d.setGuards(releaseGuards(g.Rules, d.Version), nil)
	case g.Served != nil && (d.Live == nil || d.State == StateDeleting):
		d.setGuards(g.Rules, nil)
	}
}

// refreshGuards derives the effective rule again if the searchable version has changed, because a token's filter also
// reads that version's fields. It accepts nil.
func (d *Document) refreshGuards() {
	if g := d.guards(); g.Served != nil && g.effective != nil && g.effective.combined.served.Live != d.Live {
		d.setGuards(g.Rules, g.Served)
	}
}

// HoldsMetadata reports whether a scoped token's filter may hide documents whose current metadata it matches.
func (ac *Access) HoldsMetadata() bool { return ac.state != nil && ac.state.served > 0 }

// restoreGuards links the guards of a snapshot's document to their rules.
func (ac *Access) restoreGuards(d *Document) {
	for i, g := range d.Guards.Rules {
		if g.Rule != "" {
			d.Guards.Rules[i].rule = ac.ensureState().use(&AccessRule{ID: g.Rule}).rule
		}
	}
	for i, g := range d.Guards.Folders {
		d.Guards.Folders[i].rule = ac.ensureState().use(&AccessRule{ID: g.Rule}).rule
	}
	d.setGuards(d.Guards.Rules, d.Guards.Served)
}
