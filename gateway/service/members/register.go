// Package members implements MemberService, with which admins manage a tenant's members, SessionService, with which
// members sign in, AccountService, which shows them their sessions, and ProvisioningService, which is behind SCIM.
//
// Authority: it generates the tokens of links and sessions, and checks passwords and codes. The tenant's grain decides
// who is a member and who needs a code, and sees only digests and hashes.
//
// Invariants:
//
//   - An unknown address costs the same hash, is throttled alike, and gets the same error as a wrong password.
//   - A request without a valid token activates no grain of a tenant that does not exist.
package members

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/password"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Defaults of [Passwords].
const (
	DefaultSessionLifetime    = 7 * 24 * time.Hour
	DefaultSessionIdleTimeout = 24 * time.Hour
)

// minSessionLimit keeps a mistyped unit from locking everybody out.
const minSessionLimit = time.Minute

// Passwords holds the operator's settings for sign-in with a password.
type Passwords struct {
	// Disabled turns passwords off, and rejects the sessions that exist. Members then need single sign-on.
	Disabled bool `yaml:"disabled"`
	// DefaultTenant is the tenant of a sign-in that names none.
	DefaultTenant string `yaml:"default_tenant"`
	// SessionLifetime ends a session however much it is used.
	SessionLifetime time.Duration `yaml:"session_lifetime"`
	// SessionIdleTimeout ends a session that is not used.
	SessionIdleTimeout time.Duration `yaml:"session_idle_timeout"`
}

// Check validates the settings. Its error starts with the name of the setting.
func (p Passwords) Check() error {
	switch {
	case p.DefaultTenant != "" && !rpc.ValidTenant(p.DefaultTenant):
		return errors.New("default_tenant is not a valid tenant id")
	case p.SessionLifetime < minSessionLimit:
		return errors.New("session_lifetime must be at least 1m")
	case p.SessionIdleTimeout < minSessionLimit:
		return errors.New("session_idle_timeout must be at least 1m")
	}
	return nil
}

// Config is what the services need besides the backend.
type Config struct {
	Passwords
	// Providers is nil if the operator forbids tenants' own identity providers.
	Providers RelyingParty
	// Pepper keys tokens and password hashes.
	Pepper caller.Secret
	// HasTenant reports whether a tenant exists, without activating its grain.
	HasTenant func(ctx context.Context, tenant string) (bool, error)
	// Conversations has the members' chat history, and may be nil.
	Conversations service.Conversations
	// BaseURL returns the URL at which the caller reaches this server.
	BaseURL func(ctx context.Context) string
}

// checkEnabled fails unless members can sign in with a password.
func (c Config) checkEnabled() error {
	if c.Disabled || len(c.Pepper) < caller.MinPepper || c.HasTenant == nil {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonPasswordsDisabled,
			"Passwords are turned off on this server (auth.passwords.disabled). Use single sign-on.")
	}
	return nil
}

// Register adds the services to the server of tenants.
func Register(s *connect.Server, backend *service.Backend, cfg Config) {
	granaryv1connect.RegisterMemberServiceHandler(s, members{Backend: backend, cfg: cfg})
	granaryv1connect.RegisterAccountServiceHandler(s, account{Backend: backend})
	granaryv1connect.RegisterProvisioningServiceHandler(s, provisioning{Backend: backend})
	granaryv1connect.RegisterSessionServiceHandler(s, sessions{
		Backend:   backend,
		cfg:       cfg,
		hasher:    password.NewHasher(cfg.Pepper),
		addresses: newAddressThrottle(),
	})
}
