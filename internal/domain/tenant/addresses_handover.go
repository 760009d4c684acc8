package tenant

import (
	"slices"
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
			h.end(e.Email, e.ID)
			if e.mergedInto != "" {
				h.merge(e.ID, e.mergedInto)
			}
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
	isReused := last.Holder != member
	if last.Address == "" { // release 0.7.0 recorded no periods
		isReused = slices.ContainsFunc(h.addresses.owner.members.list, func(m Member) bool {
			return m.ID != member && slices.Contains(m.FormerEmails, address)
		})
	}
	if isReused {
		h.end(address, "")
	}
}

// merge gives one member the grants of another, who has turned out to be the same person.
func (h *handovers) merge(from, to string) {
	h.decided = append(h.decided, h.addresses.owned[from]...)
	for i, p := range h.decided {
		if p.Owner == from {
			h.decided[i].Owner, h.decided[i].Moved = to, h.now
		}
	}
}
