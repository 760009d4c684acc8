package actors_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// indexSequence changes a knowledge base on two nodes at random, and keeps a model of what searches must find.
type indexSequence struct {
	t     *testing.T
	tc    *testCluster
	r     *rand.Rand
	c     *client
	peers [2]*peer
	owner int // in peers

	live    map[string][]string // the word of each version, by document
	deleted map[string][]string // likewise of the last document with that id that was deleted
	words   int                 // used so far
}

const sequenceDocuments = 24

func TestTheStoredIndexStaysUsableInAnyOrderOfChangesAndFailures_N9_I3_INV8(t *testing.T) {
	t.Parallel()
	for form, tune := range map[string]func(*actors.Config){
		"snapshot":         func(c *actors.Config) { c.LargeIndex = 64 },
		"compact snapshot": func(c *actors.Config) { c.LargeIndex, c.CompactFrom = 64, 1 },
		"blocks":           func(c *actors.Config) { c.LargeIndex = 12 },
		"pages": func(c *actors.Config) {
			c.LargeIndex, c.Format = 12, func() int { return kb.FormatEighth }
		},
	} {
		for seed := range uint64(testsize.Of(40, 2)) {
			t.Run(fmt.Sprint(form, "/", seed), func(t *testing.T) {
				t.Parallel()
				withIndexSequence(t, seed, tune, func(s *indexSequence) {
					for range 3 {
						for range 25 {
							s.step()
						}
						s.checkAtRest(form != "pages")
					}
				})
			})
		}
	}
}

func withIndexSequence(t *testing.T, seed uint64, tune func(*actors.Config), test func(*indexSequence)) {
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		ctx, stop := context.WithCancel(t.Context())
		var nodes sync.WaitGroup
		defer nodes.Wait()
		defer stop()

		for _, p := range []*peer{a, b} {
			p.tune = func(c *actors.Config) {
				c.Rescorer = fakeRescorer{c.Embedder.(fakeEmbedder).f}
				tune(c)
			}
			p.boot()

			// Each operation takes time, so that a failure can come between any two.
			p.faults.onAll(func(o op, do func() error) error {
				if err := wait(o.ctx, 3*time.Millisecond); err != nil {
					return err
				}
				return do()
			})
			nodes.Go(func() { p.run(ctx) })
			nodes.Go(func() { p.grains.Waker().Run(ctx) })
		}

		s := &indexSequence{
			t:       t,
			tc:      tc,
			r:       rand.New(rand.NewPCG(seed, 0)),
			c:       a.createKB("notes"),
			peers:   [2]*peer{a, b},
			live:    make(map[string][]string),
			deleted: make(map[string][]string),
		}
		for i := range sequenceDocuments {
			s.add(fmt.Sprint("note", i))
		}
		test(s)
	})
}

func (s *indexSequence) step() {
	id := fmt.Sprint("note", s.r.IntN(sequenceDocuments))
	exists := s.live[id] != nil

	switch action := s.r.IntN(12); {
	case action == 0:
		s.crash()
	case action == 1:
		s.moveAway()
	case action < 4:
		s.unload()
	case action == 4:
		s.wantHits(id)
	case action == 5 && exists:
		s.expire(id)
	case action < 10 && exists:
		s.c.do(s.c.remove(id))
		s.forget(id)
		if s.r.IntN(2) == 0 {
			s.add(id)
		}
	default:
		s.add(id)
	}

	time.Sleep(time.Duration(s.r.IntN(60)) * time.Millisecond)
}

// add adds a document, or its next version.
func (s *indexSequence) add(id string) {
	s.words++
	word := fmt.Sprintf("word%dx", s.words)
	d := s.c.mustAdd(id, "a note with "+word)
	s.live[id] = append(s.live[id], word)
	if d.GetVersion() != int64(len(s.live[id])) {
		s.t.Fatalf("%s has version %d, want %d", id, d.GetVersion(), len(s.live[id]))
	}

	// The addition has waited for the receipt of its predecessor.
	s.wantErased(s.deleted[id])
	s.c.ready(id)
}

func (s *indexSequence) expire(id string) {
	at := time.Now().Add(2 * time.Second)
	name := "knowledgeBases/notes/documents/" + id
	s.c.updateDocument(&granaryv1.Document{Name: name, ExpireTime: timestamppb.New(at)}, "expire_time")
	s.forget(id)

	s.unload()
	time.Sleep(time.Until(at))
}

func (s *indexSequence) forget(id string) {
	s.deleted[id] = s.live[id]
	delete(s.live, id)
}

func (s *indexSequence) unload() {
	host := s.peers[s.owner].host
	for _, a := range host.all() {
		host.system.Root.Send(a.pid, trimRequest{})
	}
	time.Sleep(100 * time.Millisecond)
}

// moveAway hands the knowledge base over to the other node.
func (s *indexSequence) moveAway() {
	s.owner = 1 - s.owner
	s.tc.place(identity("notes"), s.peers[s.owner].name())
	time.Sleep(time.Second)
}

// crash kills the owner. The knowledge base then fails over, or comes back on the same node.
func (s *indexSequence) crash() {
	s.peers[s.owner].reboot()
	if s.r.IntN(2) == 0 {
		s.moveAway()
	}
	time.Sleep(2 * leaseTTL)
}

// wantHits checks that only the newest version of a document is found.
func (s *indexSequence) wantHits(id string) {
	s.t.Helper()
	versions := s.live[id]
	for i, word := range versions {
		if i < len(versions)-1 {
			s.c.wantWord(word)
		} else {
			s.c.wantWord(word, fmt.Sprint(id, "@", len(versions)))
			s.c.wantNearest("a note with " + word)
		}
	}

	for _, word := range s.deleted[id] {
		s.c.wantWord(word)
	}
}

func (s *indexSequence) wantErased(words []string) {
	s.t.Helper()
	if len(words) == 0 {
		return
	}

	stored := storedIndex(s.t, s.tc.store)
	for _, word := range words {
		if strings.Contains(stored, word) {
			s.t.Fatalf("the stored index has the erased %s", word)
		}
	}
}

// count sums a counter over both nodes.
func (s *indexSequence) count(names ...string) (n int) {
	for _, name := range names {
		n += s.peers[0].faults.count(name) + s.peers[1].faults.count(name)
	}
	return n
}

// checkAtRest lets the background work end without a search, and then loads the index after a crash. Only with
// the wake-up rows of format 9 is the stored index complete by then.
func (s *indexSequence) checkAtRest(hasWakeups bool) {
	time.Sleep(6 * time.Minute) // a wake-up row comes due in five
	s.wantErased(slices.Concat(slices.Collect(maps.Values(s.deleted))...))

	s.crash()
	reads := s.count("Chunks", "VectorsByHash")
	s.c.found("note")
	if n := s.count("Chunks", "VectorsByHash") - reads; hasWakeups && n > 0 {
		s.t.Fatalf("the load read rows %d times", n)
	}
	for i := range sequenceDocuments {
		s.wantHits(fmt.Sprint("note", i))
	}

	// The rescoring model works only on a loaded index, and has now had its time.
	time.Sleep(time.Minute)
	scope := storeapi.Scope{Tenant: tenant, UID: s.c.currentState().GetUid()}
	if n := countRescoringRows(s.t, s.tc.store, scope); n != len(s.live) {
		s.t.Fatalf("%d rescoring vectors are stored for %d chunks", n, len(s.live))
	}

	s.crash()
	calls := s.count("Passages", "Second")
	s.c.found("note")
	if time.Sleep(time.Minute); s.count("Passages", "Second") > calls || !s.c.usedRescorer("note") {
		s.t.Fatalf("a load called a model %d times", s.count("Passages", "Second")-calls)
	}
}
