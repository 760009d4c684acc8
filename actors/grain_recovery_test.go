package actors_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// wantInDoubt checks that err reports a write's outcome as unknown.
func wantInDoubt(t *testing.T, what string, err error) {
	t.Helper()
	wantUnavailable(t, what, err, apierror.ReasonInDoubt)
	if isNotApplied(err) {
		t.Errorf("%s: in doubt, and yet called not applied", what)
	}
}

// INV4, INV5, INV7: after an in-doubt commit, the grain is reacquired and reports the real outcome to its
// callers, with or without an idempotency key.
func TestInDoubtCommitIsResolvedFromTheJournalHead_INV7(t *testing.T) {
	t.Parallel()
	for _, key := range []bool{false, true} {
		for _, applied := range []bool{false, true} {
			t.Run(fmt.Sprintf("key=%v applied=%v", key, applied), func(t *testing.T) {
				withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
					c := a.createKB("notes")
					c.mustAdd("old", page("alpha", 2))
					c.ready("old")
					epoch := ownerRow(t, tc, "notes").Epoch
					a.faults.failOnce("Append", hasEvent("document.added"), storeapi.ErrInDoubt, applied)
					m := c.addCall("doc", page("beta", 1))
					if key {
						m = withKey(m, "k")
					}
					doubtful := a.goDirect("notes", m)
					got := <-doubtful
					if applied != (got.err == nil) || !applied != isNotApplied(got.err) {
						t.Errorf("got %v, %v", got.reply, got.err)
					}
					if !applied { // retry while the activation stops; the document's id makes that safe
						for _, err := c.call(m); err != nil; _, err = c.call(m) {
							time.Sleep(10 * time.Millisecond)
						}
					}
					c.ready("doc")
					if n := countEvents(t, tc, "notes", "document.added"); n != 2 {
						t.Errorf("%d documents were added", n)
					}
					if e := ownerRow(t, tc, "notes").Epoch; e <= epoch {
						t.Errorf("epoch %d, was %d", e, epoch)
					}
					if found := c.found("beta"); !slices.Contains(found, "doc@1") {
						t.Errorf("found %v", found)
					}
				})
			})
		}
	}
}

func countEvents(t *testing.T, tc *testCluster, id, typ string) int {
	t.Helper()
	events, err := tc.store.Events(t.Context(), identity(id), 0, 100_000)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, e := range events {
		if e.Type == typ {
			n++
		}
	}
	return n
}

// Writes queued behind an in-doubt commit never reached the store, so they are resent, as are reads. Later
// calls wait for the next activation.
func TestOnlySentWritesAreInDoubt_INV7(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
		c := a.createKB("notes")
		h := a.faults.holdIgnoringContext("Append", hasEvent("document.added"))
		first := a.goDirect("notes", c.addCall("sent", page("alpha", 1)))
		<-h.entered
		queued := a.goDirect("notes", c.addCall("queued", page("beta", 1)))
		queuedKey := a.goDirect("notes", withKey(c.addCall("keyed", page("delta", 1)), "k"))
		read := a.goDirect("notes", getCall("sent"))
		synctest.Wait()
		resolving := a.faults.holdIgnoringContext("Acquire", isKBOp)
		h.fail(storeapi.ErrInDoubt)
		<-resolving.entered
		later := a.goDirect("notes", describeCall())
		for name, w := range map[string]<-chan callResult{"queued": queued, "queued with a key": queuedKey, "read": read} {
			if got := resultIfDone(w); got == nil || !isNotApplied(got.err) {
				t.Errorf("%s: %+v", name, got)
			}
		}
		if got := resultIfDone(first); got != nil {
			t.Errorf("answered before anybody could know: %+v", got)
		}
		if resultIfDone(later) != nil {
			t.Error("a later call did not wait")
		}
		resolving.release()
		if got := <-first; !isNotApplied(got.err) {
			t.Errorf("the write in doubt: %v, %v", got.reply, got.err)
		}
		if got := <-later; got.err != nil {
			t.Errorf("a later call: %v", got.err)
		}
		if n := countEvents(t, tc, "notes", "document.added"); n != 0 {
			t.Errorf("%d documents", n)
		}
	})
}

// If the grain cannot be reacquired before the recovery timeout, the result is OUTCOME_UNKNOWN.
func TestInDoubtCommitOfAReplacedOwnerStaysUnknown_INV7(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"placed elsewhere", "store out"} {
		t.Run(how, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
				c := a.createKB("notes")
				h := a.faults.holdIgnoringContext("Append", hasEvent("document.added"))
				doubtful := a.goDirect("notes", c.addCall("doc", page("alpha", 1)))
				<-h.entered
				if how == "store out" {
					a.faults.on("Acquire", func(op, func() error) error { return storeapi.ErrUnavailable })
				} else {
					tc.place(identity("notes"), "n2")
					a.mu.Lock()
					a.applyView(tc.view)
					a.mu.Unlock()
				}
				start := time.Now()
				h.fail(storeapi.ErrInDoubt)
				wantInDoubt(t, "the write", (<-doubtful).err)
				if took := time.Since(start); took > 9*time.Second {
					t.Errorf("it took %v", took)
				}
				a.faults.on("Acquire", nil)
			})
		})
	}
}

// If another owner wrote in between, the idempotency record still shows whether the write was applied,
// unless records were erased. Without a key, the outcome is unknown.
func TestInDoubtCommitAfterAnotherOwnerWrote_INV5(t *testing.T) {
	t.Parallel()
	for _, fate := range []string{"applied", "not applied", "applied and erased"} {
		t.Run(fate, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
				c := a.createKB("notes")
				h := a.faults.holdIgnoringContext("Append", hasEvent("kb.updated"))
				rename := a.goDirect("notes", renameCall("new"))
				<-h.entered
				withKey := a.goDirect("notes", withKey(c.addCall("one", page("beta", 1)), "k"))
				synctest.Wait()
				bare := a.goDirect("notes", c.addCall("two", page("gamma", 1)))
				synctest.Wait()
				a.faults.on("Append", func(o op, do func() error) error {
					if !hasEvent("document.added")(o) {
						return do()
					}
					if fate != "not applied" {
						if err := do(); err != nil {
							t.Error(err)
						}
					}
					appendAsOtherOwner(t, tc, fate == "applied and erased")
					return storeapi.ErrInDoubt
				})
				h.release()
				if got := <-rename; got.err != nil {
					t.Fatal(got.err)
				}
				switch got := <-withKey; fate {
				case "applied":
					if got.err != nil || got.reply.GetAddDocument().GetDocument() == nil {
						t.Errorf("with a key: %v, %v", got.reply, got.err)
					}
				case "not applied":
					if !isNotApplied(got.err) {
						t.Errorf("with a key: %v, %v", got.reply, got.err)
					}
				default:
					wantInDoubt(t, "with a key", got.err)
				}
				wantInDoubt(t, "without a key", (<-bare).err)
				a.faults.on("Append", nil)
			})
		})
	}
}

// appendAsOtherOwner acquires "notes" as another node, and writes to its journal.
func appendAsOtherOwner(t *testing.T, tc *testCluster, erase bool) {
	ctx := t.Context()
	f, head, err := tc.store.Acquire(ctx, identity("notes"), storeapi.Claim{Node: "n9#b1"})
	if err != nil {
		t.Error(err)
		return
	}
	typ, data, err := event.Encode(&kb.Updated{DisplayName: "theirs", ConfigVersion: 9})
	if err != nil {
		t.Error(err)
	}
	e := nextChainedEvent(
		t,
		tc,
		storeapi.Event{Seq: head + 1, Time: time.Now(), Type: typ, Data: data, Principal: "other"},
	)
	if err := tc.store.Append(ctx, f, storeapi.Batch{Head: head, Events: []storeapi.Event{e}}); err != nil {
		t.Error(err)
	}
	if erase {
		if err := errors.Join(
			tc.store.SaveSnapshot(ctx, f, storeapi.Snapshot{Seq: head + 1, State: []byte("{}"), Hash: e.Hash}),
			tc.store.Erase(ctx, f),
		); err != nil {
			t.Error(err)
		}
	}
}

// nextChainedEvent returns e with the hash that links it to the head of the journal of "notes".
func nextChainedEvent(t *testing.T, tc *testCluster, e storeapi.Event) storeapi.Event {
	t.Helper()
	o, err := tc.store.Owner(t.Context(), identity("notes"))
	if err != nil {
		t.Error(err)
	}
	e.Hash = storeapi.Link(o.Hash, o.Identity, e)
	return e
}

// After a hard stop, a write whose commit was in flight is in doubt. Calls that never reached the store are
// resent.
func TestHardStopLeavesOnlySentWritesInDoubt_INV7(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
		c := a.createKB("notes")
		c.mustAdd("doc", page("alpha", 1))
		c.ready("doc")
		h := a.faults.holdIgnoringContext("Append", hasEvent("document.added"))
		lookUp := a.faults.holdIgnoringContext("FindIdempotency", nil)
		sent := a.goDirect("notes", c.addCall("sent", page("beta", 1)))
		<-h.entered
		unsent := map[string]<-chan callResult{
			"queued":      a.goDirect("notes", c.addCall("queued", page("gamma", 1))),
			"looked up":   a.goDirect("notes", withKey(c.addCall("keyed", page("delta", 1)), "k")),
			"same key":    a.goDirect("notes", withKey(c.addCall("keyed", page("delta", 1)), "k")),
			"read":        a.goDirect("notes", getCall("sent")),
			"of a future": a.goDirect("notes", searchCall("alpha", 1000)),
		}
		<-lookUp.entered
		synctest.Wait()
		a.host.kill()
		for name, w := range unsent {
			if got := <-w; !isNotApplied(got.err) {
				t.Errorf("%s: %v, %v", name, got.reply, got.err)
			}
		}
		wantInDoubt(t, "the write that was sent", (<-sent).err)
		h.release()
		lookUp.release()
		synctest.Wait()
	})
}
