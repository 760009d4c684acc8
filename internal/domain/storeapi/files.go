package storeapi

import (
	"context"
	"time"
)

// File is the row of a tenant's file. Files are stored outside the events because the grain's
// state would be too large with all of them. The tenant grain owns the file's blob.
type File struct {
	ID      string    // unique within the tenant; the sort key of lists
	Expires time.Time // zero means never
	Data    []byte    // encoded by the domain; opaque to the store
}

// FileQuery selects a page of files.
type FileQuery struct {
	After    string // exclusive; "" starts at the beginning
	Backward bool   // descending order
	Limit    int
	SkipData bool // the caller ignores Data, so the list also works after the tenant's keys are destroyed
}

// FileStore reads the files that tenant grains write through [Batch]. Files are erased with the
// tenant grain.
//
// The store also tracks which knowledge bases use a file, so that deleting a file deletes its
// documents. A knowledge base registers its use before it creates a document, and a deleted file
// cannot be used. Uses are removed with the file and with the knowledge base.
type FileStore interface {
	// Files reads files by their ids, in any order; unknown ones are left out.
	Files(ctx context.Context, tenant string, ids []string) ([]File, error)
	// ListFiles lists up to q.Limit files.
	ListFiles(ctx context.Context, tenant string, q FileQuery) ([]File, error)
	// ExpiringFiles lists up to limit files that have an expiry time, earliest first.
	ExpiringFiles(ctx context.Context, tenant string, limit int) ([]File, error)
	// UseFiles records that a knowledge base uses the files, and returns them. Missing files are omitted.
	UseFiles(ctx context.Context, kb Identity, ids []string) ([]File, error)
	// FileUsers lists up to limit ids of knowledge bases that use a file, starting after the given
	// id. It includes every use registered before the file was dropped.
	FileUsers(ctx context.Context, tenant, file, after string, limit int) ([]string, error)
	// EndFileUses deletes the use records of a dropped file.
	EndFileUses(ctx context.Context, tenant, file string) error
}
