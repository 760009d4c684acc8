package filter

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/dotted"
	"granary.dev/granary/internal/domain/kb"
)

// withVersionOrder makes a restriction also compare dotted values by their parts. n is the condition for the bounds,
// which have the same key. The text 1.10 does not say whether it is below or above 1.2, so either order can hide it.
func (e effect) withVersionOrder(n Node, bounds ...*metadataComparison) Node {
	if e == selects || bounds[0].op == opEqual || bounds[0].op == opHas {
		return n
	}

	key := bounds[0].key
	name := key[strings.LastIndex(key, ".")+1:]
	limits := make([]dotted.Version, len(bounds))
	for i, m := range bounds {
		limits[i] = dotted.Parse(m.value)
	}
	if dotted.NamesAmount(name) || !slices.ContainsFunc(limits, func(v dotted.Version) bool { return v != nil }) {
		return n
	}

	includesNumbers := dotted.NamesVersion(name) // front matter stores "version: 1.11" as a number
	match := func(value string, typ kb.ValueType, inList bool) bool {
		var version dotted.Version
		if !typ.IsNumber() || includesNumbers {
			version = dotted.Parse(value)
		}
		if version == nil {
			return e == admits // n decides alone
		}

		for i, m := range bounds {
			holds := m.MatchValue(value, typ, inList)
			if limits[i] != nil {
				holds = (holds || e == excludes) && m.op.holds(version.Compare(limits[i]))
			}
			if !holds {
				return false
			}
		}
		return true
	}

	byParts := &itemCondition{field: Field{KindMetadata, key}, match: match}
	if e == admits {
		return AllOf{n, byParts}
	}
	return AnyOf{n, byParts}
}
