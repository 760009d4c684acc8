package kb

import (
	"cmp"
	"slices"

	"granary.dev/granary/internal/domain/principal"
)

// Widening says who may gain access through a change. It follows from the lists of rules alone, because tokens can
// state any groups: replacing a group by one of its members counts too.
type Widening struct {
	Principals []string // sorted; those whom a replaced rule excluded
	Public     bool     // a rule is removed, which also admits public keys
	Documents  []string // ids of those whose own rule admits more readers
	Folders    []string // sorted; those whose rules no longer protect a document, because it moves

	Unrestricted string // a folder whose rule is removed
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

	// A rule is no loss while another one that applies is as strict.
	isRedundant := func(rule *AccessRule, folders []FolderRule) bool {
		return slices.ContainsFunc(folders, func(f FolderRule) bool { return len(policy.Gained(rule, f.Access)) == 0 })
	}

	moved, newRules := ac.foldersAfter(events), make(map[string]*AccessRule)
	for _, e := range events {
		switch e := e.(type) {
		case *AccessRuleSet:
			widens(policy.named[e.Rule.ID], e.Rule)
		case *ConnectorSet:
			widens(ac.connectors.ruleOf(e.ID), e.Access)
		case *DocumentAccessChanged:
			d := ac.docs.get(e.ID)
			if d == nil {
				continue
			}
			folders, hasMoved := moved[d.ID]
			if !hasMoved {
				folders = d.FolderRules()
			}

			newRules[d.ID] = e.Access
			if after := successor(e.Access, folders); !isRedundant(d.access, folders) && widens(d.access, after) {
				w.Documents = append(w.Documents, d.ID)
				w.Public = w.Public || after == nil
			}
		case *DocumentVerified:
			if d := ac.docs.get(e.ID); d != nil && d.InheritsRules() {
				if before, after := ac.reviewedAccess(d, e); widens(before, after) {
					w.Documents = append(w.Documents, d.ID)
					w.Public = w.Public || after == nil
				}
			}
		case *FolderRuleSet:
			// The rule may also cover folders of the same name elsewhere, for which only that of the root remains.
			after := cmp.Or(e.Access, policy.withFolderRule(e).FolderRule(RootFolder))
			if widens(policy.FolderRule(e.Folder), after) && e.Access == nil {
				w.Unrestricted = e.Folder
			}
		}
	}

	for id, folders := range moved {
		d := ac.docs.get(id)
		own, isReplaced := newRules[id]
		if !isReplaced {
			own = d.access
		}
		for _, lost := range lostRules(d.FolderRules(), folders) {
			if !isRedundant(lost.Access, folders) && len(policy.Gained(lost.Access, own)) > 0 {
				w.Folders = append(w.Folders, lost.Folder)
			}
		}
	}

	w.Principals = sortedSet(w.Principals)
	w.Folders = sortedSet(w.Folders)
	return w
}

// successor returns a document's new rule. If it has none, the rule of a folder takes its place.
func successor(rule *AccessRule, folders []FolderRule) *AccessRule {
	if rule == nil && len(folders) > 0 {
		return folders[len(folders)-1].Access
	}
	return rule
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
