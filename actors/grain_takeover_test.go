package actors_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// renewAll renews the nodes' leases, which updates their views.
func renewAll(t *testing.T, peers ...*peer) {
	t.Helper()
	for _, p := range peers {
		if err := p.renew(0); err != nil {
			t.Fatal(err)
		}
	}
}

// A3, A4: a takeover waits exactly as long as the previous owner may serve reads: until its release, or
// until its lease expires.
func TestTakeoverWaitsForTheLastOwner_A4(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		after   time.Duration
		release bool
		least   time.Duration
		most    time.Duration
	}{
		"released": {
			after:   time.Second,
			release: true,
			least:   time.Second,
			most:    time.Second + 200*time.Millisecond,
		},
		"silent owner": {least: leaseTTL - time.Millisecond, most: leaseTTL + 200*time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
				a.createKB("notes")
				tc.place(identity("notes"), "n2")
				renewAll(t, b) // a keeps the old view
				start := time.Now()
				got := b.goDirect("notes", describeCall())
				if c.release {
					time.Sleep(c.after)
					renewAll(t, a)
				}
				if got := <-got; got.err != nil {
					t.Error(got.err)
				}
				if took := time.Since(start); took < c.least || took > c.most {
					t.Errorf("taken over after %v, want %v to %v", took, c.least, c.most)
				}
			})
		})
	}
}

// The first write to a new knowledge base follows the same takeover rules.
func TestFirstWriteWaitsForTheLastOwner_A4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		tc.place(identity("notes"), "n2")
		renewAll(t, b)
		// Both nodes believe that they own it, since a has the old view.
		if _, err := b.direct("notes", describeCall()); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
			t.Fatal(err)
		}
		if _, err := a.direct(
			"notes",
			createCall("notes", false),
		); !apierror.Is(err, apierror.ReasonUnavailable) ||
			a.viewRefreshes == 0 {
			t.Errorf("by the former view: %v, reported %d times", err, a.viewRefreshes)
		}
		if _, err := b.direct("notes", createCall("notes", false)); err != nil {
			t.Error(err)
		}
	})
}

// If the store has a newer view, the node refreshes its own and the activation continues.
func TestOutdatedViewIsReportedAndFollowed_A4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
		a.createKB("notes")
		a.host.drain(func(id storeapi.Identity) bool { return id == identity("notes") })
		synctest.Wait()
		tc.place(identity("other"), "n2") // a newer view that changes nothing for notes
		got := a.goDirect("notes", describeCall())
		synctest.Wait()
		if a.viewRefreshes == 0 {
			t.Error("nobody was told that the view is outdated")
		}
		renewAll(t, a)
		if got := <-got; got.err != nil {
			t.Error(got.err)
		}
	})
}

// A waiting activation stops as soon as the view places the grain elsewhere, and its calls are forwarded.
func TestLoadEndsWhenTheGrainIsPlacedElsewhere_A4(t *testing.T) {
	t.Parallel()
	for _, drained := range []bool{false, true} {
		t.Run(fmt.Sprintf("drained=%v", drained), func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
				a.createKB("notes")
				tc.place(identity("notes"), "n2")
				renewAll(t, b)
				waiting := b.goDirect("notes", describeCall())
				time.Sleep(100 * time.Millisecond)
				tc.place(identity("notes"), "n1")
				start := time.Now()
				if drained {
					renewAll(t, b) // also asks the grain to hand over
				} else {
					b.mu.Lock()
					b.applyView(tc.view)
					b.mu.Unlock()
				}
				if got := <-waiting; !isNotApplied(got.err) {
					t.Errorf("got %v, %v", got.reply, got.err)
				}
				if took := time.Since(start); took > 200*time.Millisecond {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

// An abandoned activation releases the grain, so that the next owner need not wait.
func TestAbandonedActivationReleasesTheGrain_A4(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"drain", "stop", "view"} {
		t.Run(how, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
				a.createKB("notes")
				a.host.drain(func(id storeapi.Identity) bool { return id == identity("notes") })
				synctest.Wait()
				h := a.faults.holdIgnoringContext("LoadSnapshot", isKBOp) // acquired, not loaded yet
				waiting := a.goDirect("notes", describeCall())
				<-h.entered
				epoch := ownerRow(t, tc, "notes").Epoch
				tc.place(identity("notes"), "n2")
				switch how {
				case "drain":
					renewAll(t, a)
				case "stop":
					a.host.kill()
				case "view":
					a.mu.Lock()
					a.applyView(tc.view)
					a.mu.Unlock()
				}
				h.release()
				if got := <-waiting; !isNotApplied(got.err) {
					t.Errorf("got %v, %v", got.reply, got.err)
				}
				synctest.Wait()
				if o := ownerRow(t, tc, "notes"); !o.Released || o.Epoch != epoch {
					t.Errorf("the grain is still held: %+v", o)
				}
				renewAll(t, b)
			})
		})
	}
}

// INV5: a call that is cancelled during activation is not served later. A retry with the same key may have
// been rejected elsewhere in the meantime.
func TestCallsCancelledWhileLoadingAreNotServed_INV5(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
		c := a.createKB("notes")
		a.host.drain(func(id storeapi.Identity) bool { return id == identity("notes") })
		synctest.Wait()
		h := a.faults.holdIgnoringContext("LoadSnapshot", isKBOp)
		m := withKey(c.addCall("doc", page("alpha", 1)), "k")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.callCtx(ctx, m); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		<-h.entered
		h.release()
		synctest.Wait()
		if n := countEvents(t, tc, "notes", "document.added"); n != 0 {
			t.Errorf("applied %d times", n)
		}
		if _, err := c.call(m); err != nil {
			t.Error(err)
		}
	})
}

// If a successor changes the store during a load, the call is forwarded instead of reporting corruption.
func TestLoadDuringATakeoverIsNotCorruption_A4(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"LoadSnapshot", "Events"} {
		t.Run(step, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
				c := a.createKB("notes")
				if step == "Events" {
					c.mustAdd("doc", page("alpha", 1))
					c.ready("doc")
				}
				a.host.drain(func(id storeapi.Identity) bool { return id == identity("notes") })
				synctest.Wait()
				h := a.faults.holdIgnoringContext(step, isKBOp)
				waiting := a.goDirect("notes", describeCall())
				<-h.entered
				takeOver(t, tc, step)
				h.release()
				if got := <-waiting; !isNotApplied(got.err) {
					t.Errorf("got %v, %v", got.reply, got.err)
				}
			})
		})
	}
}

// takeOver acquires "notes" as another node, and then writes a later snapshot or erases it.
func takeOver(t *testing.T, tc *testCluster, what string) {
	t.Helper()
	ctx := t.Context()
	f, head, err := tc.store.Acquire(ctx, identity("notes"), storeapi.Claim{Node: "n9#b1"})
	if err != nil {
		t.Fatal(err)
	}
	later := kb.New("notes")
	later.ResetTo(head + 1)
	state, err := later.Freeze()()
	if err != nil {
		t.Fatal(err)
	}
	if what == "LoadSnapshot" {
		e := nextChainedEvent(t, tc, storeapi.Event{
			Seq:  head + 1,
			Time: time.Now(),
			Type: "kb.delete_requested",
			Data: []byte("{}"),
		})
		err = errors.Join(tc.store.Append(ctx, f, storeapi.Batch{Head: head, Events: []storeapi.Event{e}}),
			tc.store.SaveSnapshot(ctx, f, storeapi.Snapshot{Seq: head + 1, State: state, Hash: e.Hash}))
	} else {
		err = errors.Join(
			tc.store.SaveSnapshot(ctx, f, storeapi.Snapshot{Seq: head, State: []byte("{}")}),
			tc.store.Erase(ctx, f),
		)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// E5: a dead node blocks its grains no longer than its lease.
func TestDeadOwnerIsReplaced_E5(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c := a.createKB("notes")
		h := a.faults.holdIgnoringContext("Parse", nil)
		c.mustAdd("doc", page("alpha", 2))
		<-h.entered
		a.faults.crash() // kill -9
		h.fail(errors.New("dead"))
		a.mu.Lock()
		a.partitioned = true
		a.mu.Unlock()
		start := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go b.run(ctx)
		for {
			if _, err := b.kb("notes").get("doc"); err == nil {
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
		if took := time.Since(start); took > leaseTTL+time.Second {
			t.Errorf("served again after %v", took)
		}
		b.kb("notes").ready("doc")
		if v := tc.view; !v.Gone(protocol.NodeID{Name: "n1", Boot: "b1"}) {
			t.Error("the dead node is still a member")
		}
	})
}
