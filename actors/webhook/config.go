package webhook

import (
	"context"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
)

// A Sender posts messages to webhook endpoints.
type Sender interface {
	// Check rejects a URL that can never be posted to. Errors are *pipeline.Error.
	Check(url string) error
	// Send posts a message. Errors are *pipeline.Error, or wrap the context's.
	Send(ctx context.Context, m Message) (Response, error)
}

// Config is shared by all dispatchers of a node.
type Config struct {
	Sender   Sender            // nil: webhooks are unavailable
	Store    storeapi.Store    // reads the tenant's journal
	Asker    grain.Asker       // reads the journals of knowledge bases
	TTLStore storeapi.TTLStore // holds the delivery logs
	Paused   func() bool       // reports whether deliveries are on hold; may be nil
	Diverged time.Time         // when the database first failed over or was restored; zero: never
	Now      func() time.Time
	Jitter   func() float64 // in [0, 1)

	delivered, undelivered, givenUp atomic.Int64
}

// IsPaused reports whether nothing may be sent. Backlogs are kept meanwhile.
func (c *Config) IsPaused() bool { return c.Paused != nil && c.Paused() }

// Stats counts a node's delivery attempts since it started, by outcome.
type Stats struct {
	Delivered   int64 // accepted by the endpoint
	Undelivered int64 // failed, and will be retried
	GivenUp     int64 // failed for the last time
}

// Stats reads the counters.
func (c *Config) Stats() Stats {
	return Stats{Delivered: c.delivered.Load(), Undelivered: c.undelivered.Load(), GivenUp: c.givenUp.Load()}
}

func (c *Config) count(d *delivery) {
	switch {
	case d.Delivered:
		c.delivered.Add(1)
	case d.GivenUp:
		c.givenUp.Add(1)
	default:
		c.undelivered.Add(1)
	}
}
