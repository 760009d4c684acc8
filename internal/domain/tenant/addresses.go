package tenant

import (
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// Addresses is the part of a tenant that knows who has held an address, and so who has what was granted to it.
//
// Invariants:
//
//   - A period ends when a member gives up an address, and again when the next one gets it. What is granted in between
//     may be meant for either, and goes to neither, unless they turn out to be one person.
//   - No period is forgotten, because a rule may name it.
//   - In an allow list, a plain address means its first period. In a group, it means the present one.
type Addresses struct {
	owner *Tenant

	periods map[string][]Period // by address; oldest first, and replaced on change
	owned   map[string][]Period // by [Period.Owner]; replaced on change
	count   int

	handovers kb.Handovers // nil until it is needed; replaced on change, because knowledge bases share it
}

// Addresses returns the history of the tenant's addresses.
func (t *Tenant) Addresses() *Addresses { return &t.addresses }

// Period is a time, now over, in which an address had one holder.
type Period struct {
	Address string    `json:"address"`
	Since   time.Time `json:"since,omitzero"` // zero for the first
	Until   time.Time `json:"until"`
	Holder  string    `json:"holder,omitempty"` // the id of the member, if there was one

	Owner string    `json:"owner,omitempty"` // the id of the member who has its grants
	Moved time.Time `json:"moved,omitzero"`  // when Owner or Accounts last changed

	// Accounts has the digests of a removed owner's accounts, with which they get the grants back.
	Accounts []string `json:"accounts,omitempty"`

	// Released means that its holder was removed while active, and may go on as the user of an application.
	Released bool `json:"released,omitempty"`

	// These tell people apart, see [People]. They need [kb.FeatureFormerSubjects].
	Subjects   []string `json:"subjects,omitempty"`    // of its holder, if their removal has ended it
	ReturnedAs string   `json:"returned_as,omitempty"` // the id of a later member who is the same person
}

// Name returns the principal that names the period wherever it is stated.
func (p Period) Name() string { return principal.Until(kb.UserPrefix+p.Address, p.Until) }

// StoredName returns the principal that rules got during the period.
func (p Period) StoredName() string { return principal.Since(kb.UserPrefix+p.Address, p.Since) }

// IsVacancy reports whether the period lies between two holders.
func (p Period) IsVacancy() bool { return p.Holder == "" && !p.Since.IsZero() }

func (p Period) is(other Period) bool {
	return p.Address == other.Address && p.Until.Equal(other.Until)
}

func (p Period) movedTo(member string, now time.Time) Period {
	p.Owner, p.Moved, p.Accounts = member, now, nil
	return p
}

// passedOnTo is [Period.movedTo] for a member who is the same person as the period's owner.
func (p Period) passedOnTo(member string, now time.Time) Period {
	if p.Holder == p.Owner { // otherwise an admin has given them somebody else's grants
		p.ReturnedAs = member
	}
	return p.movedTo(member, now)
}

// PeriodSet ends a period of an address, or gives its grants to another member.
type PeriodSet struct {
	Period Period `json:"period"`
}

// Type implements Event.
func (*PeriodSet) Type() string { return "tenant.address_period_set" }

// MemberEmail implements MemberRevocation.
func (e *PeriodSet) MemberEmail() string { return e.Period.Address }

// PeriodsOf returns the periods of an address, oldest first. The caller must not change the result.
func (a *Addresses) PeriodsOf(address string) []Period { return a.periods[address] }

// Count returns the number of periods, which only rises.
func (a *Addresses) Count() int { return a.count }

// All returns all periods, ordered by address and time.
func (a *Addresses) All() (all []Period) {
	for _, address := range slices.Sorted(maps.Keys(a.periods)) {
		all = append(all, a.periods[address]...)
	}
	return all
}

// Handovers returns what a knowledge base needs to qualify its rules. The caller must not change the result.
func (a *Addresses) Handovers() kb.Handovers {
	if len(a.periods) == 0 || a.handovers != nil {
		return a.handovers
	}

	a.handovers = make(kb.Handovers, len(a.periods))
	for address := range a.periods {
		a.handovers[kb.UserPrefix+address] = a.last(address).Until.UnixMilli()
	}
	return a.handovers
}

// last returns the latest period of an address, or the zero value.
func (a *Addresses) last(address string) Period {
	if all := a.periods[address]; len(all) > 0 {
		return all[len(all)-1]
	}
	return Period{}
}

// lastHeld returns the latest period in which a member had an address, or the zero value.
func (a *Addresses) lastHeld(address string) Period {
	for _, p := range slices.Backward(a.periods[address]) {
		if p.Holder != "" {
			return p
		}
	}
	return Period{}
}

// countHolders returns how often members other than one have given up an address.
func (a *Addresses) countHolders(address, except string) (n int) {
	for _, p := range a.periods[address] {
		if p.Holder != "" && p.Holder != except {
			n++
		}
	}
	return n
}

func (a *Addresses) find(p Period) (at int, found bool) {
	return slices.BinarySearchFunc(a.periods[p.Address], p, func(x, y Period) int { return x.Until.Compare(y.Until) })
}

// MoveGrants decides to give a member what was granted in one period, which from names, or in all periods of an
// address.
func (a *Addresses) MoveGrants(by Admin, from string, to Member, now time.Time) (events []kb.Event, err error) {
	if err := by.check(); err != nil {
		return nil, err
	}

	name := principal.Normalize(kb.UserPrefix + strings.TrimPrefix(from, kb.UserPrefix))
	chosen := slices.DeleteFunc(slices.Clone(a.periodsNamedBy(name)), func(p Period) bool {
		return principal.IsQualified(name) && name != p.Name() && name != p.StoredName()
	})
	if len(chosen) == 0 {
		return nil, apierror.InvalidField("grants_from",
			`must be an address that a member has given up, or an earlier holder that "granary member show" lists`)
	}

	for _, p := range chosen {
		if p.Owner != to.ID {
			events = append(events, &PeriodSet{Period: p.movedTo(to.ID, now)})
		}
	}
	return events, nil
}

// periodsNamedBy returns all periods of the address in a principal.
func (a *Addresses) periodsNamedBy(p string) []Period {
	address, isUser := strings.CutPrefix(principal.Unqualified(p), kb.UserPrefix)
	if !isUser || len(a.periods) == 0 {
		return nil
	}
	return a.periods[principal.Fold(address)]
}

func (a *Addresses) apply(p Period) {
	if at, found := a.find(p); !found && at == len(a.periods[p.Address]) {
		a.qualifyMemberships(p)
	}
	a.store(p)
}

func (a *Addresses) store(p Period) {
	if a.periods == nil {
		a.periods, a.owned = make(map[string][]Period), make(map[string][]Period)
	}

	all := slices.Clone(a.periods[p.Address])
	at, found := a.find(p)
	if found {
		old := all[at]
		a.owned[old.Owner] = slices.DeleteFunc(slices.Clone(a.owned[old.Owner]), old.is)
		all = slices.Delete(all, at, at+1)
	} else {
		a.count++
	}

	a.periods[p.Address] = slices.Insert(all, at, p)
	if p.Owner != "" {
		a.owned[p.Owner] = append(slices.Clip(a.owned[p.Owner]), p)
	}

	if !found && a.handovers != nil {
		a.handovers = maps.Clone(a.handovers)
		a.handovers[kb.UserPrefix+p.Address] = a.last(p.Address).Until.UnixMilli()
	}
}

// repeat is [Members.RepeatMemberRevocation] for a period.
func (a *Addresses) repeat(p Period) []kb.Event {
	if at, found := a.find(p); found && !a.periods[p.Address][at].Moved.Before(p.Moved) {
		return nil
	}
	return []kb.Event{&PeriodSet{Period: p}}
}
