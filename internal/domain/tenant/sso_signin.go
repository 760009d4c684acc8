package tenant

import (
	"cmp"
	"slices"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// ssoCreator is the [Member.CreatedBy] of those whom their first sign-in has added.
const ssoCreator = "sso"

// Admission is what a sign-in would give a person.
type Admission struct {
	Member     Member // of a new member, only the address is set
	IsNew      bool
	Grants     []Grant
	Principals []string

	initial []Grant // to bind to a new member
}

// SSORejectedError refuses a person whom the provider has authenticated.
func SSORejectedError(format string, args ...any) error {
	return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonSSORejected, format, args...)
}

// SSOFailedError reports a sign-in that has not established who the person is.
func SSOFailedError(format string, args ...any) error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSOFailed, format, args...)
}

// UnverifiedEmailError refuses a person whose address would decide, and could be anybody's.
func UnverifiedEmailError() error {
	return SSORejectedError("Your identity provider has not marked your email address as verified. " +
		"Verify it there, or ask an admin to trust the provider's addresses: " +
		"--trust-email if it marks none, or --trust-unverified-email.")
}

// Preview returns what a sign-in would do if an admin saved the settings under which the account was read.
func (s *SSO) Preview(i Identity, defaultRole Role, admin string) (Admission, error) {
	match := s.Match(i)

	// Saving another issuer unlinks the admin, see [SSO.RelinkFor].
	m, found := s.owner.members.Find(i.Email)
	if stored, _ := m.ownIdentity(); found && m.Subject() == admin && stored.Issuer != i.Issuer {
		match = Match{Member: m, Found: true}
	}
	return s.admit(match, i, defaultRole)
}

// admit decides whether the holder of an account may sign in.
func (s *SSO) admit(match Match, i Identity, defaultRole Role) (Admission, error) {
	if err := checkMatch(match, i); err != nil {
		return Admission{}, err
	}

	if !match.Found && s.owner.scim.IsRequired() {
		return Admission{}, NotProvisionedError(i.Email)
	}

	a := Admission{Member: match.Member, IsNew: !match.Found}
	if a.IsNew {
		a.Member.Email = i.Email
	}
	email := a.Member.Email

	// The default must neither replace nor widen what an admin has prepared for the address.
	if a.IsNew && defaultRole != "" && len(s.owner.GrantsOf(email)) == 0 {
		a.initial = []Grant{{Role: defaultRole}}
	}

	reader, throughGroups := s.owner.Expand(append(i.principals(), kb.UserPrefix+email))
	a.Principals = reader.Principals
	a.Grants = slices.Concat(a.initial, s.grantsWith(email, i), throughGroups)
	if len(a.Grants) == 0 {
		return a, SSORejectedError("You have no role here. Ask an admin to give one to %s.", email)
	}
	return a, nil
}

func checkMatch(match Match, i Identity) error {
	switch {
	case match.Member.Deactivated:
		return deactivatedError()
	case match.Found && !match.SubjectTaken:
		return nil
	case len(i.Addresses) == 0:
		return SSORejectedError(
			"Your identity provider has sent no email address. Ask an admin to check its scopes and claims.",
		)
	case NormalizeEmail(i.Addresses[0]) == "" && i.Email == "":
		return SSORejectedError("Members need an email address in ASCII, which %s is not.", i.Addresses[0])
	case i.Email == "":
		return UnverifiedEmailError()
	case match.ForeignAddress || match.SubjectTaken:
		return SSORejectedError("The member %s is linked to another account. If that member is you, ask an admin to "+
			"relink you. If it is somebody who had your address before, ask an admin to remove them.", i.Email)
	}
	return nil
}

// StartSession decides a session for a person whom the provider has just confirmed. memberID is used if they become a
// member. The session's LastUsed is the present time.
func (s *SSO) StartSession(i Identity, c Confirmation, memberID string, session Session) ([]kb.Event, error) {
	if err := s.owner.State().Admits(); err != nil {
		return nil, err
	}
	if !s.isCurrentVersion(c.ProviderVersion) {
		return nil, SSOFailedError("The settings of single sign-on have just changed. Sign in again.")
	}

	if m, double, found := s.owner.scim.findDouble(i); found {
		merged, after := s.owner.scim.merge(m, double, session.LastUsed)
		started, err := after.sso.StartSession(i, c, memberID, session)
		if err != nil {
			return nil, err
		}
		return append(merged, started...), nil
	}

	a, err := s.admit(s.Match(i), i, s.provider.DefaultRole)
	if err != nil {
		return nil, err
	}

	var added []kb.Event
	m, now := a.Member, session.LastUsed
	if a.IsNew {
		m.ID, m.Created = memberID, now
		provider := Admin{Subject: ssoCreator, Grants: []Grant{{Role: RoleAdmin}}}
		if added, err = s.owner.members.AddMember(provider, m, a.initial, nil); err != nil {
			return nil, err
		}
	}

	// Some providers issue a refresh token only once. Without any, nothing would notice that the person has left.
	c.RefreshToken = cmp.Or(c.RefreshToken, m.confirmation().RefreshToken)
	if c.RefreshToken == "" && c.Expires.Before(session.Expires) {
		session.Expires = c.Expires
	}

	i.Confirmation = &c
	session.SSO = true
	recorded, email := s.record(m, i, now)
	return slices.Concat(added, recorded, []kb.Event{&SessionStarted{Email: email, Session: session}}), nil
}
