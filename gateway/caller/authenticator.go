package caller

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
)

// Config is what an [Authenticator] needs. The gateway's Config documents each field.
type Config struct {
	Grains               rpc.Grains
	Verifier             Verifier
	Operators            OperatorVerifier
	Providers            ProviderVerifier
	Rechecker            Rechecker
	HasTenant            func(ctx context.Context, tenant string) (bool, error)
	Meters               Meters
	Observer             interface{ CredentialRefused(cause string) }
	KeyPepper            Secret
	Allows               func(kb.Feature) bool
	AccessTimeout        time.Duration
	AppsDisabled         bool
	RefuseUnknownTenants bool
	PasswordsDisabled    bool
}

// Authenticator identifies callers, checks their roles and counts their calls. It is safe for concurrent use.
type Authenticator struct {
	cfg Config
	log *slog.Logger
	now func() time.Time

	base       context.Context // ends the background work
	background sync.WaitGroup  // cache refreshes and reports of key usage
	mu         sync.Mutex
	waiting    bool // Wait has been called; guarded by mu

	cache    accessCache
	keyUsage keyUsage
	typists  typists

	providerMisses *missThrottle
}

// NewAuthenticator returns an authenticator whose background work ends with ctx.
func NewAuthenticator(ctx context.Context, cfg Config, log *slog.Logger) *Authenticator {
	return &Authenticator{cfg: cfg, log: log, now: time.Now, base: ctx, providerMisses: newMissThrottle()}
}

// Wait waits for the background work to end. Calls that outlast a shutdown may still use the authenticator.
func (auth *Authenticator) Wait() {
	auth.mu.Lock()
	auth.waiting = true
	auth.mu.Unlock()
	auth.background.Wait()
}

// startBackground runs f in a goroutine. A WaitGroup must not grow from zero during its Wait, so later work is
// not awaited. It finds its context canceled.
func (auth *Authenticator) startBackground(f func()) {
	auth.mu.Lock()
	defer auth.mu.Unlock()
	if auth.waiting {
		go f()
		return
	}
	auth.background.Go(f)
}
