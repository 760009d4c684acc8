package ingest

import (
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// Report is a message from a run to its knowledge base.
type Report interface{ From() RunID }

// RunID identifies a run. Every report carries one, so that the knowledge base can ignore late reports.
type RunID struct {
	Doc     string
	Version int64
	Attempt string
	Epoch   int64 // of the activation, because the next activation may resume the same attempt
}

// From implements [Report].
func (r RunID) From() RunID { return r }

// StageReport reports the progress of a run.
type StageReport struct {
	RunID
	State    kb.DocumentState
	Fraction float64
	Wait     Wait
}

// Wait says why a healthy document is waiting. It is zero if the document is not waiting.
type Wait struct {
	Reason string
	Until  time.Time // latest end of the wait; zero if unknown
}

// FetchedReport reports a downloaded source. The run waits for the decision.
type FetchedReport struct {
	RunID
	Source    kb.Source
	MediaType string
	Name      string
	Decided   chan bool // true continues the run, false stops it
}

// ChunkedReport reports that the chunks are stored and ready for keyword search. The run waits for
// the decision.
type ChunkedReport struct {
	RunID
	Chunked
	Model       string
	Content     kb.Content
	FrontMatter kb.FrontMatter
	Decided     chan bool // true continues the run, false stops it
}

// IndexedReport reports that all chunks and vectors are stored. It ends a successful run.
type IndexedReport struct {
	RunID
	Chunks   int
	Embedded int
	Model    string
	Vectors  string // external vector store that also has the vectors; empty: none
	Content  kb.Content
	Segment  *search.Segment // keywords and vectors; nil if there are no chunks
	Members  map[string]bool // paths of an archive's files; earlier members that are not listed get deleted
	Changed  bool            // a reread has given other text
}

// UnchangedReport ends a reread that has given the chunks of the searchable version.
type UnchangedReport struct {
	RunID
	Compared    string // attempt of the searchable version
	Content     kb.Content
	FrontMatter kb.FrontMatter
}

// PausedReport ends a run that yielded its permit to a more urgent document.
type PausedReport struct{ RunID }

// FailedReport ends a failed run.
type FailedReport struct {
	RunID
	Err   kb.DocumentError
	Wait  time.Duration // retry delay that the failing service requested
	Cause error

	Progressed bool   // the run stored vectors before it failed
	Trace      string // trace ID; empty if the run is not traced
}
