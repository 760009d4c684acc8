package clusterops

import (
	"context"
	"sync/atomic"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/storage/postgres"
)

// Format is the stored format that a node may write. During an upgrade, that is the format of the previous release: see
// docs/design/cluster.md#migrations. It is safe for concurrent use.
type Format struct {
	// Shared says that other releases may use the store. It must be set before the first call.
	Shared bool

	version atomic.Int64 // 0 until it is loaded
}

// Load reads the format that is in force from the database.
func (f *Format) Load(ctx context.Context, db *postgres.Store) error {
	stored, err := db.Format(ctx)
	f.version.Store(int64(stored.Version))
	return err
}

// Version returns the number of the format.
func (f *Format) Version() int {
	if !f.Shared {
		return kb.FormatNewest
	}
	return int(f.version.Load())
}

// Allows reports whether every release that has to read the store knows a feature.
func (f *Format) Allows(feature kb.Feature) bool { return kb.Allows(f.Version(), feature) }

// adopt sets the format, and reports whether it has risen.
func (f *Format) adopt(version int) bool { return f.version.Swap(int64(version)) < int64(version) }
