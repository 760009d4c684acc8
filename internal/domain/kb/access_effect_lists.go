package kb

import (
	"cmp"
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/principal"
)

// CompareLists is [Coverage.Compare] for a caller who may neither read rules nor list the members of groups, and could
// otherwise find out both by previewing rules. Like [Widening], it says who may be affected, from the lists that
// change. It names only the stated principals, and has one entry without principals for all others.
func (v *Coverage) CompareLists(stated []string) (gains, losses []ReaderChange) {
	stated = sortedSet(principal.NormalizeAll(stated))
	count := func(counts map[string]int, principals []string, documents int) {
		for i, p := range principals {
			if p == Everyone || !contains(stated, principal.Unqualified(p)) {
				principals[i] = ""
			}
		}
		for _, p := range sortedSet(principals) {
			counts[p] += documents
		}
	}

	gained, lost := make(map[string]int), make(map[string]int)
	for _, c := range v.classes {
		was, now := listsBeyond(c.before, c.after), listsBeyond(c.after, c.before)
		count(gained, Policy{}.Gained(was, now), c.documents)
		count(lost, Policy{}.Gained(now, was), c.documents)
	}
	return listChanges(gained), listChanges(lost)
}

// listsBeyond returns one rule with the lists of those layers that are not among the others.
func listsBeyond(layers, others []layer) *AccessRule {
	all := &AccessRule{Allow: [][]string{{Everyone}}}
	for _, l := range layers {
		if !slices.ContainsFunc(others, func(o layer) bool { return isSameLayer(l, o) }) {
			lists := cmp.Or(l.lists, nobodyRule())
			all.Allow, all.Deny = append(all.Allow, lists.Allow...), append(all.Deny, lists.Deny...)
		}
	}
	return all
}

// listChanges turns numbers by principal into entries. That of "" comes last, without a principal.
func listChanges(counts map[string]int) (changes []ReaderChange) {
	for _, p := range slices.Sorted(maps.Keys(counts)) {
		if p != "" {
			changes = append(changes, ReaderChange{Principals: []string{p}, Documents: counts[p]})
		}
	}
	if others := counts[""]; others > 0 {
		changes = append(changes, ReaderChange{Documents: others})
	}
	return changes
}
