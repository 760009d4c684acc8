package storeapi

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The audit log has two parts. Journals record what grains changed. Access records, one per call,
// show who requested what and what was denied; each incarnation of a node writes its own stream of
// them. Signed checkpoints record the heads of all of a tenant's chains at one point in time.
// Records are append-only.

// Phases of an access.
const (
	PhaseCall    = ""        // a unary call
	PhaseOpen    = "open"    // a stream was opened
	PhaseEnd     = "end"     // a stream ended
	PhaseSummary = "summary" // aggregates Count calls that were not recorded individually
)

// Access is one audit log record: who did what, when, from where, and with what result. It
// contains only ids, never bodies, queries, display names, tokens or keys.
type Access struct {
	Tenant string // see [AuditScope]; "" for unidentified callers and for operator calls without a tenant
	Stream string // the node incarnation that wrote it; never ""
	Seq    int64  // 1, 2, 3 … within the tenant's part of the stream

	Time       time.Time // when the call arrived
	Phase      string
	Principal  string        // subject of the credential; "" if unidentified
	Credential string        // "token", "api_key", "scoped_token" or "operator"; "" without a valid credential
	KeyID      string        // id of the API key
	Method     string        // e.g. granary.v1.SearchService/Search
	Resource   string        // e.g. knowledgeBases/handbook
	Remote     string        // client address
	RequestID  string        // matches the events that the call caused
	Code       string        // "ok" or the error code, e.g. "not_found"
	Reason     string        // stable error reason
	Duration   time.Duration // server-side, in whole microseconds
	Count      int64         // calls represented: 1, more in a summary, and 0 if another record of the call has the 1

	Hash []byte // link in the chain of (Tenant, Stream), see [LinkAccess]

	// User is a keyed hash of the caller, set if the caller counts as an active user. It is not
	// part of the record: the store uses it for usage statistics only.
	User []byte
}

// AccessQuery selects a tenant's access records, ordered by time.
type AccessQuery struct {
	Tenant    string
	From, To  time.Time // To is exclusive; zero means unbounded
	Principal string    // "" for all
	Method    string    // "" for all
	After     AccessPosition
	Limit     int
	// NewestFirst reverses the order. After then selects the records that are older.
	NewestFirst bool
}

// AccessPosition is a pagination cursor for [AccessQuery]. The zero value precedes the first record.
type AccessPosition struct {
	Time   time.Time
	Stream string
	Seq    int64
}

// StreamHead is the last stored position of one of a tenant's access streams.
type StreamHead struct {
	Stream string
	Seq    int64
	Hash   []byte
	// Compacted is the last record that was moved into a block, or 0.
	Compacted int64
}

// Limits of one block of compacted access records. Queries rely on the span, so it cannot be lowered.
const (
	AccessBlockRecords = 1000
	AccessBlockSpan    = 24 * time.Hour // between the earliest and the latest record
)

// ErrCompacted means that records were compacted or retired since they were read.
var ErrCompacted = errors.New("journal: audit records already compacted or retired")

// DamagedBlockError reports a block of compacted access records that was modified. It wraps [ErrChain].
type DamagedBlockError struct {
	Stream      string
	First, Last int64
}

// Error implements error.
func (e *DamagedBlockError) Error() string {
	return fmt.Sprintf("%v: the block with records %d to %d of stream %s was modified",
		ErrChain, e.First, e.Last, e.Stream)
}

// Unwrap returns [ErrChain].
func (e *DamagedBlockError) Unwrap() error { return ErrChain }

// AuditScope identifies one tenant's part of the audit log. A tenant name can be reused after
// erasure: since is when the previous tenant was erased, or zero for the first. Every tenant
// parameter in this file is such a scope.
func AuditScope(tenant string, since time.Time) string {
	if since.IsZero() {
		return tenant
	}
	return tenant + scopeMark + strconv.FormatInt(since.UnixMicro(), 10)
}

// scopeMark cannot occur in a tenant name.
const scopeMark = "@"

// ParseAuditScope is the inverse of [AuditScope].
func ParseAuditScope(scope string) (tenant string, since time.Time) {
	tenant, at, later := strings.Cut(scope, scopeMark)
	us, err := strconv.ParseInt(at, 10, 64)
	if !later || err != nil {
		return scope, time.Time{}
	}
	return tenant, time.UnixMicro(us).UTC()
}

// LaterAuditScopes returns the prefix of the scopes of later tenants with the same name.
func LaterAuditScopes(tenant string) string { return tenant + scopeMark }

// Checkpoint is a signed statement over all chains of a tenant.
type Checkpoint struct {
	Tenant    string
	Number    int64  // 1, 2, 3 …
	Body      []byte // the signed bytes; opaque to the store
	KeyID     string // id of the signing key
	Signature []byte
	Hash      []byte // covers body and signature; becomes the head of the checkpoint chain
}

// ErrCheckpoint means that the checkpoint's number is not the next one, because another node wrote it first.
var ErrCheckpoint = errors.New("journal: checkpoint number already in use")

// AuditStore stores access records and checkpoints. It returns the same errors as [Store].
// Compaction changes no result, except [StreamHead.Compacted].
type AuditStore interface {
	// PutAccesses adds records of any tenants and streams. Records of one stream must be in order.
	// Existing records (by tenant, stream and seq) are left unchanged, so a batch can be retried.
	PutAccesses(ctx context.Context, list []Access) error
	// Accesses lists up to Limit records. It fails with [*DamagedBlockError] if it needs such a block.
	Accesses(ctx context.Context, q AccessQuery) ([]Access, error)
	// StreamAccesses lists up to limit records of one stream with Seq > after, in order. A page
	// ends early before a damaged block, and the next one fails with [*DamagedBlockError].
	StreamAccesses(ctx context.Context, tenant, stream string, after int64, limit int) ([]Access, error)
	// CompactAccesses atomically replaces consecutive records of one stream with a block. prev is
	// the hash of the record before them. It fails with ErrChain if they do not link to it and to
	// each other, and with ErrCompacted if one of them is no longer a row.
	CompactAccesses(ctx context.Context, prev []byte, records []Access) error
	// Streams lists up to limit streams of a tenant, ordered by name, starting after the given one.
	Streams(ctx context.Context, tenant, after string, limit int) ([]StreamHead, error)
	// AuditTenants lists up to limit tenants that have access records, ordered by name, starting
	// after the given one. The tenant "" is never listed.
	AuditTenants(ctx context.Context, after string, limit int) ([]string, error)
	// RetireAccesses deletes records of a stream with Seq <= upTo, in up to limit rows and as many
	// blocks. left reports whether more may remain.
	RetireAccesses(ctx context.Context, tenant, stream string, upTo int64, limit int) (left bool, err error)
	// DropStream deletes a stream unless its head is beyond upTo.
	DropStream(ctx context.Context, tenant, stream string, upTo int64) error
	// PutCheckpoint adds a checkpoint. It returns ErrCheckpoint unless the number is the next one.
	PutCheckpoint(ctx context.Context, c Checkpoint) error
	// CheckpointHead returns the number and hash recorded when the last checkpoint was added, or
	// zero if there is none.
	CheckpointHead(ctx context.Context, tenant string) (StreamHead, error)
	// Checkpoints lists up to limit checkpoints with Number > after, in order.
	Checkpoints(ctx context.Context, tenant string, after int64, limit int) ([]Checkpoint, error)
	// RetireCheckpoints deletes up to limit checkpoints with Number < below, oldest first. left
	// reports whether more remain. The head is kept.
	RetireCheckpoints(ctx context.Context, tenant string, below int64, limit int) (left bool, err error)
}
