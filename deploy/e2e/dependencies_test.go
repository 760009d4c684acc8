//go:build unix

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
	"granary.dev/granary/storage/redistest"
)

// externalService is a dependency of the server that a test can stop and restart.
type externalService struct {
	name string
	stop func()
	back func()
}

// embedder is an OpenAI-compatible embedding service. Texts with the same words get similar vectors.
type embedder struct {
	addr   string
	server *http.Server
	texts  atomic.Int64
}

const embedderDims = 64

func (e *embedder) start(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", e.addr)
	if err != nil {
		t.Errorf("embedding service: %v", err)
		return
	}
	e.server = &http.Server{Handler: e, ReadHeaderTimeout: time.Minute}
	go func() { _ = e.server.Serve(l) }() // ends with Close
}

func (e *embedder) stop() { _ = e.server.Close() }

// ServeHTTP implements http.Handler.
func (e *embedder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Input []string `json:"input"`
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	type item struct {
		Index     int       `json:"index"`
		Embedding []float32 `json:"embedding"`
	}
	out := make([]item, len(in.Input))
	for i, text := range in.Input {
		out[i] = item{i, vectorOf(text)}
	}
	e.texts.Add(int64(len(in.Input)))
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"data": out}) // fails only if the client is gone
}

// vectorOf is the sum of a random direction for each word.
func vectorOf(text string) []float32 {
	sum := make([]float64, embedderDims)
	for word := range strings.FieldsSeq(strings.ToLower(text)) {
		h := fnv.New64a()
		_, _ = h.Write([]byte(strings.Trim(word, ".,?")))
		r := rand.New(rand.NewPCG(h.Sum64(), 1))
		for i := range sum {
			sum[i] += r.NormFloat64()
		}
	}
	length := 0.0
	for _, v := range sum {
		length += v * v
	}
	out := make([]float32, embedderDims)
	for i, v := range sum {
		out[i] = float32(v / math.Sqrt(length))
	}
	return out
}

// startServices starts Qdrant, Redis and an embedding service, and returns the server configuration for
// them.
func startServices(t *testing.T) (config string, all []externalService, e *embedder) {
	t.Helper()
	e = &embedder{addr: freePort(t)}
	e.start(t)
	t.Cleanup(func() { e.stop() })
	redis := redistest.Start(t, redistest.Options{})
	var vectors interface {
		Addr() string
		Start()
		Stop()
	}
	if os.Getenv(qdranttest.Variable) != "" {
		program := qdranttest.Real(t, "")
		if program.Foreign() {
			t.Skip("this test ends Qdrant again and again, and somebody else runs it")
		}
		vectors = program
	} else {
		vectors = qdranttest.New(t, "")
	}
	password := filepath.Join(t.TempDir(), "redis-password")
	if err := os.WriteFile(password, []byte(redis.Password), 0o600); err != nil {
		t.Fatal(err)
	}
	config = filepath.Join(t.TempDir(), "granary.yaml")
	text := fmt.Sprintf(`tier: unlimited
embedding: {provider: openai, url: "http://%s/v1", model: test, dims: %d, vectors: qdrant}
qdrant: {url: "http://%s"}
redis: {addresses: ["%s"], password_file: %q}
`, e.addr, embedderDims, vectors.Addr(), redis.Addr(), password)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return config, []externalService{
		{"embedding service", e.stop, func() { e.start(t) }},
		{"Qdrant", vectors.Stop, vectors.Start},
		{"Redis", func() {
			redis.Kill()
		}, func() {
			if err := redis.Restart(context.Background()); err != nil {
				t.Error(err)
			}
		}},
	}, e
}

// outageWorkload adds, deletes and searches documents while services fail and recover.
type outageWorkload struct {
	t  *testing.T
	c  clients
	kb string

	mu        sync.Mutex
	known     []int        // documents that searches have found
	doomed    map[int]bool // deletion requested: a search may miss them
	deleted   map[int]bool // their deletion was acknowledged: no search may show them
	added     int
	asked     map[string]int // searches by fallback
	longest   time.Duration  // of a search
	longestOf string
}

func (a *outageWorkload) text(i int) string {
	return fmt.Sprintf("Sack w%dx of the barley harvest lies in silo s%dx beside the river.", i, i*7)
}

func (a *outageWorkload) name(i int) string { return fmt.Sprintf("%s/documents/sack%d", a.kb, i) }

// add adds documents until ctx ends. Each must soon be found by keyword.
func (a *outageWorkload) add(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(50 * time.Millisecond)
		id := fmt.Sprintf("sack%d", i)
		_, err := a.c.docs.CreateDocument(a.t.Context(), &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: a.kb, DocumentId: id},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: a.text(i)},
		})
		if err != nil {
			a.t.Errorf("document %d not added: %v", i, err)
			return
		}
		a.mu.Lock()
		a.added++
		a.mu.Unlock()
		for begin := time.Now(); !a.finds(granaryv1.SearchMode_SEARCH_MODE_KEYWORD, i); time.Sleep(10 * time.Millisecond) {
			if time.Since(begin) > time.Minute {
				a.t.Errorf("document %d is not found by its words after a minute", i)
				return
			}
		}
		a.mu.Lock()
		a.known = append(a.known, i)
		a.mu.Unlock()
		if i%5 == 4 {
			a.drop(i - 2)
		}
	}
}

// drop deletes a document. It disappears at some moment between the request and the response.
func (a *outageWorkload) drop(i int) {
	a.mu.Lock()
	a.doomed[i] = true
	a.mu.Unlock()
	if _, err := a.c.docs.DeleteDocument(a.t.Context(), &granaryv1.DeleteDocumentRequest{Name: a.name(i)}); err != nil {
		a.t.Errorf("document %d not deleted: %v", i, err)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.deleted[i] = true
}

func (a *outageWorkload) search(mode granaryv1.SearchMode, i int) *granaryv1.SearchResponse {
	begin := time.Now()
	res, err := a.c.search.Search(a.t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: a.kb,
		Query:         a.text(i),
		Language:      "en",
		Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode},
	})
	if err != nil {
		a.t.Errorf("%v for document %d: %v", mode, i, err)
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked[fmt.Sprint(strings.TrimPrefix(mode.String(), "SEARCH_MODE_"), " ", res.GetFallbackUsed())]++
	if took := time.Since(begin); took > a.longest {
		a.longest, a.longestOf = took, fmt.Sprint(mode, " ", res.GetMessage())
	}
	return res
}

func (a *outageWorkload) shows(res *granaryv1.SearchResponse, i int) bool {
	for _, h := range res.GetHits() {
		if h.GetDocument() == a.name(i) {
			return true
		}
	}
	return false
}

func (a *outageWorkload) finds(mode granaryv1.SearchMode, i int) bool {
	return a.shows(a.search(mode, i), i)
}

// ask searches for documents until ctx ends, and checks each response.
func (a *outageWorkload) ask(ctx context.Context, r *rand.Rand) {
	modes := []granaryv1.SearchMode{
		granaryv1.SearchMode_SEARCH_MODE_HYBRID,
		granaryv1.SearchMode_SEARCH_MODE_KEYWORD,
		granaryv1.SearchMode_SEARCH_MODE_VECTOR,
	}
	for ctx.Err() == nil {
		time.Sleep(20 * time.Millisecond)
		a.mu.Lock()
		if len(a.known) == 0 {
			a.mu.Unlock()
			continue
		}
		i := a.known[r.IntN(len(a.known))]
		before := a.deleted[i]
		a.mu.Unlock()
		mode := modes[r.IntN(len(modes))]
		res := a.search(mode, i)
		if res == nil {
			return
		}
		a.mu.Lock()
		after := a.doomed[i]
		a.mu.Unlock()
		switch shown := a.shows(res, i); {
		case before && shown:
			a.t.Errorf("%v shows document %d after its deletion", mode, i)
		case !after && !shown && (mode != granaryv1.SearchMode_SEARCH_MODE_VECTOR || res.GetFallbackUsed() != ""):
			a.t.Errorf("%v (fallback %q) does not find document %d, only %v",
				mode, res.GetFallbackUsed(), i, res.GetHits())
		case !after && !shown && res.GetOnTheWay().GetFoundByWords() == 0:
			a.t.Errorf("%v does not find document %d, and nothing is on its way", mode, i)
		}
	}
}

// E3, E4: an embedding service, Qdrant and Redis are repeatedly killed and restarted during writes and
// searches. No acknowledged write is lost, each result is correct, degraded ones report their fallback, and
// the server recovers by itself. The long form kills each 20 times.
func TestServicesThatComeAndGoCostNoAnswer_E3_E4(t *testing.T) {
	runInParallel(t)
	rounds := testsize.Of(2, 1)
	if longForm() {
		rounds = 20
	}
	seed := seedOf(t)
	r := rand.New(rand.NewPCG(seed, 3))
	config, services, embedder := startServices(t)
	s := start(t, t.TempDir(), freePort(t), "--config", config)
	defer s.kill()
	a := &outageWorkload{t: t, c: s.clients(), kb: "knowledgeBases/sacks",
		doomed: make(map[int]bool), deleted: make(map[int]bool), asked: make(map[string]int)}
	if _, err := a.c.kbs.CreateKnowledgeBase(
		t.Context(),
		&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "sacks"},
	); err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	var people sync.WaitGroup
	people.Go(func() { a.add(ctx) })
	for i := range uint64(2) {
		people.Go(func() { a.ask(ctx, rand.New(rand.NewPCG(seed, i))) })
	}
	for round := 0; round < rounds && !t.Failed(); round++ {
		for _, i := range r.Perm(len(services)) {
			services[i].stop()
			time.Sleep(time.Duration(200+r.IntN(1500)) * time.Millisecond)
			services[i].back()
			time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
			if t.Failed() {
				t.Logf("the last to come back was: %s", services[i].name)
				break
			}
		}
	}
	end()
	people.Wait()
	a.checkAll()
	t.Logf("%d documents added, %d deleted, searches %v, the longest %v (%s), %d texts embedded",
		a.added, len(a.deleted), a.asked, a.longest, a.longestOf, embedder.texts.Load())
	if t.Failed() {
		t.Logf("server:\n%s", s.log)
	}
}

// checkAll checks that all documents become ready, and are found by semantic search.
func (a *outageWorkload) checkAll() {
	a.t.Helper()
	docs := a.c.awaitAll(a.t, a.kb, 3*time.Minute)
	if want := a.added - len(a.deleted); len(docs) != want {
		a.t.Errorf("there are %d documents, want %d", len(docs), want)
	}
	for i := range a.added {
		if a.deleted[i] {
			continue
		}
		if d := docs[a.name(i)]; d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			a.t.Errorf("document %d has ended as %v", i, outcome(d))
		}
	}
	last := a.added - 1
	if last < 0 {
		a.t.Error("nobody added anything")
		return
	}
	for begin := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		res := a.search(granaryv1.SearchMode_SEARCH_MODE_VECTOR, last)
		if res.GetFallbackUsed() == "" && a.shows(res, last) {
			return
		}
		if time.Since(begin) > 3*time.Minute || a.t.Failed() {
			a.t.Errorf("by meaning the last document is not found: %q, %q", res.GetFallbackUsed(), res.GetMessage())
			return
		}
	}
}
