package actors_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// withReplica runs a test on two running nodes. The knowledge base "two" has the documents "alpha" and "beta". Its owner
// is a, and its replica on b gets the searches that are sent through b.
func withReplica(t *testing.T, tune func(*actors.Config), test func(t *testing.T, a, b *peer)) {
	t.Helper()
	withCluster(t, func(t *testing.T, _ *testCluster, a, b *peer) {
		ctx, stop := context.WithCancel(t.Context())
		var nodes sync.WaitGroup
		defer nodes.Wait()
		defer stop()
		for _, p := range []*peer{a, b} {
			p.tune = tune
			p.boot()
			nodes.Go(func() { p.run(ctx) })
		}

		c := a.createKB("two")
		c.version("alpha", "alpha")
		c.version("beta", "beta")
		c.setReplicas(1)
		time.Sleep(time.Second)
		b.kb("two").found("alpha") // teaches b the route
		test(t, a, b)
	})
}

func (c *client) setReplicas(n int32) {
	c.t.Helper()
	c.do(c.update(&granaryv1.KnowledgeBase{ReplicaCount: n}, "replica_count"))
}

func (c *client) wantReplica(node string, state granaryv1.ReplicaState) *granaryv1.Replica {
	c.t.Helper()
	got := c.currentState().GetReplicas()
	if len(got) != 1 || got[0].GetNode() != "nodes/"+node || got[0].GetState() != state {
		c.t.Fatalf("replicas %v, want one that is %v on %s", got, state, node)
	}
	return got[0]
}

const replicaServing = granaryv1.ReplicaState_REPLICA_STATE_SERVING

func (p *peer) searchesOnReplicas() int64 { return p.grains.Stats().Replicas.Answered }

func (p *peer) hasReplica() bool {
	return slices.ContainsFunc(p.host.active(), func(id storeapi.Identity) bool { return id.Kind == grain.KindReplica })
}

// onReplica runs searches through p, and checks that its replica has answered them.
func (p *peer) onReplica(searches func(*client)) {
	p.t.Helper()
	before := p.grains.Stats().Replicas
	searches(p.kb("two"))
	if after := p.grains.Stats().Replicas; after.Answered == before.Answered || after.FellBack > before.FellBack {
		p.t.Fatalf("the replica did not answer: %+v, then %+v", before, after)
	}
}

func refuseAll(op, func() error) error { return storeapi.ErrUnavailable }

func TestAReplicaGivesTheOwnersResponsesAndWritesNothing_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		c, rng := a.kb("two"), rand.New(rand.NewPCG(1, 2))
		words := []string{"red", "green", "blue", "amber", "teal"}
		word := func() string { return words[rng.IntN(len(words))] }

		for step := range 40 {
			id := fmt.Sprint("doc", rng.IntN(12))
			switch _, err := c.get(id); {
			case err != nil || step%3 == 0:
				c.version(id, page(word(), 1+rng.IntN(3))+" "+word())
			case step%3 == 1:
				c.setTeam(id, word())
			default:
				c.do(c.remove(id))
				time.Sleep(time.Second)
			}

			// A replica that starts late has other segments than the owner, and none of its deleted chunks.
			if step == 25 {
				b.host.kill()
				time.Sleep(2 * replication.HeartbeatInterval)
			}

			synctest.Wait()
			query := word() + " " + word()
			want, err := c.search(query)
			c.do(err)
			b.onReplica(func(c *client) {
				if got, _ := c.search(query); !proto.Equal(got, want) {
					t.Fatalf("step %d: the replica answers\n%v\nand the owner\n%v", step, got, want)
				}
			})
		}

		for _, write := range []string{"Acquire", "Append", "SaveSnapshot", "SaveIndex", "PutChunks"} {
			if n := b.faults.count(write); n > 0 {
				t.Errorf("the replica's node made %d calls of %s", n, write)
			}
		}
	})
}

func TestSearchesThatWaitTogetherShareOneRevisionCheck_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		// The first check is answered before the deletion, and arrives after the other searches.
		b.faults.on("ReadIndex", func(_ op, do func() error) error {
			defer time.Sleep(100 * time.Millisecond)
			return do()
		})
		a.faults.on("AskReplica", func(o op, _ func() error) error { return wait(o.ctx, time.Hour) })

		var searches sync.WaitGroup
		start := func(isAfterDeletion bool) {
			searches.Go(func() {
				m := searchCall("alpha", 0)
				m.Header = grain.InternalHeader(tenant)
				r, err := b.AskReplica(t.Context(), "n2", identity("two"), m)
				if found := documentsOf(r.GetSearch()); isAfterDeletion && !slices.Equal(found, []string{"beta@1"}) {
					t.Errorf("found %v, %v", found, err)
				}
			})
		}

		start(false)
		synctest.Wait()
		a.kb("two").do(a.kb("two").remove("alpha"))
		for range 8 {
			start(true)
		}

		if searches.Wait(); b.faults.count("ReadIndex") > 3 { // the third only reports the first search
			t.Errorf("nine searches took %d checks", b.faults.count("ReadIndex"))
		}
	})
}

func TestTheOwnerAnswersForAReplicaThatLagsOrIsCutOff_A11(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"Events", "ReadIndex", "ChunksByRef"} {
		t.Run(failing, func(t *testing.T) {
			withReplica(t, nil, func(t *testing.T, a, b *peer) {
				b.faults.on(failing, refuseAll)
				a.kb("two").version("alpha", "gamma")
				b.kb("two").wantWord("gamma", "alpha@2")
				if b.searchesOnReplicas() > 0 {
					t.Error("the replica answered")
				}

				time.Sleep(5 * time.Second)
				r := a.kb("two").wantReplica("n2", replicaServing)
				if lags := r.GetLagRevisions() > 0 &&
					r.GetLag().AsDuration() >= 5*time.Second; lags != (failing == "Events") {
					t.Errorf("the replica is shown as %v", r)
				}

				b.faults.on(failing, nil)
				b.onReplica(func(c *client) { c.wantWord("gamma", "alpha@2") })
			})
		})
	}
}

func TestASlowSearchOnAReplicaOmitsWhatWasDeletedMeanwhile_A11_INV8(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		a.faults.on("AskReplica", func(o op, _ func() error) error { return wait(o.ctx, time.Hour) })
		b.faults.on("Query", func(_ op, do func() error) error {
			a.kb("two").do(a.kb("two").remove("alpha"))
			time.Sleep(time.Second)
			return do()
		})

		b.onReplica(func(c *client) {
			if found := c.found("alpha beta"); !slices.Equal(found, []string{"beta@1"}) {
				t.Errorf("found %v", found)
			}
		})
	})
}

func TestAnErasureReceiptWaitsForTheReplicaOrItsLease_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		c := a.kb("two")
		wantErased := func(after time.Duration, want int64) {
			t.Helper()
			time.Sleep(after)
			if s := a.grains.Stats(); s.ErasedDocuments+s.ErasedKnowledgeBases != want {
				t.Fatalf("%d and %d receipts, want %d", s.ErasedDocuments, s.ErasedKnowledgeBases, want)
			}
		}

		// The replica will find the update redacted.
		b.faults.on("Events", refuseAll)
		c.setTeam("alpha", "red")
		c.do(c.remove("alpha"))
		wantErased(10*time.Second, 0)
		b.faults.on("Events", nil)
		wantErased(time.Second, 1)
		b.onReplica(func(c *client) { c.wantWord("alpha") })

		a.faults.on("AskReplica", refuseAll)
		b.faults.on("ReadIndex", refuseAll)
		c.do(c.deleteKB())
		for b.hasReplica() {
			wantErased(time.Second, 1)
		}
		wantErased(10*time.Second, 2)
	})
}

func TestAStuckReplicaDelaysOnlyReceiptsAndNotForever_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		c := a.kb("two")
		b.faults.on("Events", refuseAll)
		for _, id := range []string{"alpha", "beta"} {
			purges := a.faults.count("PurgeDeleted")
			c.do(c.remove(id))
			if time.Sleep(
				5 * time.Second,
			); a.faults.count("PurgeDeleted") == purges ||
				a.grains.Stats().ErasedDocuments > 0 {
				t.Errorf("%s is still in the store, or has its receipt", id)
			}
		}

		if time.Sleep(time.Minute); a.grains.Stats().ErasedDocuments != 2 {
			t.Errorf("%d receipts", a.grains.Stats().ErasedDocuments)
		}
	})
}

func TestAReceiptWaitsForTheReplicaOfAnEarlierActivation_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		a.faults.on("AskReplica", refuseAll)
		b.faults.on("ReadIndex", refuseAll)
		c := a.kb("two")
		c.do(c.deleteKB())
		a.host.kill()
		_, _ = c.describe() // resumes the erasure

		if time.Sleep(10 * time.Second); a.grains.Stats().ErasedKnowledgeBases > 0 {
			t.Fatal("the receipt did not wait")
		}
		a.faults.on("AskReplica", nil)
		if time.Sleep(5 * time.Second); a.grains.Stats().ErasedKnowledgeBases != 1 || b.hasReplica() {
			t.Error("the replica was not stopped, or there is no receipt")
		}
	})
}

func TestTheNextOwnerAdoptsTheReplica_A11_E5(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]func(a *peer){
		"hand-off": func(a *peer) { a.tc.place(identity("two"), "n2") },
		"failover": func(a *peer) {
			a.setPartitioned(true)
			a.faults.crash()
			a.host.kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withReplica(t, nil, func(t *testing.T, a, b *peer) {
				c := a.kb("two")
				c.version("gamma", "gamma")
				time.Sleep(time.Second)
				a.faults.on("AskReplica", refuseAll)
				c.do(c.remove("beta"))

				// No client calls, and yet the knowledge base is not lost with the replica's lease.
				loads := b.faults.count("LoadIndex") + b.faults.count("Chunks")
				move(a)
				time.Sleep(2 * replication.Lease)

				c = b.kb("two")
				c.wantWord("gamma", "gamma@1")
				c.wantWord("beta")

				// The erasure of beta makes one read, to look for a snapshot.
				if n := b.faults.count("LoadIndex") + b.faults.count("Chunks") - loads; n > 1 || b.hasReplica() {
					t.Errorf("the new owner made %d reads for its index; has a replica: %v", n, b.hasReplica())
				}
				if name == "hand-off" {
					c.wantReplica("n1", replicaServing)
				}
			})
		})
	}
}

func TestThePreviousOwnerKeepsItsIndexAndAnswersWhileTheNextLoads_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, func(c *actors.Config) { c.LargeIndex = 2 }, func(t *testing.T, a, b *peer) {
		// Like a node that has just joined, b has no replica.
		a.faults.on("AskReplica", refuseAll)
		b.host.kill()
		goOn := b.faults.stall("LoadIndex")
		reads := a.faults.count("LoadIndex") + a.faults.count("Chunks")

		a.tc.place(identity("two"), "n2")
		time.Sleep(time.Second)
		c := b.kb("two")
		c.setTeam("alpha", "red")
		c.wantWord("alpha", "alpha@1")
		c.wantTeam("red", 1)
		if n := a.faults.count("LoadIndex") + a.faults.count("Chunks") - reads; n > 0 {
			t.Errorf("the previous owner made %d reads for its replica", n)
		}

		// The same index is adopted again.
		goOn()
		c.do(c.remove("beta"))
		a.tc.place(identity("two"), "n1")
		time.Sleep(time.Second)
		a.kb("two").wantWord("beta")
		a.kb("two").wantTeam("red", 1)
	})
}

func TestAReplicaFollowsAReindexAndANewIncarnation_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		c := a.kb("two")
		wantOnReplica := func(word string, want ...string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			b.kb("two").wantWord(word, want...)
			b.onReplica(func(c *client) { c.wantWord(word, want...) })
		}

		c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{}))
		wantOnReplica("alpha", "alpha@1")

		c.do(c.deleteKB())
		if _, err := b.kb("two").search("alpha"); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Errorf("a search of the deleted knowledge base: %v", err)
		}
		time.Sleep(time.Second)
		a.createKB("two").setReplicas(1)
		c.version("gamma", "alpha")
		wantOnReplica("alpha", "gamma@1")
	})
}

func TestSearchesOnAReplicaCountAsUseAndInAnalytics_A11(t *testing.T) {
	t.Parallel()
	withReplica(t, nil, func(t *testing.T, a, b *peer) {
		c := a.kb("two")
		c.do(c.update(&granaryv1.KnowledgeBase{ExpireAfterIdle: durationpb.New(5 * time.Minute)}, "expire_after_idle"))
		c.do(c.addWithTTL("brief", "brief", time.Minute))
		time.Sleep(2 * time.Minute)

		const searches = 200
		for range searches {
			r, err := b.kb("two").as("viewer", searchCall("brief", 0), &nodev1.Grant{Role: "viewer"})
			if found := documentsOf(r.GetSearch()); len(found) != 2 {
				t.Fatalf("found %v: %v", found, err)
			}
			time.Sleep(2 * time.Second)
		}

		r := c.must(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListFrequent{
			ListFrequent: &granaryv1.ListFrequentQueriesRequest{},
		}})
		if top := r.GetFrequent().GetQueries()[0]; top.GetSearches() != searches ||
			b.searchesOnReplicas() < searches/2 {
			t.Errorf("most frequent: %v; %d on the replica", top, b.searchesOnReplicas())
		}
	})
}

func TestAReplicaCopiesTheOwnersRescoringVectors_A11(t *testing.T) {
	t.Parallel()
	rescore := func(c *actors.Config) { c.Rescorer = fakeRescorer{c.Embedder.(fakeEmbedder).f} }
	withReplica(t, rescore, func(t *testing.T, _, b *peer) {
		goOn := b.faults.stall("Chunks")
		if time.Sleep(5 * time.Second); !b.kb("two").usedRescorer("alpha") {
			t.Error("the replica answered before it had the vectors")
		}

		goOn()
		time.Sleep(time.Minute)
		b.onReplica(func(c *client) {
			if used := c.usedRescorer("alpha"); !used || b.faults.count("second") > 0 {
				t.Errorf("rescored: %v; the replica embedded %d passages", used, b.faults.count("second"))
			}
		})
	})
}

type trimRequest struct{}

func (trimRequest) TrimRequested() {}

func TestReplicasStopWhenTheyAreNotNeeded_A11(t *testing.T) {
	t.Parallel()
	limit := func(c *actors.Config) { c.Indexes = search.NewMemory(1<<30, t.TempDir(), slog.Default()) }
	withReplica(t, limit, func(t *testing.T, a, b *peer) {
		wantRunning := func(when string, want bool) {
			t.Helper()
			time.Sleep(time.Second)
			if held := b.grains.Stats().Indexes.Held; b.hasReplica() != want || want != (held > 0) {
				t.Fatalf("%s: has a replica: %v, with %d bytes", when, b.hasReplica(), held)
			}
		}

		for _, s := range a.host.all() {
			a.host.system.Root.Send(s.pid, trimRequest{})
		}
		wantRunning("idle", false)
		b.kb("two").wantWord("alpha", "alpha@1")
		wantRunning("searched", true)
		a.kb("two").setReplicas(0)
		wantRunning("switched off", false)
	})
}

func TestAReplicaWithoutMemorySaysSo_A11(t *testing.T) {
	t.Parallel()
	limit := func(c *actors.Config) { c.Indexes = search.NewMemory(100, t.TempDir(), slog.Default()) }
	withReplica(t, limit, func(t *testing.T, a, b *peer) {
		a.kb("two").wantReplica("n2", granaryv1.ReplicaState_REPLICA_STATE_NO_MEMORY)
		b.kb("two").wantWord("alpha", "alpha@1")
		if s := b.grains.Stats(); s.Indexes.Reloads > 0 || s.Replicas.FellBack > 0 {
			t.Errorf("memory %+v, searches %+v", s.Indexes, s.Replicas)
		}
	})
}

func TestTheNumberOfReplicasIsLimitedAndStored_A11(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		err := c.update(&granaryv1.KnowledgeBase{ReplicaCount: 3}, "replica_count")
		if !apierror.Is(err, apierror.ReasonReplicaLimit) {
			t.Errorf("above the limit: %v", err)
		}

		c.setReplicas(2)
		c.must(renameCall("Notes"))
		if env.restart(); c.currentState().GetReplicaCount() != 2 {
			t.Errorf("after a restart: %v", c.currentState())
		}
	})
	withEnv(t, envOptions{format: kb.FormatSixth}, func(t *testing.T, env *testEnv) {
		err := env.createKB("notes").update(&granaryv1.KnowledgeBase{ReplicaCount: 1}, "replica_count")
		if !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			t.Errorf("in the rollback window: %v", err)
		}
	})
}
