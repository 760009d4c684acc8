package kb_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/testkit/testsize"
)

// few has limits that are low enough for random sequences to reach.
var few = settings.Limits{DocumentsPerKB: 4, StorageBytes: 100}

// patience is a retry policy that is short enough for random sequences to exhaust.
var patience = kb.RetryPolicy{Attempts: 3, Initial: time.Second, Max: time.Minute}

// contents lists the hashes and sizes of random documents.
var contents = []kb.Source{
	{SHA256: "s1", Size: 1},
	{SHA256: "s2", Size: 30},
	{SHA256: "s3", Size: 40},
	{SHA256: "s4", Size: 60},
	{SHA256: "s0"},
}

var urls = []string{"https://a.example/x", "https://b.example/y"}

func allSources() []kb.Source {
	out := slices.Clone(contents)
	for _, u := range urls {
		out = append(out, kb.Source{URL: u})
	}
	return out
}

var origins = []string{"", "", "file:///a", "file:///b", urls[0]}

// machine runs random commands, and tracks what it needs to check their effects.
type machine struct {
	*testEnv
	deleted  map[string]bool // documents whose deletion was requested
	crashes  map[string]int  // crashed runs of each document's newest version
	observed map[string]int  // what happened, by event type and reason
}

// reached lists what the sequences must cover for the test to be meaningful.
var reached = []string{
	"kb.created",
	"kb.updated",
	"kb.delete_requested",
	"kb.deleted",
	"kb.registered",
	"document.added",
	"document.started",
	"document.fetched",
	"document.chunked",
	"document.indexed",
	"document.paused",
	"document.retried",
	"document.updated",
	"document.unchanged",
	"document.failed",
	"document.cancelled",
	"document.delete_requested",
	"document.deleted",
	kb.ReasonQuarantined,
	apierror.ReasonDocumentDuplicate,
	apierror.ReasonDocumentLimit,
	apierror.ReasonStorageLimit,
	apierror.ReasonInternal,
	apierror.ReasonEtagMismatch,
	"generation.begun",
	"generation.promoted",
	"generation.rolled_back",
	"generation.ended",
	"document.built",
	apierror.ReasonGenerationState,
	"stale",
	"shared",
	"expired",
}

func TestRandomCommandsKeepEveryInvariant_INV12_C1_C2_C4(t *testing.T) {
	observed := make(map[string]int)
	missing := testsize.Of(slices.Clone(reached), nil) // the rare states take several rounds
	for round := 0; (round == 0 || len(missing) > 0) && round < 50 && !t.Failed(); round++ {
		rapid.Check(t, func(t *rapid.T) { walk(t, observed) })
		missing = slices.DeleteFunc(missing, func(what string) bool { return observed[what] > 0 })
	}
	if len(missing) > 0 {
		t.Errorf("no random sequence reached %v: %v", missing, observed)
	}
}

func walk(t *rapid.T, observed map[string]int) {
	m := &machine{testEnv: newTestEnv(t), deleted: map[string]bool{}, crashes: map[string]int{}, observed: observed}
	m.seen, m.moved = m.judge, m.judgeMoved
	if rapid.IntRange(0, 9).Draw(t, "exists") > 0 {
		m.create(t)
	}
	t.Repeat(map[string]func(*rapid.T){
		"":             m.check,
		"Create":       m.create,
		"Add":          m.add,
		"AddMore":      m.add,
		"Again":        m.addAgain,
		"Start":        m.start,
		"CrashLoop":    m.crashLoop,
		"Advance":      m.advance,
		"AdvanceMore":  m.advance,
		"AdvanceOften": m.advance,
		"Fetched":      m.fetched,
		"Chunks":       m.chunksWritten,
		"Index":        m.indexWritten,
		"Fail":         m.runFailed,
		"Cancel":       func(t *rapid.T) { m.try(t, m.k.Cancel) },
		"Reprocess":    m.reprocess,
		"DeleteDoc":    func(t *rapid.T) { m.try(t, m.k.DeleteDocument) },
		"DeleteDocs":   m.deleteMany,
		"Describe":     m.describe,
		"DocDeleted":   m.documentDeleted,
		"Update":       m.update,
		"Pause":        func(*rapid.T) { m.apply(m.k.Documents.Pause()...) },
		"DeleteOrFree": m.deleteOrFree,
		"Expire":       m.expire,
		"Generation":   m.generation,
		"Build":        m.build,
		"BuildMore":    m.build,
	})
}

// pick draws an existing document, or occasionally an unknown one.
func (m *machine) pick(t *rapid.T) *kb.Document {
	return m.pickOf(t, slices.Collect(m.k.Documents.All))
}

func (m *machine) pickOf(t *rapid.T, docs []*kb.Document) *kb.Document {
	if len(docs) == 0 || rapid.IntRange(0, 19).Draw(t, "unknown") == 0 {
		return &kb.Document{ID: "nobody", Version: 1, Attempt: "none"}
	}
	return rapid.SampledFrom(docs).Draw(t, "document")
}

// decided applies a command's events. An error must be one of the domain's.
func (m *machine) decided(events []kb.Event, err error) {
	m.Helper()
	if err == nil {
		m.apply(events...)
		return
	}
	if len(events) > 0 {
		m.Fatalf("events beside the error %v", err)
	}
	if errors.Is(err, kb.ErrStale) {
		m.observed["stale"]++
		return
	}
	e, ok := errors.AsType[*apierror.Error](err)
	if !ok || e.Reason == "" || e.Message == "" {
		m.Fatalf("error %v is not one for a user", err)
	}
	m.observed[e.Reason]++
}

func (m *machine) try(t *rapid.T, command func(id string) ([]kb.Event, error)) {
	m.decided(command(m.pick(t).ID))
}

func (m *machine) create(t *rapid.T) {
	top := rapid.IntRange(1, 100).Draw(t, "top_n")
	was := m.k.Phase()
	m.decided(m.k.Create(m.fresh("uid"), kb.Patch{
		DisplayName: "name",
		Config:      settings.Config{Retrieval: settings.RetrievalConfig{TopN: &top}},
	}))
	if was == kb.PhaseNone {
		m.apply(&kb.Registered{})
	}
}

func (m *machine) add(t *rapid.T) {
	r := kb.AddRequest{
		ID:          rapid.SampledFrom([]string{"", "", "A", "B", "C"}).Draw(t, "id"),
		NewID:       m.fresh("doc"),
		Limits:      few,
		OnDuplicate: kb.OnDuplicate(rapid.IntRange(0, 3).Draw(t, "on duplicate")),
		Metadata:    rapid.SampledFrom([]map[string]string{nil, {}, {"k": "v"}}).Draw(t, "metadata"),
		TTL:         rapid.SampledFrom([]time.Duration{0, 0, 0, 9 * time.Second, time.Hour}).Draw(t, "ttl"),
		Now:         m.now,
		Origin:      rapid.SampledFrom(origins).Draw(t, "origin"),
		Name:        rapid.SampledFrom([]string{"", "n"}).Draw(t, "name"),
	}
	if rapid.Bool().Draw(t, "by URL") {
		r.Source.URL = rapid.SampledFrom(urls).Draw(t, "url")
	} else {
		r.Source = rapid.SampledFrom(contents).Draw(t, "content")
		r.Source.Blob = m.fresh("blob")
	}
	holder := m.comingFrom(r.Origin)
	a, err := m.k.Add(r)
	if err == nil && !a.Exists && len(a.Events) == 0 {
		m.Fatalf("neither there nor added: %+v", a)
	}
	if d := m.k.Document(a.ID); err == nil && d != nil {
		m.judgeMeant(r, a, d)
	}
	if err == nil && holder != nil && a.ID != holder.ID {
		m.Fatalf("%q comes from %q, and the next from there became %q (K1)", holder.ID, r.Origin, a.ID)
	}
	m.decided(a.Events, err)
}

// comingFrom finds the document with an origin by a full scan.
func (m *machine) comingFrom(origin string) *kb.Document {
	for d := range m.k.Documents.All {
		if d.State != kb.StateDeleting && origin != "" && d.Origin == origin {
			return d
		}
	}
	return nil
}

// judgeMeant checks that only a request that identifies a document replaces or updates it (K1).
func (m *machine) judgeMeant(r kb.AddRequest, a kb.Addition, d *kb.Document) {
	named := r.ID == d.ID || r.Origin != "" && r.Origin == d.Origin || r.Source.URL != "" && r.Source.URL == d.Origin
	same := r.ID == "" && r.Origin == "" && r.Source.SHA256 != "" && r.Source.SHA256 == d.Source.SHA256 &&
		r.Name == d.Name
	// An id that another origin has is extended by a hash, which still names the document after its origin is cleared.
	sum := sha256.Sum256([]byte(r.Origin))
	derived := d.Origin == "" && d.ID == fmt.Sprintf("%s-%x", r.ID, sum[:4])
	if !named && !same && !derived {
		m.Fatalf("%s was taken for %s (K1)", image(m, r.Source), image(m, d))
	}
	if r.Origin != "" && d.Origin != "" && r.Origin != d.Origin {
		m.Fatalf("%q replaces %q, which comes from %q (K1)", r.Origin, d.ID, d.Origin)
	}
	if a.Exists && d.State == kb.StateDeleting {
		m.Fatalf("answered with document %q in %s", d.ID, d.State)
	}
}

func (m *machine) deleteMany(t *rapid.T) {
	ids := []string{m.pick(t).ID, m.pick(t).ID}
	events, missing, err := m.k.DeleteDocuments(ids)
	for _, id := range missing {
		if d := m.k.Document(id); d != nil && d.State != kb.StateDeleting {
			m.Fatalf("%q is there and was called missing", id)
		}
	}
	m.decided(events, err)
}

func (m *machine) describe(t *rapid.T) {
	d := m.pick(t)
	m.decided(m.k.UpdateDocument(kb.UpdateRequest{
		ID:       d.ID,
		Revision: rapid.SampledFrom([]int64{0, 0, d.UpdatedSeq, 1}).Draw(t, "revision"),
		Paths: rapid.SampledFrom(
			[][]string{
				{"display_name"},
				{"metadata"},
				{"typed_metadata"},
				{"expire_time"},
				{"origin"},
				{"origin"},
				{"etag"},
			},
		).Draw(
			t,
			"paths",
		),
		Description: kb.Description{
			Name:     m.fresh("name"),
			Origin:   rapid.SampledFrom(origins).Draw(t, "origin"),
			Metadata: map[string]string{"k": "7"},
			Types:    kb.ValueTypes{"k": kb.ValueNumber},
			ExpireAt: m.now.Add(time.Minute),
		},
		Now: m.now,
	}))
}

// addAgain adds a page that was fetched once more, and often finds it unchanged.
func (m *machine) addAgain(t *rapid.T) {
	d := m.pickOf(t, slices.DeleteFunc(slices.Collect(m.k.Documents.All), func(d *kb.Document) bool {
		return d.Source.URL == ""
	}))
	if rapid.Bool().Draw(t, "finished") {
		m.finish(d.ID)
	}
	a, err := m.k.Add(kb.AddRequest{
		ID:     d.ID,
		NewID:  m.fresh("doc"),
		Source: kb.Source{URL: firstOf(d.Source.URL, urls[0])},
		Limits: few,
		Now:    m.now,
	})
	if m.decided(a.Events, err); err != nil {
		return
	}
	if d = m.k.Document(a.ID); d.Running || !d.Refetch || rapid.Bool().Draw(t, "only add") {
		return
	}
	m.run(d)
	if d = m.k.Document(a.ID); d.Running {
		m.decided(
			m.k.Documents.Fetched(
				d.ID,
				d.Version,
				d.Attempt,
				kb.Source{SHA256: d.Source.SHA256, Blob: m.fresh("blob")},
				"",
				"",
			),
		)
	}
}

// finish completes a document's processing without errors.
func (m *machine) finish(id string) {
	for range 4 {
		d := m.k.Document(id)
		switch {
		case d == nil || !d.State.Pending():
			return
		case !d.Running:
			m.run(d)
		case d.State == kb.StateFetching:
			m.decided(
				m.k.Documents.Fetched(
					id,
					d.Version,
					d.Attempt,
					kb.Source{SHA256: "s0", Blob: m.fresh("blob")},
					"text/html",
					"page",
				),
			)
		case d.Chunked == 0:
			m.decided(m.k.Documents.ChunksWritten(id, d.Version, d.Attempt, 2, "m", kb.Content{Pages: 1}))
		default:
			m.decided(
				m.k.Documents.IndexWritten(
					id,
					d.Version,
					d.Attempt,
					d.Chunked,
					d.Chunked,
					"m",
					kb.Content{Language: "en"},
				),
			)
		}
	}
}

func firstOf(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

func (m *machine) start(t *rapid.T) {
	m.run(m.pick(t))
}

// run starts a document. Starting one that is already running counts as a crash.
func (m *machine) run(d *kb.Document) {
	crashed := d.Running
	events, err := m.k.Documents.Start(d.ID, m.fresh("attempt"))
	if err == nil && crashed {
		m.crashes[d.ID]++
		failed, last := events[0].(*kb.DocumentFailed)
		if last != (m.crashes[d.ID] == kb.MaxCrashes) || last && failed.Error.Reason != kb.ReasonQuarantined {
			m.Fatalf("after crash %d of %d: %v", m.crashes[d.ID], kb.MaxCrashes, events[0].Type())
		}
		if last {
			m.observed[kb.ReasonQuarantined]++
		}
	}
	m.decided(events, err)
}

func (m *machine) crashLoop(t *rapid.T) {
	id := m.pick(t).ID
	for range rapid.IntRange(2, 7).Draw(t, "starts") {
		if d := m.k.Document(id); d != nil {
			m.run(d)
		}
	}
}

func (m *machine) running() []*kb.Document {
	return slices.DeleteFunc(slices.Collect(m.k.Documents.All), func(d *kb.Document) bool { return !d.Running })
}

// advance performs a run's next successful step, so that sequences make progress.
func (m *machine) advance(t *rapid.T) {
	d := m.pick(t)
	switch {
	case d.State.Pending() && !d.Running:
		m.run(d)
	case d.Running && rapid.IntRange(0, 5).Draw(t, "trouble") == 0:
		m.runFailed(t)
	case d.Running && d.State == kb.StateFetching:
		m.fetched(t)
	case d.Running && d.State == kb.StateParsing && d.Chunked == 0:
		m.decided(
			m.k.Documents.ChunksWritten(
				d.ID,
				d.Version,
				d.Attempt,
				rapid.IntRange(0, 3).Draw(t, "chunks"),
				"m",
				kb.Content{Pages: 1},
			),
		)
	case d.Running:
		m.decided(
			m.k.Documents.IndexWritten(
				d.ID,
				d.Version,
				d.Attempt,
				d.Chunked,
				d.Chunked,
				"m",
				kb.Content{Language: "en"},
			),
		)
	default:
		m.reprocess(t)
	}
}

// report draws the run that a report claims to come from, and whether that run is current.
func (m *machine) report(t *rapid.T) (d *kb.Document, version int64, attempt string, current bool) {
	d = m.pick(t)
	if running := m.running(); len(running) > 0 && rapid.IntRange(0, 3).Draw(t, "of a run") > 0 {
		d = m.pickOf(t, running)
	}
	version, attempt, current = d.Version, d.Attempt, d.Running && m.k.Phase() == kb.PhaseActive
	switch rapid.IntRange(0, 9).Draw(t, "stale") {
	case 0:
		version, current = version-1, false
	case 1:
		attempt, current = "gone", false
	}
	return d, version, attempt, current
}

// reported applies a report's events. A report from a stale run must be dropped.
func (m *machine) reported(current bool, events []kb.Event, err error) {
	m.Helper()
	if !current && !errors.Is(err, kb.ErrStale) {
		m.Fatalf("a stale report was not dropped: events %d, error %v", len(events), err)
	}
	m.decided(events, err)
}

func (m *machine) fetched(t *rapid.T) {
	d, version, attempt, current := m.report(t)
	source := rapid.SampledFrom(contents).Draw(t, "content")
	if d.Source.SHA256 != "" && rapid.Bool().Draw(t, "unchanged") {
		source = kb.Source{SHA256: d.Source.SHA256, Size: d.Source.Size}
	}
	source.Blob = m.fresh("blob")
	if err := m.k.CheckStorage(d.ID, source.Size, few, nil); err != nil {
		m.decided(nil, err)
		return
	}
	events, err := m.k.Documents.Fetched(d.ID, version, attempt, source, "text/html", "page")
	m.reported(current, events, err)
}

func (m *machine) chunksWritten(t *rapid.T) {
	d, version, attempt, current := m.report(t)
	events, err := m.k.Documents.ChunksWritten(
		d.ID,
		version,
		attempt,
		rapid.IntRange(0, 3).Draw(t, "chunks"),
		"m",
		kb.Content{Pages: 1},
	)
	m.reported(current, events, err)
}

func (m *machine) indexWritten(t *rapid.T) {
	d, version, attempt, current := m.report(t)
	chunks := d.Chunked
	if chunks == 0 || rapid.IntRange(0, 4).Draw(t, "other count") == 0 {
		chunks = rapid.IntRange(0, 3).Draw(t, "chunks")
	}
	missing := rapid.SampledFrom([]int{0, 0, 0, 0, 1}).Draw(t, "missing")
	events, err := m.k.Documents.IndexWritten(
		d.ID,
		version,
		attempt,
		chunks,
		chunks-missing,
		"m",
		kb.Content{Warnings: []string{"w"}},
	)
	if err == nil && (missing > 0 || d.Chunked > 0 && d.Chunked != chunks) {
		m.Fatalf("committed %d chunks: %d written, %d embedded", chunks, d.Chunked, chunks-missing)
	}
	m.reported(current, events, err)
}

func (m *machine) runFailed(t *rapid.T) {
	d, version, attempt, current := m.report(t)
	cause := kb.DocumentError{
		Reason:    "OOPS",
		Message:   "oops",
		Stage:     "parse",
		Retryable: rapid.Bool().Draw(t, "retryable"),
	}
	wait := time.Duration(rapid.IntRange(0, 90).Draw(t, "wait")) * time.Second
	jitter := rapid.Float64Range(0, 0.99).Draw(t, "jitter")
	events, err := m.k.Documents.RunFailed(d.ID, version, attempt, cause, wait, m.now, jitter, patience, false)
	if err == nil {
		_, again := events[0].(*kb.DocumentRetried)
		if again != (cause.Retryable && d.Failures+1 < patience.Attempts) {
			m.Fatalf("failure %d of %d, retryable %v: %s",
				d.Failures+1, patience.Attempts, cause.Retryable, events[0].Type())
		}
	}
	m.reported(current, events, err)
}

func (m *machine) reprocess(t *rapid.T) {
	target := 50
	m.decided(
		m.k.Reprocess(
			m.pick(t).ID,
			rapid.SampledFrom([]*settings.ChunkingConfig{nil, {TargetWords: &target}}).Draw(t, "chunking"),
		),
	)
}

func (m *machine) documentDeleted(t *rapid.T) {
	if d := m.pick(t); d.State == kb.StateDeleting {
		if d.Deletion().Counts == nil && rapid.Bool().Draw(t, "count first") {
			m.apply(&kb.DocumentErasing{ID: d.ID, Counts: kb.ErasureCounts{Documents: 1, Chunks: 2}})
			return
		}
		m.apply(&kb.DocumentDeleted{ID: d.ID})
	}
}

func (m *machine) update(t *rapid.T) {
	top := rapid.IntRange(1, 100).Draw(t, "top_n")
	etag := rapid.SampledFrom([]string{"", m.k.Etag(), "old"}).Draw(t, "etag")
	path := rapid.SampledFrom(
		[]string{"display_name", "config", "config.retrieval.top_n", "retention", "retention", "etag"},
	).Draw(
		t,
		"path",
	)
	m.apply(m.k.Documents.Expire(m.now, 1000)...) // expired documents stay expired, whatever the next retention is
	m.decided(m.k.Update(etag, kb.Patch{
		DisplayName: m.fresh("name"),
		Config:      settings.Config{Retrieval: settings.RetrievalConfig{TopN: &top}},
		Retention: rapid.SampledFrom([]kb.Retention{{}, {MaxAge: 20 * time.Second}, {
			MaxAge: time.Minute,
			From:   kb.FromLastVersion,
		},
			{MaxAge: time.Millisecond}}).Draw(t, "retention"),
	}, []string{path}))
}

// expire checks that exactly the expired documents are deleted.
func (m *machine) expire(t *rapid.T) {
	m.now = m.now.Add(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second)
	limit := rapid.IntRange(1, 3).Draw(t, "limit")
	over := 0
	for d := range m.k.Documents.All {
		if d.State != kb.StateDeleting && m.k.Documents.Expired(d, m.now) {
			over++
		}
	}
	if m.k.Phase() != kb.PhaseActive {
		over = 0
	}
	events := m.k.Documents.Expire(m.now, limit)
	if len(events) != min(over, limit) {
		m.Fatalf("%d documents expire of %d whose time is over, at most %d", len(events), over, limit)
	}
	m.observed["expired"] += len(events)
	m.apply(events...)
}

// deleteOrFree occasionally deletes or erases the whole knowledge base.
func (m *machine) deleteOrFree(t *rapid.T) {
	switch {
	case m.k.Phase() == kb.PhaseDeleting:
		m.erase()
		clear(m.deleted)
		clear(m.crashes)
	case rapid.IntRange(0, 3).Draw(t, "delete") == 0:
		m.decided(m.k.Delete(""))
	}
}
