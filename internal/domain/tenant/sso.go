package tenant

import (
	"fmt"
	"slices"
	"time"
)

// SSO is the part of a tenant that decides about single sign-on: its own identity provider, whether members must use
// it, and which account at a provider is which member.
//
// Invariants:
//
//   - An address links an account to a member once. After that the account identifies them, whatever its address.
//   - What a provider has stated about a member always counts in deny lists, with every credential. It gives access only
//     while a [Confirmation] holds.
type SSO struct {
	owner *Tenant

	provider *IdentityProvider // nil: the tenant has none of its own
	policy   SSOPolicy
	retired  []string // its earlier issuers, oldest first; replaced on change
}

// SSO returns the tenant's single sign-on.
func (t *Tenant) SSO() *SSO { return &t.sso }

// Identity is an account at an identity provider, with what the provider last stated about it. Its lists are sorted.
type Identity struct {
	Issuer string `json:"issuer"`
	Own    bool   `json:"own,omitempty"` // of the tenant's own provider, and not of an issuer of the server
	// Account is the provider's id for the person, which it gives to nobody else. It is empty once an admin has unlinked it.
	Account string `json:"account,omitempty"`
	Subject string `json:"subject,omitempty"` // of the account's tokens

	Email     string   `json:"email,omitempty"`     // empty unless it is verified or trusted
	Addresses []string `json:"addresses,omitempty"` // verified or not

	Groups           []string `json:"groups,omitempty"`
	GroupsIncomplete bool     `json:"groups_incomplete,omitempty"`
	Roles            []string `json:"roles,omitempty"`
	Workspace        string   `json:"workspace,omitempty"`

	Issued time.Time `json:"issued"` // by the provider's clock

	// Confirmation is nil if the statement comes from a token that a caller sent.
	Confirmation *Confirmation `json:"confirmation,omitempty"`
}

// Confirmation records that the server has itself heard from the provider, at a sign-in or a recheck.
type Confirmation struct {
	Time            time.Time `json:"time"`
	Expires         time.Time `json:"expires"`
	ProviderVersion int64     `json:"provider_version"`
	RefreshToken    Secret    `json:"refresh_token,omitempty"` // without one, only a sign-in renews it
}

func (i Identity) isLinked() bool { return i.Account != "" }

// key identifies the account in the index of members.
func (i Identity) key() string { return fmt.Sprintf("account %t %q %s", i.Own, i.Issuer, i.Account) }

// hasProviderOf reports whether a member can have only one of two identities.
func (i Identity) hasProviderOf(other Identity) bool {
	return i.Own == other.Own && (i.Own || i.Issuer == other.Issuer)
}

// hasClaimsOf reports whether two statements say the same, whenever they were made.
func (i Identity) hasClaimsOf(other Identity) bool {
	isSamePerson := i.key() == other.key() && i.Subject == other.Subject && i.Email == other.Email
	hasSameGroups := slices.Equal(i.Groups, other.Groups) && i.GroupsIncomplete == other.GroupsIncomplete
	hasSameRoles := slices.Equal(i.Roles, other.Roles) && i.Workspace == other.Workspace
	return isSamePerson && hasSameGroups && hasSameRoles && slices.Equal(i.Addresses, other.Addresses)
}

// identityAt returns the member's identity at the provider of another one.
func (m Member) identityAt(provider Identity) (Identity, bool) {
	at := slices.IndexFunc(m.Identities, provider.hasProviderOf)
	if at < 0 {
		return Identity{}, false
	}
	return m.Identities[at], true
}

func (m Member) ownIdentity() (Identity, bool) { return m.identityAt(Identity{Own: true}) }

// confirmation returns that of the member's own identity, or the zero value.
func (m Member) confirmation() Confirmation {
	if i, _ := m.ownIdentity(); i.Confirmation != nil {
		return *i.Confirmation
	}
	return Confirmation{}
}

func (m Member) countProviderGroups() (n int) {
	for _, i := range m.Identities {
		n += len(i.Groups)
	}
	return n
}

// Confirmed returns the member's account at the tenant's provider, if that vouches for it under the present settings.
func (s *SSO) Confirmed(m Member, now time.Time) (Identity, bool) {
	if c := m.confirmation(); !now.Before(c.Expires) || !s.isCurrentVersion(c.ProviderVersion) {
		return Identity{}, false
	}
	return m.ownIdentity()
}

func (s *SSO) hasPreset() bool { return s.provider != nil && s.provider.Preset != "" }

// MayReturn reports whether a sign-in could add a member again after their removal, as far as the tenant knows.
func (s *SSO) MayReturn(m Member) bool {
	if m.Deactivated || s.owner.scim.IsRequired() {
		return false
	}

	user := s.owner.scim.UserOf(m)
	return s.hasPreset() && (user.ID != "" && !user.Inactive || !m.confirmation().Time.IsZero())
}
