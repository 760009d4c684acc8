package ingest

import (
	"context"
	"io"
	"time"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/tracing"
)

// ParseRequest is a source to parse.
type ParseRequest struct {
	Tenant    string    // whose turn a worker takes
	Name      string    // file name, tells the type when nothing else does
	MediaType string    // declared type, "" when none
	Body      io.Reader // the bytes
	Size      int64     // their number
}

// Parser turns a source into text with structure. Errors are *pipeline.Error.
type Parser interface {
	Parse(ctx context.Context, r ParseRequest) (*pipeline.Parsed, error)
}

// Fetched tells what a URL delivered.
type Fetched struct {
	MediaType    string
	FileName     string
	ETag         string
	LastModified string
	Unchanged    bool // what is known holds: nothing was written
}

// Fetcher writes what the URL of a source delivers to w. What the source tells of an
// earlier fetch may spare this one. Errors are *pipeline.Error.
type Fetcher interface {
	Fetch(ctx context.Context, from kb.Source, w io.Writer) (Fetched, error)
}

// Meters counts what is limited in windows of time.
type Meters interface {
	// Take counts one; the error is a *kb.Error when the limit is reached or cannot be
	// read, or the context's.
	Take(ctx context.Context, tenant string, m kb.Meter) (kb.TokenState, error)
	// Wait counts one of what can wait, and waits until there is room. waits is told until
	// when, and the zero time when it goes on. The error is the context's.
	Wait(ctx context.Context, tenant string, m kb.Meter, waits func(until time.Time)) error
}

// Config is what the runs of a node share.
type Config struct {
	Blobs   journal.BlobStore
	Chunks  journal.ChunkStore
	Vectors journal.VectorStore // external vector store; nil: none
	Parser  Parser
	Fetcher Fetcher
	Slots   *sched.Scheduler
	// EmbedSlots limit embedding. They differ from Slots if the embedder does not use this node's CPUs.
	EmbedSlots *sched.Scheduler
	Meters     Meters // nil: vector operations are not limited
	// VerifyFence returns [journal.ErrFenced] if the knowledge base has another owner by now.
	VerifyFence func(context.Context, journal.Fence) error

	Tracer *tracing.Tracer // nil: runs are not traced
	// Took observes the duration of a step, with the id of its trace if that is sampled. It may be nil.
	Took func(step Step, d time.Duration, trace string)
}

// Pipeline is the state that the runs of a node share: which are under way, and what work costs here.
type Pipeline struct {
	Config
	Runs  *Runs
	Paces *paces
}

// NewPipeline returns the pipeline of a node.
func NewPipeline(c Config) *Pipeline {
	return &Pipeline{Config: c, Runs: newRuns(), Paces: &paces{of: make(map[paceKey]*Pace), used: make(map[string]time.Time)}}
}
