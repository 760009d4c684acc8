package tenantgrain

import (
	"crypto/ed25519"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/redaction"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
)

// Config is shared by all tenant grains of a node.
type Config struct {
	*grain.Config
	Blobs     storeapi.BlobStore
	Vectors   storeapi.VectorStore // external vector store; nil: none
	Directory storeapi.Directory
	TTLStore  storeapi.TTLStore
	Files     storeapi.FileStore
	Redactor  redaction.Redactor
	Receipts  storeapi.ReceiptStore
	Usage     storeapi.UsageStore // nil: usage is not recorded
	Shredder  Shredder            // nil: nothing is encrypted
	Webhooks  *webhook.Config
	Models    *models.Set

	ReceiptKey ed25519.PrivateKey // signs erasure receipts
	Tier       settings.Tier      // default for tenants that no operator created
	// RefreshGrace is how long the replaced refresh token of a connected app still works.
	RefreshGrace time.Duration
	// Gone reports whether an incarnation of a node (name#boot) can no longer run anything. It may be nil.
	Gone func(node string) bool

	counts counts
}

// counts are the metrics of a node's tenant grains.
type counts struct {
	erasedTenants, erasureFailures, purgeFailures atomic.Int64
}

// Stats counts what the tenant grains of a node did since it started.
type Stats struct {
	ErasedTenants                  int64
	ErasureFailures, PurgeFailures int64 // failed attempts to erase a file, and a tenant
}

// Stats reads the counters.
func (c *Config) Stats() Stats {
	return Stats{
		ErasedTenants:   c.counts.erasedTenants.Load(),
		ErasureFailures: c.counts.erasureFailures.Load(),
		PurgeFailures:   c.counts.purgeFailures.Load(),
	}
}
