// Package redis implements the shared, second-level cache of a cluster's nodes on Redis or a compatible server.
//
// Redis is never the source of truth and never a lock. Each call has a short timeout, and every caller can
// continue without a response, so a slow or unavailable Redis costs only speed. Values arrive encrypted
// ([granary.dev/granary/storage/sealed]), and are opaque to this package.
package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	driver "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"granary.dev/granary/internal/domain/storeapi"
)

// database is the part of the driver's clients that [Client] calls.
//
// The fields and methods of this package's exported types do not name those clients or their options. Otherwise every
// importer, and each of its tests, would compile a megabyte of wrappers for the driver's thousands of methods.
type database interface {
	Get(ctx context.Context, key string) *driver.StringCmd
	Set(ctx context.Context, key string, value any, ttl time.Duration) *driver.StatusCmd
	Ping(ctx context.Context) *driver.StatusCmd
	PoolStats() *driver.PoolStats
	Close() error
}

// Client is a client of one Redis deployment. It is safe for concurrent use.
type Client struct {
	db     database
	config Config
}

var _ storeapi.SharedCache = (*Client)(nil)

// Open returns a client. It does not wait for a connection, so Redis may be unavailable.
func Open(c Config) (*Client, error) {
	if err := c.Check(); err != nil {
		return nil, fmt.Errorf("redis: %w", err)
	}
	// The driver's process-wide logger writes to standard error. Failures are returned as errors anyway.
	logging.Disable()
	c = c.withDefaults()
	return &Client{db: driver.NewUniversalClient(driverOptions(c)), config: c}, nil
}

// Close closes all connections.
func (c *Client) Close() error {
	err := c.db.Close()
	if _, ok := errors.AsType[net.Error](err); ok {
		return nil // the server had already closed a connection
	}
	return err
}

// call runs f with the configured timeout, through the guard if there is one.
func (c *Client) call(ctx context.Context, operation string, f func(context.Context) error) error {
	timed := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
		defer cancel()
		return f(ctx)
	}
	var err error
	if c.config.Guard == nil {
		err = timed(ctx)
	} else {
		err = c.config.Guard(ctx, operation, timed)
	}
	if err != nil {
		return fmt.Errorf("redis: %s: %w", operation, err)
	}
	return nil
}

// Ping checks that Redis responds. It bypasses the guard, which may use it as its probe.
func (c *Client) Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	if err := c.db.Ping(ctx).Err(); err != nil {
		return fmt.Errorf("redis: %w", err)
	}
	return nil
}

// Reach is Ping without the short timeout, so that it can open a connection. Its error includes a hint about
// TLS settings.
func (c *Client) Reach(ctx context.Context) error {
	if err := c.db.Ping(ctx).Err(); err != nil {
		return fmt.Errorf("redis: %s%w", c.hint(err), err)
	}
	return nil
}

// hint names the setting that an operator should check if err looks like a TLS problem.
func (c *Client) hint(err error) string {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "the server's certificate is not trusted (check redis.ca_file): "
	}
	if alert, ok := errors.AsType[*net.OpError](
		err,
	); ok &&
		alert.Op == "remote error" { // how crypto/tls reports an alert
		return "the server rejected the TLS handshake (check redis.cert_file): "
	}
	netErr, ok := errors.AsType[net.Error](err)
	switch {
	case c.config.TLS != nil && ok && netErr.Timeout(): // a plaintext server waits for the end of a line
		return "the server is unavailable or does not use TLS at this address (check redis.tls): "
	case c.config.TLS != nil && (errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF)):
		// In TLS 1.3 the server rejects a certificate after the client's handshake, and its reset can overtake the alert.
		return "the server closed the connection (check redis.cert_file, then check redis.tls): "
	case c.config.TLS == nil && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)):
		return "the server closed the connection and may require TLS (check redis.tls): "
	}
	return ""
}

// key returns the Redis key of a cached value: PREFIX:cache:KIND:TENANT:KNOWLEDGE-BASE:HASH.
func (c *Client) key(at storeapi.CacheKey) string {
	return c.config.Prefix + ":cache:" + at.Kind + ":" + at.Tenant + ":" + at.KnowledgeBase + ":" + base64.RawURLEncoding.EncodeToString(
		at.Key[:],
	)
}

// Recall implements storeapi.SharedCache.
func (c *Client) Recall(ctx context.Context, at storeapi.CacheKey) (value []byte, err error) {
	err = c.call(ctx, "get", func(ctx context.Context) error {
		value, err = c.db.Get(ctx, c.key(at)).Bytes()
		if errors.Is(err, driver.Nil) {
			value, err = nil, nil
		}
		return err
	})
	return value, err
}

// Remember implements storeapi.SharedCache.
func (c *Client) Remember(ctx context.Context, at storeapi.CacheKey, value []byte, keep time.Duration) error {
	return c.call(ctx, "set", func(ctx context.Context) error { return c.db.Set(ctx, c.key(at), value, keep).Err() })
}

// scanCount is the number of keys that the server examines in one SCAN call.
const scanCount = 2000

// Forget implements storeapi.SharedCache. It scans all keys incrementally, so the server keeps serving other
// clients. Only ctx limits its duration.
func (c *Client) Forget(ctx context.Context, p storeapi.CachePattern) error {
	kind, tenant, kb := cmp.Or(p.Kind, "*"), cmp.Or(p.Tenant, "*"), cmp.Or(p.KnowledgeBase, "*")
	pattern := c.config.Prefix + ":cache:" + kind + ":" + tenant + ":" + kb + ":*"

	err := eachServer(ctx, c.db, func(ctx context.Context, db *driver.Client) error {
		for cursor := uint64(0); ; {
			keys, next, err := db.Scan(ctx, cursor, pattern, scanCount).Result()
			if err != nil {
				return err
			}
			if len(keys) > 0 {
				if err := unlink(ctx, db, keys, c.config.Cluster); err != nil {
					return err
				}
			}
			if cursor = next; cursor == 0 {
				return nil
			}
		}
	})
	if err != nil {
		return fmt.Errorf("redis: invalidate: %w", err)
	}
	return nil
}

func unlink(ctx context.Context, db *driver.Client, keys []string, isCluster bool) error {
	if !isCluster {
		return db.Unlink(ctx, keys...).Err()
	}
	// Unlink keys one by one, because in a cluster all keys of a command must be in one slot.
	_, err := db.Pipelined(ctx, func(pipe driver.Pipeliner) error {
		for _, k := range keys {
			pipe.Unlink(ctx, k)
		}
		return nil
	})
	return err
}

// eachServer calls f for each primary.
func eachServer(ctx context.Context, db database, f func(context.Context, *driver.Client) error) error {
	switch db := db.(type) {
	case *driver.ClusterClient:
		return db.ForEachMaster(ctx, f)
	case *driver.Client:
		return f(ctx, db)
	}
	return errors.New("unknown client type")
}

// Stats holds the connection pool's statistics.
type Stats struct {
	Connections, Idle int64 // open connections, and the idle ones among them
	Opened            int64 // calls that had to open a connection
	Reused            int64 // calls that found an idle connection
	Timeouts          int64 // calls that timed out waiting for a connection
}

// Stats returns the pool's statistics, or zeros for a nil client.
func (c *Client) Stats() Stats {
	if c == nil {
		return Stats{}
	}
	s := c.db.PoolStats()
	return Stats{
		Connections: int64(s.TotalConns),
		Idle:        int64(s.IdleConns),
		Opened:      int64(s.Misses),
		Reused:      int64(s.Hits),
		Timeouts:    int64(s.Timeouts),
	}
}
