package kb

import (
	"cmp"
	"slices"

	"granary.dev/granary/internal/domain/principal"
)

// Widening says who may gain access through a change. It follows from the lists of rules alone, because tokens can
// state any groups: replacing a group by one of its members counts too.
type Widening struct {
	Principals []string // sorted; empty if nobody gains access
	Public     bool     // a rule is removed, which also admits public keys
	Documents  []string // ids of those whose own rule admits more readers
}

// Widening compares each rule that the events replace with its successor. The events must not be applied yet.
func (ac *Access) Widening(events []Event) (w Widening) {
	policy := ac.Policy()

	// Many documents share a few rules, which may be long.
	compared := make(map[[2]string]bool)
	widens := func(before, after *AccessRule) bool {
		pair := [2]string{before.id(), after.id()}
		if _, isKnown := compared[pair]; !isKnown {
			gained := policy.Gained(before, after)
			compared[pair] = len(gained) > 0
			w.Principals = append(w.Principals, gained...)
		}
		return compared[pair]
	}

	for _, e := range events {
		switch e := e.(type) {
		case *AccessRuleSet:
			widens(policy.named[e.Rule.ID], e.Rule)
		case *ConnectorSet:
			widens(ac.connectors.ruleOf(e.ID), e.Access)
		case *DocumentAccessChanged:
			if d := ac.docs.get(e.ID); d != nil && widens(d.access, e.Access) {
				w.Documents = append(w.Documents, d.ID)
				w.Public = w.Public || e.Access == nil
			}
		}
	}

	w.Principals = sortedSet(w.Principals)
	return w
}

// Gained returns the principals that may pass one rule although they failed its predecessor. A nil rule admits
// everyone.
func (p Policy) Gained(before, after *AccessRule) (gained []string) {
	switch {
	case before == nil:
		return nil
	case after == nil:
		return []string{Everyone}
	}

	was, is := cmp.Or(p.Resolve(before), nobodyRule()), cmp.Or(p.Resolve(after), nobodyRule())
	denied := deniedPrincipals(is.Deny)
	allow := make([][]string, len(is.Allow))
	for i, list := range is.Allow {
		allow[i] = difference(principal.NormalizeAll(list), denied)
		if len(allow[i]) == 0 || contains(denied, Everyone) {
			return nil // nobody passes
		}
	}

	for _, list := range was.Allow {
		gained = append(gained, admittedBeyond(sortedSet(principal.NormalizeAll(list)), allow)...)
	}
	gained = append(gained, difference(deniedPrincipals(was.Deny), denied)...)
	return sortedSet(gained)
}

// admittedBeyond returns who may match all allow lists without being in an earlier one. A reader must match each list,
// so the one that adds the least decides.
func admittedBeyond(earlier []string, allow [][]string) []string {
	if contains(earlier, Everyone) {
		return nil
	}

	least := []string{Everyone}
	for _, list := range allow {
		added := difference(list, earlier)
		if !slices.Contains(added, Everyone) && (len(added) < len(least) || slices.Contains(least, Everyone)) {
			least = added
		}
	}
	return least
}

// deniedPrincipals returns everybody whom a deny list may mean, sorted.
func deniedPrincipals(deny []string) []string {
	all := slices.Clone(deny)
	for _, entry := range deny {
		all = append(all, principal.Readings(entry)...)
	}
	return sortedSet(principal.NormalizeAll(all))
}

// difference returns the entries of a list that a sorted one lacks.
func difference(list, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(p string) bool { return contains(sorted, p) })
}
