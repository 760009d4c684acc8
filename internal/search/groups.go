package search

import (
	"slices"

	"granary.dev/granary/internal/search/column"
)

// grouping has the groups of [Query.GroupBy] in each segment. If it is nil, no document is in a group.
type grouping []column.Groups

// newGrouping returns nil if grouping is off. It treats a hidden field as one that no document has.
func (v *View) newGrouping(key string) (g grouping) {
	if key == "" {
		return nil
	}
	if v.hidden.Hides(key) {
		key = absentField.Key
	}

	for i := range v.segs {
		g = append(g, v.segs[i].seg.columns().Groups(key))
	}
	return g
}

func (g grouping) of(d documentRef) uint64 {
	if g == nil {
		return column.NoGroup
	}
	return g[d.seg].Of(d.doc)
}

// count returns the number of groups among some documents. Each document without a group counts too.
func (g grouping) count(docs documentSets) int {
	groups := make([]uint64, 0, docs.count())
	for d := range docs.all {
		groups = append(groups, g.of(d))
	}
	return column.CountGroups(groups)
}

// remove takes the members of some groups out of docs.
func (g grouping) remove(docs documentSets, groups groupSet) {
	for d := range docs.all {
		if groups[g.of(d)] {
			clearChunks(docs[d.seg], d.doc, d.doc+1)
		}
	}
}

// groupSet never contains [column.NoGroup].
type groupSet map[uint64]bool

// add reports whether a group is new, which [column.NoGroup] always is.
func (s groupSet) add(group uint64) bool {
	isNew := !s[group]
	if group != column.NoGroup {
		s[group] = true
	}
	return isNew
}

// firstOfGroups removes each item that follows another of its group.
func firstOfGroups[T any](items []T, groupOf func(T) uint64) []T {
	seen := make(groupSet)
	return slices.DeleteFunc(items, func(item T) bool { return !seen.add(groupOf(item)) })
}

func (sc *scope) groupOf(chunk uint32) uint64 { return sc.groups.of(sc.view.documentOf(chunk)) }

// collapseGroups keeps only the best candidate of each group.
func (r *ranker) collapseGroups() {
	if r.groups == nil {
		return
	}

	best := firstOfGroups(r.sortCandidates(), func(c *candidate) uint64 { return r.groupOf(c.chunk) })
	r.found = make([]candidate, len(best))
	for i, c := range best {
		r.found[i] = *c
	}
}
