package tenant

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// Raise is a role binding that gives its subject more than one that they have: a higher role, all documents, or the
// whole tenant instead of a part.
type Raise struct {
	Binding
	From Grant
}

// Raises returns the raises among events that are not applied yet. A subject's first role is none, and neither is a
// role in a further workspace or knowledge base.
func (t *Tenant) Raises(events []kb.Event) (raises []Raise) {
	for _, e := range events {
		bound, ok := e.(*RoleBound)
		if !ok {
			continue
		}

		to, held := bound.Binding.Grant, t.BindingsInAnyCase(bound.Binding.Subject)
		covers := func(b Binding) bool {
			return b.Grant.includesScopeOf(to) && b.Grant.Role.Covers(to.Role) && (b.Grant.seesAll() || !to.seesAll())
		}
		overlaps := func(b Binding) bool { return b.Grant.includesScopeOf(to) || to.includesScopeOf(b.Grant) }
		if at := slices.IndexFunc(held, overlaps); at >= 0 && !slices.ContainsFunc(held, covers) {
			raises = append(raises, Raise{Binding: bound.Binding, From: held[at].Grant})
		}
	}
	return raises
}

func (g Grant) includesScopeOf(other Grant) bool { return g.HasScopeOf(other) || g.HasScopeOf(Grant{}) }
