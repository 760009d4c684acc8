// Package bucket stores large blobs in an S3-compatible bucket. It decorates either store below
// package sealed, so it sees only ciphertext. See docs/design/bucket.md.
//
// The database is the authority. A blob's row holds a pointer instead of the bytes, and each object
// has a record:
//
//	uploading ──▶ live ──▶ deleted ──▶ (removed from the bucket, then forgotten)
//	    └─────────────────────▲
//
// An object is recorded before its first byte is sent, is written once under a random name, and is
// removed only in the state deleted, which is final. So no clock, listing or conditional write decides
// whether data survives. A cluster removes objects only from the namespaces that it owns.
package bucket

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/sealed"
)

// DefaultMinBytes is the default of [Config.MinBytes].
const DefaultMinBytes = 256 << 10

// Inner is the database store that a [Store] decorates.
type Inner interface {
	sealed.Inner
	storeapi.ObjectStore
}

// Config configures a [Store].
type Config struct {
	// Client is the bucket. If it is nil, blobs that are in a bucket are unavailable.
	Client *s3.Client
	// MinBytes is the largest stored size that stays in the database.
	MinBytes int
	// KeepDeleted is how long an object outlives its blob, unless it is erased.
	KeepDeleted time.Duration
	// Uploads reports whether new blobs go to the bucket. Nil: always.
	Uploads func() bool
	Logger  *slog.Logger // nil discards
}

// Store keeps the large blobs of Inner in a bucket. It is safe for concurrent use after Start.
type Store struct {
	Inner
	cfg       Config
	clusterID string // also the namespace of new objects

	checked   atomic.Bool    // the bucket has passed the check, and is the one that the database refers to
	rewriting [64]sync.Mutex // striped by blob id; serializes a move and a re-encryption

	available                                          atomic.Bool
	uploaded, downloaded, removed, lost, sweepFailures atomic.Int64
}

// New decorates a store. Closing the result closes inner.
func New(inner Inner, cfg Config) *Store {
	cfg.MinBytes, cfg.Logger = cmp.Or(cfg.MinBytes, DefaultMinBytes), cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	return &Store{Inner: inner, cfg: cfg}
}

// Start sets the cluster's id, which must differ for each copy of the database. Call it before any blob is used.
func (s *Store) Start(clusterID string) { s.clusterID = clusterID }

// ClusterID returns the id that was passed to [Store.Start].
func (s *Store) ClusterID() string { return s.clusterID }

// ReceivesUploads reports whether new large blobs go to the bucket.
func (s *Store) ReceivesUploads() bool {
	return s.cfg.Client != nil && (s.cfg.Uploads == nil || s.cfg.Uploads())
}

// Stats are a store's gauges and counters.
type Stats struct {
	Available                                  bool // as of the last check
	UploadedBytes, DownloadedBytes             int64
	RemovedObjects, LostObjects, SweepFailures int64
}

// Stats returns the current values.
func (s *Store) Stats() Stats {
	return Stats{
		s.available.Load(),
		s.uploaded.Load(),
		s.downloaded.Load(),
		s.removed.Load(),
		s.lost.Load(),
		s.sweepFailures.Load(),
	}
}

func (s *Store) lockBlob(id string) (unlock func()) {
	mu := &s.rewriting[crc32.ChecksumIEEE([]byte(id))%uint32(len(s.rewriting))]
	mu.Lock()
	return mu.Unlock
}

func folderOf(namespace string) string { return "sources/" + namespace + "/" }

func keyOf(o storeapi.Object) string { return folderOf(o.Namespace) + o.ID }

// A pointer is pointerMark, the blob's first headLen bytes, the object's size as a big-endian u64, and
// NAMESPACE/ID. An encrypted blob starts with the length of a frame, which is never pointerMark.
const (
	pointerMark = "\xff\xff\xff\xff"
	headLen     = 32 // enough to identify the key that encrypts the blob
	maxPointer  = 512
)

func isPointer(data []byte) bool { return bytes.HasPrefix(data, []byte(pointerMark)) }

func encodePointer(o storeapi.Object, head [headLen]byte) []byte {
	b := binary.BigEndian.AppendUint64(append([]byte(pointerMark), head[:]...), uint64(o.Size))
	return append(b, o.Namespace+"/"+o.ID...)
}

func decodePointer(data []byte) (storeapi.Object, error) {
	const sizeAt = len(pointerMark) + headLen
	namespace, id, ok := bytes.Cut(data[min(len(data), sizeAt+8):], []byte("/"))
	if !ok || bytes.ContainsAny(id, "/.") || bytes.Contains(namespace, []byte(".")) {
		return storeapi.Object{}, fmt.Errorf("%w: malformed pointer to an object", storeapi.ErrCorrupt)
	}
	return storeapi.Object{
		Namespace: string(namespace),
		ID:        string(id),
		Size:      int64(binary.BigEndian.Uint64(data[sizeAt:])),
	}, nil
}

var errNoBucket = fmt.Errorf("%w: source files are stored in a bucket, but this node has no bucket settings",
	storeapi.ErrBucketUnavailable)

// storeError converts an error of the S3 client. It does not wrap network errors, because readers would
// take an unexpected EOF for a truncated blob, and a timeout for their own deadline.
func storeError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: %w", storeapi.ErrFull, err)
	}
	if _, local := errors.AsType[*fs.PathError](err); local {
		return fmt.Errorf("%w: %w", storeapi.ErrUnavailable, err)
	}
	if response, ok := errors.AsType[*s3.Error](err); ok {
		return fmt.Errorf("%w: %w", storeapi.ErrBucketUnavailable, response)
	}
	return fmt.Errorf("%w: %s", storeapi.ErrBucketUnavailable, err.Error())
}
