package caller

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// newProviderAuthenticator returns an authenticator for the one tenant acme, and the count of its reads of the store.
func newProviderAuthenticator(t *testing.T) (auth *Authenticator, acme *fakeTenant, reads *int) {
	auth, acme, _, _ = newTestAuthenticator(t)
	acme.access = &nodev1.Access{IdentityProvider: &v1.IdentityProvider{Issuer: "https://login.example.com"}}

	reads = new(int)
	auth.providerMisses = newMissThrottle()
	auth.cfg.Providers = struct{ ProviderVerifier }{} // lookups do not call it
	auth.cfg.HasTenant = func(_ context.Context, tenant string) (bool, error) {
		*reads++
		return tenant == "acme", nil
	}
	return auth, acme, reads
}

func TestMadeUpTenantsActivateNothingAndLockNobodyOut_M8(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const flooder, other = "192.0.2.1", "192.0.2.2"
		auth, acme, reads := newProviderAuthenticator(t)

		for n := range 10 * providerMissBurst {
			if provider, _ := auth.FindProvider(t.Context(), fmt.Sprint("tenant-", n), flooder); provider != nil {
				t.Fatal(provider)
			}
		}
		if acme.asked.Load() != 0 || len(auth.cache.entries) != 0 || *reads != providerMissBurst {
			t.Errorf("%d grains asked, %d entries, %d reads", acme.asked.Load(), len(auth.cache.entries), *reads)
		}

		// Once the node knows the provider, even the flooder's address is served, and from the cache.
		for _, remote := range []string{other, flooder} {
			for range 10 * providerMissBurst {
				if provider, err := auth.FindProvider(t.Context(), "acme", remote); provider == nil {
					t.Fatalf("from %s: %v", remote, err)
				}
			}
		}
		if asked := acme.asked.Load(); asked != 1 {
			t.Errorf("the tenant was asked %d times", asked)
		}
	})
}

func TestAProviderIsNotTrustedWhileItsTenantIsUnavailable_M8(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		auth, acme, _ := newProviderAuthenticator(t)
		if provider, err := auth.FindProvider(t.Context(), "acme", ""); provider == nil {
			t.Fatal(err)
		}

		acme.set(func(o *fakeTenant) { o.err = apierror.Errorf(apierror.CodeUnavailable, "DOWN", "down") })
		time.Sleep(time.Second)
		if provider, err := auth.FindProvider(t.Context(), "acme", ""); provider != nil || !IsUnavailable(err) {
			t.Errorf("got %v, %v", provider, err)
		}
	})
}

func TestTokensWithManyGroupsCannotFillTheMemory_M8(t *testing.T) {
	const tokenBytes = 24 << 10
	var cache accessCache
	groups := strings.Repeat("g", tokenBytes)

	for n := range 4000 {
		cache.entry(accessKey{tenant: fmt.Sprint(n), principals: groups}, time.Now())
		if held := len(cache.entries) * tokenBytes; held > maxCachedCallers*principalBytesPerCaller {
			t.Fatalf("the keys hold %d bytes", held)
		}
	}
}
