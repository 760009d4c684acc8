package storeapi

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Errors of a store that keeps blobs in a bucket. Both wrap ErrUnavailable.
var (
	// ErrBucketUnavailable means that the bucket is unreachable, rejects requests or is not configured.
	ErrBucketUnavailable = fmt.Errorf("%w: the bucket is unavailable", ErrUnavailable)
	// ErrBackupRunning means that a backup may still read the bytes that were to be removed.
	ErrBackupRunning = fmt.Errorf("%w: a backup is reading the source files; retry when it has finished",
		ErrUnavailable)
)

// ObjectState is the stage of an [Object]. The values are stored, and an object's only rises.
type ObjectState int

// The states of an object.
const (
	ObjectUploading ObjectState = 0 // recorded before the first byte is sent
	ObjectLive      ObjectState = 1 // holds the bytes of its blob
	ObjectDeleted   ObjectState = 2 // waits to be removed from the bucket
)

// Object is the database's record of an object in the bucket.
type Object struct {
	Tenant    string // [StoreKeys] for an orphan
	Blob      string
	Namespace string // id of the cluster that wrote it
	ID        string // random UUID
	Size      int64  // stored bytes, once it is live
}

// Namespace is the part of the bucket that one cluster has written.
type Namespace struct {
	ID    string
	Owner string // id of the only cluster that may delete its objects
	InUse bool   // it has records of objects
}

// ObjectCount sums the objects of one namespace and state.
type ObjectCount struct {
	Namespace    string
	State        ObjectState
	Count, Bytes int64
}

// BlobRef names a blob of a tenant.
type BlobRef struct{ Tenant, ID string }

// BlobSwap replaces the stored bytes of an encrypted blob with an equivalent.
type BlobSwap struct {
	BlobRef
	OldNote, Note []byte
	OldObject     string    // id of its live object; "" if it has none
	Object        *Object   // uploaded, and becomes live; nil if Body has the blob's bytes
	Body          io.Reader // what the database stores from now on
}

// ObjectStore records which objects exist. Deleting a blob in any way marks its objects as deleted,
// in the same transaction.
type ObjectStore interface {
	// BeginObject records an upload.
	BeginObject(ctx context.Context, o Object) error
	// CommitObject makes an upload live, and creates its unclaimed blob with pointer as the stored
	// bytes. size is the plaintext size. It returns ErrNotFound if the upload was abandoned.
	CommitObject(ctx context.Context, o Object, size int64, note, pointer []byte) error
	// HasObject reports whether the object has a record, in any state.
	HasObject(ctx context.Context, o Object) (bool, error)
	// AbandonObject marks an upload as deleted long ago. It does nothing to a live object.
	AbandonObject(ctx context.Context, o Object) error
	// SwapBlob applies s atomically, and marks the old object as deleted. It returns false if the blob
	// was deleted or has another note or object, or if the upload was abandoned.
	SwapBlob(ctx context.Context, s BlobSwap) (bool, error)
	// ErasableObjects lists up to limit deleted objects of the grain, and of the tenant's unclaimed
	// blobs. If there are any, it fails with ErrBackupRunning during a backup.
	ErasableObjects(ctx context.Context, id Identity, limit int) ([]Object, error)
	// ExpiredObjects lists up to limit objects of a namespace that were deleted at least age ago, or
	// unclaimedAge ago if no grain had claimed their blob. It fails like ErasableObjects.
	ExpiredObjects(ctx context.Context, namespace string, age, unclaimedAge time.Duration, limit int) ([]Object, error)
	// ForgetObjects removes the records of deleted objects that are gone from the bucket.
	ForgetObjects(ctx context.Context, list []Object) error
	// AbandonUploads abandons the uploads of a namespace that began at least age ago.
	AbandonUploads(ctx context.Context, namespace string, age time.Duration) error
	// RecordOrphans records those of the ids that have no record as deleted, and counts them.
	RecordOrphans(ctx context.Context, namespace string, ids []string) (int, error)
	// IsUploading reports whether the object is in the state ObjectUploading.
	IsUploading(ctx context.Context, id string) (bool, error)
	// CountObjects reads all records.
	CountObjects(ctx context.Context) ([]ObjectCount, error)
	// LargeBlobs looks at the next limit blobs after one, and returns those of more than size plaintext
	// bytes that have a live object (inBucket) or have none. next is zero at the end.
	LargeBlobs(
		ctx context.Context,
		after BlobRef,
		size int64,
		inBucket bool,
		limit int,
	) (list []BlobRef, next BlobRef, err error)

	// AddNamespace records that a cluster owns the namespace with its id, unless that is known.
	AddNamespace(ctx context.Context, id string) error
	// Namespaces lists all namespaces.
	Namespaces(ctx context.Context) ([]Namespace, error)
	// AdoptNamespaces makes a cluster the owner of all namespaces.
	AdoptNamespaces(ctx context.Context, owner string) error
	// ClaimListing reports true to one caller in each interval.
	ClaimListing(ctx context.Context, namespace string, interval time.Duration) (bool, error)
}
