package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/storage/redis"
)

// RedisConfig configures the cache that nodes share. It is off without Addresses.
type RedisConfig struct {
	// Addresses (host:port) of the server, of Sentinels, or of nodes of a cluster.
	Addresses []string `yaml:"addresses"`
	// Master is the master's name in Sentinel.
	Master string `yaml:"master"`
	// Cluster: the addresses are of a Redis Cluster.
	Cluster bool `yaml:"cluster"`
	// Database is the number of the database.
	Database int `yaml:"database"`
	// User and the password in PasswordFile, or in the environment variable
	// GRANARY_REDIS_PASSWORD.
	User         string `yaml:"user"`
	PasswordFile string `yaml:"password_file"`
	// SentinelPasswordFile holds the password of the Sentinels.
	SentinelPasswordFile string `yaml:"sentinel_password_file"`
	// TLS encrypts the connections; CAFile has the authority of the certificates if the
	// system does not know it.
	TLS    bool   `yaml:"tls"`
	CAFile string `yaml:"ca_file"`
	// CertFile and KeyFile (PEM) are the client certificate.
	CertFile string `yaml:"cert_file"`
	KeyFile  string `yaml:"key_file"`
	// PoolSize limits the connections to each server. Default: 10 for each CPU.
	PoolSize int `yaml:"pool_size"`
	// Prefix of all keys. Default granary.
	Prefix string `yaml:"prefix"`
	// Timeout of each call. Default 20ms.
	Timeout time.Duration `yaml:"timeout"`
	// Keep is how long a value is kept. Default 30m.
	Keep time.Duration `yaml:"keep"`
}

// redisPasswordEnv may hold the password.
const redisPasswordEnv = "GRANARY_REDIS_PASSWORD"

func (c *Completed) defaultRedis() {
	r := &c.Redis
	r.Prefix = cmp.Or(r.Prefix, redis.DefaultPrefix)
	r.Timeout = cmp.Or(r.Timeout, redis.DefaultTimeout)
	r.Keep = cmp.Or(r.Keep, 30*time.Minute)
}

func (c *Completed) checkRedis() error {
	r := &c.Redis
	if len(r.Addresses) == 0 {
		if r.Master != "" || r.Cluster || r.User != "" || r.PasswordFile != "" || r.TLS {
			return configErrorf("redis.addresses is required")
		}
		return nil
	}
	if r.Keep < time.Second {
		return configErrorf("redis.keep: %v must be at least 1s", r.Keep)
	}
	if !r.TLS && (r.CAFile != "" || r.CertFile != "" || r.KeyFile != "") {
		return configErrorf("redis.ca_file, cert_file and key_file require tls: true")
	}
	config, err := c.redisConfig()
	if err != nil {
		return err
	}
	if err := config.Check(); err != nil {
		return configErrorf("redis: %w", err)
	}

	c.redis = config
	return nil
}

// redisConfig returns the configuration of the Redis client.
func (c *Completed) redisConfig() (redis.Config, error) {
	r := c.Redis
	out := redis.Config{
		Addresses: r.Addresses,
		Master:    r.Master,
		Cluster:   r.Cluster,
		Database:  r.Database,
		PoolSize:  r.PoolSize,
		Prefix:    r.Prefix,
		Timeout:   r.Timeout,
	}
	password, err := c.readSecret("redis.password_file", r.PasswordFile, redisPasswordEnv)
	if err != nil {
		return out, err
	}
	if password.Current() != "" {
		out.Login = func() (string, string) { return r.User, password.Current() }
	} else if r.User != "" {
		return out, configErrorf("redis.user requires redis.password_file or %s", redisPasswordEnv)
	}
	if r.SentinelPasswordFile != "" {
		sentinel, err := c.readSecret("redis.sentinel_password_file", r.SentinelPasswordFile, redisPasswordEnv)
		if err != nil {
			return out, err
		}
		out.SentinelLogin = func() (string, string) { return "", sentinel.Current() }
	}
	if r.TLS {
		if out.TLS, err = clientTLS("redis.ca_file", r.CAFile); err == nil {
			err = setClientCertificate(c.secrets, out.TLS, "redis", r.CertFile, r.KeyFile)
		}
		if err != nil {
			return out, err
		}
	}
	return out, nil
}

// startRedis adds Redis as the cache's second level. The node works while Redis is unavailable, also at
// startup.
func (n *Node) startRedis(context.Context) (err error) {
	if len(n.cfg.Redis.Addresses) > 0 {
		config := n.cfg.redis
		calls := map[string]*breaker.Breaker{
			"get": n.breakers.For("cache", "get"),
			"set": n.breakers.For("cache", "set"),
		}
		config.Guard = func(ctx context.Context, operation string, call func(context.Context) error) error {
			return calls[operation].Run(ctx, call)
		}
		if n.redis, err = redis.Open(config); err != nil {
			return err
		}
		for _, b := range calls {
			b.SetProbe(n.redis.Ping)
		}
		end := n.cache.Share(cache.Shared{
			Store: n.pause.Cache(n.sealed.Cache(n.redis)),
			TTL:   n.cfg.Redis.Keep,
			Basis: n.cfg.cacheFingerprint(),
		})
		n.push("redis", func(context.Context) error {
			end()
			return n.redis.Close()
		})
		n.parts.Ping("check of redis", n.redis.Reach, n.log,
			"Redis is unavailable; running without the shared cache until it recovers")
	}
	return errors.Join(n.metrics.Cache(n.cache.Stats, n.reads.Counts), n.metrics.Redis(n.redis.Stats))
}

// cacheFingerprint identifies what cached values depend on besides their keys, so that nodes of another
// version or with other services do not share them.
func (c *Completed) cacheFingerprint() string {
	e, r := c.Embedding, c.Rerank
	prefix := "by the model"
	if e.QueryPrefix != nil {
		prefix = *e.QueryPrefix
	}
	return fmt.Sprintf("%q", []string{version(), e.Provider, e.URL, e.APIVersion, prefix, r.Provider, r.URL, r.Model})
}
