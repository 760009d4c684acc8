package tenant

import (
	"reflect"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// IdentityProviderName names a tenant's identity provider in the reports of restores.
const IdentityProviderName = "identityProvider"

// IdentityProvider is a tenant's own OpenID Connect provider. An empty setting means the default, and an empty list or
// map is nil.
type IdentityProvider struct {
	Issuer      string            `json:"issuer"`
	Audience    string            `json:"audience,omitempty"`
	DisplayName string            `json:"display_name,omitempty"`
	ClientID    string            `json:"client_id,omitempty"`
	Scopes      []string          `json:"scopes,omitempty"`
	Parameters  map[string]string `json:"parameters,omitempty"`
	UseIDToken  bool              `json:"use_id_token,omitempty"`

	SubjectClaim string            `json:"subject_claim,omitempty"`
	RolesClaim   string            `json:"roles_claim,omitempty"`
	GroupsClaim  string            `json:"groups_claim,omitempty"`
	EmailClaim   string            `json:"email_claim,omitempty"`
	Roles        map[string]string `json:"roles,omitempty"`

	// With a Preset, the server performs the sign-in.
	Preset       string   `json:"preset,omitempty"`
	ClientSecret Secret   `json:"client_secret,omitempty"`
	DefaultRole  Role     `json:"default_role,omitempty"`
	TrustEmail   bool     `json:"trust_email,omitempty"`
	Domains      []string `json:"domains,omitempty"`

	TrustUnverifiedEmail bool `json:"trust_unverified_email,omitempty"` // within Domains

	Endpoints *ProviderEndpoints `json:"endpoints,omitempty"` // nil without a ClientID

	// Updated is also the version of the settings. What was authenticated under another version has ended.
	Updated time.Time `json:"updated"`
}

// ProviderEndpoints is what a provider's discovery document said when the provider was set.
type ProviderEndpoints struct {
	Authorization     string   `json:"authorization"`
	Token             string   `json:"token"`
	Revocation        string   `json:"revocation,omitempty"`
	EndSession        string   `json:"end_session,omitempty"`
	IDTokenAlgorithms []string `json:"id_token_algorithms,omitempty"`
	SendsIssuer       bool     `json:"sends_issuer,omitempty"`
	Userinfo          string   `json:"userinfo,omitempty"`
	DefaultScopes     []string `json:"default_scopes,omitempty"`
}

// hasSettingsOf reports whether other, which may be nil, differs from p at most in its version.
func (p IdentityProvider) hasSettingsOf(other *IdentityProvider) bool {
	if other == nil {
		return false
	}
	p.Updated = other.Updated
	return reflect.DeepEqual(&p, other)
}

// Events of a tenant's identity provider.
type (
	// IdentityProviderSet sets or replaces the identity provider.
	IdentityProviderSet struct {
		Provider IdentityProvider `json:"provider"`
	}
	// IdentityProviderRemoved removes the identity provider.
	IdentityProviderRemoved struct {
		At time.Time `json:"at"`
	}
)

// Type implements [kb.Event].
func (*IdentityProviderSet) Type() string { return "tenant.identity_provider_set" }

// Type implements [kb.Event].
func (*IdentityProviderRemoved) Type() string { return "tenant.identity_provider_removed" }

// IdentityProvider returns the tenant's identity provider, or nil if it has none. The caller must not change it.
func (s *SSO) IdentityProvider() *IdentityProvider { return s.provider }

// SetIdentityProvider decides to trust a provider. It returns no events if the settings stay the same, so that a script
// that applies them again ends no stream or scoped token.
func (s *SSO) SetIdentityProvider(p IdentityProvider, now time.Time) []kb.Event {
	if p.hasSettingsOf(s.provider) {
		return nil
	}

	p.Updated = s.nextProviderVersion(now)
	return []kb.Event{&IdentityProviderSet{Provider: p}}
}

// DeleteIdentityProvider decides to remove the provider. It returns no events if there is none.
func (s *SSO) DeleteIdentityProvider(now time.Time) []kb.Event {
	if s.provider == nil {
		return nil
	}
	return []kb.Event{&IdentityProviderRemoved{At: s.nextProviderVersion(now)}}
}

// nextProviderVersion returns a time after the provider's last change, even if this node's clock is behind.
func (s *SSO) nextProviderVersion(now time.Time) time.Time {
	if s.provider != nil && !now.After(s.provider.Updated) {
		return s.provider.Updated.Add(time.Microsecond)
	}
	return now
}

func (s *SSO) applyIdentityProvider(e kb.Event) bool {
	before := s.provider
	switch e := e.(type) {
	case *IdentityProviderSet:
		s.provider = new(e.Provider)
	case *IdentityProviderRemoved:
		s.provider = nil
	default:
		return false
	}

	s.dropAppsOfFormerProviders()

	// New settings apply to a session through a recheck. A refresh token must never reach another provider.
	keepsClient := before.hasClientOf(s.provider)
	for _, m := range s.owner.members.list {
		if c := m.confirmation(); !c.Time.IsZero() && (!keepsClient || c.RefreshToken == "") {
			s.owner.members.change(m.Email, (*Member).endSSOAccess)
		}
	}
	return true
}

// hasClientOf reports whether the refresh tokens of p can be used under other settings. Both may be nil.
func (p *IdentityProvider) hasClientOf(other *IdentityProvider) bool {
	return p != nil && other != nil && other.Preset != "" && p.Issuer == other.Issuer && p.ClientID == other.ClientID
}

// isCurrentVersion reports whether the provider's settings have this version.
func (s *SSO) isCurrentVersion(version int64) bool {
	return s.provider != nil && s.provider.Updated.UnixNano() == version
}

// IsFromFormerProvider reports whether an app was connected with a token of an identity provider that the tenant has
// since changed or removed.
func (s *SSO) IsFromFormerProvider(a App) bool {
	if a.Claims == nil || a.Claims.ProviderVersion == 0 {
		return false
	}
	return !s.isCurrentVersion(a.Claims.ProviderVersion)
}

// CountAppsOfProvider returns how many connected apps would end with a change of the identity provider.
func (s *SSO) CountAppsOfProvider(now time.Time) (n int) {
	for _, m := range s.owner.members.list {
		for _, a := range m.Apps {
			if a.Claims != nil && a.Claims.ProviderVersion != 0 && a.IsConnected(now) {
				n++
			}
		}
	}
	return n
}

func (s *SSO) dropAppsOfFormerProviders() {
	for _, member := range s.owner.members.list {
		if slices.ContainsFunc(member.Apps, s.IsFromFormerProvider) {
			s.owner.members.change(member.Email, func(m *Member) {
				m.Apps = slices.DeleteFunc(slices.Clone(m.Apps), s.IsFromFormerProvider)
			})
		}
	}
}

// missedProviderChange returns the last of the missed events that replaced or removed the provider that t still has.
// Without it, a restored tenant would accept tokens that it has stopped trusting.
func (s *SSO) missedProviderChange(missed []kb.Event) []kb.Event {
	var last kb.Event
	var changed time.Time
	for _, event := range missed {
		switch e := event.(type) {
		case *IdentityProviderSet:
			last = e
			changed = e.Provider.Updated
		case *IdentityProviderRemoved:
			last = e
			changed = e.At
		}
	}

	if s.provider == nil || !s.provider.Updated.Before(changed) {
		return nil
	}
	return []kb.Event{last}
}
