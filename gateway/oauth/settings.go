package oauth

import (
	"errors"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
)

// DefaultSSOLifetime is the default of [Settings.SSOLifetime].
const DefaultSSOLifetime = 24 * time.Hour

// DefaultRefreshGrace is the default of [Settings.RefreshGrace]. It covers a window that stays open overnight.
const DefaultRefreshGrace = 24 * time.Hour

// Settings holds the operator's settings for connected apps.
type Settings struct {
	// Disabled turns the authorization server off, and rejects the tokens that exist.
	Disabled bool `yaml:"disabled"`
	// Preferred sends MCP clients to this server's own sign-in, also if an external issuer could serve them.
	Preferred bool `yaml:"preferred"`
	// RegistrationOnly makes clients register, for a server that cannot fetch their metadata from the internet.
	RegistrationOnly bool `yaml:"registration_only"`
	// SSOLifetime ends an app that was connected with single sign-on, because the server does not learn of later changes
	// at the identity provider.
	SSOLifetime time.Duration `yaml:"sso_lifetime"`
	// RefreshGrace is how long a replaced refresh token still works. A later use disconnects its app.
	RefreshGrace time.Duration `yaml:"refresh_grace"`
}

// Check validates the settings. Its error starts with the name of the setting.
func (s Settings) Check() error {
	if s.SSOLifetime < time.Minute {
		return errors.New("sso_lifetime must be at least 1m")
	}
	if s.RefreshGrace < tenant.MinRefreshGrace || s.RefreshGrace > tenant.MaxRefreshGrace {
		return errors.New("refresh_grace must be between 30s and 168h")
	}
	return nil
}

// CheckEnabled fails if the operator has turned connected apps off.
func (s Settings) CheckEnabled() error {
	if s.Disabled {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonAppsDisabled,
			"Connected apps are turned off on this server (auth.apps.disabled). Use an API key.")
	}
	return nil
}
