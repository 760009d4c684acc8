// Package backup reads and writes backup files, and verifies them. The format is the same for both
// stores, see docs/reference/backup-format.md.
//
// A backup holds the rows of one database snapshot as they are stored, so tenant content stays
// encrypted. Each store maps its schema to [Tables]. Readers and writers hold one frame in memory.
//
// An incremental backup keeps its rows in packs that it shares with others; see pack.go.
//
// Only the trailer proves that a backup is complete and intact, so a consumer must not publish
// anything until the reader has ended without an error.
package backup

import (
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// Tables returns the tables of a backup in their order. Keys come first, so that a reader can check
// them early, and each table follows those that it refers to.
func Tables() []string {
	return []string{
		"tenant_keys", "owner", "events", "snapshots", "idempotency", "wakeups", "counters", "dead_letters",
		"files", "file_uses", "receipts", "shelf", "accesses", "access_blocks", "audit_streams", "audit_checkpoints",
		"usage_days", "usage_users", "usage_ended", "usage_lives", "usage_meters", "usage_batches", "usage_storage",
		"attempts", "chunks", "vectors", "blobs", "blob_parts", "indexes", "index_parts",
	}
}

// BlobPartSize is the size of each row of blob_parts except a blob's last, in bytes.
const BlobPartSize = 512 << 10

// PartsOfSize is the SQL expression for the number of parts of a blob of o.size bytes.
const PartsOfSize = "(o.size - 1) / (512 << 10) + 1"

// Version is the newest version of the file format. Self-contained backups keep version 1.
const Version = 2

// isLedgerTable reports whether a table is needed to determine what was erased and revoked.
func isLedgerTable(table string) bool {
	return slices.Contains([]string{"tenant_keys", "owner", "events", "snapshots", "receipts"}, table)
}

// Header describes a backup.
type Header struct {
	Version int `json:"version"`
	// Created is a time just before the snapshot. The backup contains every write acknowledged before it.
	Created time.Time `json:"created"`
	// ServerVersion is the release that wrote the backup.
	ServerVersion string `json:"server_version"`
	// DataFormat is the newest format of journals that this release writes.
	DataFormat int `json:"data_format"`
	// Store is "embedded" or "postgres".
	Store string `json:"store"`
	// EstimatedBytes is the approximate size of the file, for progress bars.
	EstimatedBytes int64 `json:"estimated_bytes"`
	// KeyInDataDirectory is set if the server kept its master key in its data directory.
	KeyInDataDirectory bool `json:"key_in_data_directory,omitempty"`
	// Qdrant is set if the server was configured to use Qdrant.
	Qdrant bool `json:"qdrant,omitempty"`
	// Bucket is set if the server stored source files in a bucket. The backup has their bytes.
	Bucket bool `json:"bucket,omitempty"`
	// Incremental is set if the rows are in pack files in the backup's directory.
	Incremental bool `json:"incremental,omitempty"`
	// Ledger is set if the file has only keys, journals and receipts. It cannot be restored.
	Ledger bool `json:"ledger,omitempty"`
	// Owner tells the files of a store from those of its restored copies. It is empty up to release 0.6.0.
	Owner string `json:"owner,omitempty"`
}

// OwnedBy returns the header with the tag of an owner, as in [Directory].
func (h Header) OwnedBy(owner string) Header {
	h.Owner = ownerTag(owner)
	return h
}

// Table is the name and the columns of the rows that follow it.
type Table struct {
	Name    string   `json:"name"`
	Columns []string `json:"columns"`
}

// trailer ends a backup.
type trailer struct {
	SHA256    []byte `json:"sha256"`              // covers all bytes before the trailer's frame
	Signature []byte `json:"signature,omitempty"` // MAC of SHA256 under the store's own keys
}

const magic = "GRANARY BACKUP\n"

// Kinds of frames.
const (
	frameHeader  = 'H'
	frameTable   = 'T'
	frameRows    = 'R'
	framePack    = 'P'
	frameTrailer = 'E'
)

// Tags of values.
const (
	tagNull = iota
	tagInt
	tagBytes
	tagRepeat // the bytes that this column has in the previous row of the frame
)

const (
	frameHeadSize = 5         // kind and length
	frameTarget   = 256 << 10 // a frame ends with the row that reaches this size
	maxFrame      = 512 << 20
	maxColumns    = 256
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	// ErrInvalid means that a file is not a backup, or is truncated or altered.
	ErrInvalid = errors.New("invalid backup")
	// ErrNewer means that a backup has data that this release cannot read.
	ErrNewer = errors.New("the backup was written by a newer version of granary; use that version or a later one")
	// ErrLedger means that a ledger was given where a backup is needed.
	ErrLedger = Invalidf("the file is a ledger without documents; it is only for granary backup replay")
	// ErrArchived means that a lifecycle rule of the bucket has moved a file of a backup to archive storage.
	ErrArchived = errors.New(
		"a lifecycle rule has moved it to archive storage, where it cannot be read until it is restored",
	)
	// ErrBusy means that a scheduled backup is being written already.
	ErrBusy = errors.New("another backup is being written")
	// ErrNotEmpty means that the target of a restore already has data.
	ErrNotEmpty = errors.New("the target is not empty")
)

// Invalidf returns an error that wraps [ErrInvalid].
func Invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}
