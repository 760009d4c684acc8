package kb

import (
	"errors"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// MaxCrashes is the number of runs of a version that may end in a process crash before the version
// is quarantined. It stops a poison document from causing a crash loop.
const MaxCrashes = 5

// Stable reasons of document errors the domain decides itself.
const (
	ReasonQuarantined = "QUARANTINED"
	ReasonDuplicate   = "DOCUMENT_DUPLICATE"
	ReasonCrashed     = "CRASHED" // in [StageRun]: the run itself failed unexpectedly, several times
)

// StageRun is the stage of errors that belong to no pipeline step. A parser that crashes on a file
// reports CRASHED under its own stage.
const StageRun = "index"

// IsDeadLetter reports whether the newest version is a dead letter: a retry might succeed, but
// automatic retries have stopped. A version that failed because of its content is not one. It
// accepts nil.
func (d *Document) IsDeadLetter() bool {
	if d == nil || d.State != StateFailed || d.Error == nil {
		return false
	}
	e := d.Error
	return e.Retryable || e.Reason == ReasonQuarantined || e.Reason == ReasonCrashed && e.Stage == StageRun
}

// ErrStale marks a report from a run that is not the document's current one. It is
// dropped; the document has moved on.
var ErrStale = errors.New("kb: result of a stale processing run")

// RetryPolicy configures the exponential backoff of failed runs.
type RetryPolicy struct {
	Attempts int           // runs in a row, without progress, that may end in a retryable error before the version fails
	Initial  time.Duration // wait after the first failure; doubles with each
	Max      time.Duration // longest wait
}

// DefaultRetry returns a policy that gives up after about 20 minutes of backoff: 5 s, 10 s … 5 min.
func DefaultRetry() RetryPolicy {
	return RetryPolicy{Attempts: 10, Initial: 5 * time.Second, Max: 5 * time.Minute}
}

// Delay is the wait after the given number of failures. jitter is in [0, 1) and
// takes up to half of it away.
func (p RetryPolicy) Delay(failures int, jitter float64) time.Duration {
	d := p.Initial
	for i := 1; i < failures && d < p.Max; i++ {
		d *= 2
	}
	d = min(d, p.Max)
	return d - time.Duration(jitter*float64(d)/2)
}

// Start decides the next run of a pending document. A run goes on where the
// durable work ends: with chunks written it embeds, with bytes stored it parses.
func (ds *Documents) Start(id, attempt string) ([]Event, error) {
	d := ds.get(id)
	if ds.owner.phase != PhaseActive || d == nil || !d.State.Pending() {
		return nil, ErrStale
	}
	if d.Running && d.Crashes+1 >= MaxCrashes {
		return []Event{d.fail(DocumentError{
			Reason:  ReasonQuarantined,
			Stage:   stageOf(d.State),
			Message: "the server stopped each time it processed this document; reprocess it to try again",
		})}, nil
	}
	e := &DocumentStarted{ID: id, Version: d.Version, Attempt: attempt, Stage: StateParsing}
	if d.Attempt != "" && d.Chunked > 0 {
		e.Attempt, e.Stage = d.Attempt, StateEmbedding
	}
	if d.Source.Blob == "" || d.Refetch {
		e.Stage = StateFetching
	}
	return []Event{e}, nil
}

// stageOf names the pipeline stage of a state, as pipeline errors do.
func stageOf(s DocumentState) string {
	switch s {
	case StateFetching:
		return "fetch"
	case StateChunking:
		return "chunk"
	case StateEmbedding:
		return "embed"
	case StateIndexing:
		return "index"
	}
	return "parse"
}

// currentRun returns the document if (version, attempt) is its active run and it may move to state
// to. A paused or failed run is not active, although its attempt may be resumed.
func (ds *Documents) currentRun(id string, version int64, attempt string, to DocumentState) (*Document, error) {
	d := ds.get(id)
	if ds.owner.phase != PhaseActive || d == nil || !d.Running || d.Version != version || d.Attempt != attempt ||
		!CanMove(d.State, to) {
		return nil, ErrStale
	}
	return d, nil
}

// Fetched decides the outcome of fetching a URL. The content may be unchanged from the previous
// version, or may duplicate another document.
func (ds *Documents) Fetched(
	id string,
	version int64,
	attempt string,
	source Source,
	mediaType, name string,
) ([]Event, error) {
	d, err := ds.currentRun(id, version, attempt, StateParsing)
	if err != nil {
		return nil, err
	}
	if d.Chunked > 0 && !d.Refetch { // already fetched; the run continues with the stored content
		return nil, ErrStale
	}
	if source.URL == "" {
		source.URL = d.Source.URL
	}
	if d.Refetch && source.SHA256 == d.Source.SHA256 {
		return d.unchangedEvents(source, mediaType), nil
	}
	if d.OnDuplicate == DuplicateFail {
		if other := ds.firstWithBytes(source.SHA256, func(d *Document) bool { return d.ID != id }); other != nil {
			return []Event{&DocumentFailed{ID: id, Version: version, Error: DocumentError{
				Reason:  ReasonDuplicate,
				Stage:   "fetch",
				Message: "document " + other.ID + " has the same content",
			}}}, nil
		}
	}
	events := []Event{&DocumentFetched{ID: id, Version: version, Source: source, MediaType: mediaType, Name: name}}
	if d.Chunked > 0 { // the chunks are of the old content, so the next run needs a new attempt
		events = append(events, &DocumentPaused{ID: id, Version: version})
	}
	return events, nil
}

// ChunksWritten decides that an attempt's chunks are durable.
func (ds *Documents) ChunksWritten(
	id string,
	version int64,
	attempt string,
	chunks int,
	model string,
	c Content,
) ([]Event, error) {
	if _, err := ds.currentRun(id, version, attempt, StateEmbedding); err != nil {
		return nil, err
	}
	return []Event{
		&DocumentChunked{ID: id, Version: version, Attempt: attempt, Chunks: chunks, Model: model, Content: c},
	}, nil
}

// IndexWritten decides that an attempt is complete. Every chunk must be embedded.
func (ds *Documents) IndexWritten(
	id string,
	version int64,
	attempt string,
	chunks, embedded int,
	model string,
	c Content,
) ([]Event, error) {
	d, err := ds.currentRun(id, version, attempt, StateReady)
	if err != nil {
		return nil, err
	}
	if chunks != embedded || (d.Chunked > 0 && d.Chunked != chunks) {
		return nil, apierror.Errorf(
			apierror.CodeInternal,
			apierror.ReasonInternal,
			"attempt %s has %d chunks, %d of them written and %d embedded",
			attempt,
			chunks,
			d.Chunked,
			embedded,
		)
	}
	return []Event{
		&DocumentIndexed{ID: id, Version: version, Attempt: attempt, Chunks: chunks, Model: model, Content: c},
	}, nil
}

// RunFailed decides whether a failed run is retried or fails the version. wait is the dependency's
// Retry-After, or 0. progressed means that the run committed some work, which resets the failure count:
// a long document must not fail from intermittent embedding errors while it makes progress.
func (ds *Documents) RunFailed(id string, version int64, attempt string, cause DocumentError, wait time.Duration,
	now time.Time, jitter float64, p RetryPolicy, progressed bool,
) ([]Event, error) {
	d, err := ds.currentRun(id, version, attempt, StateFailed)
	if err != nil {
		return nil, err
	}
	failures := d.Failures + 1
	if progressed {
		failures = 1
	}
	if cause.Retryable && failures < p.Attempts {
		delay := max(p.Delay(failures, jitter), wait)
		return []Event{
			&DocumentRetried{ID: id, Version: version, Error: cause, RetryAt: now.Add(delay), Progressed: progressed},
		}, nil
	}
	return []Event{d.fail(cause)}, nil
}

// Pause decides the orderly stop of all runs, so that they do not count as crashes.
func (ds *Documents) Pause() []Event {
	var events []Event
	for d := range ds.Where(func(d *Document) bool { return d.Running }) {
		events = append(events, &DocumentPaused{ID: d.ID, Version: d.Version})
	}
	return events
}

// Garbage is bulk data no longer referred to.
type Garbage struct {
	Attempts []string `json:"attempts,omitempty"`
	Blobs    []string `json:"blobs,omitempty"`
}

// GarbageBetween returns the bulk data that before refers to and after does not. after is nil for
// a deleted document.
func GarbageBetween(before, after *Document) Garbage {
	if before == nil {
		return Garbage{}
	}
	if before.hasManyRefs() || after.hasManyRefs() {
		was, is := before.bulkRefs(), after.bulkRefs()
		return Garbage{Attempts: except(was.Attempts, is.Attempts), Blobs: except(was.Blobs, is.Blobs)}
	}
	wasAttempts, wasBlobs := before.refs()
	attempts, blobs := after.refs()
	return Garbage{Attempts: wasAttempts.without(&attempts), Blobs: wasBlobs.without(&blobs)}
}

// hasManyRefs reports whether a document may refer to more bulk data than [Document.refs] lists. It accepts nil.
func (d *Document) hasManyRefs() bool { return d != nil && (d.Past != nil || d.Derived != nil) }

// refs are ids of bulk data that a document needs, each once.
type refs [4]string

func (r *refs) add(id string) {
	for i := range r {
		if r[i] == id || r[i] == "" {
			r[i] = id
			return
		}
	}
}

func (r *refs) without(others *refs) (rest []string) {
	for _, id := range r {
		if id != "" && !slices.Contains(others[:], id) {
			rest = append(rest, id)
		}
	}
	return rest
}

// ChunksOf returns how many chunks one of the document's searchable or previous attempts has, and 0 for any other
// attempt. It accepts nil.
func (d *Document) ChunksOf(attempt string) int {
	if d == nil {
		return 0
	}

	contents := []*Live{d.Live, d.Next, d.Former}
	if d.Past != nil {
		for _, v := range d.Past.Versions {
			contents = append(contents, v.Live)
		}
	}

	for _, l := range contents {
		if l != nil && l.Attempt == attempt {
			return l.Chunks
		}
	}
	return 0
}

// refs lists the attempts and blobs a document needs.
func (d *Document) refs() (attempts, blobs refs) {
	if d == nil {
		return attempts, blobs
	}
	attempts.add(d.Attempt)
	if d.Source.File == "" { // otherwise the tenant owns the blob
		blobs.add(d.Source.Blob)
	}
	for _, l := range []*Live{d.Live, d.Next, d.Former} {
		if l != nil {
			attempts.add(l.Attempt)
			if l.File == "" {
				blobs.add(l.Blob)
			}
		}
	}
	return attempts, blobs
}

// PendingStage is the work that a pending version still requires to be fully searchable. A lower value
// means that less of it is searchable, and gives it a higher priority.
type PendingStage uint8

// The stages, highest priority first.
const (
	PendingNone         PendingStage = iota // not pending
	PendingKeywordIndex                     // not yet in the keyword index
	PendingReplacement                      // chunked, but the previous version serves until the vectors exist
	PendingVectors                          // available to keyword search only
	PendingReindex                          // complete, but waits for a [Reread] or for [Generations.Building]
)

// PendingStage returns the pending stage of the newest version. It accepts a nil document.
func (d *Document) PendingStage() PendingStage {
	switch {
	case d == nil || !d.State.Pending():
		return PendingNone
	case d.isRereading():
		return PendingReindex
	case d.Chunked == 0:
		return PendingKeywordIndex
	}
	return d.StageAfterChunking()
}

// StageAfterChunking returns the pending stage that the newest version has after chunking.
func (d *Document) StageAfterChunking() PendingStage {
	if d.isRereading() {
		return PendingReindex
	}
	if d.Live != nil && d.Live.Embedded {
		return PendingReplacement
	}
	return PendingVectors
}

// CountInStage counts the documents in a pending stage. The count of non-pending documents is not maintained.
func (ds *Documents) CountInStage(n PendingStage) int { return int(ds.needs[n]) }
