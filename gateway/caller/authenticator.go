package caller

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"granary.dev/granary/gateway/rpc"
)

// Config is what an [Authenticator] needs. The gateway's Config documents each field.
type Config struct {
	Grains               rpc.Grains
	Verifier             Verifier
	Operators            OperatorVerifier
	Meters               Meters
	Observer             interface{ CredentialRefused(cause string) }
	KeyPepper            Secret
	Upgraded             func() bool
	AccessTimeout        time.Duration
	RefuseUnknownTenants bool
}

// Authenticator identifies callers, checks their roles and counts their calls. It is safe for concurrent use.
type Authenticator struct {
	cfg Config
	log *slog.Logger
	now func() time.Time

	base       context.Context // ends the background work
	background sync.WaitGroup  // cache refreshes and reports of key usage

	cache    accessCache
	keyUsage keyUsage
}

// NewAuthenticator returns an authenticator whose background work ends with ctx.
func NewAuthenticator(ctx context.Context, cfg Config, log *slog.Logger) *Authenticator {
	return &Authenticator{cfg: cfg, log: log, now: time.Now, base: ctx}
}

// Wait waits for the background work to end.
func (auth *Authenticator) Wait() { auth.background.Wait() }
