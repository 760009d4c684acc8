package tenant

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// WithHandovers extends a decision by what must be remembered when a name can pass to somebody else: the periods of
// addresses that it ends, and the issuer that it replaces. Every command passes here, whether an admin, SCIM or a
// sign-in has caused it.
func (t *Tenant) WithHandovers(events []kb.Event, now time.Time) []kb.Event {
	h := handovers{addresses: &t.addresses, now: now}

	for _, event := range events {
		switch e := event.(type) {
		case *MemberAdded:
			h.take(e.Member.Email, e.Member.ID)
		case *MemberRemoved:
			h.remove(e, hasEvent[*LeaverRecorded](events))
		case *IdentityRecorded:
			h.giveBack(e)
		case *MemberAddressChanged:
			m, _ := t.members.FindID(e.ID)
			h.end(m.Email, e.ID)
			h.take(e.Email, e.ID)
		case *IdentityProviderSet:
			events = append(events, t.sso.retireIssuer(e.Provider.Issuer)...)
		case *IdentityProviderRemoved:
			events = append(events, t.sso.retireIssuer("")...)
		}
	}

	for _, p := range h.decided {
		events = append(events, &PeriodSet{Period: p})
	}
	return events
}

// DropFormerSubjects removes from decided events what needs [kb.FeatureFormerSubjects].
func DropFormerSubjects(events []kb.Event) {
	for _, event := range events {
		if e, ok := event.(*PeriodSet); ok {
			e.Period.Subjects, e.Period.ReturnedAs = nil, ""
		}
	}
}

// ChangesPeriods reports whether knowledge bases need new [Addresses.Handovers] after some events.
func ChangesPeriods(events []kb.Event) bool { return hasEvent[*PeriodSet](events) }

// handovers collects the periods of one decision.
type handovers struct {
	addresses *Addresses
	now       time.Time
	decided   []Period
}

// end ends the present period of an address. Its grants stay with its holder, which is "" if that was no member.
func (h *handovers) end(address, holder string) {
	if isPlaceholder(address, holder) {
		return
	}

	// The time names the period, so it must be a new one even if this node's clock is behind.
	since, until := h.addresses.last(address).Until, h.now.UTC().Truncate(time.Millisecond)
	if !until.After(since) {
		until = since.Add(time.Millisecond)
	}
	h.decided = append(h.decided, Period{Address: address, Since: since, Until: until, Holder: holder, Owner: holder})
}

// take ends the vacancy of an address that another member has had.
func (h *handovers) take(address, member string) {
	if slices.ContainsFunc(h.decided, func(p Period) bool { return p.Address == address }) {
		return // it passes on directly
	}

	last := h.addresses.last(address)
	isReused := last.Holder != member && last.Holder != "" // else a withdrawn invitation has ended the vacancy
	if last.Address == "" {                                // release 0.7.0 recorded no periods
		isReused = slices.ContainsFunc(h.addresses.owner.members.list, func(m Member) bool {
			return m.ID != member && slices.Contains(m.FormerEmails, address)
		})
	}
	if isReused {
		h.end(address, "")
	}
}

// remove ends the period of a member who is removed, and notes how to recognize them if they return.
func (h *handovers) remove(e *MemberRemoved, isKeptOut bool) {
	t := h.addresses.owner
	m, _ := t.members.FindID(e.ID)

	// To withdraw an invitation leaves the address as it was before. Nobody has come, so nobody leaves.
	if m.isUnused() && !m.Deactivated && !t.scim.IsProvisioned(m) && m.FormerSCIMUser == "" {
		return
	}
	h.end(e.Email, e.ID)
	for at, p := range h.decided {
		if p.Holder == e.ID {
			h.decided[at].Released = !isKeptOut
			h.decided[at].Subjects = append([]string{m.Subject()}, m.TokenSubjects...)
		}
	}

	var accounts []string
	for _, i := range m.Identities {
		if i.isLinked() && !strings.Contains(i.Account, "@") { // an address passes on, and proves nothing
			accounts = append(accounts, i.digest())
		}
	}

	for _, p := range slices.Concat(h.addresses.owned[e.ID], h.decided) {
		switch {
		case p.Owner != e.ID:
		case e.mergedInto != "":
			h.set(p.passedOnTo(e.mergedInto, h.now))
		case len(accounts) > 0:
			p.Accounts, p.Moved = accounts, h.now
			h.set(p)
		}
	}
}

// giveBack returns the grants of a removed member when their account is linked again.
func (h *handovers) giveBack(e *IdentityRecorded) {
	if h.addresses.owner.members.index[e.Identity.key()] != "" {
		return
	}

	digest := e.Identity.digest()
	isTheirs := func(p Period) bool { return slices.Contains(p.Accounts, digest) }

	// If nobody else has had their address, what was granted while they were away is theirs too.
	history := slices.Concat(h.addresses.periods[e.Email], h.decided)
	history = slices.DeleteFunc(history, func(p Period) bool { return p.Address != e.Email })
	if n := len(history); n > 1 && isTheirs(history[n-2]) && history[n-1].IsVacancy() && history[n-1].Owner == "" {
		h.set(history[n-1].movedTo(e.ID, h.now))
	}

	for _, periods := range h.addresses.periods {
		for _, p := range periods {
			if isTheirs(p) {
				h.set(p.passedOnTo(e.ID, h.now))
			}
		}
	}
}

// set decides a period, in the place of what this decision has said about it so far.
func (h *handovers) set(p Period) {
	if at := slices.IndexFunc(h.decided, p.is); at >= 0 {
		h.decided[at] = p
	} else {
		h.decided = append(h.decided, p)
	}
}

// digest recognizes an account without naming it.
func (i Identity) digest() string {
	sum := sha256.Sum256([]byte(i.key()))
	return hex.EncodeToString(sum[:16])
}
