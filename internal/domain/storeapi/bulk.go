package storeapi

import (
	"context"
	"io"
)

// BlobInfo describes a stored blob.
type BlobInfo struct {
	ID     string // UUID, assigned by the store
	Size   int64  // bytes
	SHA256 string // hex
}

// MaxSmallBlob is the size up to which blobs are written and read in batches, in bytes.
const MaxSmallBlob = 64 << 10

// SmallBlob is a blob of up to [MaxSmallBlob] bytes as it is stored. It has either a note or a checksum.
type SmallBlob struct {
	BlobInfo
	Note, Data []byte
}

// BlobWriter receives a blob's bytes. Exactly one of Commit and Abort ends it;
// Abort after Commit does nothing, so that it can be deferred.
type BlobWriter interface {
	io.Writer
	// Commit makes the blob durable and readable.
	Commit(ctx context.Context) (BlobInfo, error)
	// Abort discards what was written.
	Abort()
}

// BlobStore stores document sources. Blobs are streamed, never fully buffered. A blob is unclaimed
// until a [Batch] lists it in ClaimBlobs; unclaimed blobs are garbage-collected after a day.
type BlobStore interface {
	CreateBlob(ctx context.Context, tenant string) (BlobWriter, error)
	// OpenBlob opens a committed blob of the tenant, or returns ErrNotFound.
	OpenBlob(ctx context.Context, tenant, id string) (io.ReadCloser, BlobInfo, error)
	// PutBlobs stores many blobs with few commits, and describes them in order. After an error, some may exist unclaimed.
	PutBlobs(ctx context.Context, tenant string, contents [][]byte) ([]BlobInfo, error)
	// ReadBlobs reads many blobs in one query, by id. It omits those that are missing, damaged, in a bucket, or
	// larger than [MaxSmallBlob]; use OpenBlob for them.
	ReadBlobs(ctx context.Context, tenant string, ids []string) (map[string][]byte, error)
	// DeleteBlob deletes a blob. Unknown ids are ignored. Open readers can finish, so the bytes may
	// remain until [Store.PurgeDeleted] or garbage collection removes them.
	DeleteBlob(ctx context.Context, tenant, id string) error
	// DeleteBlobs is DeleteBlob for many blobs. Small ones share commits. After an error, some may be deleted.
	DeleteBlobs(ctx context.Context, tenant string, ids []string) error
	// ClaimedBlobs lists up to limit blobs claimed by the grain, ordered by id, starting after the
	// given id. For an identity with only a tenant, it lists the tenant's unclaimed blobs.
	ClaimedBlobs(ctx context.Context, id Identity, after string, limit int) ([]string, error)
}

// Scope is one incarnation of one knowledge base. UID is new each time a
// knowledge base is created, so that a recreated one never sees old rows.
type Scope struct {
	Tenant string
	UID    string
}

// Attempt is one run of the pipeline over one version of a document. Rows of an
// attempt become visible to readers only by the journal event that commits it.
type Attempt struct {
	Scope
	Document string
	Version  int64
	ID       string // unique within the scope
}

// Chunk is a stored chunk.
type Chunk struct {
	Ordinal  int
	Text     string // ends with the text of Start to End; a table's part may repeat its header before that
	Start    int    // byte offsets into the document's extracted text
	End      int
	Page     int
	Headings []string
	Language string
	Kind     uint8
	Layout   string // kinds and offsets of its blocks, without any text; "" if unknown
	Hash     string // SHA-256 in hex of the text that is embedded: the checkpoint key
	Model    string // id of the embedding model; "" until embedded
}

// AttemptChunks is an [Attempt] without its scope, and its chunks.
type AttemptChunks struct {
	ID, Document string
	Version      int64
	Chunks       []Chunk
}

// In returns the attempt within a scope.
func (a AttemptChunks) In(s Scope) Attempt {
	return Attempt{Scope: s, Document: a.Document, Version: a.Version, ID: a.ID}
}

// ChunkRef names one chunk of an attempt.
type ChunkRef struct {
	Attempt string
	Ordinal int
}

// Vectors is the embedding of one chunk hash under one model: windows × dims.
type Vectors struct {
	Hash   string
	Space  uint8
	Data   [][]float32
	Steps  []byte // may replace Data in ListVectors: one window as int8, scaled so that its peak is 127
	Sealed []byte // replaces Data between the encryption layer and the underlying store
}

// RowCounts counts chunks and vectors.
type RowCounts struct{ Chunks, Vectors int }

// ChunkStore stores chunks and vectors. Vectors are keyed by (scope, model, chunk hash) and shared
// by all attempts of a knowledge base. They act as the embedding checkpoint: no chunk is embedded
// twice after a crash or for a new version.
type ChunkStore interface {
	// PutChunks replaces all chunks of an attempt. f is the knowledge base's fence. If it is
	// stale, PutChunks returns ErrFenced and leaves no rows.
	PutChunks(ctx context.Context, f Fence, a Attempt, chunks []Chunk) error
	// AddAttempts is PutChunks for many small attempts that were never stored. After an error, each is complete or absent.
	AddAttempts(ctx context.Context, f Fence, s Scope, attempts []AttemptChunks) error
	// Chunks reads an attempt's chunks with Ordinal > after, in order, up to limit.
	Chunks(ctx context.Context, s Scope, attempt string, after, limit int) ([]Chunk, error)
	// ChunksByRef reads the referenced chunks. Unknown references are omitted from the map.
	ChunksByRef(ctx context.Context, s Scope, refs []ChunkRef) (map[ChunkRef]Chunk, error)
	// CountChunks counts an attempt's chunks, and those of them whose hash has vectors under model.
	CountChunks(ctx context.Context, s Scope, attempt, model string) (chunks, embedded int, err error)
	// PutVectors stores vectors; existing hashes are kept as they are. Fenced as
	// PutChunks.
	PutVectors(ctx context.Context, f Fence, s Scope, model string, v []Vectors) error
	// VectorsByHash returns the vectors known for these hashes.
	VectorsByHash(ctx context.Context, s Scope, model string, hashes []string) (map[string]Vectors, error)
	// ListVectors reads up to limit vectors of a model, in the store's order and with its keys as
	// hashes. It skips corrupt ones. Pass next as after for the following page; both are "" at the
	// ends of the list. Any other string as after starts somewhere in the list.
	ListVectors(ctx context.Context, s Scope, model, after string, limit int) (page []Vectors, next string, err error)
	// DeleteVectors deletes all vectors of a model, including those of existing chunks, and
	// returns their number. It is fenced like PutVectors.
	DeleteVectors(ctx context.Context, f Fence, s Scope, model string) (int, error)
	// DeleteAttempts removes the chunks of these attempts and the vectors that
	// no remaining chunk of the scope refers to. Returns the number of chunks removed.
	// Small attempts share commits.
	DeleteAttempts(ctx context.Context, s Scope, attempts []string) (int, error)
	// DeleteScope deletes every chunk and vector of the scope. It first waits for in-flight writes
	// of a previous owner, so that none commits afterwards.
	DeleteScope(ctx context.Context, s Scope) (chunks, vectors int, err error)
	// CountScope counts the chunks and vectors that DeleteScope would delete.
	CountScope(ctx context.Context, s Scope) (RowCounts, error)
	// CountAttempts counts the chunks and vectors that DeleteAttempts would delete, for each attempt. What several
	// entries of the list share is counted with the last one.
	CountAttempts(ctx context.Context, s Scope, attempts []string) ([]RowCounts, error)
	// AttemptsOf lists the attempts that have chunks in the scope, for garbage collection. Like
	// DeleteScope, it waits for in-flight writes.
	AttemptsOf(ctx context.Context, s Scope) ([]Attempt, error)
}
