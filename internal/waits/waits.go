// Package waits records the time that work waits for a shared resource, as a span and as a metric.
//
// The totals belong to the process, like the Go runtime's own. Queues are created in every layer, some for each tenant,
// so one that had to be registered would be easy to miss.
package waits

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/tracing"
)

// Resource is what work waits for. It names a span "wait_RESOURCE", and is the label of a metric.
type Resource string

// The queues of the CPU gate.
const (
	Search     Resource = "search"
	Read       Resource = "read"
	Rerank     Resource = "rerank"
	Upload     Resource = "upload"
	Scan       Resource = "scan"
	Load       Resource = "load"
	Background Resource = "background"
)

// The other resources of a node.
const (
	ProcessingSlot Resource = "processing_slot"
	Parser         Resource = "parser"
	PDFModule      Resource = "pdf_module"
	Password       Resource = "password"
	RequestMemory  Resource = "request_memory"
	IndexMemory    Resource = "index_memory"
	Database       Resource = "database"
	Answers        Resource = "answers"
	Outage         Resource = "outage"
)

// The limits on calls to other servers.
const (
	QueryEmbedding   Resource = "query_embedding"
	PassageEmbedding Resource = "passage_embedding"
	RerankingService Resource = "reranking_service"
	Transcription    Resource = "transcription"
	Breaker          Resource = "breaker"
)

// Resources lists all resources.
var Resources = [...]Resource{
	Search, Read, Rerank, Upload, Scan, Load, Background,
	ProcessingSlot, Parser, PDFModule, Password, RequestMemory, IndexMemory, Database, Answers, Outage,
	QueryEmbedding, PassageEmbedding, RerankingService, Transcription, Breaker,
}

var totals [len(Resources)]struct{ count, nanoseconds atomic.Int64 }

// Record counts and traces a wait that ends now:
//
//	defer waits.Parser.Record(ctx, time.Now())
func (r Resource) Record(ctx context.Context, began time.Time) {
	took := time.Since(began)
	r.Count(took)
	r.Trace(ctx, took)
}

// Count adds a wait to the totals. It does nothing for the zero Resource.
func (r Resource) Count(took time.Duration) {
	if at := slices.Index(Resources[:], r); at >= 0 {
		totals[at].count.Add(1)
		totals[at].nanoseconds.Add(int64(took))
	}
}

// Trace adds the span of a wait that ends now. It does nothing for the zero Resource.
func (r Resource) Trace(ctx context.Context, took time.Duration) {
	if span := tracing.FromContext(ctx); span.Recorded() && r != "" {
		span.Step("wait_"+string(r), took)
	}
}

// Total returns the number of waits that have ended, and their sum.
func (r Resource) Total() (count int64, sum time.Duration) {
	total := &totals[slices.Index(Resources[:], r)]
	return total.count.Load(), time.Duration(total.nanoseconds.Load())
}
