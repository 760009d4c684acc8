//go:build unix

package redis

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/proxytest"
	"granary.dev/granary/storage/redistest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// longTimeout is for tests that are not about timing, and must pass on a busy machine.
const longTimeout = 30 * time.Second

func open(t *testing.T, c Config) *Client {
	t.Helper()
	if c.Timeout == 0 {
		c.Timeout = longTimeout
	}
	client, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
	return client
}

func login(s *redistest.Server) func() (string, string) {
	return func() (string, string) { return "", s.Password }
}

func at(kind, tenant, kb, key string) storeapi.CacheKey {
	return storeapi.CacheKey{Kind: kind, Tenant: tenant, KnowledgeBase: kb, Key: sha256.Sum256([]byte(key))}
}

// cachedIndexes returns the indexes of the keys that have a value, as a string of digits.
func cachedIndexes(t *testing.T, c *Client, cacheKeys []storeapi.CacheKey) string {
	t.Helper()
	var out strings.Builder
	for i, p := range cacheKeys {
		v, err := c.Recall(t.Context(), p)
		if err != nil {
			t.Fatal(err)
		}
		if v != nil {
			fmt.Fprint(&out, i)
		}
	}
	return out.String()
}

// A9: a single server, Sentinel and Redis Cluster behave the same.
func TestValuesAreCachedAndInvalidated_A9_D2(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]func(t *testing.T) Config{
		"single": func(t *testing.T) Config {
			s := redistest.Start(t, redistest.Options{})
			return Config{Addresses: []string{s.Addr()}, Login: login(s), Database: 3}
		},
		"sentinel": func(t *testing.T) Config {
			first, _, sentinel := redistest.StartSentinel(t)
			return Config{
				Addresses:     []string{sentinel.Addr()},
				Master:        redistest.MasterName,
				Login:         login(first),
				SentinelLogin: login(sentinel),
			}
		},
		"cluster": func(t *testing.T) Config {
			servers := redistest.StartCluster(t)
			return Config{Addresses: []string{servers[1].Addr()}, Cluster: true, Login: login(servers[0])}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := open(t, config(t))
			cacheKeys := []storeapi.CacheKey{
				at(
					"questions",
					"acme",
					"",
					"how",
				),
				at("answers", "acme", "notes", "how"),
				at("answers", "acme", "news", "how"),
				at("questions", "acme-2", "", "how"),
				at("answers", "acme-2", "notes", "how"),
			}
			fill := func() {
				for _, p := range cacheKeys {
					if err := c.Remember(t.Context(), p, []byte(p.Tenant+p.KnowledgeBase), time.Hour); err != nil {
						t.Fatal(err)
					}
				}
			}
			for _, drop := range []struct {
				p    storeapi.CachePattern
				left string
			}{
				{storeapi.CachePattern{Tenant: "acme"}, "34"},
				{storeapi.CachePattern{Kind: "answers"}, "03"},
				{storeapi.CachePattern{Kind: "answers", KnowledgeBase: "no*"}, "023"},
				{storeapi.CachePattern{Kind: "answers", Tenant: "acme", KnowledgeBase: "notes"}, "0234"},
				{storeapi.CachePattern{Tenant: "nobody"}, "01234"},
				{storeapi.CachePattern{}, ""},
			} {
				fill()
				if v, err := c.Recall(t.Context(), cacheKeys[1]); err != nil || string(v) != "acmenotes" {
					t.Fatalf("%q, %v", v, err)
				}
				if err := c.Forget(t.Context(), drop.p); err != nil || cachedIndexes(t, c, cacheKeys) != drop.left {
					t.Errorf(
						"after %+v there are %s, want %s; %v",
						drop.p,
						cachedIndexes(t, c, cacheKeys),
						drop.left,
						err,
					)
				}
				for i, p := range cacheKeys { // in-memory matching must agree
					if left := strings.Contains(drop.left, fmt.Sprint(i)); drop.p.Matches(p) == left {
						t.Errorf("%+v names %+v: %t", drop.p, p, !left)
					}
				}
			}
			if s := c.Stats(); s.Connections == 0 || s.Reused == 0 {
				t.Errorf("%+v", s)
			}
		})
	}
}

func TestValuesExpire_D1(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, redistest.Options{})
	c := open(t, Config{Addresses: []string{s.Addr()}, Login: login(s), Prefix: "other"})
	if err := c.Remember(t.Context(), at("questions", "acme", "", "how"), []byte("x"), 30*time.Minute); err != nil {
		t.Fatal(err)
	}
	db := s.Client()
	defer db.Close()
	keys, err := db.Keys(t.Context(), "*").Result()
	if err != nil || len(keys) != 1 || !strings.HasPrefix(keys[0], "other:cache:questions:acme::") {
		t.Fatalf("%q, %v", keys, err)
	}
	if left := db.TTL(t.Context(), keys[0]).Val(); left <= 0 || left > 30*time.Minute {
		t.Errorf("it is kept for %v", left)
	}
}

// Calls to a killed server fail without waiting, and succeed again after its restart.
func TestUnavailableServerFailsFastAndRecovers(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, redistest.Options{})
	c := open(t, Config{Addresses: []string{s.Addr()}, Login: login(s)})
	p := at("questions", "acme", "", "how")
	if err := c.Remember(t.Context(), p, []byte("x"), time.Hour); err != nil {
		t.Fatal(err)
	}
	s.Kill()
	if v, err := c.Recall(t.Context(), p); err == nil {
		t.Errorf("a killed server gave %q", v)
	}
	if err := s.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	for c.Remember(t.Context(), p, []byte("y"), time.Hour) != nil { // until the client reconnects
		time.Sleep(10 * time.Millisecond)
	}
	if v, err := c.Recall(t.Context(), p); err != nil || string(v) != "y" {
		t.Errorf("%q, %v", v, err)
	}
}

// When the primary dies, the client follows Sentinel's failover to the replica.
func TestASentinelsReplicaTakesOver(t *testing.T) {
	t.Parallel()
	first, second, sentinel := redistest.StartSentinel(t)
	c := open(t, Config{
		Addresses:     []string{sentinel.Addr()},
		Master:        redistest.MasterName,
		Login:         login(first),
		SentinelLogin: login(sentinel),
	})
	p := at("questions", "acme", "", "how")
	if err := c.Remember(t.Context(), p, []byte("x"), time.Hour); err != nil {
		t.Fatal(err)
	}
	first.Kill()
	for c.Remember(t.Context(), p, []byte("y"), time.Hour) != nil {
		time.Sleep(20 * time.Millisecond)
	}
	db := second.Client()
	defer db.Close()
	if n := db.DBSize(t.Context()).Val(); n != 1 {
		t.Errorf("the replica has %d keys", n)
	}
}

// A call times out even if the server never responds.
func TestASlowServerIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, redistest.Options{})
	slow := proxytest.NewLink(t, s.Addr())
	c := open(t, Config{Addresses: []string{slow.Addr()}, Login: login(s), Timeout: 50 * time.Millisecond})
	for c.Ping(t.Context()) != nil { // until a connection is open
	}
	slow.Hold()
	if _, err := c.Recall(t.Context(), at("questions", "acme", "", "how")); err == nil {
		t.Error("it answered")
	}
	slow.Release()
	for c.Ping(t.Context()) != nil {
	}
}

func TestGuardCanRejectEachCall_E1(t *testing.T) {
	t.Parallel()
	s := redistest.Start(t, redistest.Options{})
	refused, asked := errors.New("refused"), ""
	c := open(t, Config{
		Addresses: []string{s.Addr()},
		Login:     login(s),
		Guard: func(ctx context.Context, operation string, call func(context.Context) error) error {
			if asked += operation + " "; operation == "get" {
				return refused
			}
			return call(ctx)
		},
	})
	p := at("questions", "acme", "", "how")
	if err := c.Remember(t.Context(), p, []byte("x"), time.Hour); err != nil {
		t.Error(err)
	}
	if _, err := c.Recall(t.Context(), p); !errors.Is(err, refused) || asked != "set get " {
		t.Errorf("%v, asked for %q", err, asked)
	}
}

func TestWrongSettingsAreNamed(t *testing.T) {
	one, two := []string{"a:1"}, []string{"a:1", "b:1"}
	for want, c := range map[string]Config{
		"addresses is required":  {},
		`"a" is not host:port`:   {Addresses: []string{"a"}},
		"require master":         {Addresses: two},
		"cannot be combined":     {Addresses: two, Master: "m", Cluster: true},
		"must be 0 with cluster": {Addresses: one, Cluster: true, Database: 1},
		"must not be negative":   {Addresses: one, PoolSize: -1},
		`prefix: "a*"`:           {Addresses: one, Prefix: "a*"},
	} {
		if _, err := Open(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %s", c, err, want)
		}
	}
	for _, c := range []Config{{Addresses: one}, {Addresses: two, Cluster: true}, {Addresses: two, Master: "m", Database: 2}} {
		if err := c.Check(); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
