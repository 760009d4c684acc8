package journal

import (
	"context"
	"time"
)

// File is a file of a tenant as its grain keeps it beside its events: the state of the
// grain would be too large with all of them. The blob with its bytes belongs to the grain.
type File struct {
	ID      string    // unique inside the tenant; lists are in the order of ids
	Expires time.Time // the zero time: never
	Data    []byte    // encoded by the domain; opaque here
}

// FileQuery says which files are listed.
type FileQuery struct {
	After    string // id that the list goes on after; "" starts
	Backward bool   // from the last one to the first
	Limit    int
}

// FileStore reads what batches of tenants' grains set. Files are erased with that grain.
//
// It also knows which knowledge bases use a file, so that a file takes its documents with
// it: one that uses a file says so before it makes a document of it, and a file that is
// gone can be used by nobody. Uses end with the file and with the knowledge base.
type FileStore interface {
	// Files reads files by their ids, in any order; unknown ones are left out.
	Files(ctx context.Context, tenant string, ids []string) ([]File, error)
	// ListFiles lists up to q.Limit files.
	ListFiles(ctx context.Context, tenant string, q FileQuery) ([]File, error)
	// ExpiringFiles lists up to limit files that have an end, the next to end first.
	ExpiringFiles(ctx context.Context, tenant string, limit int) ([]File, error)
	// UseFiles notes that a knowledge base uses files, and reads them; those that are not
	// there are left out.
	UseFiles(ctx context.Context, kb Identity, ids []string) ([]File, error)
	// FileUsers lists up to limit ids of knowledge bases that use a file, after one. All
	// are there that used it before it was dropped.
	FileUsers(ctx context.Context, tenant, file, after string, limit int) ([]string, error)
	// EndFileUses forgets who used a file that was dropped.
	EndFileUses(ctx context.Context, tenant, file string) error
}
