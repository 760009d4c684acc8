package actors_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
)

// INV4, INV7: a commit during a store outage returns UNAVAILABLE and changes nothing. The next call works.
func TestUnavailableCommitChangesNothing_INV7(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("kept", page("alpha", 1))
		c.ready("kept")
		epoch := env.owner("notes").Epoch
		env.faults.failOnce("Append", hasEvent("document.added"), storeapi.ErrUnavailable, false)
		_, err := c.add("lost", page("beta", 1))
		wantUnavailable(t, "the add", err, apierror.ReasonUnavailable)
		if _, err := c.get("lost"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
			t.Errorf("get after the failed commit: %v", err)
		}
		if d, err := c.get("kept"); err != nil || d.GetVersion() != 1 {
			t.Errorf("what was acknowledged: %v, %v", d, err)
		}
		c.mustAdd("lost", page("beta", 1))
		c.ready("lost")
		if got := env.owner("notes").Epoch; got != epoch+1 {
			t.Errorf("epoch %d after one failed commit, was %d: the activation did not end just once", got, epoch)
		}
		if n := env.countEvents("notes", "document.added"); n != 2 {
			t.Errorf("%d documents in the journal", n)
		}
	})
}

// INV5: an in-doubt commit is resolved before the reply. Whether or not it had been applied, one
// idempotency key results in one write and one response.
func TestInDoubtCommitIsResolvedBeforeTheReply_INV5(t *testing.T) {
	t.Parallel()
	for _, applied := range []bool{false, true} {
		t.Run(fmt.Sprintf("applied=%v", applied), func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				c := env.createKB("notes")
				env.faults.failOnce("Append", hasEvent("document.added"), storeapi.ErrInDoubt, applied)
				m := withKey(c.addCall("", page("alpha", 1)), "k1")
				first, err := c.call(m) // a write that was not applied is resent immediately
				if err != nil {
					t.Fatalf("the first try: %v", err)
				}
				c.ready(first.GetAddDocument().GetDocument().GetName())
				again, err := c.call(m)
				if err != nil || !proto.Equal(first, again) {
					t.Errorf("second try %v, %v; the first gave %v", again, err, first)
				}
				if n := env.countEvents("notes", "document.added"); n != 1 {
					t.Errorf("applied %d times", n)
				}
				other := withKey(c.addCall("", page("beta", 1)), "k1")
				if _, err := c.call(other); !apierror.Is(err, apierror.ReasonIdempotencyMisuse) {
					t.Errorf("another request under the key: %v", err)
				}
			})
		})
	}
}

// INV5: concurrent requests with the same idempotency key are applied once.
func TestConcurrentRequestsWithOneKeyApplyOnce_INV5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		m := withKey(c.addCall("", page("alpha", 1)), "k1")
		names := make([]string, 40)
		var wg sync.WaitGroup
		for i := range names {
			wg.Go(func() {
				r, err := c.call(m)
				if err != nil {
					t.Errorf("try %d: %v", i, err)
				}
				names[i] = r.GetAddDocument().GetDocument().GetName()
			})
		}
		wg.Wait()
		for _, n := range names {
			if n != names[0] {
				t.Errorf("one key made %s and %s", names[0], n)
			}
		}
		if n := env.countEvents("notes", "document.added"); n != 1 {
			t.Errorf("applied %d times", n)
		}
		c.ready(names[0])
	})
}

// INV1, INV7: after a takeover, the old activation can neither commit nor reply, and the next one continues
// from the journal.
func TestFencedActivationCannotCommit_INV1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("before", page("alpha", 1))
		c.ready("before")
		thief, head, err := env.store.Acquire(t.Context(), identity("notes"), storeapi.Claim{Node: "node-2"})
		if err != nil {
			t.Fatal(err)
		}
		var refused int
		env.faults.on("Append", func(o op, do func() error) error {
			err := do()
			if errors.Is(err, storeapi.ErrFenced) {
				if refused++; env.owner("notes").Head != head {
					t.Error("a stale owner moved the head")
				}
			}
			return err
		})
		c.mustAdd("after", page("gamma", 1)) // is resent to the next activation
		c.ready("after")
		if n := env.countEvents("notes", "document.added"); refused != 1 || n != 2 {
			t.Errorf("%d commits were refused, %d documents added", refused, n)
		}
		if got := env.owner("notes").Epoch; got <= thief.Epoch {
			t.Errorf("epoch %d, the thief had %d", got, thief.Epoch)
		}
		err = env.store.Append(t.Context(), thief, storeapi.Batch{Head: head})
		if !errors.Is(err, storeapi.ErrFenced) {
			t.Errorf("the thief still commits: %v", err)
		}
	})
}

// Commits are pipelined: writes that arrive during one commit are batched into the next.
func TestWaitingWritesBecomeOneCommit(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{children: 1}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		parsing := env.faults.hold("Parse", nil)
		c.mustAdd("first", page("alpha", 1))
		<-parsing.entered // its run is blocked, so nothing else is written
		var mu sync.Mutex
		var batches []int
		first := make(chan struct{})
		let := make(chan struct{})
		env.faults.on("Append", func(o op, do func() error) error {
			if isKBOp(o) {
				mu.Lock()
				batches = append(batches, len(o.batch.Events))
				n := len(batches)
				mu.Unlock()
				if n == 1 {
					close(first)
					<-let
				}
			}
			return do()
		})
		const n = 50
		var wg sync.WaitGroup
		for i := range n {
			wg.Go(func() { c.mustAdd(fmt.Sprintf("d%d", i), page(fmt.Sprintf("w%d", i), 1)) })
		}
		<-first
		synctest.Wait()
		close(let)
		wg.Wait()
		mu.Lock()
		if len(batches) != 2 || batches[0]+batches[1] != n {
			t.Errorf("commits of %v events, want one and all the others", batches)
		}
		mu.Unlock()
		env.faults.on("Append", nil)
		parsing.release()
		for i := range n {
			c.ready(fmt.Sprintf("d%d", i))
		}
	})
}
