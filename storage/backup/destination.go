package backup

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

// Destination holds the scheduled backups of one store: a [Directory] or a [Bucket].
type Destination interface {
	fmt.Stringer
	Folder
	// List returns the backups, oldest first, and whether another one is being written.
	List(ctx context.Context, now time.Time) (files []File, busy bool, err error)
	// Add writes a backup and reads it back with verify. List omits the backup until it is verified.
	Add(
		ctx context.Context,
		now time.Time,
		write func(io.Writer) error,
		verify func(io.Reader) error,
	) (path string, err error)

	// discardInterrupted deletes the incomplete backups of this owner. The caller holds the [Lock].
	discardInterrupted(ctx context.Context) error

	// sizes lists the files that start with prefix, of any store. It looks only in the folder that prefix names.
	sizes(ctx context.Context, prefix string) (map[string]int64, error)
	// discardUploads deletes what is left of the files with a prefix that were begun before a time, and never committed.
	discardUploads(ctx context.Context, prefix string, before time.Time) error

	// ledgerFolder returns the folder of new ledgers with a trailing slash, or "" for that of the backups.
	ledgerFolder() string
	createLedger(ctx context.Context, name string) (pendingFile, error)

	// dataFolder returns the folder of the packs, with a trailing slash. listData returns its files by name.
	dataFolder() string
	listData(ctx context.Context) (map[string]dataFile, error)
	// checkAvailable returns [ErrArchived] for a file that is listed, but cannot be read.
	checkAvailable(ctx context.Context, name string, file dataFile) error
	create(ctx context.Context, name string) (pendingFile, error)
	remove(ctx context.Context, name string) error
}

// listNames returns the sorted names of what [Destination.sizes] lists.
func listNames(ctx context.Context, in Destination, prefix string) ([]string, error) {
	sizes, err := in.sizes(ctx, prefix)
	return slices.Sorted(maps.Keys(sizes)), err
}

// File is a complete backup in a [Destination].
type File struct {
	Name    string
	Created time.Time
	Bytes   int64
}

// dataFile is a listed pack or key file.
type dataFile struct {
	size         int64
	storageClass string // empty in a directory
}

func dataFolderOf(storeID string) string { return filePrefix + storeID + ".data/" }

// pendingFile is a file that is being written. Commit makes it visible atomically, and replaces any file of the
// same name. Abort does nothing after Commit.
type pendingFile interface {
	io.Writer
	Commit(ctx context.Context) error
	Abort() error
}

// finish commits f if err is nil, and aborts it otherwise.
func finish(ctx context.Context, f pendingFile, err error) error {
	if err == nil {
		err = f.Commit(ctx)
	}
	_ = f.Abort() // the first error matters more
	return err
}
