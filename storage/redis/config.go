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

// Config says where Redis is. Addresses are of one server, of Sentinels, or of nodes of a
// cluster; what is not needed may be left out.
type Config struct {
	Addresses []string // host:port; of a cluster or of Sentinels one that answers is enough
	Master    string   // what Sentinels call the server; "": Addresses are none
	Cluster   bool     // Addresses are nodes of a Redis Cluster
	Database  int      // none but 0 in a cluster

	// Login gives name and password, anew for each connection; nil: there is none. The name
	// may be "".
	Login func() (name, password string)
	// SentinelLogin is the same for Sentinels, once.
	SentinelLogin func() (name, password string)
	TLS           *tls.Config // nil: in plain

	PoolSize int    // most connections to each server, 10 for each processor if 0
	Prefix   string // of all keys, DefaultPrefix if ""
	// Timeout is how long one call may take, DefaultTimeout if 0.
	Timeout time.Duration
	// Guard makes each call, or refuses to; nil: all are made. It is told what the call does.
	Guard func(ctx context.Context, operation string, call func(context.Context) error) error
}

// Defaults of [Config].
const (
	DefaultPrefix  = "granary"
	DefaultTimeout = 20 * time.Millisecond

	// dialTimeout is for opening a connection, for which no call waits longer than it may take.
	dialTimeout = 2 * time.Second
	// ioTimeout ends what has no time of its own.
	ioTimeout = time.Second
	// idle is how many connections are open before somebody needs them.
	minIdleConns = 2
)

// plainPrefix has nothing that means something in a pattern of keys.
var plainPrefix = regexp.MustCompile(`^[A-Za-z0-9:._-]{1,64}$`)

// Check tells what is wrong with c.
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

// options are what the driver is told.
func (c Config) options() *driver.UniversalOptions {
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
		MaxRetries:               -1, // whoever asks can do without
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
