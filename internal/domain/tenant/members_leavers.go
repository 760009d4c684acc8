package tenant

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// Leaver is what remains of a member who was removed while deactivated: enough to refuse their next sign-in, which would
// otherwise add them as a new member. They can return once an admin or SCIM has added a member for them.
type Leaver struct {
	ID    string `json:"id"` // of the member
	Email string `json:"email"`
	Login string `json:"login,omitempty"` // their userName, if that is an address

	Accounts []LeaverAccount `json:"accounts,omitempty"`
	SCIMUser string          `json:"scim_user,omitempty"` // see [Member.FormerSCIMUser]
}

// LeaverAccount is the part of an [Identity] that identifies an account.
type LeaverAccount struct {
	Issuer  string `json:"issuer"`
	Own     bool   `json:"own,omitempty"`
	Account string `json:"account"`
}

// LeaverRecorded keeps a removed member out.
type LeaverRecorded struct {
	Leaver Leaver `json:"leaver"`
}

// Type implements Event.
func (*LeaverRecorded) Type() string { return "tenant.leaver_recorded" }

// MemberEmail implements MemberRevocation.
func (e *LeaverRecorded) MemberEmail() string { return e.Leaver.Email }

func leaverID(l Leaver) string { return l.ID }

// KeepOut decides that a member's deactivation outlasts their removal. It returns no events for an active member.
func (ms *Members) KeepOut(m Member) []kb.Event {
	if !m.Deactivated {
		return nil
	}

	l := Leaver{ID: m.ID, Email: m.Email, SCIMUser: m.FormerSCIMUser}
	if user := ms.owner.scim.UserOf(m); user.ID != "" {
		l.Login, l.SCIMUser = NormalizeEmail(user.Name), user.key()
	}
	for _, i := range m.Identities {
		if i.isLinked() {
			l.Accounts = append(l.Accounts, LeaverAccount{Issuer: i.Issuer, Own: i.Own, Account: i.Account})
		}
	}
	return []kb.Event{&LeaverRecorded{Leaver: l}}
}

// isKeptOut reports whether an account that is linked to no member is a leaver's. joining is the member whom it would
// become, or the zero value.
func (ms *Members) isKeptOut(i Identity, joining Member) bool {
	user := ms.owner.scim.UserOf(joining)

	return slices.ContainsFunc(ms.leavers, func(l Leaver) bool {
		at := slices.IndexFunc(l.Accounts, func(a LeaverAccount) bool { return a.Own == i.Own && a.Issuer == i.Issuer })
		switch {
		case at < 0: // only the address can tell
			return joining.ID == "" && i.Email != "" && (i.Email == l.Email || i.Email == l.Login)
		case l.Accounts[at].Account != i.Account:
			return false
		}

		isAnothersUser := user.ExternalID != "" && l.SCIMUser == i.Account && user.ExternalID != i.Account
		return joining.ID == "" || isAnothersUser
	})
}

// repeatLeaver is [Members.RepeatMemberRevocation] for a leaver.
func (ms *Members) repeatLeaver(l Leaver) []kb.Event {
	if _, isKnown := searchByID(ms.leavers, l.ID, leaverID); isKnown {
		return nil
	}
	return []kb.Event{&LeaverRecorded{Leaver: l}}
}
