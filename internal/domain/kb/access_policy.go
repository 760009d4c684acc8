package kb

import "slices"

// Policy is the named rules and the folder rules of a knowledge base at one revision. It is immutable.
type Policy struct {
	// Revision is that of the last event that changed one of them, or the rule of an existing document.
	Revision int64
	named    map[string]*AccessRule
	folders  []FolderRule // ordered by path
	// foldersByName has the positions in folders by [nameKey] of the last segment of their paths.
	foldersByName map[string][]int
}

// Resolve returns the lists of a document's rule. It returns nil for nil, and for an unknown reference.
func (p Policy) Resolve(rule *AccessRule) *AccessRule {
	switch {
	case rule.isBound():
		return p.resolveBound(rule.Bound.parts())
	case rule != nil && rule.Within != nil:
		lists := rule.within(nil)
		for _, id := range rule.Within {
			if named := p.named[id]; named != nil {
				lists = p.intersectLists(lists, named.within(nil))
			}
		}
		return lists
	case rule == nil || !rule.isReference():
		return rule
	case rule.combined == nil:
		return p.named[rule.ID]
	}
	var all *AccessRule
	for _, part := range rule.combined.rules {
		if part != nil && part.combined != nil { // it may have no lists
			part = p.Resolve(part)
		}
		all = p.intersectLists(all, part)
	}
	return p.Resolve(all)
}

func (p Policy) resolveBound(parts []*AccessRule) *AccessRule {
	if len(parts) == 1 { // an export keeps the name of the rule
		return p.Resolve(parts[0])
	}

	var all *AccessRule
	for _, part := range parts {
		all = p.intersectLists(all, part)
	}
	return p.Resolve(all).within(nil)
}

// Allows reports whether a reader may see the documents that have a rule. A nil rule allows everyone.
func (p Policy) Allows(r *Reader, rule *AccessRule) bool {
	if rule.isBound() {
		return p.Allows(r, rule.Bound.Connector.rule()) && p.Allows(r, rule.Own()) &&
			p.AllowsFolders(r, rule.Bound.folders)
	}
	if rule == nil || rule.combined == nil {
		return rule == nil || r.Passes(p.Resolve(rule))
	}
	c := rule.combined
	return c.matches(r) && (r.MayReview || !c.editorsOnly) &&
		!slices.ContainsFunc(c.rules, func(part *AccessRule) bool { return !p.Allows(r, part) })
}

// intersect returns a rule that a document can have, and that admits only those who pass both rules, also after a
// named one is narrowed.
func (p Policy) intersect(a, b *AccessRule) *AccessRule {
	if a.isBound() || b.isBound() {
		return p.intersectBound(a, b)
	}

	both, named := p.intersectLists(a, b), sortedSet(slices.Concat(a.namedRules(), b.namedRules()))
	if slices.Equal(both.namedRules(), named) {
		return both
	}
	return p.Resolve(both).within(named)
}

// namedRules returns the ids of the named rules that a document's rule depends on. It accepts nil.
func (r *AccessRule) namedRules() []string {
	switch {
	case r.id() == "":
		return nil
	case r.IsInline():
		return r.Within
	}
	return []string{r.ID}
}

// within returns an inline rule with the lists of r, that depends on these named rules.
func (r *AccessRule) within(named []string) *AccessRule {
	inline := &AccessRule{Allow: r.Allow, Deny: r.Deny, Within: named}
	inline.ID = inline.derivedID()
	return inline
}

// intersectLists is [Policy.intersect] for the present lists. It returns one of the two rules if possible. Otherwise
// it returns an inline rule with the lists of both, or one for nobody if they do not fit.
func (p Policy) intersectLists(a, b *AccessRule) *AccessRule {
	x, y := p.Resolve(a), p.Resolve(b)
	switch {
	case a != nil && x == nil || b != nil && y == nil:
		return nobodyRule()
	case b == nil || a != nil && x.implies(y):
		return a
	case a == nil || y.implies(x):
		return b
	}
	both, err := NewLiteralRule("access", "", slices.Concat(x.Allow, y.Allow), slices.Concat(x.Deny, y.Deny))
	if err != nil {
		return nobodyRule()
	}
	return both
}

func (p Policy) intersectAll(rule *AccessRule, others []*AccessRule) *AccessRule {
	for _, other := range others {
		rule = p.intersect(rule, other)
	}
	return rule
}

// Narrow returns a rule that admits only those who pass both rule and the lists of other, or nil if other excludes
// none of rule's readers. other may be from another revision, and nil admits everyone.
func (p Policy) Narrow(rule, other *AccessRule) *AccessRule {
	if other == nil {
		return nil
	}
	if rule != nil && rule.combined != nil {
		rule = p.intersectAll(nil, rule.combined.rules)
	}
	rule = p.flatten(rule)
	if both := p.intersect(rule, other.within(nil)); both != rule {
		return both
	}
	return nil
}

// implies reports whether the lists show that everybody who passes r also passes o.
func (r *AccessRule) implies(o *AccessRule) bool {
	within := func(list, sorted []string) bool {
		return !slices.ContainsFunc(list, func(p string) bool { return !contains(sorted, p) })
	}
	return within(o.Deny, r.Deny) && !slices.ContainsFunc(o.Allow, func(wide []string) bool {
		return !contains(wide, Everyone) && !slices.ContainsFunc(r.Allow, func(narrow []string) bool {
			return within(narrow, wide)
		})
	})
}

// admitsEveryone reports whether a rule hides nothing.
func (p Policy) admitsEveryone(rule *AccessRule) bool {
	return p.Allows(&Reader{}, rule) && (rule == nil || len(p.Resolve(rule).Deny) == 0)
}
