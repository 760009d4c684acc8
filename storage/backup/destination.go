package backup

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Destination holds the scheduled backups of one store: a [Directory] or a [Bucket].
type Destination interface {
	fmt.Stringer
	Folder
	// List returns the backups, oldest first, and whether another one is being written.
	List(ctx context.Context, now time.Time) (files []File, busy bool, err error)
	// Add writes a backup and reads it back with verify. Only then is it listed.
	Add(
		ctx context.Context,
		now time.Time,
		write func(io.Writer) error,
		verify func(io.Reader) error,
	) (path string, err error)

	// dataFolder is the folder of the packs, with a final slash. listData returns the sizes of its files by name.
	dataFolder() string
	listData(ctx context.Context) (map[string]int64, error)
	create(ctx context.Context, name string) (pendingFile, error)
	remove(ctx context.Context, name string) error
}

// File is a complete backup in a [Destination].
type File struct {
	Name    string
	Created time.Time
	Bytes   int64
}

func dataFolderOf(storeID string) string { return filePrefix + storeID + ".data/" }

// pendingFile appears, or replaces its predecessor, when it is committed. Abort does nothing after that.
type pendingFile interface {
	io.Writer
	Commit(ctx context.Context) error
	Abort() error
}

// finish commits a file, unless writing it ended with an error.
func finish(ctx context.Context, f pendingFile, err error) error {
	if err == nil {
		err = f.Commit(ctx)
	}
	_ = f.Abort() // the first error matters more
	return err
}
