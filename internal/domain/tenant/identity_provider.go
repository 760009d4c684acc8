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
func (t *Tenant) IdentityProvider() *IdentityProvider { return t.provider }

// SetIdentityProvider decides to trust a provider. It returns no events if the settings stay the same, so that a script
// that applies them again ends no stream or scoped token.
func (t *Tenant) SetIdentityProvider(p IdentityProvider, now time.Time) []kb.Event {
	if p.hasSettingsOf(t.provider) {
		return nil
	}

	p.Updated = t.nextProviderVersion(now)
	return []kb.Event{&IdentityProviderSet{Provider: p}}
}

// DeleteIdentityProvider decides to remove the provider. It returns no events if there is none.
func (t *Tenant) DeleteIdentityProvider(now time.Time) []kb.Event {
	if t.provider == nil {
		return nil
	}
	return []kb.Event{&IdentityProviderRemoved{At: t.nextProviderVersion(now)}}
}

// nextProviderVersion returns a time after the provider's last change, even if this node's clock is behind.
func (t *Tenant) nextProviderVersion(now time.Time) time.Time {
	if t.provider != nil && !now.After(t.provider.Updated) {
		return t.provider.Updated.Add(time.Microsecond)
	}
	return now
}

func (t *Tenant) applyIdentityProvider(e kb.Event) bool {
	switch e := e.(type) {
	case *IdentityProviderSet:
		t.provider = new(e.Provider)
	case *IdentityProviderRemoved:
		t.provider = nil
	default:
		return false
	}

	t.dropAppsOfFormerProviders()
	return true
}

// IsFromFormerProvider reports whether an app was connected with a token of an identity provider that the tenant has
// since changed or removed.
func (t *Tenant) IsFromFormerProvider(a App) bool {
	if a.Claims == nil || a.Claims.ProviderVersion == 0 {
		return false
	}
	return t.provider == nil || t.provider.Updated.UnixNano() != a.Claims.ProviderVersion
}

// CountAppsOfProvider returns how many connected apps would end with a change of the identity provider.
func (t *Tenant) CountAppsOfProvider(now time.Time) (n int) {
	for _, m := range t.members.list {
		for _, a := range m.Apps {
			if a.Claims != nil && a.Claims.ProviderVersion != 0 && a.IsConnected(now) {
				n++
			}
		}
	}
	return n
}

func (t *Tenant) dropAppsOfFormerProviders() {
	for _, member := range t.members.list {
		if slices.ContainsFunc(member.Apps, t.IsFromFormerProvider) {
			t.members.change(member.Email, func(m *Member) {
				m.Apps = slices.DeleteFunc(slices.Clone(m.Apps), t.IsFromFormerProvider)
			})
		}
	}
}

// missedProviderChange returns the last of the missed events that replaced or removed the provider that t still has.
// Without it, a restored tenant would accept tokens that it has stopped trusting.
func (t *Tenant) missedProviderChange(missed []kb.Event) []kb.Event {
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

	if t.provider == nil || !t.provider.Updated.Before(changed) {
		return nil
	}
	return []kb.Event{last}
}
