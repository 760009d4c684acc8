package kb

import (
	"cmp"
	"slices"
)

// BoundRules are the rules that a reader of a document must all pass: its own, its connector's and those of its folders.
// They are kept apart, so that each can be replaced or removed without knowing the others.
type BoundRules struct {
	Own       RulePart `json:"own,omitzero"` // from the source or set by hand; zero if there is none
	Connector RulePart `json:"connector"`

	folders []FolderRule // only in a rule that is derived, and never stored; see [Folders.place]
}

// RulePart is an [AccessRule] that is not bound itself.
type RulePart struct {
	ID     string     `json:"id"`
	Allow  [][]string `json:"allow,omitempty"`
	Deny   []string   `json:"deny,omitempty"`
	Within []string   `json:"within,omitempty"`
}

func partOf(r *AccessRule) RulePart {
	if r == nil {
		return RulePart{}
	}
	return RulePart{ID: r.ID, Allow: r.Allow, Deny: r.Deny, Within: r.Within}
}

func (p RulePart) rule() *AccessRule {
	if p.ID == "" {
		return nil
	}
	return &AccessRule{ID: p.ID, Allow: p.Allow, Deny: p.Deny, Within: p.Within}
}

func (r *AccessRule) isBound() bool { return r != nil && r.Bound != nil }

// Own returns a document's rule without those of its connector and folders. It accepts nil.
func (r *AccessRule) Own() *AccessRule {
	if r.isBound() {
		return r.Bound.Own.rule()
	}
	return r
}

// Parts returns the two rules that a bound rule combines, of which the second may be nil. Other rules have none.
func (r *AccessRule) Parts() (connector, own *AccessRule) {
	if !r.isBound() {
		return nil, nil
	}
	return r.Bound.Connector.rule(), r.Own()
}

// OwnRuleID returns the id of the document's rule without that of its connector, or "".
func (d *Document) OwnRuleID() string {
	if d.access.isBound() {
		return d.access.Bound.Own.ID
	}
	return d.Rule
}

// bind returns the rule for a document under a connector's rule. Both may be nil.
func (p Policy) bind(rule, connector *AccessRule) *AccessRule {
	own := p.unbind(rule, connector)
	if connector == nil {
		return own
	}

	bound := nobodyRule()
	bound.Bound = &BoundRules{Own: partOf(own), Connector: partOf(connector)}
	bound.ID = bound.derivedID()
	return bound
}

// bindFolders returns a document's stored rule, which may be nil, under the rules of its folders. It returns nil if
// there are none.
func bindFolders(stored *AccessRule, folders []FolderRule) *AccessRule {
	if len(folders) == 0 {
		return nil
	}

	parts := BoundRules{Own: partOf(stored)}
	if stored.isBound() {
		parts = *stored.Bound
	}
	parts.folders = folders
	return &AccessRule{Allow: [][]string{nil}, Bound: &parts}
}

// parts returns the rules that are not nil, the document's own first.
func (b *BoundRules) parts() []*AccessRule {
	rules := []*AccessRule{b.Own.rule(), b.Connector.rule()}
	for _, f := range b.folders {
		rules = append(rules, f.Access)
	}
	return slices.DeleteFunc(rules, func(r *AccessRule) bool { return r == nil })
}

// unbind takes one connector's rule off a document's. Those of another connector and of folders become part of the
// result.
func (p Policy) unbind(rule, connector *AccessRule) *AccessRule {
	if rule.isBound() && rule.Bound.Connector.ID == connector.id() && rule.Bound.folders == nil {
		return rule.Own()
	}
	return p.flatten(rule)
}

// flatten turns a bound rule into an ordinary one with the same readers.
func (p Policy) flatten(rule *AccessRule) *AccessRule {
	if !rule.isBound() {
		return rule
	}
	return p.intersectAll(nil, rule.Bound.parts())
}

// intersectBound is [Policy.intersect] for rules of which at least one is bound. The other one narrows the own rule even
// if the connector's is stricter, because that may be removed later.
func (p Policy) intersectBound(a, b *AccessRule) *AccessRule {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}

	connector := cmp.Or(a.Bound, b.Bound).Connector.rule()
	return p.bind(p.intersect(p.unbind(a, connector), p.unbind(b, connector)), connector)
}

// countBoundTo counts the documents whose bound rule refers to a named rule.
func (a *accessState) countBoundTo(id string) (documents int) {
	for _, u := range a.inUse {
		if b := u.rule.Bound; b != nil && (b.Own.ID == id || b.Connector.ID == id) {
			documents += u.documents
		}
	}
	return documents
}
