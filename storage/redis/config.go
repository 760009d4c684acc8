package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// Config configures a client of a single server, of Sentinel, or of a Redis Cluster. Only Addresses is
// required.
type Config struct {
	Addresses []string // host:port; with Sentinel or a cluster, one reachable address is enough
	Master    string   // Sentinel's name for the primary; "" if Addresses are not Sentinels
	Cluster   bool     // Addresses are nodes of a Redis Cluster
	Database  int      // must be 0 in a cluster

	// Login returns the user name, which may be "", and the password. It is called for each connection. Nil
	// means no authentication.
	Login func() (name, password string)
	// SentinelLogin returns the credentials for Sentinels. It is called once.
	SentinelLogin func() (name, password string)
	TLS           *tls.Config // nil for plaintext

	PoolSize int    // maximum connections per server; 0 means 10 per processor
	Prefix   string // the prefix of all keys; "" means DefaultPrefix
	// Timeout is how long one call may take, DefaultTimeout if 0.
	Timeout time.Duration
	// Guard, if set, wraps each call and may reject it, as a circuit breaker does. operation names the call.
	Guard func(ctx context.Context, operation string, call func(context.Context) error) error
}

// Defaults of [Config].
const (
	DefaultPrefix  = "granary"
	DefaultTimeout = 20 * time.Millisecond

	// dialTimeout bounds opening a connection. A call waits for that only until its own timeout.
	dialTimeout = 2 * time.Second
	// ioTimeout bounds reads and writes without a deadline of their own.
	ioTimeout = time.Second
	// minIdleConns is the number of connections that are opened in advance.
	minIdleConns = 2
)

// plainPrefix matches a prefix without characters that are special in key patterns.
var plainPrefix = regexp.MustCompile(`^[A-Za-z0-9:._-]{1,64}$`)

// Check validates c.
func (c Config) Check() error {
	for _, a := range c.Addresses {
		if host, port, err := net.SplitHostPort(a); err != nil || host == "" || port == "" {
			return fmt.Errorf("addresses: %q is not host:port", a)
		}
	}
	switch {
	case len(c.Addresses) == 0:
		return errors.New("addresses is required")
	case c.Master != "" && c.Cluster:
		return errors.New("master (Sentinel) cannot be combined with cluster: true")
	case c.Master == "" && !c.Cluster && len(c.Addresses) > 1:
		return errors.New("multiple addresses require master (for Sentinel) or cluster: true")
	case c.Database < 0 || c.Database != 0 && c.Cluster:
		return errors.New("database must not be negative, and must be 0 with cluster: true")
	case c.PoolSize < 0 || c.Timeout < 0:
		return errors.New("pool_size and timeout must not be negative")
	case c.Prefix != "" && !plainPrefix.MatchString(c.Prefix):
		return fmt.Errorf("prefix: %q must be 1 to 64 characters from a-z, A-Z, 0-9, ':', '.', '_' and '-'", c.Prefix)
	}
	return nil
}

// driverOptions converts c to the driver's options.
func driverOptions(c Config) *driver.UniversalOptions {
	o := &driver.UniversalOptions{
		Addrs:                    c.Addresses,
		MasterName:               c.Master,
		IsClusterMode:            c.Cluster,
		DB:                       c.Database,
		CredentialsProvider:      c.Login,
		TLSConfig:                c.TLS,
		PoolSize:                 c.PoolSize,
		MinIdleConns:             minIdleConns,
		PipelinePoolSize:         -1,
		DialTimeout:              dialTimeout,
		DialerRetries:            1,
		ReadTimeout:              ioTimeout,
		WriteTimeout:             ioTimeout,
		ContextTimeoutEnabled:    true,
		MaxRetries:               -1, // no retries: callers treat a failure as a cache miss
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	if c.SentinelLogin != nil {
		o.SentinelUsername, o.SentinelPassword = c.SentinelLogin()
	}
	return o
}

func (c Config) withDefaults() Config {
	c.Prefix, c.Timeout = cmp.Or(c.Prefix, DefaultPrefix), cmp.Or(c.Timeout, DefaultTimeout)
	return c
}
