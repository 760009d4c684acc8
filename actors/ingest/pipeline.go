package ingest

import (
	"context"
	"io"
	"sync"
	"time"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/unpack"
	"granary.dev/granary/internal/tracing"
)

// ParseRequest is a source to parse.
type ParseRequest struct {
	Tenant    string // for the per-tenant limit on parse workers
	Name      string // file name, used to detect the type as a last resort
	MediaType string // declared type; may be empty
	Body      io.Reader
	Size      int64 // in bytes
	// Yield wraps a wait for a parser or for OCR, so that the caller can free its processing slot. It may be nil.
	Yield func(wait func() error) error
	// Scan divides the OCR of a long scan among several parses.
	Scan pipeline.ScanPlan
	// StoredOCR has the results of OCR that need not be paid for again.
	StoredOCR pipeline.OCRResults
	// WithoutOCR parses as if the node had no OCR.
	WithoutOCR bool
	// BeginOCRCall is told of each call to an OCR service. It may be nil.
	BeginOCRCall func() (end func())
}

// Parser turns a source into text with structure. Errors are *pipeline.Error.
type Parser interface {
	Parse(ctx context.Context, r ParseRequest) (*pipeline.Parsed, error)
}

// Fetched describes the response to a fetch.
type Fetched struct {
	MediaType    string
	FileName     string
	ETag         string
	LastModified string
	FinalURL     string // after redirects
	Unchanged    bool   // the source has not changed, and nothing was written
}

// Fetcher downloads a source's URL to w. It makes a conditional request if the source has validators from
// an earlier fetch. Errors are *pipeline.Error.
type Fetcher interface {
	Fetch(ctx context.Context, from kb.Source, w io.Writer) (Fetched, error)
}

// Meters enforces a tenant's rate limits.
type Meters interface {
	// Take counts one operation. The error is a *apierror.Error if the limit is reached or unavailable, or the
	// context's.
	Take(ctx context.Context, tenant string, m tenant.Meter) (tenant.TokenState, error)
	// Wait counts one operation, waiting until the limit allows it. It calls waits with the expected end
	// of a wait, and with the zero time when the wait is over. The error is the context's.
	Wait(ctx context.Context, tenant string, m tenant.Meter, waits func(until time.Time)) error
}

// BlobStore is the part of [storeapi.BlobStore] that runs use.
type BlobStore interface {
	CreateBlob(ctx context.Context, tenant string) (storeapi.BlobWriter, error)
	OpenBlob(ctx context.Context, tenant, id string) (io.ReadCloser, storeapi.BlobInfo, error)
	ReadBlobs(ctx context.Context, tenant string, ids []string) (map[string][]byte, error)
	DeleteBlob(ctx context.Context, tenant, id string) error
}

// ChunkStore is the part of [storeapi.ChunkStore] that runs use.
type ChunkStore interface {
	storeio.ChunkLister
	storeio.ChunkFinder
	AddAttempts(ctx context.Context, f storeapi.Fence, s storeapi.Scope, attempts []storeapi.AttemptChunks) error
	PutChunks(ctx context.Context, f storeapi.Fence, a storeapi.Attempt, chunks []storeapi.Chunk) error
	CountChunks(ctx context.Context, s storeapi.Scope, attempt, model string) (chunks, embedded int, err error)
	PutVectors(ctx context.Context, f storeapi.Fence, s storeapi.Scope, model string, v []storeapi.Vectors) error
	VectorsByHash(
		ctx context.Context,
		s storeapi.Scope,
		model string,
		hashes []string,
	) (map[string]storeapi.Vectors, error)
	DeleteAttempts(ctx context.Context, s storeapi.Scope, attempts []string) (int, error)
}

// Config is what the runs of a node share.
type Config struct {
	Blobs    BlobStore
	Chunks   ChunkStore
	Vectors  storeapi.VectorStore // external vector store; nil: none
	Parser   Parser
	Renderer Renderer // nil: none
	Fetcher  Fetcher
	Slots    *sched.Slots
	// NewScratch creates the temporary files for unpacking an archive. If it is nil, archives are refused.
	NewScratch func() (unpack.Scratch, error)
	// Transcription turns recordings into text. If it is nil, they are refused.
	Transcription *Transcription
	// EmbedSlots limit embedding. They differ from Slots if the embedder does not use this node's CPUs.
	EmbedSlots *sched.Slots
	Meters     Meters    // nil: vector operations are not limited
	Describer  Describer // nil: figures are not described
	// VerifyFence returns [storeapi.ErrFenced] if the knowledge base has another owner by now.
	VerifyFence func(context.Context, storeapi.Fence) error
	// Dispatcher sends costly steps to other nodes. It is nil on a single server.
	Dispatcher *offload.Dispatcher

	Tracer *tracing.Tracer // nil: runs are not traced
	// OnStep observes the duration of a step, with the id of its trace if that is sampled. It may be nil.
	OnStep func(step Step, d time.Duration, trace string)
	// OnConsumption receives the embedding and transcription that tenants are billed for. It may be nil.
	OnConsumption storeapi.ConsumptionFunc
	// Format returns the stored format that may be written. Nil means the newest.
	Format func() int
}

// Pipeline is the state that the runs of a node share: the registry of active runs, and the cost model.
type Pipeline struct {
	Config
	Runs  *Runs
	costs *costModel

	batchSizes sync.Map // by model; see [Pipeline.ChunksPerBatch]
}

// NewPipeline returns the pipeline of a node.
func NewPipeline(c Config) *Pipeline {
	return &Pipeline{Config: c, Runs: newRuns(), costs: newCostModel()}
}

// allows reports whether the format in force allows a feature.
func (p *Pipeline) allows(feature kb.Feature) bool {
	return p.Format == nil || kb.Allows(p.Format(), feature)
}
