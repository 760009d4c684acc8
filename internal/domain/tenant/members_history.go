package tenant

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// maxAccountEvents bounds a member's history. Only further resets can push one out, and the member sees those.
const maxAccountEvents = 20

// AccountEventKind says what happened in an [AccountEvent].
type AccountEventKind string

// The kinds of account events.
const (
	PasswordReset     AccountEventKind = "password_reset"
	SecondFactorReset AccountEventKind = "second_factor_reset"
	LinkUsed          AccountEventKind = "link_used"
)

// AccountEvent is something that could have given another person a member's access. No command removes one, because
// whoever got that access could use the command too.
type AccountEvent struct {
	Kind    AccountEventKind `json:"kind"`
	Time    time.Time        `json:"time"`
	Admin   string           `json:"admin,omitempty"`   // who made a reset
	Address string           `json:"address,omitempty"` // from which a link was used
}

// AccountEventRecorded adds to a member's history.
type AccountEventRecorded struct {
	Email string       `json:"email"`
	ID    string       `json:"id"` // of the member
	Event AccountEvent `json:"event"`
}

// Type implements Event.
func (*AccountEventRecorded) Type() string { return "tenant.member_account_event_recorded" }

// MemberEmail implements MemberRevocation. The event revokes nothing, but a restore must not hide it from the member.
func (e *AccountEventRecorded) MemberEmail() string { return e.Email }

// Record decides to add to the member's history.
func (m Member) Record(e AccountEvent) kb.Event {
	return &AccountEventRecorded{Email: m.Email, ID: m.ID, Event: e}
}

// historyWith returns the member's history with one more event, which may be an old one that was lost.
func (m Member) historyWith(e AccountEvent) []AccountEvent {
	history := append(slices.Clone(m.History), e)
	slices.SortStableFunc(history, func(a, b AccountEvent) int { return a.Time.Compare(b.Time) })
	return history[max(0, len(history)-maxAccountEvents):]
}

// lacks reports whether an event is missing from the member's history, and recent enough to belong there.
func (m Member) lacks(e AccountEvent) bool {
	if len(m.History) == maxAccountEvents && e.Time.Before(m.History[0].Time) {
		return false
	}
	return !slices.ContainsFunc(m.History, func(had AccountEvent) bool {
		return had.Kind == e.Kind && had.Time.Equal(e.Time)
	})
}
