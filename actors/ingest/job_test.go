package ingest

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
)

// sections is the number of chunks of the test document: two batches.
const sections = EmbedBatch + 5

// fixture is what a run needs, without a node: a real store and parser, and a fake embedder and
// website. The fixture plays the knowledge base.
type fixture struct {
	t        *testing.T
	store    *embedded.Store
	pipeline *Pipeline
	fence    storeapi.Fence
	doc      kb.Document

	parses    int
	parseErr  error
	embedded  int // texts
	embedOnly int // the embedder fails after this many texts; 0: never
	onReport  func(any)
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	store, err := embedded.Open(t.Context(), embedded.Config{Dir: embeddedtest.Folder(t), CollectEvery: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	f := &fixture{t: t, store: store, onReport: func(any) {},
		doc: kb.Document{ID: "d1", Version: 1, Attempt: "a1", Source: kb.Source{URL: "https://example.test/manual.md"}}}
	slots := sched.NewSlots("", 1)
	f.pipeline = NewPipeline(Config{
		Blobs:      store,
		Chunks:     store,
		Parser:     f,
		Fetcher:    f,
		Slots:      slots,
		EmbedSlots: slots,
	})
	f.fence = f.activate()
	return f
}

// activate acquires the knowledge base, which invalidates earlier fences.
func (f *fixture) activate() storeapi.Fence {
	f.t.Helper()
	fence, _, err := f.store.Acquire(
		f.t.Context(),
		storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "docs"},
		storeapi.Claim{Node: "n1"},
	)
	if err != nil {
		f.t.Fatal(err)
	}
	return fence
}

var testScope = storeapi.Scope{Tenant: "acme", UID: "u1"}

// run runs a job to its end, and returns the names of its reports and the last report.
func (f *fixture) run() (names []string, last any) {
	f.t.Helper()
	doc := f.doc
	permits := sched.NewPermitPool(sched.PoolConfig{})
	job := Job{
		Pipeline: f.pipeline,
		Model:    &models.Model{Embedder: f},
		Scope:    testScope,
		Fence:    f.fence,
		KB:       "docs",
		Doc:      &doc,
		Options: ChunkOptions(
			settings.Resolve(settings.BuiltIn("test"), settings.Config{}, settings.Config{}, settings.Config{}),
		),
		MaxSlots: 1,
		Permit:   permits.NewPermit(permits.Key("acme", "n1"), "docs", kb.PendingKeywordIndex, 1, nil),
	}
	job.Report = func(report any) {
		names, last = append(names, f.receive(report)), report
		f.onReport(report)
	}
	job.runAndReport(f.t.Context())
	return names, last
}

// receive applies a report to the document, lets the run continue, and names the report.
func (f *fixture) receive(report any) string {
	switch r := report.(type) {
	case *StageReport:
		return map[kb.DocumentState]string{
			kb.StateFetching:  "fetching",
			kb.StateParsing:   "parsing",
			kb.StateChunking:  "chunking",
			kb.StateEmbedding: fmt.Sprintf("embedding %.1f", r.Fraction),
			kb.StateIndexing:  "indexing",
		}[r.State]
	case *FetchedReport:
		f.doc.Source = r.Source
		r.Decided <- true
	case *ChunkedReport:
		if chunks, _ := f.stored(); chunks != len(r.Rows) {
			f.t.Errorf("%d chunks are reported, but %d are stored", len(r.Rows), chunks)
		}
		f.doc.Chunked, f.doc.Content = len(r.Rows), r.Content
		r.Decided <- true
	}
	_, name, _ := strings.Cut(fmt.Sprintf("%T", report), ".")
	return name
}

func (f *fixture) stored() (chunks, vectors int) {
	f.t.Helper()
	chunks, vectors, err := f.store.CountChunks(f.t.Context(), testScope, f.doc.Attempt, f.Model())
	if err != nil {
		f.t.Fatal(err)
	}
	return chunks, vectors
}

func (f *fixture) Fetch(_ context.Context, _ kb.Source, w io.Writer) (Fetched, error) {
	var text strings.Builder
	for i := range sections {
		fmt.Fprintf(&text, "# Part %d\n\n%s\n\n",
			i, strings.Repeat(fmt.Sprintf("Valve %d opens when the pressure in the tank rises. ", i), 5))
	}
	_, err := io.WriteString(w, text.String())
	return Fetched{MediaType: "text/markdown", FileName: "manual.md"}, err
}

func (f *fixture) Parse(ctx context.Context, r ParseRequest) (*pipeline.Parsed, error) {
	if f.parses++; f.parseErr != nil {
		return nil, f.parseErr
	}
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	return parse.Parse(ctx, parse.FromBytes(r.Name, r.MediaType, data))
}

func (*fixture) Model() string { return "test" }
func (*fixture) Dims() int     { return 2 }

func (*fixture) Query(context.Context, embed.Input) ([]pipeline.QueryVector, error) { return nil, nil }

func (f *fixture) Passages(_ context.Context, in []embed.Input) (out []pipeline.Embedding, err error) {
	for range in {
		if f.embedOnly > 0 && f.embedded == f.embedOnly {
			return out, &pipeline.Error{Stage: "embed", Reason: "UNAVAILABLE", Retryable: true}
		}
		f.embedded++
		out = append(out, pipeline.Embedding{Vectors: [][]float32{{0.6, 0.8}}})
	}
	return out, nil
}

func checkReports(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("reports = %q, want %q", got, want)
	}
}

// C4: a run reports each stage in order, and ends with everything stored.
func TestRunReportsEachStageInOrder_C4(t *testing.T) {
	f := newFixture(t)
	names, last := f.run()
	checkReports(t, names, "fetching", "FetchedReport", "parsing", "chunking", "ChunkedReport",
		"embedding 0.0", "embedding 0.8", "indexing", "IndexedReport")
	r := last.(*IndexedReport)
	if want := (RunID{Doc: "d1", Version: 1, Attempt: "a1", Epoch: f.fence.Epoch}); r.From() != want {
		t.Errorf("report is from %+v, want %+v", r.From(), want)
	}
	if r.Chunks != sections || r.Embedded != sections || r.Segment == nil || r.Content.MediaType != "text/markdown" {
		t.Errorf("report = %+v, want %d embedded chunks of Markdown and a segment", r, sections)
	}
	if chunks, vectors := f.stored(); chunks != sections || vectors != sections {
		t.Errorf("stored %d chunks and %d vectors, want %d of each", chunks, vectors, sections)
	}
}

// C4: after an embedder outage, the next run repeats neither parsing nor any stored embedding.
func TestRunResumesFromStoredChunksAndVectors_C4(t *testing.T) {
	f := newFixture(t)
	f.embedOnly = EmbedBatch + 2 // within the second batch
	_, last := f.run()
	if r, ok := last.(*FailedReport); !ok || !r.Progressed || !r.Err.Retryable || !IsDependencyOutage(r.Cause) {
		t.Fatalf("last report = %+v, want a retryable outage with progress", last)
	}

	f.embedOnly, f.fence = 0, f.activate()
	names, _ := f.run()
	checkReports(t, names, "embedding 0.0", "embedding 0.8", "indexing", "IndexedReport")
	if f.parses != 1 || f.embedded != sections {
		t.Errorf("both runs parsed %d times and embedded %d texts, want 1 and %d", f.parses, f.embedded, sections)
	}
}

func TestParseFailureFailsTheRunWithItsReason(t *testing.T) {
	f := newFixture(t)
	f.parseErr = &pipeline.Error{Stage: "parse", Reason: "ENCRYPTED", Message: "the file has a password"}
	names, last := f.run()
	checkReports(t, names, "fetching", "FetchedReport", "parsing", "FailedReport")
	got := last.(*FailedReport).Err
	if got.Stage != "parse" || got.Reason != "ENCRYPTED" || got.Message != "the file has a password" || got.Retryable {
		t.Errorf("error = %+v, want the parser's permanent error", got)
	}
	if used := f.pipeline.Slots.Count().InUse; used != 0 {
		t.Errorf("%d slots are still in use", used)
	}
}

// INV1: a run whose knowledge base has a new owner writes nothing more, and does not fail the document.
func TestRunStopsWhenItsFenceIsLost_INV1(t *testing.T) {
	f := newFixture(t)
	f.onReport = func(report any) {
		if _, ok := report.(*ChunkedReport); ok {
			f.activate()
		}
	}
	names, last := f.run()
	checkReports(t, names, "fetching", "FetchedReport", "parsing", "chunking", "ChunkedReport", "embedding 0.0",
		"FenceLost")
	if got := last.(*grain.FenceLost).Fence; got != f.fence {
		t.Errorf("lost fence = %+v, want %+v", got, f.fence)
	}
	if _, vectors := f.stored(); vectors != 0 {
		t.Errorf("%d vectors were stored under a stale fence", vectors)
	}
}
