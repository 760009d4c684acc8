package tenant

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// PersonPrefix starts the name of a present or former member. Their id follows, which no other member ever has.
const PersonPrefix = "member:"

// Person is somebody whose data can be exported or erased. See [People] for how an id or an address leads to one.
type Person struct {
	// Name means this person and no other, for good.
	Name string
	// Address is the present or the last one of a member. It is empty for somebody who has never been a member.
	Address string
	// Removed is when their membership ended. It is zero for a present member.
	Removed time.Time

	Claims []Claim // the first is for their subject
}

// Claim says that what was stored under an id at some time is a person's.
type Claim struct {
	ID string
	// ViaApplication means the user of a scoped token. An application names its users itself, often by their address,
	// so such an id passes on with the address.
	ViaApplication bool

	Since time.Time // zero: from the beginning
	Until time.Time // zero: nobody has had the id after them
}

// IsExclusive reports whether nobody else has had the id.
func (c Claim) IsExclusive() bool { return c.Since.IsZero() && c.Until.IsZero() }

func (c Claim) covers(author string, at time.Time) bool {
	id := c.ID
	if c.ViaApplication {
		id = kb.UserPrefix + id
	}

	isInTime := !at.Before(c.Since) && (c.Until.IsZero() || at.Before(c.Until))
	return isInTime && principal.Normalize(principal.Fold(author)) == principal.Normalize(principal.Fold(id))
}

// PersonOf returns the person who has always had some ids, such as an application's user.
func PersonOf(ids ...string) Person {
	p := Person{Name: ids[0]}
	for _, id := range ids {
		p.Claims = append(p.Claims, Claim{ID: id}, Claim{ID: id, ViaApplication: true})
	}
	return p
}

// IsMember reports whether the person is a member now.
func (p Person) IsMember() bool { return p.Address != "" && p.Removed.IsZero() }

// Wrote reports whether something that was recorded with an author and a time is the person's.
func (p Person) Wrote(author string, at time.Time) bool {
	return slices.ContainsFunc(p.Claims, func(c Claim) bool { return c.covers(author, at) })
}

// IDs returns every id under which something may be the person's. [Person.Wrote] tells what is.
func (p Person) IDs() []string { return p.idsWhere(func(Claim) bool { return true }) }

// Subjects returns the subjects of which the person is the last holder. The conversations under them count as
// theirs. Of an earlier holder, release 0.8.0 has left only stored answers, which expire within 72 hours.
func (p Person) Subjects() []string {
	return p.idsWhere(func(c Claim) bool { return !c.ViaApplication && c.Until.IsZero() })
}

func (p Person) idsWhere(matches func(Claim) bool) (ids []string) {
	for _, c := range p.Claims {
		if matches(c) && !slices.Contains(ids, c.ID) {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

// SharesSubject reports whether another member has had the person's subject, which releases up to 0.8.0 allowed.
func (p Person) SharesSubject() bool { return !p.Claims[0].IsExclusive() }

// SharesIDs reports whether somebody else has had one of the person's ids.
func (p Person) SharesIDs() bool {
	return slices.ContainsFunc(p.Claims, func(c Claim) bool { return !c.IsExclusive() })
}
