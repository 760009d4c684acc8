// Package storeapi defines the storage interfaces for durable state: one gapless, fenced sequence
// of events per grain, with its snapshots, idempotency records and wake-ups, and the bulk data
// (blobs, chunks, vectors) that events refer to. Grains use these interfaces. The adapters in
// storage/ implement them and pass the conformance suite storage/storagetest. The package imports
// only the standard library.
//
// The source of truth for ownership is the owner row (kind, tenant, id, epoch, activation, node,
// head). Only the holder of the current (epoch, activation) can append, and an append succeeds
// only if head has the value that the holder expects.
//
// Invariants (ids as in ARCHITECTURE.md):
//
//	INV1  one (epoch, activation) can commit
//	INV2  epochs only rise
//	INV3  events are gapless: head = max(seq) = count(events)
//	INV4  acknowledged ⇒ in the journal for ever (until erased as a whole)
//	INV5  an idempotency key applies once and keeps its first response
package storeapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

// Errors every implementation of [Store] reports with errors.Is.
var (
	// ErrFenced means that another activation owns the grain, or that the head moved. The caller
	// must stop itself and its children without replying.
	ErrFenced = errors.New("journal: fenced: another activation owns this grain")
	// ErrInDoubt means that the commit may or may not have happened. The caller must re-read the
	// journal before it reports success or failure.
	ErrInDoubt = errors.New("journal: outcome of the commit is in doubt")
	// ErrUnavailable means that the store is unreachable or closed. Nothing was written.
	ErrUnavailable = errors.New("journal: store unavailable")
	// ErrFull means that the disk is full. Nothing was written. It wraps ErrUnavailable.
	ErrFull = fmt.Errorf("%w: the disk is full", ErrUnavailable)
	// ErrNotFound means that the requested blob, chunk or snapshot does not exist.
	ErrNotFound = errors.New("journal: not found")
	// ErrLocked means that another process holds the data directory.
	ErrLocked = errors.New("journal: data directory is in use by another process")
	// ErrNotPlaced means that the store's cluster view differs from the claim's, or places the
	// grain on another node. Nothing was changed; the caller should refresh its view.
	ErrNotPlaced = errors.New("journal: the grain is placed on another node, or the cluster view is stale")
	// ErrHeld is wrapped by [HeldError].
	ErrHeld = errors.New("journal: the previous owner may still serve reads")
	// ErrCorrupt means that stored bytes do not match their checksum.
	ErrCorrupt = errors.New("journal: stored data is corrupt")
)

// Identity names a grain. Tenant is never empty: every key of every table starts with it.
type Identity struct {
	Kind   string // "tenant" or "kb"
	Tenant string
	ID     string
}

// String returns kind/tenant/id, for logs.
func (i Identity) String() string { return i.Kind + "/" + i.Tenant + "/" + i.ID }

// Shard returns the identity under which [Store.OpenIndex] reads a shard of the grain's index, and
// [Store.LoadSnapshot] a part of its snapshot.
func (i Identity) Shard(name string) Identity {
	return Identity{Kind: i.Kind + "/" + i.ID, Tenant: i.Tenant, ID: name}
}

// ShardChange removes and stores the values that the shards of an index consist of, and their blocks.
// Blocks are small values that searches read in batches. They have their own names, which are printable ASCII.
// The name of a shard's value starts with an ASCII character before "~".
type ShardChange struct {
	Remove []string
	Put    map[string][]byte // by name; replaces a value of that name

	RemoveBlocks []string          // prefixes of block names; applied before PutBlocks
	PutBlocks    map[string][]byte // by block name; replaces a block of that name; a block is never empty
}

// Replaced returns the names whose stored values the change deletes.
func (c ShardChange) Replaced() []string {
	return slices.AppendSeq(slices.Clip(c.Remove), maps.Keys(c.Put))
}

// HeldError reports how long an acquisition must wait for the previous owner's lease. The wait
// ends early if that owner releases the grain, leaves the cluster or is evicted.
type HeldError struct {
	By         string        // the node, as in [Fence]
	RetryAfter time.Duration // at most one lease
}

// Error implements error.
func (e *HeldError) Error() string { return ErrHeld.Error() + ": " + e.By }

// Unwrap returns [ErrHeld].
func (e *HeldError) Unwrap() error { return ErrHeld }

// Claim is a node's justification for taking over a grain. A store that keeps the cluster view
// grants it only if the claim refers to the current view.
type Claim struct {
	Node string // name#boot; only the name in single-node mode
	// View is the version of the cluster view that places the grain on the node; 0 in single-node mode.
	View int64
	// Since is the earliest view from which the node has seen the grain placed on it continuously,
	// up to View. SinceTime is when that view was committed, by the store's clock.
	Since     int64
	SinceTime time.Time
}

// Fence is the proof of ownership an activation holds.
type Fence struct {
	Identity   Identity
	Epoch      int64  // rises by one with each activation
	Activation string // a new UUID per activation: two activations never share one
	Node       string // the node that holds it, for operators
}

// Owner is a grain's owner row, as read by operators and by a node that takes over.
type Owner struct {
	Fence
	Head     int64     // sequence number of the last event, 0 = none
	Released bool      // the holder released the grain
	Since    time.Time // when it was acquired
	// Hash is the hash of the event at Head, exactly as appended, or empty if that event has none.
	// It is kept when the event is erased.
	Hash []byte
	// Events up to Erased have been erased. Anchor is the hash of the last erased event, from
	// which the chain continues.
	Erased int64
	Anchor []byte
	// Former is the last sequence number that belongs to a previous tenant with the same name (see
	// Store.EndTenant).
	Former int64
}

// Event is one entry of a grain's journal.
type Event struct {
	Seq       int64     // 1, 2, 3 … without gaps
	Time      time.Time // when it was decided, UTC
	Type      string    // stable name of the event, e.g. "document.added"
	Data      []byte    // encoded by the domain; opaque to the store
	Principal string    // who caused it; "system" for the grain itself
	RequestID string    // request that caused it, "" when none
	Remote    string    // address of the client that caused it, "" for the grain itself
	// Hash is the event's 32-byte link in the hash chain; see [Link]. It is derived from
	// plaintext, so a store that encrypts Data must also encrypt the hash, here and in Snapshot
	// and Owner. A store returns the hash exactly as it was given.
	Hash []byte
}

// IdempotencyKey identifies a client's request inside one grain.
type IdempotencyKey struct {
	Principal string
	Method    string
	Key       string
}

// Idempotency remembers the response of a keyed request, in the same
// transaction as the events it caused.
type Idempotency struct {
	IdempotencyKey
	RequestHash string // hex SHA-256 of the request; reusing the key for a different request is an error
	Response    []byte
	Expires     time.Time
}

// Wakeup is a durable timer. It lets pending work be found while the grain is inactive.
type Wakeup struct {
	Key string    // unique inside the grain, e.g. a document id
	Due time.Time // when the owner should act at the latest
}

// DueWakeup is a wake-up together with its grain.
type DueWakeup struct {
	Identity Identity
	Wakeup
}

// Batch is the set of writes that one commit applies atomically.
type Batch struct {
	Head         int64         // the expected head; the commit advances it by len(Events)
	Events       []Event       // Seq must be Head+1 … Head+len(Events)
	Idempotency  []Idempotency // the holder checks keys before deciding; an expired record is replaced
	SetWakeups   []Wakeup      // inserted or rescheduled
	ClearWakeups []string      // keys to delete; unknown keys are ignored
	ClaimBlobs   []string      // blob ids that now belong to this grain (see BlobStore)

	// Tombstones replace the data of earlier events with the same Seq and Type; see [Tombstone]. Others are ignored.
	Tombstones []Event

	SetDeadLetters   []DeadLetter // inserted or replaced
	ClearDeadLetters []string     // keys to delete; unknown keys are ignored

	SetCounters   []Counter // inserted or replaced
	ClearCounters []string  // names to delete; unknown names are ignored

	SetFiles  []File   // inserted or replaced; tenant grains only
	DropFiles []string // ids to delete; unknown ids are ignored

	Usage []DayUsage // added to the tenant's totals; at most one entry per day
	// Stored is what the grain stores after this commit, or nil. The difference to its previous value changes the
	// tenant's storage, so repeating a value changes nothing.
	Stored *StoredBytes

	AddReceipts  []Receipt // an existing receipt with the same name is kept
	DropReceipts bool      // deletes the tenant's receipts, but not those kept for operators
}

// DeadLetter is abandoned work, stored where an operator can find it while the grain is inactive.
type DeadLetter struct {
	Key    string    // unique inside the grain, e.g. a document id
	Name   string    // display name, e.g. of the document
	Reason string    // stable reason, e.g. "QUARANTINED"
	Since  time.Time // when the work was abandoned
}

// DeadLetterRow is a dead letter together with its grain.
type DeadLetterRow struct {
	Identity Identity
	DeadLetter
}

// Snapshot is a grain's state at Seq. It may lag the head; the events after it are replayed.
type Snapshot struct {
	Seq   int64
	State []byte // encoded by the domain
	Hash  []byte // hash of the event at Seq, where chain verification resumes; may be empty
	// Blank tells an encrypting store that the state contains no tenant data. Such a snapshot
	// stays readable after the tenant's keys are destroyed, so the grain can finish its erasure
	// and its name can be reused. The flag is not stored.
	Blank bool
	// Part, unless empty, stores State as a named part of the grain's snapshot instead. Read it by [Identity.Shard].
	Part string
	// Obsolete names parts that are deleted if the snapshot is stored.
	Obsolete []string
}

// StoredAs returns the identity under which a grain's snapshot or part is read.
func (s Snapshot) StoredAs(id Identity) Identity {
	if s.Part != "" {
		return id.Shard(s.Part)
	}
	return id
}

// Store stores the journals. Implementations are safe for concurrent use. If the context ends
// before a commit starts, its error is returned and nothing is written. A started commit runs to
// completion on its own context.
type Store interface {
	// Acquire takes over the grain with epoch+1 and a new activation, creating the owner row if
	// needed. It returns the head to replay to. It fails with ErrNotPlaced or a *HeldError if the
	// cluster view does not allow the takeover, or not yet.
	Acquire(ctx context.Context, id Identity, c Claim) (Fence, int64, error)
	// Verify returns ErrFenced unless f is the current fence. The result was true at some point
	// after the call began.
	Verify(ctx context.Context, f Fence) error
	// Release gives up ownership of the grain. A stale fence is ignored.
	Release(ctx context.Context, f Fence) error
	// Owner reads the owner row; ErrNotFound when the grain was never activated.
	Owner(ctx context.Context, id Identity) (Owner, error)
	// Append commits b under f. ErrFenced, ErrInDoubt or ErrUnavailable on failure.
	// A batch with no events may still carry wake-ups; the fence is checked all the same.
	Append(ctx context.Context, f Fence, b Batch) error
	// Events reads up to limit events with Seq > after, in order. Below the encryption layer, it returns
	// the rows that hold those events, which may be blocks; see storage/internal/eventblock.
	Events(ctx context.Context, id Identity, after int64, limit int) ([]Event, error)
	// FindIdempotency looks up a key and checks in the same database snapshot that f is current.
	// Otherwise it returns ErrFenced, because a stale owner must not acknowledge its successor's
	// writes. ok is false if the key is unknown or expired.
	FindIdempotency(ctx context.Context, f Fence, key IdempotencyKey) (rec Idempotency, ok bool, err error)
	// SaveSnapshot stores s under the fence, replacing an older one; one that is
	// older than what is stored is ignored. ErrFenced when the fence is stale.
	SaveSnapshot(ctx context.Context, f Fence, s Snapshot) error
	// LoadSnapshot returns the newest snapshot; ErrNotFound when none.
	LoadSnapshot(ctx context.Context, id Identity) (Snapshot, error)
	// SnapshotParts lists the names of the stored parts of the grain's snapshots.
	SnapshotParts(ctx context.Context, id Identity) ([]string, error)
	// SaveIndex stores the encoded search index under the fence, replacing what
	// was there; up to hundreds of MB. ErrFenced when the fence is stale.
	SaveIndex(ctx context.Context, f Fence, data []byte) error
	// SaveIndexFrom is like SaveIndex, but streams size bytes from r.
	SaveIndexFrom(ctx context.Context, f Fence, r io.Reader, size int64) error
	// OpenIndex streams the stored search index with a buffer of a few megabytes; ErrNotFound when
	// none. If the index is damaged or replaced during the read, the reader fails with ErrCorrupt,
	// at the latest at the end.
	OpenIndex(ctx context.Context, id Identity) (io.ReadCloser, error)
	// IndexShards lists the values that the shards of the grain's index consist of, by name. It does not list
	// blocks. Backups omit shards and blocks.
	IndexShards(ctx context.Context, id Identity) ([]string, error)
	// ChangeIndexShards applies a change atomically, under the fence.
	ChangeIndexShards(ctx context.Context, f Fence, c ShardChange) error
	// ReadIndexBlocks returns blocks of the grain's index in the order of names, and nil for one that does not
	// exist. All are read from one database snapshot. A damaged block fails the call with ErrCorrupt. The caller
	// owns the slices. Each is its own allocation with little spare capacity, and may start at any alignment.
	ReadIndexBlocks(ctx context.Context, id Identity, names []string) ([][]byte, error)
	// DeleteIndexBlocks deletes the blocks whose names start with prefix, under the fence. It deletes about 2 MB
	// in each commit, so that other writes need not wait, and a failure may leave some of the blocks. It works
	// on a full disk.
	DeleteIndexBlocks(ctx context.Context, f Fence, prefix string) error
	// PurgeDeleted removes the remaining bytes of the grain's deleted blobs and replaced indexes, and
	// of the tenant's deleted blobs that no grain claimed. It completes interrupted deletions. Open
	// readers of those blobs, on any node, fail with ErrNotFound after what they have buffered.
	// It must succeed before an erasure receipt is written.
	PurgeDeleted(ctx context.Context, id Identity) error
	// DueWakeups lists up to limit wake-ups due at now, the most overdue first.
	DueWakeups(ctx context.Context, now time.Time, limit int) ([]DueWakeup, error)
	// Erase deletes the grain's events, snapshots (except one at the head), index, idempotency
	// records, wake-ups (except [WakeErasing]) and dead letters. It keeps the owner row and its
	// head, so epochs and sequence numbers never restart. It is fenced.
	Erase(ctx context.Context, f Fence) error
	// EndTenant sets [Owner.Former] to the head in every owner row of f's tenant, so that the
	// tenant name can be reused. It is fenced by f, and must be retried on failure.
	EndTenant(ctx context.Context, f Fence) error
	// DeadLetters lists up to limit dead letters of all grains, ordered by (tenant, kind, id,
	// key), starting after the given row. The zero row starts at the beginning.
	DeadLetters(ctx context.Context, after DeadLetterRow, limit int) ([]DeadLetterRow, error)
}
