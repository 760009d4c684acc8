package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Memory bounds. The workers' cap is the default of parse.memory_bytes, plus slack for what they allocate
// between two samples. The server needs about 150 MiB for program and model, plus the index: 1 KiB for each
// vector, and three times that during merges.
const (
	workerCap   = 512 << 20
	workerSlack = 64 << 20
	serverCap   = 600 << 20
)

// hostileConfig shortens the parser's time limits, so that a file that reaches them fails within the
// test's.
const (
	hostileConfig = "parse:\n  workers: 2\n  cpu_time: 20s\n  wall_time: 40s\n"
	parseWorkers  = 2
)

func writeConfig(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "granary.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// hostileSet returns all hostile files, shuffled.
func hostileSet(t *testing.T) []hostile {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	r := rand.New(rand.NewPCG(seed, 2))
	all := slices.Concat(damaged(r, testsize.Of(4, 1)), wrongTypes(), evilPDFs())
	if testsize.Of(true, false) {
		all = slices.Concat(all, bombs(), deep(), quadraticInputs(100_000), longLines())
	} else { // these two may use up a parser's CPU time; the tests of parsers have their own large inputs
		all = slices.DeleteFunc(all, func(h hostile) bool { return h.name == "flate.pdf" || h.name == "form-self.pdf" })
	}
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// add sends one file, as UploadDocument does for the command line.
func (c clients) add(ctx context.Context, kb, name string, data []byte) (*granaryv1.Document, error) {
	stream, err := c.docs.UploadDocument(ctx)
	if err != nil {
		return nil, err
	}
	spec := &granaryv1.DocumentSpec{
		KnowledgeBase: kb,
		DisplayName:   name,
		OnDuplicate:   granaryv1.OnDuplicate_ON_DUPLICATE_FAIL,
	}
	err = stream.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{Spec: spec}})
	for err == nil && len(data) > 0 {
		n := min(len(data), 1<<20)
		err = stream.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Data{Data: data[:n]}})
		data = data[n:]
	}
	res, err := stream.CloseAndReceive() // its error says why sending failed
	return res.GetDocument(), err
}

// goodWord is a word that only one document has.
func goodWord(kind, when string) string { return "quern" + when + kind }

// addGood adds a good document of every type and gives their names by word.
func addGood(t *testing.T, c clients, when string) map[string]string {
	t.Helper()
	names := make(map[string]string)
	for _, kind := range kinds {
		word := goodWord(kind, when)
		d, err := c.add(
			t.Context(),
			"hostile",
			when+"."+kind,
			goodFile(kind, "The mill keeps its "+word+" beside the river where barges load."),
		)
		if err != nil {
			t.Fatalf("%s: %v", word, err)
		}
		names[word] = d.GetName()
	}
	return names
}

// checkGood wants every good document READY in its first version and found by its word.
func checkGood(t *testing.T, c clients, names map[string]string) {
	t.Helper()
	docs := c.documents(t, "hostile")
	for word, name := range names {
		d := docs[name]
		if outcome(d) != ready || d.GetVersion() != 1 || d.GetAttempts() != 1 {
			t.Errorf("%s is %s, version %d after %d attempts", word, outcome(d), d.GetVersion(), d.GetAttempts())
		}
		checkChunks(t, c, d)
		mode := granaryv1.SearchMode_SEARCH_MODE_KEYWORD
		res, err := c.search.Search(t.Context(), &granaryv1.SearchRequest{
			KnowledgeBase: "hostile",
			Query:         word,
			Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode},
		})
		if err != nil || len(res.GetHits()) != 1 || res.GetHits()[0].GetDocument() != name {
			t.Errorf("search %s: %v, not %s alone but %s", word, err, name, describe(res))
		}
	}
}

// A2, C2, C4, D6: every upload reaches a terminal state, with a stable reason if it fails. Memory stays
// bounded, the server keeps responding, and other documents are unaffected.
func TestHostileFilesAffectNoOtherDocument(t *testing.T) {
	// The first PDF compiles the PDF module, which can exceed the shortened time limits on a busy machine.
	// So the server starts with the default limits.
	data := t.TempDir()
	cache := filepath.Join(data, "cache")
	if err := errors.Join(
		os.Mkdir(cache, 0o700),
		os.Symlink(parsetest.CacheDir(), filepath.Join(cache, "pdf")),
	); err != nil {
		t.Fatal(err)
	}
	s := start(t, data, freePort(t))
	t.Cleanup(func() {
		if s.cmd.ProcessState == nil { // a check failed before the server was stopped
			s.kill()
		}
	})
	c := s.clients()
	if _, err := c.kbs.CreateKnowledgeBase(
		t.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "hostile"},
	); err != nil {
		t.Fatal(err)
	}
	before := addGood(t, c, "before")
	c.awaitAll(t, "hostile", 5*time.Minute)
	s.stop()
	s = start(t, data, s.addr, "--config", writeConfig(t, hostileConfig))
	c = s.clients()
	checkGood(t, c, before)
	set := hostileSet(t)

	m := s.meter()
	p := s.probe(before)
	sent := sendAll(t, c, set)
	after := addGood(t, c, "after")
	docs := c.awaitAll(t, "hostile", 5*time.Minute)
	p.end(t)
	m.end()
	t.Logf("%d hostile files; %v", len(set), m)
	if m.peak > serverCap || m.worker > workerCap+workerSlack || m.workers > parseWorkers*(workerCap+workerSlack) {
		t.Errorf("memory is not bounded: %v", m)
	}
	for name, h := range sent {
		checkOutcome(t, h, docs[name])
	}
	checkGood(t, c, before)
	checkGood(t, c, after)
	s.stop()
	m.checkGone(t)
}

// sendAll uploads a set from a few clients, and returns it by document name.
func sendAll(t *testing.T, c clients, set []hostile) map[string]hostile {
	t.Helper()
	var mu sync.Mutex
	sent := make(map[string]hostile, len(set))
	work := make(chan hostile)
	var workers sync.WaitGroup
	for range 4 {
		workers.Go(func() {
			for h := range work {
				d, err := c.add(t.Context(), "hostile", h.name, h.data)
				if err != nil {
					t.Errorf("%q was not taken: %v", h.name, err)
					continue
				}
				mu.Lock()
				sent[d.GetName()] = h
				mu.Unlock()
			}
		})
	}
	for _, h := range set {
		work <- h
	}
	close(work)
	workers.Wait()
	return sent
}

func checkOutcome(t *testing.T, h hostile, d *granaryv1.Document) {
	t.Helper()
	got := outcome(d)
	took := d.GetUpdateTime().AsTime().Sub(d.GetCreateTime().AsTime()).Round(time.Millisecond)
	if os.Getenv("GRANARY_E2E_VERBOSE") != "" {
		t.Logf("%-24q %-18s %s %v", h.name, got, d.GetError().GetMessage(), took)
	}
	if !slices.Contains(h.want, got) || d.GetAttempts() != 1 {
		t.Errorf("%q ended as %s (%v) after %d attempts, want one of %v",
			h.name, got, d.GetError(), d.GetAttempts(), h.want)
	}
	if d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_FAILED &&
		(d.GetError().GetMessage() == "" || d.GetError().GetStage() != "parse") {
		t.Errorf("%q failed with an unclear error: %v", h.name, d.GetError())
	}
	if d.GetDisplayName() != h.name && strings.ToValidUTF8(h.name, "") == h.name {
		t.Errorf("%q is called %q", h.name, d.GetDisplayName())
	}
}

// prober continuously sends cheap requests to a busy server.
type prober struct {
	t      *testing.T
	cancel context.CancelFunc
	done   chan struct{}
	took   []time.Duration
	faults []string
}

// probe asks for readiness and searches for the words, each ten times a second.
func (s *server) probe(words map[string]string) *prober {
	ctx, cancel := context.WithCancel(context.Background())
	p := &prober{t: s.t, cancel: cancel, done: make(chan struct{})}
	c := s.clients()
	go func() {
		defer close(p.done)
		for ctx.Err() == nil {
			for word, name := range words {
				p.one(ctx, "ready", func() error { return s.readyNow(ctx) })
				p.one(ctx, "search "+word, func() error {
					res, err := c.search.Search(ctx, &granaryv1.SearchRequest{KnowledgeBase: "hostile", Query: word})
					if err == nil &&
						!slices.ContainsFunc(
							res.GetHits(),
							func(h *granaryv1.Hit) bool { return h.GetDocument() == name },
						) {
						err = fmt.Errorf("not %s but %s", name, describe(res))
					}
					return err
				})
				select {
				case <-ctx.Done():
				case <-time.After(100 * time.Millisecond): // the pace of the probe
				}
			}
		}
	}()
	return p
}

// describe summarizes a response for a failure message.
func describe(res *granaryv1.SearchResponse) string {
	var b strings.Builder
	fmt.Fprintf(&b, "revision %d %s:", res.GetRevision(), res.GetFallbackUsed())
	for _, h := range res.GetHits() {
		fmt.Fprintf(&b, " %s %s %.3f %v;", h.GetDisplayName(), h.GetDocument(), h.GetScore(), h.GetParts())
	}
	return b.String()
}

func (s *server) readyNow(ctx context.Context) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.addr+"/ready", nil)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	_ = res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", res.StatusCode)
	}
	return nil
}

func (p *prober) one(ctx context.Context, what string, ask func() error) {
	var err error
	took := timed(p.t, func() { err = ask() })
	if ctx.Err() != nil {
		return
	}
	p.took = append(p.took, took)
	if err != nil {
		p.faults = append(p.faults, what+": "+err.Error())
	}
}

// end stops the prober, and checks that every response was correct and took less than a second. The slowest
// 1% is ignored, since the machine may be busy.
func (p *prober) end(t *testing.T) {
	t.Helper()
	p.cancel()
	<-p.done
	slices.Sort(p.took)
	n := len(p.took)
	if n == 0 {
		t.Fatal("nothing was asked")
	}
	t.Logf("%d probes: p50 %v, p99 %v, max %v", n, p.took[n/2], p.took[n*99/100], p.took[n-1])
	if p.took[n*99/100] > time.Second {
		t.Errorf("the server was slow to answer: p99 %v, max %v", p.took[n*99/100], p.took[n-1])
	}
	for _, f := range p.faults {
		t.Error(f)
	}
}
