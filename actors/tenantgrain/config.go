package tenantgrain

import (
	"crypto/ed25519"
	"sync/atomic"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/settings"
)

// Config is shared by all tenant grains of a node.
type Config struct {
	*grain.Config
	Blobs     journal.BlobStore
	Vectors   journal.VectorStore // external vector store; nil: none
	Directory journal.Directory
	TTLStore  journal.TTLStore
	Files     journal.FileStore
	Receipts  journal.ReceiptStore
	Usage     journal.UsageStore // nil: usage is not recorded
	Shredder  Shredder           // nil: nothing is encrypted
	Webhooks  *webhook.Config
	Models    *models.Set

	ReceiptKey ed25519.PrivateKey // signs erasure receipts
	Tier       settings.Tier      // default for tenants that no operator created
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
	return Stats{ErasedTenants: c.counts.erasedTenants.Load(), ErasureFailures: c.counts.erasureFailures.Load(), PurgeFailures: c.counts.purgeFailures.Load()}
}
