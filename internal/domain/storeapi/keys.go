package storeapi

import (
	"context"
	"errors"
	"io"
	"time"
)

// ErrKeysChanged means that a key record is not at the version that the writer expected.
var ErrKeysChanged = errors.New("journal: the keys were modified concurrently")

// Names of key records that belong to no tenant: the store's own keys, the master key when a KMS
// wraps it, and server secrets (SecretKeys followed by a name). None is a valid tenant name.
const (
	StoreKeys  = "#store"
	MasterKeys = "#master"
	SecretKeys = "#secret:"
)

// KeyRecord is the stored form of a tenant's encryption keys. It never contains a plaintext key.
type KeyRecord struct {
	Tenant  string    // or one of the reserved names above
	Version int64     // 1, 2, 3 …; continues after the keys are destroyed
	Wrapped []byte    // keys wrapped with the master key; empty if destroyed
	Master  string    // id of the master key that wraps them
	Primary string    // id of the key that encrypts new data
	Created time.Time // when the tenant got keys
	Rotated time.Time // when the primary key was created
}

// Destroyed reports whether the record's keys were permanently destroyed.
func (r KeyRecord) Destroyed() bool { return r.Version > 0 && len(r.Wrapped) == 0 }

// KeyChange is a notification that a key record was changed or destroyed.
type KeyChange struct {
	Mark      int64 // rises with each change, in the order of commits
	Tenant    string
	Version   int64
	Destroyed bool
}

// KeyStore stores wrapped keys, which are useless without the master key.
type KeyStore interface {
	// Keys reads a record, or returns ErrNotFound if it never existed. A destroyed record is
	// returned without keys.
	Keys(ctx context.Context, tenant string) (KeyRecord, error)
	// PutKeys replaces version r.Version-1 with r; version 0 means no record. It returns
	// ErrKeysChanged if another version is stored. Created is preserved unless the record was
	// destroyed.
	PutKeys(ctx context.Context, r KeyRecord) error
	// DestroyKeys deletes the keys but keeps their version, so that later keys are not mistaken
	// for them. Unknown tenants are ignored.
	DestroyKeys(ctx context.Context, tenant string) error
	// ListKeys lists up to limit records, ordered by tenant, starting after the given one.
	ListKeys(ctx context.Context, after string, limit int) ([]KeyRecord, error)
	// KeyChanges lists up to limit changes and destructions after a mark, in order. The feed has
	// no gaps: a later commit has a higher mark. Newly created records may be omitted. last is the
	// mark to resume from; a negative after requests only that.
	KeyChanges(ctx context.Context, after int64, limit int) (changes []KeyChange, last int64, err error)
	// HasContent reports whether any tenant has stored anything.
	HasContent(ctx context.Context) (bool, error)
}

// SealedBlobWriter receives a blob's ciphertext from the encryption layer.
type SealedBlobWriter interface {
	io.Writer
	// ID returns the id that the blob will have.
	ID() string
	// CommitSealed makes the blob durable. size is the plaintext size, and note is stored with the
	// blob. The ciphertext is authenticated, so the store computes no checksum.
	CommitSealed(ctx context.Context, size int64, note []byte) error
	// Abort discards what was written, like [BlobWriter.Abort].
	Abort()
}

// SealedStore is the additional interface that the encryption layer needs from the underlying store.
type SealedStore interface {
	CreateSealedBlob(ctx context.Context, tenant string) (SealedBlobWriter, error)
	// OpenSealedBlob returns the bytes as stored. note is nil for an unencrypted blob; in that
	// case info is complete and the checksum is verified as usual.
	OpenSealedBlob(ctx context.Context, tenant, id string) (body io.ReadCloser, info BlobInfo, note []byte, err error)
	// PutSmallBlobs stores blobs under the ids that the caller gave them.
	PutSmallBlobs(ctx context.Context, tenant string, blobs []SmallBlob) error
	// SmallBlobs returns those of the blobs that are small and in the database, as stored.
	SmallBlobs(ctx context.Context, tenant string, ids []string) ([]SmallBlob, error)
}

// SealedRow is a row with an encrypted value.
type SealedRow struct {
	Key  []string // identifies the row within its tenant and kind; the sort key of lists
	At   []string // the associated data that the value is bound to; see the row kinds
	Data []byte   // nil if already encrypted with the requested key
	Size int      // only for indexes: the bytes that the row itself holds
}

// Kinds of rows with encrypted values, each with the contents of its At. Blobs and search indexes
// are too large for a row. For a blob, Data is its note and the header of its first frame; for an
// index, the header and the start of the first frame.
const (
	SealedEvents      = "events"       // kind, id, seq, type
	SealedSnapshots   = "snapshots"    // kind, id, seq
	SealedResponses   = "idempotency"  // kind, id, principal, method, key
	SealedDeadLetters = "dead_letters" // kind, id, key
	SealedChunks      = "chunks"       // uid, attempt, ordinal
	SealedVectors     = "vectors"      // uid, model, hash, space
	SealedShelf       = "shelf"        // key
	SealedFiles       = "files"        // id
)

// SealedBlob describes an encrypted blob.
type SealedBlob struct {
	ID   string
	Note []byte
	Head []byte // its first bytes, up to [SealedHead]
}

// SealedHead is the number of leading bytes that identify the key of a blob or index.
const SealedHead = 64

// ResealStore lets the encryption layer re-encrypt stored values with another key. It needs no
// fence, because the plaintext does not change.
type ResealStore interface {
	// SealedRows lists up to limit rows of a kind, starting after a key (nil for the beginning).
	// Values whose bytes 3 to 7 equal done are returned without data.
	SealedRows(ctx context.Context, tenant, kind string, done []byte, after []string, limit int) ([]SealedRow, error)
	// PutSealed replaces the row's value with data. It returns false if the value changed since it was read.
	PutSealed(ctx context.Context, tenant, kind string, row SealedRow, data []byte) (bool, error)
	// SealedBlobs lists up to limit blobs that have a note, starting after the given id.
	SealedBlobs(ctx context.Context, tenant, after string, limit int) ([]SealedBlob, error)
	// PutSealedBlob replaces the bytes of b with the same number of bytes, and replaces its note.
	// It returns false if the blob was deleted or its note changed. A concurrent reader may see a
	// mix of old and new bytes.
	PutSealedBlob(ctx context.Context, tenant string, b SealedBlob, r io.Reader, note []byte) (bool, error)
	// SealedIndexes lists up to limit search indexes, values of shards and blocks after a key,
	// with their leading bytes. At holds kind, id and generation.
	SealedIndexes(ctx context.Context, tenant string, after []string, limit int) ([]SealedRow, error)
	// SealedShards returns the stored values of listed shards and blocks, in the order of rows. A
	// value is nil if its row no longer has the listed generation. No checksum is verified.
	SealedShards(ctx context.Context, tenant string, rows []SealedRow) ([][]byte, error)
	// PutSealedShards stores each row's Data as its value, under a new generation, if the row still
	// has the listed one. It returns how many it replaced. A reader sees a whole value, old or new.
	PutSealedShards(ctx context.Context, tenant string, rows []SealedRow) (int, error)
	// DropIndex deletes a search index if it still has row's generation. An index can be rebuilt.
	DropIndex(ctx context.Context, tenant string, row SealedRow) error
}
