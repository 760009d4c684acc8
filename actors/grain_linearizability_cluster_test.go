package actors_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// documentModel is the sequential specification of a document. Package porcupine searches for an order of
// operations that explains every response.
var documentModel = (&porcupine.NondeterministicModel{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byDoc := make(map[string][]porcupine.Operation)
		for _, o := range history {
			doc := o.Input.(step).doc
			byDoc[doc] = append(byDoc[doc], o)
		}
		var out [][]porcupine.Operation
		for _, h := range byDoc {
			out = append(out, h)
		}
		return out
	},
	Init: func() []any { return []any{docModel{}} },
	Step: func(state, input, _ any) []any {
		var out []any
		for _, next := range state.(docModel).after(input.(step)) {
			out = append(out, next)
		}
		return out
	},
}).ToModel()

// history records the clients' operations and their results.
type history struct {
	t     *testing.T
	order atomic.Int64
	mu    sync.Mutex
	steps []step
	added map[string]string // result by the hash of the text

	onReplicas atomic.Int64 // searches
}

// INV1–INV7, INV10, INV14, INV18: two nodes run under a nemesis, and one knowledge base has a replica.
// Every document's history must be linearizable,
// and revisions never decrease. Acknowledged writes are in the journal exactly once, rejected ones are not,
// and all work finishes in the end.
func TestHistoriesOfTwoNodes_INV6(t *testing.T) {
	t.Parallel()
	seeds, first := testsize.Of(8, 2), uint64(1)
	if n, err := strconv.Atoi(os.Getenv("GRANARY_HISTORIES")); err == nil {
		seeds = n
	}
	if n, err := strconv.ParseUint(os.Getenv("GRANARY_SEED"), 10, 64); err == nil {
		seeds, first = 1, n
	}
	for seed := first; seed < first+uint64(seeds); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) { playHistory(t, tc, seed, a, b) })
		})
	}
}

func playHistory(t *testing.T, tc *testCluster, seed uint64, a, b *peer) {
	kbs := []string{"one", "two"}
	for _, id := range kbs {
		a.createKB(id)
	}
	a.kb("two").setReplicas(1)
	n := newNemesis(t, tc, seed)
	live, stop := context.WithCancel(t.Context())
	var nodes, trouble, clients sync.WaitGroup
	for _, p := range []*peer{a, b} {
		p.faults.onAll(n.hook(p))
		nodes.Go(func() { p.run(live) })
	}
	troubled, calm := context.WithCancel(t.Context())
	trouble.Go(func() {
		n.run(troubled, []storeapi.Identity{identity("one"), identity("two"), tenantIdentity()}, a, b)
	})
	h := &history{t: t, added: make(map[string]string)}
	for i := range 6 {
		rng := rand.New(rand.NewPCG(seed, uint64(i)))
		clients.Go(func() {
			for k := range 32 {
				p := []*peer{a, b}[rng.IntN(2)]
				doc := fmt.Sprintf("%s/d%d", kbs[rng.IntN(2)], rng.IntN(2))
				h.do(rng, p, doc, fmt.Sprintf("text %d of %d", k, i))
				time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
			}
		})
	}
	clients.Wait()
	calm()
	trouble.Wait()
	time.Sleep(10 * time.Second)
	h.checkEnd(a, kbs)
	h.check(tc, kbs)
	stop()
	nodes.Wait()
	synctest.Wait()
	results := make(map[string]int)
	for _, s := range h.steps {
		results[s.kind+" "+s.result]++
		results["hits"] += len(s.found)
	}
	results["on replicas"] = int(h.onReplicas.Load())
	t.Logf("%v, %v", n.counts, results)
}

// do runs one random operation.
func (h *history) do(rng *rand.Rand, p *peer, doc, text string) {
	kbID, id := doc[:3], doc[4:]
	c := &client{p: p, t: h.t, id: kbID}
	s := step{doc: doc, text: text, begin: h.order.Add(1)}
	var m *nodev1.KnowledgeBaseCall
	tries := 1
	switch n := rng.IntN(16); {
	case n < 5:
		s.kind, m = "get", getCall(id)
	case n >= 10:
		s.kind, m = "search", searchCall("text", 0)
	case n < 9:
		s.kind, m = "add", c.addCall(id, text)
		m.GetAddDocument().GetSpec().OnDuplicate = granaryv1.OnDuplicate_ON_DUPLICATE_NEW_VERSION
		s.blob = m.GetAddDocument().GetSource().GetBlob()
	default:
		s.kind, m = "remove", removeCall(id)
	}
	if s.kind != "get" && s.kind != "search" && rng.IntN(2) == 0 {
		m, tries = withKey(m, text), 4
	}
	var r *nodev1.KnowledgeBaseReply
	for try := range tries {
		ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
		reply, err := h.call(ctx, c, m)
		cancel()
		was := s.result
		if s.result = resultOf(h.t, s.kind, err); was == "unknown" && s.result == "none" {
			s.result = "unknown" // the previous attempt's outcome
		}
		r = reply
		if s.result != "unknown" || try == tries-1 {
			break
		}
		c.p = p.peerByName([]string{"n1", "n2"}[rng.IntN(2)])
	}
	s.end = h.order.Add(1)
	if s.result == "unknown" {
		s.end = math.MaxInt64
	}
	s.revision = r.GetRevision()
	s.version = r.GetDocument().GetVersion() + r.GetAddDocument().GetDocument().GetVersion()
	for _, hit := range r.GetSearch().GetHits() {
		s.found = append(s.found, hit.GetText())
	}
	h.mu.Lock()
	h.steps = append(h.steps, s)
	h.mu.Unlock()
}

// call offers a search to the replica first, because under faults a router would seldom know of it.
func (h *history) call(
	ctx context.Context,
	c *client,
	m *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	if nodes := c.p.Successors(identity(c.id), 1); m.GetSearch() != nil && len(nodes) > 0 {
		direct := proto.CloneOf(m)
		direct.Header = grain.InternalHeader(tenant)
		if reply, err := c.p.AskReplica(ctx, nodes[0], identity(c.id), direct); err == nil {
			h.onReplicas.Add(1)
			return reply, nil
		}
	}
	return c.callCtx(ctx, m)
}

// resultOf maps an error to a result of the model.
func resultOf(t *testing.T, kind string, err error) string {
	e, _ := errors.AsType[*apierror.Error](err)
	switch {
	case err == nil:
		return "ok"
	case apierror.Is(err, apierror.ReasonDocumentNotFound):
		return "missing"
	case apierror.Is(err, apierror.ReasonErasurePending):
		return "leaving"
	case apierror.Is(err, apierror.ReasonUnavailable) && e.Code == apierror.CodeUnavailable:
		return "none"
	case apierror.Is(err, apierror.ReasonInDoubt), errors.Is(err, context.DeadlineExceeded):
		return "unknown"
	}
	t.Errorf("%s: %v", kind, err)
	return "unknown"
}

// checkEnd waits until every document reaches a terminal state. A run that failed repeatedly during the
// faults is retried within five minutes.
func (h *history) checkEnd(p *peer, kbs []string) {
	for _, id := range kbs {
		c := &client{p: p, t: h.t, id: id}
		for _, doc := range []string{"d0", "d1"} {
			deadline := time.Now().Add(10 * time.Minute)
			for {
				d, err := c.get(doc)
				if apierror.Is(err, apierror.ReasonDocumentNotFound) ||
					err == nil && d.GetState() >= granaryv1.DocumentState_DOCUMENT_STATE_READY {
					break
				}
				if time.Now().After(deadline) {
					h.t.Errorf("%s/%s does not come to rest: %v, %v", id, doc, d, err)
					break
				}
				time.Sleep(time.Second)
			}
		}
	}
}

// check compares the clients' results with each other and with the journals.
func (h *history) check(tc *testCluster, kbs []string) {
	var ops []porcupine.Operation
	for i, s := range h.steps {
		if s.kind == "search" {
			continue
		}
		ops = append(ops, porcupine.Operation{ClientId: i, Input: s, Call: s.begin, Return: s.end})
	}
	if got := porcupine.CheckOperationsTimeout(documentModel, ops, 30*time.Second); got != porcupine.Ok {
		h.t.Errorf("the histories are not linearizable (%v): %+v", got, h.steps)
	}
	for _, problem := range h.staleReads() {
		h.t.Error(problem)
	}
	there := make(map[string]int)
	for _, id := range kbs {
		h.readJournal(tc, id, there)
	}
	for _, s := range h.steps {
		if s.kind != "add" {
			continue
		}
		n := there[s.doc+s.blob]
		if n > 1 || s.result == "ok" && n != 1 || s.result != "ok" && s.result != "unknown" && n != 0 {
			h.t.Errorf("%+v is in the journal %d times", s, n)
		}
	}
}

// staleReads describes the operations that missed what an earlier one had seen or done.
func (h *history) staleReads() (problems []string) {
	for _, b := range h.steps {
		problems = append(problems, h.checkFound(b)...)
		for _, a := range h.steps {
			if a.doc[:3] == b.doc[:3] && a.end < b.begin && a.revision > b.revision && b.revision > 0 {
				problems = append(problems, fmt.Sprintf("the revision went back: %+v, then %+v", a, b))
			}
		}
	}
	return problems
}

// The history is linearizable while heartbeats are lost, but not if the replica skips its revision check.
func TestHistoriesCatchAReplicaThatSkipsTheRevisionCheck_A11_INV18(t *testing.T) {
	t.Parallel()
	for _, skips := range []bool{false, true} {
		withReplica(t, nil, func(t *testing.T, a, b *peer) {
			b.mu.Lock()
			if skips {
				b.lastReadIndex = make(map[string]proto.Message)
			}
			b.mu.Unlock()
			a.faults.on("AskReplica", func(o op, _ func() error) error { return wait(o.ctx, time.Hour) })

			h, rng := &history{t: t}, rand.New(rand.NewPCG(1, 1))
			h.steps = []step{
				{kind: "add", doc: "two/alpha", text: "alpha"},
				{kind: "add", doc: "two/beta", text: "beta"},
			}
			for k := range 40 {
				h.do(rng, b, "two/d0", fmt.Sprint("text ", k))
			}
			if stale := h.staleReads(); skips != (len(stale) > 0) || h.onReplicas.Load() < 5 {
				t.Errorf("skips: %v; %d searches on the replica; stale: %v", skips, h.onReplicas.Load(), stale)
			}
		})
	}
}

// checkFound checks that a search shows nothing that was deleted before it began,
// and nothing that was never added.
func (h *history) checkFound(s step) (problems []string) {
	for _, text := range s.found {
		i := slices.IndexFunc(h.steps, func(a step) bool { return a.kind == "add" && a.text == text })
		if i < 0 || h.steps[i].begin > s.end {
			problems = append(problems, fmt.Sprintf("%+v found what nobody had added", s))
			continue
		}
		for _, d := range h.steps {
			if d.kind == "remove" && d.result == "ok" && d.doc == h.steps[i].doc && d.begin > h.steps[i].end &&
				d.end < s.begin {
				problems = append(problems, fmt.Sprintf("%+v found what %+v had deleted", s, d))
			}
		}
	}
	return problems
}

// readJournal counts the documents added, and checks that nothing is missing.
func (h *history) readJournal(tc *testCluster, id string, there map[string]int) {
	head := ownerRow(h.t, tc, id).Head // read first, since background work may add events
	events, err := tc.store.Events(h.t.Context(), identity(id), 0, 100_000)
	if err != nil {
		h.t.Fatal(err)
	}
	if int64(len(events)) < head {
		h.t.Errorf("%s: %d events, head %d", id, len(events), head)
	}
	for i, e := range events {
		if e.Seq != int64(i)+1 {
			h.t.Fatalf("%s: event %d has the number %d", id, i+1, e.Seq)
		}
		ev, err := event.Decode(e.Type, e.Data)
		if err != nil {
			h.t.Fatal(err)
		}
		if added, ok := ev.(*kb.DocumentAdded); ok {
			there[id+"/"+added.ID+added.Source.Blob]++
		}
	}
}
