package actors_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// handOver places the knowledge base "notes" on b, and waits until a has released it.
func handOver(t *testing.T, tc *testCluster, a, b *peer, most time.Duration) {
	t.Helper()
	tc.place(identity("notes"), b.id.Name)
	start := time.Now()
	renewAll(t, a, b)
	for a.holds("notes") {
		time.Sleep(10 * time.Millisecond)
		if time.Since(start) > 30*time.Second {
			t.Fatal("never handed over")
		}
	}
	if took := time.Since(start); took > most {
		t.Errorf("handed over after %v, want at most %v", took, most)
	}
}

func (p *peer) holds(id string) bool {
	for _, i := range p.host.active() {
		if i == identity(id) {
			return true
		}
	}
	return false
}

// A4: a grain moves to another node with its state and pending work. Callers see a delay but no error, and
// watchers continue from their cursors.
func TestHandOverLosesNothing_A4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c, d := a.createKB("notes"), b.kb("notes")
		h := a.faults.hold("Passages", nil)
		c.mustAdd("doc", page("alpha", 3))
		<-h.entered
		synctest.Wait()
		o := ownerRow(t, tc, "notes")
		watch := d.startCall(watchCall(o.Head, 20*time.Second))
		synctest.Wait()
		handOver(t, tc, a, b, 100*time.Millisecond)
		if got := resultIfDone(watch); got == nil || got.err != nil || got.reply.GetEvents().GetRevision() < o.Head {
			t.Errorf("a follower got %+v", got)
		}
		doc := d.ready("doc")
		if doc.GetAttempts() != 1 || doc.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			t.Errorf("%v", doc)
		}
		if n := countEvents(t, tc, "notes", "document.paused"); n != 1 {
			t.Errorf("paused %d times", n)
		}
		if is := ownerRow(t, tc, "notes"); is.Node != b.id.String() || is.Epoch != o.Epoch+1 {
			t.Errorf("owner %v", is)
		}
		d.wantFound("alpha", "doc@1")
		c.wantFound("alpha", "doc@1") // through the previous owner
	})
}

// Waiting calls are forwarded immediately. Writes whose commit is in flight get their reply.
func TestHandOverForwardsWaitingCalls_A4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c := a.createKB("notes")
		commit := a.faults.holdIgnoringContext("Append", hasEvent("document.added"))
		lookUp := a.faults.holdIgnoringContext("FindIdempotency", nil)
		sent := a.goDirect("notes", c.addCall("sent", page("alpha", 1)))
		<-commit.entered
		queued := a.goDirect("notes", c.addCall("queued", page("beta", 1)))
		unsent := map[string]<-chan callResult{
			"keyed":  a.goDirect("notes", withKey(c.addCall("keyed", page("delta", 1)), "k")),
			"future": a.goDirect("notes", searchCall("alpha", 1000)),
		}
		watch := a.goDirect("notes", watchCall(ownerRow(t, tc, "notes").Head, 20*time.Second))
		<-lookUp.entered
		synctest.Wait()
		tc.place(identity("notes"), "n2")
		renewAll(t, a, b)
		if got := resultIfDone(watch); got == nil || got.err != nil {
			t.Errorf("a follower: %+v", got)
		}
		for name, w := range unsent {
			if got := resultIfDone(w); got == nil || !isNotApplied(got.err) {
				t.Errorf("%s: %+v", name, got)
			}
		}
		if got, err := a.direct("notes", describeCall()); !isNotApplied(err) {
			t.Errorf("a new call: %v, %v", got, err)
		}
		lookUp.release()
		commit.release()
		for name, w := range map[string]<-chan callResult{"sent": sent, "queued": queued} {
			if got := <-w; got.err != nil {
				t.Errorf("%s: %v", name, got.err)
			}
		}
		synctest.Wait()
		if a.holds("notes") || !ownerRow(t, tc, "notes").Released {
			t.Error("not handed over")
		}
	})
}

// A hand-over finishes within its deadline, whatever the grain is doing.
func TestHandOverEndsInTime_A4(t *testing.T) {
	t.Parallel()
	hang := func(o op, _ func() error) error { <-o.ctx.Done(); return o.ctx.Err() }
	for name, c := range map[string]struct {
		start func(t *testing.T, a *peer, c *client)
		most  time.Duration
	}{
		"an erasure that hangs": {most: time.Second, start: func(t *testing.T, a *peer, c *client) {
			a.faults.on("DeleteAttempts", hang)
			if err := c.remove("doc"); err != nil {
				t.Fatal(err)
			}
		}},
		"an erasure that is to be repeated": {most: time.Second, start: func(t *testing.T, a *peer, c *client) {
			a.faults.on("DeleteAttempts", func(op, func() error) error { return storeapi.ErrUnavailable })
			if err := c.remove("doc"); err != nil {
				t.Fatal(err)
			}
		}},
		"a deletion that hangs": {most: time.Second, start: func(t *testing.T, a *peer, c *client) {
			a.faults.on("DeleteScope", hang)
			if err := c.deleteKB(); err != nil {
				t.Fatal(err)
			}
		}},
		"an index that loads": {most: time.Second, start: func(_ *testing.T, a *peer, c *client) {
			a.faults.on("LoadIndex", hang)
			a.goDirect("notes", searchCall("alpha", 0))
		}},
		"a verification that hangs": {most: time.Second, start: func(_ *testing.T, a *peer, c *client) {
			time.Sleep(leaseTTL * 95 / 100)
			a.faults.on("Verify", hang)
			a.goDirect("notes", getCall("doc"))
		}},
		"a run that heeds nothing": {most: time.Second, start: func(t *testing.T, a *peer, c *client) {
			h := a.faults.holdIgnoringContext("Parse", nil)
			time.AfterFunc(time.Minute, h.release)
			c.mustAdd("other", page("beta", 1))
			<-h.entered
		}},
		"a commit that hangs": {most: 10 * time.Second, start: func(_ *testing.T, a *peer, c *client) {
			a.faults.on("Append", func(o op, do func() error) error {
				if isKBOp(o) {
					time.Sleep(time.Minute)
				}
				return do()
			})
			a.goDirect("notes", renameCall("x"))
		}},
		"a release that fails": {most: 4 * time.Second, start: func(_ *testing.T, a *peer, _ *client) {
			a.faults.on("Release", func(op, func() error) error { return storeapi.ErrUnavailable })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
				cl := a.createKB("notes")
				cl.mustAdd("doc", page("alpha", 2))
				cl.ready("doc")
				c.start(t, a, cl)
				synctest.Wait()
				handOver(t, tc, a, b, c.most)
				if _, err := b.kb("notes").call(getCall("doc")); apierror.Is(err, apierror.ReasonUnavailable) {
					t.Errorf("the next owner: %v", err)
				}
				for _, op := range []string{"Release", "Verify"} {
					a.faults.on(op, nil)
				}
			})
		})
	}
}

// INV10: the next owner finishes the previous owner's erasure.
func TestErasureContinuesOnTheNextOwner_INV10(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c := a.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		a.faults.on("DeleteAttempts", func(o op, _ func() error) error { <-o.ctx.Done(); return o.ctx.Err() })
		if err := c.remove("doc"); err != nil {
			t.Fatal(err)
		}
		handOver(t, tc, a, b, time.Second)
		renewAll(t, b)
		if _, err := b.kb("notes").get("doc"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
			t.Error(err)
		}
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if n := countEvents(t, tc, "notes", "document.deleted"); n != 1 {
			t.Errorf("erased %d times", n)
		}
	})
}

// A committed write is acknowledged even if its follow-up work cannot finish on this node.
func TestCommittedWriteIsAcknowledgedAtHandOver_INV4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c := a.kb("notes")
		a.faults.on("Append", func(o op, do func() error) error {
			if o.grain.Kind == grain.KindTenant {
				time.Sleep(4 * time.Second)
			}
			return do()
		})
		creation := make(chan error, 1)
		go func() {
			_, err := c.create()
			creation <- err
		}()
		for countEventsOrNone(tc, "kb.created") == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		handOver(t, tc, a, b, time.Second)
		if err := <-creation; err != nil {
			t.Error(err)
		}
		a.faults.on("Append", nil)
		time.Sleep(10 * time.Second)
	})
}

func countEventsOrNone(tc *testCluster, typ string) (n int) {
	events, _ := tc.store.Events(context.Background(), identity("notes"), 0, 1000)
	for _, e := range events {
		if e.Type == typ {
			n++
		}
	}
	return n
}

// Paused runs release their CPU slots immediately.
func TestHandOverReleasesSlots_B4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c := a.createKB("notes")
		a.faults.on("Passages", func(o op, _ func() error) error { <-o.ctx.Done(); return o.ctx.Err() })
		for i := range 8 {
			c.mustAdd(fmt.Sprintf("d%d", i), page(fmt.Sprintf("w%d", i), 1))
		}
		synctest.Wait()
		handOver(t, tc, a, b, time.Second)
		synctest.Wait()
		if a.slots.Count().InUse > 0 {
			t.Fatal("a slot is held after the hand-over")
		}
		for i := range 8 {
			b.kb("notes").ready(fmt.Sprintf("d%d", i))
		}
	})
}

// A small grain's hand-over writes only the release. A large one also saves its index and a snapshot.
func TestHandOverSavesSnapshotsOnlyForLargeGrains_A4(t *testing.T) {
	t.Parallel()
	for _, docs := range []int{3, 80} {
		t.Run(fmt.Sprint(docs), func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
				c := a.createKB("notes")
				for i := range docs {
					c.mustAdd(fmt.Sprintf("d%d", i), page(fmt.Sprintf("w%d", i), 1))
				}
				for i := range docs {
					c.ready(fmt.Sprintf("d%d", i))
				}
				c.found("w1")
				index, state := a.faults.count("SaveIndex/kb"), a.faults.count("SaveSnapshot/kb")
				handOver(t, tc, a, b, time.Second)
				want := 0
				if docs > 64 {
					want = 1
				}
				if n := a.faults.count("SaveIndex/kb") - index; n != want {
					t.Errorf("the index was saved %d times", n)
				}
				if n := a.faults.count("SaveSnapshot/kb") - state; n != want {
					t.Errorf("the state was saved %d times", n)
				}
				if found := b.kb("notes").found("w1filler0x1"); !slices.Contains(found, "d1@1") {
					t.Errorf("found %v", found)
				}
			})
		})
	}
}

// A tenant is handed over with its settings and its list.
func TestTenantIsHandedOver_A4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		a.createKB("notes")
		id := storeapi.Identity{Kind: grain.KindTenant, Tenant: tenant, ID: tenant}
		tc.place(id, "n2")
		renewAll(t, a, b)
		synctest.Wait()
		for _, i := range a.host.active() {
			if i == id {
				t.Error("not handed over")
			}
		}
		for _, p := range []*peer{a, b} {
			reply, err := p.Ask(t.Context(), grain.KindTenant, tenant, tenant, &nodev1.TenantCall{
				Header:    &nodev1.Header{Tenant: tenant, Principal: "tester", Internal: true},
				Operation: &nodev1.TenantCall_List{List: &granaryv1.ListKnowledgeBasesRequest{}}})
			if err != nil || len(reply.(*nodev1.TenantReply).GetList().GetKnowledgeBases()) != 1 {
				t.Errorf("%v, %v", reply, err)
			}
		}
	})
}

// INV9: an owner that is replaced while it lists garbage does not delete its successor's data.
func TestReplacedOwnerCollectsNothing_INV9(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c := a.createKB("notes")
		h := a.faults.holdIgnoringContext("Passages", nil)
		c.mustAdd("doc", page("alpha", 2))
		<-h.entered
		a.reboot() // the next activation finds an unfinished run
		tc.changeView(func(v *placementView) { v.defaultOwner = "n1" })
		renewAll(t, a, b)
		h.release()
		listing := a.faults.holdIgnoringContext("AttemptsOf", nil)
		a.goDirect("notes", describeCall())
		<-listing.entered
		tc.place(identity("notes"), "n2")
		time.Sleep(leaseTTL)
		if err := b.renew(0); err != nil {
			t.Fatal(err)
		}
		d := b.kb("notes")
		d.mustAdd("theirs", page("beta", 2))
		d.ready("theirs")
		listing.release()
		time.Sleep(time.Minute)
		synctest.Wait()
		b.renew(0)
		if chunks, err := d.call(chunksCall("theirs")); err != nil || len(chunks.GetChunks().GetChunks()) != 2 {
			t.Errorf("the successor's chunks: %v, %v", chunks, err)
		}
	})
}

// A run whose write is fenced stops the activation, and leaves the document to the next owner.
func TestFencedRunEndsTheActivation_INV1(t *testing.T) {
	t.Parallel()
	for _, write := range []string{"PutChunks", "PutVectors"} {
		t.Run(write, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
				c := a.createKB("notes")
				h := a.faults.holdIgnoringContext(write, nil)
				c.mustAdd("doc", page("alpha", 2))
				<-h.entered
				appendAsOtherOwner(t, tc, false)
				h.release()
				synctest.Wait()
				if a.holds("notes") {
					t.Error("the activation goes on")
				}
				if d := c.ready("doc"); d.GetError() != nil {
					t.Errorf("%v", d)
				}
			})
		})
	}
}
