package actors_test

import (
	"bytes"
	"database/sql"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// wantChain verifies a journal's hash chain from its anchor to its head.
func (env *testEnv) wantChain(id string) {
	env.t.Helper()
	synctest.Wait() // so that nothing is written between the two reads
	o := env.owner(id)
	chain := storeapi.Chain{Seq: o.Erased, Hash: o.Anchor}
	for _, e := range env.events(id) {
		if len(e.Hash) != storeapi.HashSize {
			env.t.Fatalf("event %d has a hash of %d bytes", e.Seq, len(e.Hash))
		}
		if err := chain.Follow(identity(id), e); err != nil {
			env.t.Fatal(err)
		}
	}
	if chain.Seq != o.Head || !bytes.Equal(chain.Hash, o.Hash) {
		env.t.Fatalf(
			"the chain ends at %d with %x, the owner row has %d with %x",
			chain.Seq,
			chain.Hash,
			o.Head,
			o.Hash,
		)
	}
}

func TestJournalIsOneHashChainThroughLoadsSnapshotsAndErasures_I1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.kb("notes")
		if _, err := c.create(); err != nil {
			t.Fatal(err)
		}
		if _, err := c.add("a", page("alpha", 3)); err != nil {
			t.Fatal(err)
		}
		c.ready("a")
		env.wantChain("notes")
		env.restart() // loads from a snapshot
		if _, err := c.add("b", page("beta", 3)); err != nil {
			t.Fatal(err)
		}
		c.ready("b")
		env.wantChain("notes")
		env.crash() // replays the events after the snapshot
		if _, err := c.add("c", page("gamma", 3)); err != nil {
			t.Fatal(err)
		}
		c.ready("c")
		env.wantChain("notes")
		if err := c.deleteKB(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if o := env.owner("notes"); o.Erased != o.Head || len(o.Anchor) != storeapi.HashSize {
			t.Fatalf("after the erasure the owner row is %+v", o)
		}
		if _, err := c.create(); err != nil {
			t.Fatal(err)
		}
		env.wantChain("notes")
		env.restart()
		if _, err := c.add("a", page("delta", 3)); err != nil {
			t.Fatal(err)
		}
		c.ready("a")
		env.wantChain("notes")
	})
}

func TestEventsRecordTheirOrigin_I1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		m := &nodev1.KnowledgeBaseCall{
			Header: &nodev1.Header{
				Tenant:    tenant,
				Principal: "tester",
				Internal:  true,
				RequestId: "r-1",
				Remote:    "192.0.2.7",
			},
			Operation: &nodev1.KnowledgeBaseCall_Create{
				Create: &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "notes"},
			},
		}
		if _, err := env.ask(t.Context(), "kb", "notes", m); err != nil {
			t.Fatal(err)
		}
		e := env.events("notes")[0]
		if e.Principal != "tester" || e.RequestID != "r-1" || e.Remote != "192.0.2.7" {
			t.Fatalf("the first event is %+v", e)
		}
		for _, e := range env.events("notes")[1:] {
			if e.Principal == "system" && e.Remote != "" {
				t.Fatalf("the grain's own event says it comes from %s", e.Remote)
			}
		}
	})
}

func TestGrainWithABrokenChainIsQuarantinedAlone_I1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		sick, well := env.kb("sick"), env.kb("well")
		for _, c := range []*client{sick, well} {
			if _, err := c.create(); err != nil {
				t.Fatal(err)
			}
			if _, err := c.add("a", page("alpha", 2)); err != nil {
				t.Fatal(err)
			}
			c.ready("a")
		}
		env.crash() // leaves no snapshot that would skip the events
		env.tamper(`UPDATE events SET principal = 'mallory' WHERE id = 'sick' AND seq = 2`)
		if _, err := sick.describe(); !apierror.Is(err, apierror.ReasonInternal) {
			t.Fatalf("the grain with the changed journal answers %v", err)
		}
		if n := env.grains.BrokenChains(); n == 0 {
			t.Fatal("nothing was counted")
		}
		if _, err := well.describe(); err != nil {
			t.Fatalf("its neighbour answers %v", err)
		}
	})
}

// tamper runs SQL directly on the database, bypassing the store.
func (env *testEnv) tamper(query string) {
	env.t.Helper()
	db, err := sql.Open("sqlite", "file:"+env.dbPath+"?_pragma=busy_timeout(60000)") // the store may be writing
	if err != nil {
		env.t.Fatal(err)
	}
	defer db.Close()
	r, err := db.Exec(query)
	if err != nil {
		env.t.Fatal(err)
	}
	if n, err := r.RowsAffected(); err != nil || n == 0 {
		env.t.Fatalf("%d rows were changed, %v", n, err)
	}
}

func TestAnOutdatedSnapshotIsReplacedByTheJournal_M4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.kb("notes")
		if _, err := c.create(); err != nil {
			t.Fatal(err)
		}
		if _, err := c.add("a", page("alpha", 3)); err != nil {
			t.Fatal(err)
		}
		c.ready("a")
		env.stop()
		// An earlier release's snapshot of a knowledge base whose rules have changed. It lacks the document.
		f, head, err := env.store.Acquire(t.Context(), identity("notes"), storeapi.Claim{Node: "old"})
		if err == nil {
			state := fmt.Appendf(
				nil,
				`{"format":1,"phase":1,"listed":true,"revision":%d,"access":{"revision":1}}`,
				head,
			)
			err = env.store.SaveSnapshot(t.Context(), f, storeapi.Snapshot{
				Seq:   head,
				State: state,
				Hash:  env.owner("notes").Hash,
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		env.start()
		c.ready("a")
	})
}
