package tenantgrain

import (
	"crypto/ed25519"
	"sync/atomic"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// letter counts a try to deliver one.
func (c *counts) letter(d *delivery) {
	switch {
	case d.Given:
		c.delivered.Add(1)
	case d.Up:
		c.givenUp.Add(1)
	default:
		c.undelivered.Add(1)
	}
}

// Config is what the tenants of a node share.
type Config struct {
	*grain.Config
	Blobs     journal.BlobStore
	Vectors   journal.VectorStore // external vector store; nil: none
	Directory journal.Directory
	Shelf     journal.Shelf
	Files     journal.FileStore
	Receipts  journal.ReceiptStore
	Usage     journal.UsageStore // nil: usage is not recorded
	Shredder  Shredder           // nil: nothing is encrypted
	Courier   Courier            // nil: there are no webhooks
	Models    *models.Set

	ReceiptKey ed25519.PrivateKey // signs erasure receipts
	Tier       kb.Tier            // of tenants that no operator has created
	Jitter     func() float64     // in [0, 1)
	// Gone reports that an incarnation of a node (name#boot) can run nothing any more. It may be nil.
	Gone func(node string) bool

	counts counts
}

// counts are the counters of a node's tenants.
type counts struct {
	erasedTenants, erasureFailures, purgeFailures atomic.Int64
	delivered, undelivered, givenUp               atomic.Int64
}

// Stats count what the tenants of a node did since its start.
type Stats struct {
	ErasedTenants                   int64
	ErasureFailures, PurgeFailures  int64 // failed steps of erasing files, and whole tenants
	Delivered, Undelivered, GivenUp int64 // webhook delivery attempts, by outcome
}

// Stats reads the counters.
func (d *Config) Stats() Stats {
	c := &d.counts
	return Stats{ErasedTenants: c.erasedTenants.Load(), ErasureFailures: c.erasureFailures.Load(), PurgeFailures: c.purgeFailures.Load(),
		Delivered: c.delivered.Load(), Undelivered: c.undelivered.Load(), GivenUp: c.givenUp.Load()}
}
