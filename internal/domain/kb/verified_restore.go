package kb

import (
	"maps"
	"slices"
)

// A restored answer inherits from its restored sources. So a restore narrows those, and leaves the answer's own rule
// alone, which no later review could lift.

// ApartFromSources returns a verified answer as if it inherited nothing from the sources that it had in an earlier
// state. A copy of that state binds their rules itself, so it must not get them as the answer's own. What remains is
// the rules of the sources that were added since, if they cover the earlier text.
func (d *Document) ApartFromSources(earlier *Document) *Document {
	if d.inherited == nil || earlier.Verification == nil {
		return d
	}

	added := &combinedRule{}
	for _, s := range d.Verification.Sources {
		hasID := func(o VerifiedSource) bool { return o.ID == s.ID }
		if slices.ContainsFunc(earlier.Verification.Sources, hasID) || d.predatesSources(earlier.Version) {
			continue
		}

		at := slices.IndexFunc(d.inherited.sources, func(source *Document) bool { return source.ID == s.ID })
		if at >= 0 {
			added.rules = append(added.rules, s.rules(d.inherited.sources[at])...)
		} else if s.WasRestricted {
			added.rules = append(added.rules, nobodyRule())
		}
	}

	d = d.clone()
	d.Verification = nil
	d.inherit(added)
	return d
}

// HideLostSources returns an event for each source that a newer state has deleted, unless that state knows that the
// source was open until then. Applied before the deletion, it keeps the answers from editors who may have lost them.
func (va *VerifiedAnswers) HideLostSources(newer *KB) (events []*DocumentAccessChanged) {
	for _, id := range slices.Sorted(maps.Keys(va.bySource)) {
		source, now := va.docs.get(id), newer.Document(id)
		isKept := now != nil && now.State != StateDeleting && source != nil && now.Created.Equal(source.Created)
		if source == nil || source.State == StateDeleting || source.Source.File != "" || isKept {
			continue
		}

		for answer := range va.bySource[id] {
			d := newer.Document(answer)
			if d == nil || d.Verification == nil ||
				!slices.Contains(d.Verification.Sources, VerifiedSource{ID: id, Deleted: true}) {
				events = append(events, &DocumentAccessChanged{ID: id, Access: nobodyRule()})
				break
			}
		}
	}
	return events
}
