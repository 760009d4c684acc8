package kbgrain

import (
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// receiveReport handles a run's report, or rejects it if the run is no longer current.
func (r *runner) receiveReport(m ingest.Report) {
	id := m.From()
	c := r.children[id.Doc]
	if c == nil || c.run != id || !r.CanDecide() {
		r.reject(m)
		return
	}
	switch m := m.(type) {
	case *ingest.StageReport:
		if r.progress.update(m, r.cfg.Now()) {
			r.watchers.notifyProgress()
		}
	case *ingest.FetchedReport:
		r.receiveFetched(m)
	case *ingest.MembersReport:
		r.receiveMembers(m)
	case *ingest.ChunkedReport:
		events, err := r.kb.Documents.ChunksWritten(id.Doc, id.Version, id.Attempt, len(m.Rows), m.Model, m.Content)
		if err == nil {
			r.index.AddSegment(id.Attempt, "", m.Keywords)
			r.index.KeepChunks(id.Attempt, &m.Chunked)
			if !c.permit.Retain(r.kb.Document(id.Doc).StageAfterChunking()) {
				events = append(events, &kb.DocumentPaused{ID: id.Doc, Version: id.Version})
			}
		}
		if err == nil && r.cfg.Allows(kb.FeatureFrontMatter) {
			events = append(r.kb.Documents.SetFrontMatter(id.Doc, m.FrontMatter), events...)
		}
		r.recordOutcome(id, "chunk", events, err, m.Decided)
	case *ingest.IndexedReport:
		events, err := r.kb.Documents.IndexWritten(
			id.Doc,
			id.Version,
			id.Attempt,
			m.Chunks,
			m.Embedded,
			m.Model,
			m.Content,
		)
		for _, e := range events {
			indexed := e.(*kb.DocumentIndexed)
			indexed.Vectors, indexed.Changed = m.Vectors, m.Changed
		}
		if err == nil && m.Segment != nil {
			r.index.AddSegment(id.Attempt, m.Model, m.Segment)
		}
		if err == nil {
			events = append(r.kb.Documents.DropMembers(id.Doc, m.Members), events...)
		}
		r.recordOutcome(id, "index", events, err, nil)
	case *ingest.UnchangedReport:
		r.receiveUnchanged(m)
	case *ingest.PausedReport:
		r.host.record([]kb.Event{&kb.DocumentPaused{ID: id.Doc, Version: id.Version}}, nil)
	case *ingest.FailedReport:
		r.fail(m)
	}
}

// reject tells a run that waits for a decision not to continue.
func (r *runner) reject(m ingest.Report) {
	switch m := m.(type) {
	case *ingest.FetchedReport:
		m.Decided <- false
		r.discardSource(m)
	case *ingest.MembersReport:
		m.Decided <- false
		r.discardMembers(m, nil)
	case *ingest.ChunkedReport:
		m.Decided <- false
	}
}

func (r *runner) discardSource(m *ingest.FetchedReport) {
	if m.Source.Blob != "" {
		r.collector.discard(m.Source.Blob)
	}
}

// receiveFetched decides whether a fetched page becomes the document's source. The run waits for the decision.
func (r *runner) receiveFetched(m *ingest.FetchedReport) {
	id := m.RunID
	err := r.kb.CheckStorage(id.Doc, m.Source.Size, r.settings.limits(), r.quota.available())
	if d := r.kb.Document(id.Doc); r.kb.Versions.KeptFor() > 0 && d != nil && d.Refetch &&
		d.Source.SHA256 == m.Source.SHA256 {
		err = nil // an unchanged page is not stored twice
	}
	if short, ok := errors.AsType[*kb.AllotmentShortfall](err); ok {
		r.quota.request(short.More, func(err error) {
			if c := r.children[id.Doc]; c == nil || c.run != id || r.Draining() || r.Err() != nil {
				r.reject(m)
				return
			}
			if err != nil {
				r.recordFetched(m, nil, err)
				return
			}
			r.receiveFetched(m)
		})
		return
	}
	var events []kb.Event
	if err == nil {
		events, err = r.kb.Documents.Fetched(id.Doc, id.Version, id.Attempt, m.Source, m.MediaType, m.Name)
	}
	r.recordFetched(m, events, err)
}

func (r *runner) recordFetched(m *ingest.FetchedReport, events []kb.Event, err error) {
	if err != nil || !claimsBlob(events, m.Source.Blob) {
		r.discardSource(m)
	}
	if refusal, ok := errors.AsType[*apierror.Error](err); ok && refusal.Code == apierror.CodeUnavailable {
		m.Decided <- false
		r.fail(&ingest.FailedReport{
			RunID: m.RunID,
			Wait:  refusal.RetryAfter,
			Cause: err,
			Err:   kb.DocumentError{Reason: refusal.Reason, Message: refusal.Message, Stage: "fetch", Retryable: true},
		})
		return
	}
	r.recordOutcome(m.RunID, "fetch", events, err, m.Decided)
}

// claimsBlob reports whether the events make a fetched blob the document's source.
func claimsBlob(events []kb.Event, blob string) bool {
	return slices.ContainsFunc(events, func(e kb.Event) bool {
		f, ok := e.(*kb.DocumentFetched)
		return ok && f.Source.Blob == blob
	})
}

// recordOutcome commits the events of a report, and then tells the run through decided, if not nil, whether to
// continue. If the rules refused the report with a *apierror.Error, the run fails with it. Any other error means
// that the document has changed meanwhile.
func (r *runner) recordOutcome(id ingest.RunID, stage string, events []kb.Event, err error, decided chan<- bool) {
	if err != nil {
		if decided != nil {
			decided <- false
		}
		if refusal, ok := errors.AsType[*apierror.Error](err); ok {
			r.fail(&ingest.FailedReport{
				RunID: id,
				Err:   kb.DocumentError{Reason: refusal.Reason, Message: refusal.Message, Stage: stage},
				Cause: err,
			})
		}
		return
	}
	ended := endsRun(events[len(events)-1])
	r.host.record(events, func(err error) {
		if decided != nil {
			decided <- err == nil && !ended
		}
	})
}

// endsRun reports whether a run stops after this event: its page is a duplicate, is unchanged or needs a new
// attempt, or the run yields to a document with higher priority.
func endsRun(last kb.Event) bool {
	switch last.(type) {
	case *kb.DocumentFailed, *kb.DocumentUnchanged, *kb.DocumentPaused:
		return true
	}
	return false
}

// fail records a failed run. The retry policy decides whether the document is retried.
func (r *runner) fail(m *ingest.FailedReport) {
	log := r.Log()
	if m.Trace != "" {
		log = log.With("trace_id", m.Trace)
	}
	log.Warn("processing failed", "document", m.Doc, "version", m.Version, "reason", m.Err.Reason, "stage", m.Err.Stage,
		"retryable", m.Err.Retryable, "error", m.Cause)

	// Neither a full disk nor an outage of the vector store is the document's fault, so they use up no attempts.
	progressed := m.Progressed || errors.Is(m.Cause, storeapi.ErrFull) ||
		storeapi.HasVectorReason(m.Cause, storeapi.ReasonVectorsUnavailable)
	policy := r.cfg.Retry
	if ingest.IsDependencyOutage(m.Cause) {
		policy.Attempts = math.MaxInt
	}
	events, err := r.kb.Documents.RunFailed(
		m.Doc,
		m.Version,
		m.Attempt,
		m.Err,
		m.Wait,
		r.cfg.Now(),
		r.cfg.Jitter(),
		policy,
		progressed,
	)
	if err == nil {
		r.host.record(events, nil)
	}
}

// receiveMembers decides whether files of an archive become documents. The archive's run waits for the decision.
func (r *runner) receiveMembers(m *ingest.MembersReport) {
	events, err := r.kb.AddMembers(m.Doc, m.Version, m.Attempt, m.Members, r.quota.completeRequest)
	if short, ok := errors.AsType[*kb.AllotmentShortfall](err); ok {
		r.quota.request(short.More, func(err error) {
			switch c := r.children[m.Doc]; {
			case c == nil || c.run != m.RunID || r.Draining() || r.Err() != nil:
				r.reject(m)
			case err != nil:
				r.refuseMembers(m, err)
			default:
				r.receiveMembers(m)
			}
		})
		return
	}
	if err != nil {
		r.refuseMembers(m, err)
		return
	}
	r.discardMembers(m, events)
	if len(events) == 0 {
		m.Decided <- true
		return
	}
	r.host.record(events, func(err error) { m.Decided <- err == nil })
}

// refuseMembers stops the run, and fails the archive if the rules refused a member.
func (r *runner) refuseMembers(m *ingest.MembersReport, err error) {
	r.reject(m)
	if refusal, ok := errors.AsType[*apierror.Error](err); ok {
		transient := refusal.Code == apierror.CodeUnavailable || refusal.Reason == apierror.ReasonBusy
		r.fail(&ingest.FailedReport{
			RunID: m.RunID,
			Wait:  refusal.RetryAfter,
			Cause: err,
			Err: kb.DocumentError{
				Reason:    refusal.Reason,
				Message:   refusal.Message,
				Stage:     "parse",
				Retryable: transient,
			},
		})
	}
}

// discardMembers deletes the reported blobs that the events do not claim.
func (r *runner) discardMembers(m *ingest.MembersReport, events []kb.Event) {
	claimed := make(map[string]bool, len(events))
	for _, e := range events {
		if added, ok := e.(*kb.DocumentAdded); ok {
			claimed[added.Source.Blob] = true
		}
	}
	for _, member := range m.Members {
		if !claimed[member.Source.Blob] {
			r.collector.discard(member.Source.Blob)
		}
	}
}

// progressInterval limits how often the progress of one document is announced.
const progressInterval = 50 * time.Millisecond

// progressTracker holds the progress of the current runs. Progress is never journaled.
type progressTracker struct {
	byDocument map[string]*progress
	ticks      int64 // counts announcements
}

// progress is the last report of one run.
type progress struct {
	version  int64
	state    kb.DocumentState
	fraction float64
	wait     ingest.Wait
	tick     int64
	sent     time.Time
}

// update stores a report, and reports whether it should be announced.
func (t *progressTracker) update(m *ingest.StageReport, now time.Time) bool {
	p := t.byDocument[m.Doc]
	if p != nil && p.version == m.Version && p.state == m.State && p.wait == m.Wait &&
		now.Sub(p.sent) < progressInterval {
		p.fraction = m.Fraction
		return false
	}
	if t.byDocument == nil {
		t.byDocument = make(map[string]*progress)
	}
	t.ticks++
	t.byDocument[m.Doc] = &progress{
		version:  m.Version,
		state:    m.State,
		fraction: m.Fraction,
		wait:     m.Wait,
		tick:     t.ticks,
		sent:     now,
	}
	return true
}

func (t *progressTracker) remove(id string) { delete(t.byDocument, id) }

// find returns the progress of a document's current version, or nil if it is not being processed.
func (t *progressTracker) find(d *kb.Document) *progress {
	if d.State.Processing() {
		if p := t.byDocument[d.ID]; p != nil && p.version == d.Version {
			return p
		}
	}
	return nil
}

// state returns a document's state, including the stages that only a run knows.
func (t *progressTracker) state(d *kb.Document) kb.DocumentState {
	if p := t.find(d); p != nil {
		return p.state
	}
	return d.State
}

// frozenStates returns [progressTracker.state] as of now, for another goroutine.
func (t *progressTracker) frozenStates() func(*kb.Document) kb.DocumentState {
	return (&progressTracker{byDocument: maps.Clone(t.byDocument)}).state
}

// cursor returns the current position as activation and tick.
func (t *progressTracker) cursor(b *base) string {
	return b.Fence().Activation + "/" + strconv.FormatInt(t.ticks, 10)
}

// since returns the progress announced after a cursor. For a cursor of another activation it returns all.
func (t *progressTracker) since(b *base, cursor string) (out []*granaryv1.Progress) {
	after := int64(-1)
	if tick, ok := strings.CutPrefix(cursor, b.Fence().Activation+"/"); ok {
		if n, err := strconv.ParseInt(tick, 10, 64); err == nil {
			after = n
		}
	}
	if after >= t.ticks {
		return nil
	}
	for id, p := range t.byDocument {
		d := b.kb.Document(id)
		if p.tick <= after || d == nil {
			continue
		}
		out = append(out, &granaryv1.Progress{
			Document:    wire.DocumentName(b.ID().ID, id),
			DisplayName: d.Name,
			Version:     p.version,
			State:       granaryv1.DocumentState(p.state),
			Fraction:    p.fraction,
			RetryTime:   wire.Timestamp(d.RetryAt),
			WaitReason:  p.wait.Reason,
			WaitUntil:   wire.Timestamp(p.wait.Until),
		})
	}
	return out
}
