package kb

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/principal"
)

// A grant to an address belongs to whoever holds the address when the grant is first made. So a rule that a request
// states is qualified before anything is decided with it, and a reader has the names of their own periods. Rules that
// are derived from stored ones need nothing, and neither does a search.

// Handovers has, by the principal of an address, the Unix time in milliseconds at which it last changed hands.
type Handovers map[string]int64

// Present returns the name of a principal's present holder.
func (h Handovers) Present(p string) string {
	if last, found := h[p]; found {
		return principal.Since(p, time.UnixMilli(last))
	}
	return p
}

// Qualify returns a stated rule as it is stored in the place of old. Both may be nil. An address that old allows keeps
// its holder, so that stating a rule again changes nothing.
func (p Policy) Qualify(h Handovers, stated, old *AccessRule) *AccessRule {
	earlier := allowedNames(p.Resolve(old))

	return stated.mapAllowed(func(entry string) []string {
		switch names := earlier[entry]; {
		case len(names) == 0:
			return []string{h.Present(entry)}
		case slices.ContainsFunc(names, func(name string) bool { return !principal.IsQualified(name) }):
			return []string{entry}
		default:
			return names
		}
	})
}

// QualifyAddition is [Policy.Qualify] for the rule of an addition, which may replace that of a document.
func (k *KB) QualifyAddition(h Handovers, r AddRequest) *AccessRule {
	hasPeriods := len(h) > 0 || k.Access.state != nil && k.Access.state.hasQualified
	if r.Access == nil || !hasPeriods || r.Distinct { // an import has qualified its rules by the archive's date
		return r.Access
	}

	d, _, _ := k.resolveTarget(&r) // the addition reports the error
	if d == nil && r.Site != "" && r.Source.SHA256 != "" {
		// A file that has moved within the source arrives as a new one.
		d = k.Documents.firstWithBytes(r.Source.SHA256, func(twin *Document) bool {
			return twin.Site == r.Site && twin.HasStatedRule(r.Access)
		})
	}
	if d == nil {
		return k.Access.Policy().Qualify(h, r.Access, nil)
	}
	if r.Site == "" || !d.OwnRule().hasEmptyList() {
		return k.Access.Policy().Qualify(h, r.Access, d.OwnRule())
	}

	// The connector has hidden the document for a while, which left no trace of its readers. It may have allowed the
	// address from its first day.
	return r.Access.mapAllowed(func(entry string) []string {
		if last := time.UnixMilli(h[entry]); d.Created.Before(last) {
			return []string{principal.Until(entry, last)}
		}
		return []string{h.Present(entry)}
	})
}

// OwnRule returns the document's rule without those of its connector and folders, or nil.
func (d *Document) OwnRule() *AccessRule { return d.access.Own() }

// HasStatedRule reports whether the document's own rule is this inline one, for whichever holders of its addresses.
func (d *Document) HasStatedRule(stated *AccessRule) bool {
	unqualify := func(entry string) []string { return []string{principal.Unqualified(entry)} }
	return d.OwnRuleID() == stated.ID || d.OwnRule().mapAllowed(unqualify).id() == stated.ID
}

// allowedNames returns the entries of a rule's allow lists, by their plain and folded principal. It accepts nil.
func allowedNames(rule *AccessRule) map[string][]string {
	if rule == nil {
		return nil
	}

	names := make(map[string][]string)
	for _, entry := range slices.Concat(rule.Allow...) {
		plain := principal.Normalize(principal.Unqualified(entry))
		names[plain] = append(names[plain], entry)
	}
	return names
}

// mapAllowed returns a rule with each entry of its allow lists replaced. It accepts nil.
func (r *AccessRule) mapAllowed(replace func(entry string) []string) *AccessRule {
	if r == nil || r.isReference() {
		return r
	}

	out := *r
	out.Allow = make([][]string, len(r.Allow))
	for i, list := range r.Allow {
		for _, entry := range list {
			out.Allow[i] = append(out.Allow[i], replace(entry)...)
		}
		out.Allow[i] = sortedSet(out.Allow[i])
	}

	if out.IsInline() {
		out.ID = out.derivedID()
	}
	return &out
}

func (r *AccessRule) hasEmptyList() bool {
	return r != nil && slices.ContainsFunc(r.Allow, func(list []string) bool { return len(list) == 0 })
}

func (r *AccessRule) allowsQualified() bool {
	return r != nil && slices.ContainsFunc(r.Allow, func(list []string) bool {
		return slices.ContainsFunc(list, principal.IsQualified)
	})
}
