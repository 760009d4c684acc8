package tenant

import (
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// SignInFailedError is the one error for an unknown tenant, an unknown address and a wrong password.
func SignInFailedError() error {
	return apierror.Errorf(apierror.CodeUnauthenticated, apierror.ReasonSignInFailed,
		"The organization, email address or password is wrong.")
}

// InvitationInvalidError is the one error for a link that is forged, used, replaced or expired.
func InvitationInvalidError() error {
	return apierror.Errorf(apierror.CodeUnauthenticated, apierror.ReasonInvitationInvalid,
		"This link has expired, has already been used, or was issued by a former admin. Ask an admin for a new one.")
}

// HasValidInvitation reports whether a member has a link that works.
func (ms *Members) HasValidInvitation(m Member, now time.Time) bool {
	link := m.Invitation
	return link != nil && now.Before(link.Expires) && (link.Sponsor == "" || ms.isAdmin(link.Sponsor, now))
}

// CountInvitationsBy returns how many working links would end if a subject lost the admin role.
func (ms *Members) CountInvitationsBy(sponsor string, now time.Time) (n int) {
	for _, m := range ms.list {
		if m.Subject() != sponsor && m.Invitation != nil && m.Invitation.Sponsor == sponsor &&
			now.Before(m.Invitation.Expires) {
			n++
		}
	}

	if n == 0 || !ms.isAdmin(sponsor, now) {
		return 0
	}
	return n
}

// Invitee returns the member whose valid link has a digest.
func (ms *Members) Invitee(digest string, now time.Time) (Member, error) {
	m, _ := ms.Find(ms.index[digest])
	if !ms.HasValidInvitation(m, now) || m.Invitation.Digest != digest {
		return Member{}, InvitationInvalidError()
	}
	return m, nil
}

// SignIn is a request for a session. The gateway has hashed the passwords, because that is too slow for a mailbox.
type SignIn struct {
	Email string
	// The proof is the hash that the password matched, or the digest of a link.
	PasswordHash string
	Invitation   string

	Code *CodeProof // nil if the request has no code

	NewPasswordHash string              // optional with a password
	Change          *SecondFactorChange // optional
	Session         Session             // its LastUsed is the present time
}

// StartSession decides a new session, with the changes that the request asks for. Nothing else accepts a password, so no
// route gets around a second factor. It checks the proof again, since the password or link may have been replaced while the
// gateway was hashing.
//
// A wrong code returns events together with the error. They count the guess, and must be committed before the reply.
func (ms *Members) StartSession(r SignIn) ([]kb.Event, error) {
	m, err := ms.checkProof(r)
	if err != nil {
		return nil, err
	}
	if err := ms.owner.State().Admits(); err != nil {
		return nil, err
	}

	switch {
	case m.Deactivated:
		return nil, deactivatedError()
	case !ms.owner.sso.AllowsPassword(m):
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSORequired,
			"Your organization requires single sign-on, so you cannot use a password.")
	}

	now := r.Session.LastUsed
	next, err := ms.secondFactorAfter(m, r)
	if err != nil {
		return nil, err
	}
	events, err := m.useCode(r.Code, now)
	if err != nil {
		return events, err
	}

	if r.NewPasswordHash != "" {
		events = append(events, &CredentialsSet{Email: m.Email, ID: m.ID, Time: now, PasswordHash: r.NewPasswordHash})
	}
	if r.Change != nil {
		events = append(events, &SecondFactorSet{Email: m.Email, ID: m.ID, Time: now, SecondFactor: next})
	}
	return append(events, &SessionStarted{Email: m.Email, Session: r.Session}), nil
}

func (ms *Members) checkProof(r SignIn) (Member, error) {
	if r.Invitation != "" {
		if r.NewPasswordHash == "" { // only a new password uses the link up
			return Member{}, InvitationInvalidError()
		}
		return ms.Invitee(r.Invitation, r.Session.LastUsed)
	}

	m, _ := ms.Find(r.Email)
	if m.PasswordHash == "" || m.PasswordHash != r.PasswordHash {
		return Member{}, SignInFailedError()
	}
	return m, nil
}

// RenewSession decides to record the use of a session. It returns no events if that is not due, or too late.
func (ms *Members) RenewSession(digest string, now time.Time) []kb.Event {
	_, s, found := ms.FindSession(digest)
	if !found || !s.IsValid(now) || !s.NeedsRenewal(now) {
		return nil
	}
	return []kb.Event{&SessionRenewed{Digest: digest, Time: now}}
}

// EndSession decides to end a session. It returns no events for an unknown one.
func (ms *Members) EndSession(digest string) []kb.Event {
	m, _, found := ms.FindSession(digest)
	if !found {
		return nil
	}
	return []kb.Event{&SessionEnded{Email: m.Email, Digest: digest}}
}

// EndSessions decides to end those of the member's sessions that match.
func (m Member) EndSessions(matches func(Session) bool) (events []kb.Event) {
	for _, s := range m.Sessions {
		if matches(s) {
			events = append(events, &SessionEnded{Email: m.Email, Digest: s.Digest})
		}
	}
	return events
}
