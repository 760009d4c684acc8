package actors_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// serveBoth runs the lease renewal and the waker of two nodes. stop stops those of a, and end stops both.
func serveBoth(t *testing.T, a, b *peer) (stop, end func()) {
	t.Helper()
	var all sync.WaitGroup
	start := func(p *peer) context.CancelFunc {
		ctx, cancel := context.WithCancel(t.Context())
		all.Go(func() { p.run(ctx) })
		all.Go(func() { p.grains.Waker().Run(ctx) })
		return cancel
	}
	first, second := start(a), start(b)
	return first, func() {
		first()
		second()
		all.Wait()
	}
}

// I3: a document expires on time without a client's call, by its TTL or by the retention, even if its owner
// has handed over, left or crashed.
func TestADocumentExpiresWithItsNextOwner_I3(t *testing.T) {
	t.Parallel()
	const ttl = 3 * time.Minute
	for name, leave := range map[string]func(t *testing.T, tc *testCluster, a, b *peer, stop func()){
		"handed over": func(_ *testing.T, tc *testCluster, a, b *peer, _ func()) { tc.place(identity("notes"), b.id.Name) },
		"left": func(_ *testing.T, tc *testCluster, a, b *peer, stop func()) {
			tc.changeView(func(v *placementView) { v.defaultOwner, v.owners = b.id.Name, nil })
			time.Sleep(5 * time.Second)
			stop()
			a.close()
		},
		"killed": func(_ *testing.T, tc *testCluster, a, b *peer, stop func()) {
			stop()
			a.faults.crash()
			a.host.kill()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
				stop, end := serveBoth(t, a, b)
				defer end()
				c, d := a.createKB("notes"), b.kb("notes")
				created, err := c.describe()
				if err != nil {
					t.Fatal(err)
				}
				begin := time.Now()
				if err := c.addWithTTL("short", page("alpha", 2), ttl); err != nil {
					t.Fatal(err)
				}
				c.ready("short")
				time.Sleep(20 * time.Second)
				c.mustAdd("old", page("alpha old", 2))
				c.ready("old")
				if err := c.setRetention(ttl, granaryv1.RetentionBasis_RETENTION_BASIS_CREATION); err != nil {
					t.Fatal(err)
				}
				time.Sleep(40 * time.Second)
				leave(t, tc, a, b, stop)
				time.Sleep(time.Until(begin.Add(ttl - time.Second)))
				d.wantFound("alpha", "old@1", "short@1")
				if got := ownerRow(t, tc, "notes"); got.Node != b.id.String() {
					t.Fatalf("it is %s's yet", got.Node)
				}
				time.Sleep(time.Second)
				d.wantFound("alpha", "old@1")
				// From here on, no client calls the knowledge base.
				time.Sleep(time.Minute)
				synctest.Wait()
				rows, err := tc.store.ClaimedBlobs(t.Context(), identity("notes"), "", 10)
				if n := countEvents(t, tc, "notes", "document.deleted"); n != 2 || err != nil || len(rows) != 0 {
					t.Errorf("%d documents are erased, sources left %v, %v", n, rows, err)
				}
				if _, err := d.get("old"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
					t.Errorf("what a retention ended: %v", err)
				}
				if k, err := d.describe(); err != nil || k.GetUid() != created.GetUid() || k.GetChunkCount() != 0 {
					t.Errorf("the knowledge base: %v, %v", k, err)
				}
			})
		})
	}
}
