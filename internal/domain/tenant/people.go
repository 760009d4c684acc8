package tenant

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/principal"
)

// People tells the present and former members of a tenant apart. It is derived from the members and the periods of
// their addresses, and has no state of its own.
//
// Invariants:
//
//   - At any time, an id is claimed by at most one person.
//   - An address stays with a removed member until the next one gets it, because they may go on as the user of an
//     application. One that a member has left for another is nobody's in between, see [vacantSubject].
type People struct {
	memberships []*membership // by their beginning
	byID        map[string]*membership
	byAddress   map[string][]tenure      // oldest first
	bySubject   map[string][]*membership // oldest first; several only from releases up to 0.8.0
}

// membership is the time from a member's addition to their removal.
type membership struct {
	id         string
	addresses  []string // the last one is the latest
	subjects   []string
	since      time.Time // zero if they were the first to have their address
	removed    time.Time
	isPresent  bool
	returnedAs string
}

// tenure is the time in which a member had an address.
type tenure struct {
	holder       *membership
	since, until time.Time // until is zero for the present holder
}

func (t tenure) endedByRename() bool { return !t.until.IsZero() && !t.until.Equal(t.holder.removed) }

// People returns the tenant's people as they are now. It takes time in proportion to their number.
func (t *Tenant) People() *People {
	ps := &People{
		byID:      make(map[string]*membership),
		byAddress: make(map[string][]tenure),
		bySubject: make(map[string][]*membership),
	}

	periods := t.addresses.All()
	slices.SortStableFunc(periods, func(a, b Period) int { return a.Until.Compare(b.Until) })
	for _, p := range periods {
		if p.Holder != "" {
			ps.addPeriod(p)
		}
	}
	for _, m := range t.members.list {
		ps.addMember(m, t.addresses.last(m.Email).Until)
	}

	slices.SortStableFunc(ps.memberships, func(a, b *membership) int { return a.since.Compare(b.since) })
	for _, m := range ps.memberships {
		if len(m.subjects) == 0 {
			m.subjects = []string{ps.unrecordedSubject(m)}
		}
		for _, subject := range m.subjects {
			ps.bySubject[principal.Fold(subject)] = append(ps.bySubject[principal.Fold(subject)], m)
		}
	}
	return ps
}

func (ps *People) addTenure(id, address string, since, until time.Time) *membership {
	m := ps.byID[id]
	if m == nil {
		m = &membership{id: id, since: since}
		ps.byID[id] = m
		ps.memberships = append(ps.memberships, m)
	}

	m.addresses = append(m.addresses, address)
	ps.byAddress[address] = append(ps.byAddress[address], tenure{holder: m, since: since, until: until})
	return m
}

func (ps *People) addPeriod(p Period) {
	m := ps.addTenure(p.Holder, p.Address, p.Since, p.Until)
	m.removed = p.Until // unless a later period or a member follows
	m.subjects = p.Subjects
	m.returnedAs = cmp.Or(p.ReturnedAs, m.returnedAs)
}

func (ps *People) addMember(member Member, since time.Time) {
	// Release 0.7.0 recorded no periods. Such an address was given up before any that has one.
	for _, address := range member.FormerEmails {
		if m := ps.byID[member.ID]; m == nil || !slices.Contains(m.addresses, address) {
			later := ps.byAddress[address]
			ps.byAddress[address] = nil
			ps.addTenure(member.ID, address, time.Time{}, member.EmailSet)
			ps.byAddress[address] = append(ps.byAddress[address], later...)
		}
	}

	if since.IsZero() && len(ps.byAddress[member.Email]) > 0 {
		since = cmp.Or(member.EmailSet, member.Created)
	}
	m := ps.addTenure(member.ID, member.Email, since, time.Time{})
	m.isPresent, m.removed, m.returnedAs = true, time.Time{}, ""
	m.subjects = append([]string{member.Subject()}, member.TokenSubjects...)
}

// unrecordedSubject returns the subject of a member whom release 0.8.0 has removed. It gave each member their first
// address, or else the lowest number that no member of that time had.
func (ps *People) unrecordedSubject(m *membership) string {
	wasThere := func(other *membership) bool { return other.isPresent || other.removed.After(m.since) }

	subject := m.addresses[0]
	for n := 2; slices.ContainsFunc(ps.bySubject[subject], wasThere); n++ {
		subject = numberedSubject(m.addresses[0], n)
	}
	return subject
}

// Find returns the people whom an address, a subject or a [Person.Name] may mean, oldest first. It returns none for an
// id that no member has had.
func (ps *People) Find(user string) []Person {
	if id, isName := strings.CutPrefix(user, PersonPrefix); isName && ps.byID[id] != nil {
		return ps.describeAll([]*membership{ps.byID[id]})
	}

	user = principal.Fold(user)
	if address, isVacant := strings.CutSuffix(user, vacantSubject("")); isVacant && len(ps.byAddress[address]) > 0 {
		return []Person{ps.describeVacancies(address)}
	}

	// The subject of a token names only what was stored under it, and never the member who was linked to it later.
	tenures := ps.byAddress[user]
	if len(tenures) == 0 {
		return ps.describeAll(slices.DeleteFunc(slices.Clone(ps.bySubject[user]), func(m *membership) bool {
			return !principal.SameUser(m.subjects[0], user)
		}))
	}

	holders := make([]*membership, len(tenures))
	for i, t := range tenures {
		holders[i] = t.holder
	}
	found := ps.describeAll(holders)

	// An application may have given the address to somebody else, whose erasure must not remove the member.
	if last := tenures[len(tenures)-1]; last.endedByRename() && ps.latest(last.holder).isPresent {
		found = append(found, ps.describeVacancies(user))
	}
	return found
}

// latest follows a person who has returned to their latest membership.
func (ps *People) latest(m *membership) *membership {
	for range ps.memberships { // a restore could close a circle
		next := ps.byID[m.returnedAs]
		if next == nil {
			break
		}
		m = next
	}
	return m
}

// describeAll returns each person once.
func (ps *People) describeAll(memberships []*membership) (found []Person) {
	seen := make(map[*membership]bool)
	for _, m := range memberships {
		if m = ps.latest(m); !seen[m] {
			seen[m] = true
			found = append(found, ps.describe(m))
		}
	}
	return found
}

// describe returns the person whose latest membership is m.
func (ps *People) describe(m *membership) Person {
	p := Person{Name: PersonPrefix + m.id, Address: m.addresses[len(m.addresses)-1], Removed: m.removed}
	isTheirs := func(other *membership) bool { return ps.latest(other) == m }

	subjects, addresses := slices.Clone(m.subjects), make(map[string]bool)
	for _, own := range ps.memberships {
		if isTheirs(own) {
			subjects = append(subjects, without(own.subjects, subjects)...)
			for _, address := range own.addresses {
				addresses[address] = true
			}
		}
	}

	for _, subject := range subjects {
		var users []tenure
		for _, user := range ps.bySubject[principal.Fold(subject)] {
			users = append(users, tenure{holder: user, since: user.since})
		}

		p.Claims = append(p.Claims, claimsOf(Claim{ID: subject}, users, isTheirs)...)
		if !addresses[subject] {
			p.Claims = append(p.Claims, claimsOf(Claim{ID: subject, ViaApplication: true}, users, isTheirs)...)
		}
	}

	for _, address := range slices.Sorted(maps.Keys(addresses)) {
		tenures := ps.byAddress[address]
		p.Claims = append(p.Claims, claimsOf(Claim{ID: address, ViaApplication: true}, tenures, isTheirs)...)

		// An address that is nobody's subject has what its holder stored before they were a member.
		if len(ps.bySubject[address]) == 0 {
			p.Claims = append(p.Claims, claimsOf(Claim{ID: address}, tenures, isTheirs)...)
		}
	}

	// Their name stands in for ids that others have had too, in receipts and archives.
	if p.SharesIDs() {
		p.Claims = append(p.Claims, Claim{ID: p.Name})
	}
	return p
}

// claimsOf returns a person's claims to an id, given all its tenures. Each lasts until the next one begins.
func claimsOf(id Claim, tenures []tenure, isTheirs func(*membership) bool) (claims []Claim) {
	for i, t := range tenures {
		if !isTheirs(t.holder) {
			continue
		}

		c := id
		if i > 0 {
			c.Since = t.since
		}

		hasNext := i+1 < len(tenures)
		takesItBack := hasNext && isTheirs(tenures[i+1].holder)
		switch {
		case id.ViaApplication && t.endedByRename() && !takesItBack:
			c.Until = t.until
		case hasNext:
			c.Until = tenures[i+1].since
		}

		if n := len(claims); n > 0 && claims[n-1].Until.Equal(c.Since) { // they had it again
			claims[n-1].Until = c.Until
		} else {
			claims = append(claims, c)
		}
	}
	return claims
}

// describeVacancies returns whoever has used an address after a member had left it for another.
func (ps *People) describeVacancies(address string) Person {
	p := PersonOf(vacantSubject(address))

	tenures := ps.byAddress[address]
	for i, t := range tenures {
		vacancy := Claim{ID: address, ViaApplication: true, Since: t.until}
		if i+1 < len(tenures) {
			if ps.latest(tenures[i+1].holder) == ps.latest(t.holder) {
				continue
			}
			vacancy.Until = tenures[i+1].since
		}
		if t.endedByRename() {
			p.Claims = append(p.Claims, vacancy)
		}
	}
	return p
}
