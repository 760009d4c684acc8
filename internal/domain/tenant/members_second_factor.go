package tenant

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// After freeWrongCodes in a row, each further one doubles the wait for the next attempt. Somebody who has the password
// thus gets 24 guesses a day.
const (
	freeWrongCodes = 5
	minCodeWait    = time.Minute
	maxCodeWait    = time.Hour
)

// SecondFactor is the stored form of a member's authenticator app. It has no secret: a gateway derives the app's key
// from the id.
type SecondFactor struct {
	ID            string   `json:"id"`
	LastStep      int64    `json:"last_step"`                // codes up to this time step are used up
	RecoveryCodes []string `json:"recovery_codes,omitempty"` // the digests of the unused ones

	// Wrong codes are stored, unlike wrong passwords, because a code is too short to survive a count that starts again.
	WrongCodes    int       `json:"wrong_codes,omitempty"` // since the last right one
	LastWrongCode time.Time `json:"last_wrong_code,omitzero"`
}

// CodeProof is what a gateway has found out about the code in a request.
type CodeProof struct {
	SecondFactor string // the id of the one that the code was compared with
	Step         int64  // in which the app shows the code; 0 if it matches none
	RecoveryCode string // instead of a step: a digest
}

// SecondFactorChange is a member's request to set a second factor, to replace only its recovery codes (no ID), or to
// remove it (the zero value).
type SecondFactorChange struct {
	ID            string
	Step          int64 // of the code that confirms the new one; 0 if that was wrong
	RecoveryCodes []string
}

// Events of second factors.
type (
	// SecondFactorSet replaces or removes a member's second factor, and ends all their sessions. Unless only the
	// recovery codes are new, it also disconnects the apps that they connected with their password.
	SecondFactorSet struct {
		Email        string        `json:"email"`
		ID           string        `json:"id"` // of the member
		Time         time.Time     `json:"time"`
		SecondFactor *SecondFactor `json:"second_factor,omitempty"`
	}
	// CodeUsed uses up a recovery code, or the codes of an app up to a time step.
	CodeUsed struct {
		Email        string `json:"email"`
		SecondFactor string `json:"second_factor"`
		Step         int64  `json:"step,omitempty"`
		RecoveryCode string `json:"recovery_code,omitempty"`
	}
	// CodeRejected counts a wrong code.
	CodeRejected struct {
		Email string    `json:"email"`
		Time  time.Time `json:"time"`
	}
	// SignInPolicySet replaces the rules for passwords. Requiring a second factor ends the sessions of members
	// without one, and the apps that those connected.
	SignInPolicySet struct {
		RequireSecondFactor bool      `json:"require_second_factor,omitempty"`
		Time                time.Time `json:"time"`
	}
)

// Type implements Event.
func (*SecondFactorSet) Type() string { return "tenant.member_second_factor_set" }

// Type implements Event.
func (*CodeUsed) Type() string { return "tenant.member_code_used" }

// Type implements Event.
func (*CodeRejected) Type() string { return "tenant.member_code_rejected" }

// Type implements Event.
func (*SignInPolicySet) Type() string { return "tenant.sign_in_policy_set" }

// MemberEmail implements MemberRevocation.
func (e *SecondFactorSet) MemberEmail() string { return e.Email }

// MemberEmail implements MemberRevocation.
func (e *CodeUsed) MemberEmail() string { return e.Email }

// RequiresSecondFactor reports whether a password alone starts no session.
func (ms *Members) RequiresSecondFactor() bool { return ms.requireSecondFactor }

// SetSignInPolicy decides whether members need a second factor. It returns no events if nothing changes.
func (ms *Members) SetSignInPolicy(requireSecondFactor bool, now time.Time) []kb.Event {
	if requireSecondFactor == ms.requireSecondFactor {
		return nil
	}
	return []kb.Event{&SignInPolicySet{RequireSecondFactor: requireSecondFactor, Time: now}}
}

// ResetSecondFactor decides to remove a second factor that a member has lost. It returns no events if they have none.
func (ms *Members) ResetSecondFactor(by Admin, m Member, now time.Time) ([]kb.Event, error) {
	if err := by.check(); err != nil || m.SecondFactor == nil {
		return nil, err
	}

	return []kb.Event{
		&SecondFactorSet{Email: m.Email, ID: m.ID, Time: now},
		m.Record(AccountEvent{Kind: SecondFactorReset, Time: now, Admin: by.Subject}),
	}, nil
}

// secondFactorAfter returns the second factor that a member has after a sign-in, if the tenant's policy allows that.
func (ms *Members) secondFactorAfter(m Member, r SignIn) (*SecondFactor, error) {
	next := m.SecondFactor
	switch change := r.Change; {
	case change == nil:
	case change.ID != "" && change.Step == 0:
		return nil, apierror.Errorf(apierror.CodeUnauthenticated, apierror.ReasonCodeInvalid,
			"This is not the code that the app shows for the new key. Check the code, and the clock of the device.")
	case change.ID != "":
		next = &SecondFactor{ID: change.ID, LastStep: change.Step, RecoveryCodes: change.RecoveryCodes}
	case len(change.RecoveryCodes) == 0:
		next = nil
	case next == nil:
		return nil, apierror.InvalidField("new_recovery_codes", "requires a second factor")
	default:
		next = &SecondFactor{ID: next.ID, RecoveryCodes: change.RecoveryCodes}
	}

	if next == nil && ms.requireSecondFactor {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSecondFactorRequired,
			"Your organization requires a second factor.")
	}

	// The same key keeps its used codes, including that of this request.
	if old := m.SecondFactor; next != nil && next != old && old != nil && next.ID == old.ID && r.Code != nil {
		next.LastStep = max(next.LastStep, old.LastStep, r.Code.Step)
	}
	return next, nil
}

// useCode decides what a code does to a member's second factor. For a wrong code it returns both an event and an error.
func (m Member) useCode(code *CodeProof, now time.Time) ([]kb.Event, error) {
	f := m.SecondFactor
	switch {
	case f == nil:
		return nil, nil
	case code == nil:
		return nil, apierror.Errorf(apierror.CodeUnauthenticated, apierror.ReasonCodeRequired,
			"Enter the code from your authenticator app, or a recovery code.")
	}

	// A recovery code is too long to guess, so it works also while a thief of the password keeps the app's codes throttled.
	if slices.Contains(f.RecoveryCodes, code.RecoveryCode) {
		return []kb.Event{&CodeUsed{Email: m.Email, SecondFactor: f.ID, RecoveryCode: code.RecoveryCode}}, nil
	}
	if wait := f.nextAttempt().Sub(now); wait > 0 {
		return nil, throttledError(wait)
	}
	if code.SecondFactor == f.ID && code.Step > f.LastStep {
		return []kb.Event{&CodeUsed{Email: m.Email, SecondFactor: f.ID, Step: code.Step}}, nil
	}

	return []kb.Event{&CodeRejected{Email: m.Email, Time: now}},
		apierror.Errorf(
			apierror.CodeUnauthenticated,
			apierror.ReasonCodeInvalid,
			"The code is wrong, or has already been used. Enter the next one that your app shows, or another recovery code.",
		)
}

// nextAttempt returns the time from which a code is checked again.
func (f *SecondFactor) nextAttempt() time.Time {
	if f.WrongCodes < freeWrongCodes {
		return time.Time{}
	}

	wait := minCodeWait
	for n := freeWrongCodes; n < f.WrongCodes && wait < maxCodeWait; n++ {
		wait *= 2
	}
	return f.LastWrongCode.Add(min(wait, maxCodeWait))
}

// accepts reports whether a code that was used up elsewhere would still work here.
func (f *SecondFactor) accepts(e *CodeUsed) bool {
	return f != nil && f.ID == e.SecondFactor &&
		(e.Step > f.LastStep || slices.Contains(f.RecoveryCodes, e.RecoveryCode))
}

// applySecondFactor applies an event of second factors. It returns false for any other event.
func (ms *Members) applySecondFactor(event kb.Event) bool {
	switch e := event.(type) {
	case *SecondFactorSet:
		ms.change(e.Email, func(m *Member) {
			keepsKey := m.SecondFactor != nil && e.SecondFactor != nil && m.SecondFactor.ID == e.SecondFactor.ID
			if !keepsKey {
				m.endPasswordAccess()
			}
			m.Sessions = nil
			m.SecondFactor = e.SecondFactor
			m.SecondFactorSet = e.Time
		})
	case *CodeUsed:
		ms.changeSecondFactor(e.Email, func(f *SecondFactor) {
			f.LastStep = max(f.LastStep, e.Step)
			f.RecoveryCodes = without(f.RecoveryCodes, []string{e.RecoveryCode})
			f.WrongCodes, f.LastWrongCode = 0, time.Time{}
		})
	case *CodeRejected:
		ms.changeSecondFactor(e.Email, func(f *SecondFactor) {
			f.WrongCodes++
			f.LastWrongCode = e.Time
		})
	case *SignInPolicySet:
		ms.requireSecondFactor = e.RequireSecondFactor
		for _, m := range ms.list {
			if e.RequireSecondFactor && m.SecondFactor == nil {
				ms.change(m.Email, (*Member).endPasswordAccess)
			}
		}
	default:
		return false
	}
	return true
}

// endPasswordAccess ends what a member has got with their password: their sessions, and the apps that those connected.
func (m *Member) endPasswordAccess() {
	m.Sessions = slices.DeleteFunc(slices.Clone(m.Sessions), func(s Session) bool { return !s.SSO })
	m.Apps = slices.DeleteFunc(slices.Clone(m.Apps), func(a App) bool { return a.Claims == nil && !a.SSO })
}

// changeSecondFactor replaces a member's second factor with an edited copy.
func (ms *Members) changeSecondFactor(email string, edit func(*SecondFactor)) {
	ms.change(email, func(m *Member) {
		if m.SecondFactor != nil {
			m.SecondFactor = new(*m.SecondFactor)
			edit(m.SecondFactor)
		}
	})
}

// missedPolicy returns what a restored tenant lacks of a lost requirement of second factors. If the requirement has been
// lifted since, that is only the end of the sessions and apps.
func (ms *Members) missedPolicy(newer *Members, lost *SignInPolicySet) (events []kb.Event) {
	switch {
	case !lost.RequireSecondFactor || ms.requireSecondFactor:
		return nil
	case newer.requireSecondFactor:
		return []kb.Event{lost}
	}

	for _, m := range ms.list {
		for _, s := range m.Sessions {
			if _, _, survived := newer.FindSession(s.Digest); !survived && s.Created.Before(lost.Time) {
				events = append(events, &SessionEnded{Email: m.Email, Digest: s.Digest})
			}
		}
		for _, a := range m.Apps {
			if _, _, survived := newer.FindApp(a.ID); !survived && a.Created.Before(lost.Time) {
				events = append(events, &AppDisconnected{Email: m.Email, ID: a.ID})
			}
		}
	}
	return events
}
