package tenant

import (
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// Author is a caller who is about to change the identity provider.
type Author struct {
	IsAdmin     bool // of the whole tenant, after the change
	HasPassword bool // one that the policy lets them use
	// Identity is what the provider last stated about them. It is nil if they have no account there.
	Identity *Identity
}

// Author returns what a caller would be left with if the provider stated next about them, or nothing if that is nil.
func (s *SSO) Author(subject string, next *Identity) Author {
	m, isMember := s.owner.members.Find(s.owner.members.AddressOf(subject))
	author := Author{HasPassword: m.PasswordHash != "" && s.AllowsPassword(m)}
	stored, _ := m.ownIdentity()
	if stored.isLinked() {
		author.Identity = &stored
	}

	var grants []Grant
	var principals []string
	if next != nil {
		grants, principals = s.grantsWith(next.Subject, *next), next.principals()
	}

	// A member's own roles count only if the account still leads to that member.
	switch {
	case isMember && (next == nil || s.leadsTo(*next, m)):
		grants = append(grants, s.owner.GrantsOf(m.Email)...)
		principals = append(principals, kb.UserPrefix+m.Email)
	case !isMember && next != nil:
		for _, address := range next.Addresses {
			principals = append(principals, kb.UserPrefix+address)
		}
	}

	_, throughGroups := s.owner.Expand(principals)
	author.IsAdmin = AllowsTenant(append(grants, throughGroups...), RoleAdmin)
	return author
}

// leadsTo reports whether the author of a change would be recognized by an account. Their address is enough, because a
// change that makes their link useless also ends it, see [SSO.RelinkFor].
func (s *SSO) leadsTo(i Identity, m Member) bool {
	stored, _ := m.ownIdentity()
	isLogin := i.Email != "" && i.Email == NormalizeEmail(s.owner.scim.UserOf(m).Name)
	return i.isLinked() && i.key() == stored.key() || i.Email == m.Email || isLogin
}

// mayNeedPassword reports whether a member has a password, and the provider has not admitted them since its settings
// changed. That password let them save settings that lock them out of single sign-on.
func (s *SSO) mayNeedPassword(m Member) bool {
	i, hasAccount := m.ownIdentity()
	if !hasAccount || !s.hasPreset() || m.PasswordHash == "" || !s.AllowsPassword(m) {
		return false
	}
	return !s.isCurrentVersion(m.confirmation().ProviderVersion) && i.Issued.Before(s.provider.Updated)
}

// checkOwnRelink refuses to unlink a caller who has no password, and whose account would not find them again.
func (s *SSO) checkOwnRelink(by Admin, m Member) error {
	i, _ := m.ownIdentity()
	i.Account = ""
	if m.Subject() != by.Subject || i.Confirmation == nil || s.leadsTo(i, m) || s.Author(by.Subject, nil).HasPassword {
		return nil
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSOLockout,
		"This would lock you out: your provider knows you as %s, and not as %s. "+
			"Change your address first, or use an admin API key.", i.Email, m.Email)
}
