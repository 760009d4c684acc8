package ingest

import (
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// Wait is why a document waits although nothing is wrong with it; zero when it does not.
type Wait struct {
	Reason string
	Until  time.Time // when it goes on at the latest; zero when that is not known
}

// Reports of a run to its knowledge base. All carry the run they are of, so
// that a late one is told apart.
type (
	RunID struct {
		Doc     string
		Version int64
		Attempt string
		Epoch   int64 // of the activation: the next one may take the attempt up
	}
	StageReport struct {
		RunID
		State    kb.DocumentState
		Fraction float64
		Wait     Wait
	}
	FetchedReport struct {
		RunID
		Source    kb.Source
		MediaType string
		Name      string
		Decided   chan bool // true: go on
	}
	ChunkedReport struct {
		RunID
		Chunked
		Model   string
		Content kb.Content
		Decided chan bool
	}
	IndexedReport struct {
		RunID
		Chunks   int
		Embedded int
		Model    string
		Vectors  string // store that has them, too
		Content  kb.Content
		Segment  *search.Segment // words and vectors; nil when there are no chunks
	}
	// PausedReport: the run has made way for a document that lacks more.
	PausedReport struct{ RunID }
	FailedReport struct {
		RunID
		Err   kb.DocumentError
		Wait  time.Duration
		Cause error

		Progressed bool   // vectors were stored before it failed
		Trace      string // id of the run's trace; "" if it has none
	}
)

func (r RunID) From() RunID { return r }

// Report is a message of a run to its knowledge base.
type Report interface{ From() RunID }
