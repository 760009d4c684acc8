package journal

import (
	"context"
	"time"
)

// Shelf keeps small values for a set time, for all nodes: a draft, or what took work to
// find out. It is never the truth. A value may be gone before its time, which may cost
// somebody their work and nothing else; what must last belongs into a journal.
//
// Values are of up to a mebibyte. The last writer of a key wins, and a reader on any node
// sees what was put before it asked.
type Shelf interface {
	// PutShelf keeps a value until ttl has passed, in place of what the key had. ttl is
	// above zero.
	PutShelf(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error
	// GetShelf gives a value; ErrNotFound when there is none or its time is over.
	GetShelf(ctx context.Context, tenant, key string) ([]byte, error)
	// DropShelf removes a value; unknown keys are no error.
	DropShelf(ctx context.Context, tenant, key string) error
	// ClearShelf removes all values of a tenant.
	ClearShelf(ctx context.Context, tenant string) error
}
