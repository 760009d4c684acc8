package tenant

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// addGrants adds the periods whose grants go to a principal: the present one of its address, and those that its member
// owns. m is the zero value if there is no such member.
func (a *Addresses) addGrants(claims *readerClaims, p string, m Member) {
	if all := a.periodsNamedBy(p); len(all) > 0 {
		claims.periods = append(claims.periods, principal.Since(principal.Normalize(p), all[len(all)-1].Until))
	}

	for _, period := range a.owned[m.ID] {
		claims.addPeriod(period)
	}
}

// addReleased adds what was granted to the address of a removed member, until it is reused or an admin moves the grants.
// An application with its own sign-in needs no members, so a removal alone does not make its user somebody else.
func (a *Addresses) addReleased(claims *readerClaims, p string) {
	all := a.periodsNamedBy(p)
	if len(all) == 0 {
		return
	}

	last := all[len(all)-1]
	for _, period := range all {
		if last.Released && period.Owner == last.Holder {
			claims.addPeriod(period)
		}
	}
}

func (c *readerClaims) addPeriod(p Period) {
	c.allowed = append(c.allowed, p.Name())
	c.periods = append(c.periods, p.StoredName())
	c.deniedAlone = append(c.deniedAlone, kb.UserPrefix+p.Address)
}

// addDenials adds all periods of the reader's addresses, because a source's group that lists one may mean any holder.
func (a *Addresses) addDenials(claims *readerClaims) {
	if len(a.periods) == 0 {
		return
	}

	for _, p := range slices.Concat(claims.allowed, claims.deniedAs, claims.deniedAlone) {
		for _, period := range a.periodsNamedBy(p) {
			claims.deniedAs = append(claims.deniedAs, period.Name())
		}
	}
}

// forAllowLists turns a reader's principals in the directory into those in allow lists, where an address that has
// changed hands is its first holder's.
func (a *Addresses) forAllowLists(principals []string, claims *readerClaims) []string {
	if len(a.periods) == 0 {
		return principals
	}

	kept := slices.DeleteFunc(slices.Clone(principals), func(p string) bool {
		return !principal.IsQualified(p) && len(a.periodsNamedBy(p)) > 0
	})
	return union(kept, claims.periods)
}
