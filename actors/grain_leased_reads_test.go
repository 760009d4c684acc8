package actors_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// direct calls this node's activation, regardless of placement.
func (p *peer) direct(id string, m *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseReply, error) {
	if m.Header == nil {
		m.Header = &nodev1.Header{Tenant: tenant, Principal: "tester", Internal: true}
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	r, err := p.host.ask(ctx, identity(id), m)
	if err != nil {
		return nil, err
	}
	reply := r.(*nodev1.KnowledgeBaseReply)
	if e := reply.GetError(); e != nil {
		return nil, &apierror.Error{Code: apierror.Code(e.GetCode()), Reason: e.GetReason(), Message: e.GetMessage()}
	}
	return reply, nil
}

// goDirect runs direct in the background.
func (p *peer) goDirect(id string, m *nodev1.KnowledgeBaseCall) <-chan callResult {
	out := make(chan callResult, 1)
	go func() {
		r, err := p.direct(id, m)
		out <- callResult{r, err}
	}()
	return out
}

func describeCall() *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_Get{Get: &granaryv1.GetKnowledgeBaseRequest{}},
	}
}

func renameCall(name string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_Update{Update: &granaryv1.UpdateKnowledgeBaseRequest{
			KnowledgeBase: &granaryv1.KnowledgeBase{
				DisplayName: name,
			},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name"}},
		}},
	}
}

func cancelCall(id string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CancelDocument{
		CancelDocument: &granaryv1.CancelDocumentRequest{Name: id}}}
}

func createCall(id string, validate bool) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_Create{Create: &granaryv1.CreateKnowledgeBaseRequest{
			KnowledgeBaseId: id, ValidateOnly: validate}},
	}
}

// allReads returns one call of each kind that is served without a commit, including rejected writes.
func allReads(c *client) map[string]*nodev1.KnowledgeBaseCall {
	valid := c.addCall("other", page("gamma", 1))
	valid.GetAddDocument().ValidateOnly = true
	return map[string]*nodev1.KnowledgeBaseCall{
		"describe":                      describeCall(),
		"get":                           getCall("doc"),
		"list":                          listCall(),
		"chunks":                        chunksCall("doc"),
		"text":                          textCall("doc"),
		"search":                        searchCall("alpha", 0),
		"events":                        eventsCall(0),
		"nothing there":                 getCall("nothing"),
		"refused write":                 cancelCall("doc"),
		"refused keyed write":           withKey(cancelCall("doc"), "k"),
		"write that is only checked":    valid,
		"creation of what exists":       createCall("notes", false),
		"creation that is only checked": createCall("notes", true),
	}
}

// INV6: with a valid lease and proof of ownership, every read is served from memory.
func TestLeasedReadsDoNotCallTheStore_INV6(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, _ *testCluster, a, _ *peer) {
		c := a.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		c.wantFound("alpha", "doc@1")
		if err := a.renew(0); err != nil {
			t.Fatal(err)
		}
		before := a.faults.count("Verify/kb") + a.faults.count("Owner/kb")
		for name, m := range allReads(c) {
			if _, err := a.direct("notes", m); err != nil && isNotApplied(err) {
				t.Errorf("%s: %v", name, err)
			}
		}
		if n := a.faults.count("Verify/kb") + a.faults.count("Owner/kb") - before; n != 0 {
			t.Errorf("the store was asked %d times who owns the grain", n)
		}
	})
}

// INV6: without a valid lease, one store call verifies ownership for all waiting reads. Once the lease is
// back, the first successful verification is a new proof.
func TestReadsWithoutALeaseAreVerified_INV6(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, _ *testCluster, a, _ *peer) {
		c := a.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		time.Sleep(leaseTTL)
		asked := func(what string, want int, do func()) {
			t.Helper()
			before := a.faults.count("Verify/kb")
			do()
			synctest.Wait()
			if n := a.faults.count("Verify/kb") - before; n != want {
				t.Errorf("%s: the store was asked %d times, want %d", what, n, want)
			}
		}
		get := func() {
			if d, err := a.direct("notes", getCall("doc")); err != nil || d.GetDocument().GetVersion() != 1 {
				t.Errorf("get: %v, %v", d, err)
			}
		}
		asked("without a lease", 2, func() { get(); get() })
		asked("together", 2, func() {
			h := a.faults.hold("Verify", isKBOp)
			first := a.goDirect("notes", getCall("doc"))
			<-h.entered
			var later []<-chan callResult
			for range 20 {
				later = append(later, a.goDirect("notes", getCall("doc")))
			}
			synctest.Wait()
			if resultIfDone(first) != nil || resultIfDone(later[0]) != nil {
				t.Error("answered before the store was asked")
			}
			h.release()
			for _, l := range append(later, first) {
				if got := <-l; got.err != nil {
					t.Error(got.err)
				}
			}
		})
		if err := a.renew(0); err != nil {
			t.Fatal(err)
		}
		asked("with a new lease", 1, func() { get(); get(); get() })
	})
}

// INV6: a store response proves nothing if the lease expired while it was in flight.
func TestLateStoreResponsesDoNotProveOwnership_INV6(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]*nodev1.KnowledgeBaseCall{"Acquire": describeCall(), "Append": renameCall("new"), "Verify": describeCall()} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, _ *testCluster, a, _ *peer) {
				a.createKB("notes")
				time.Sleep(leaseTTL) // invalidates the proof from the creation
				if err := a.renew(0); err != nil {
					t.Fatal(err)
				}
				if name == "Acquire" {
					a.host.drain(func(id storeapi.Identity) bool { return id == identity("notes") })
					synctest.Wait()
				}
				before, appends := a.faults.count("Verify/kb"), a.faults.count("Append/kb")
				h := a.faults.holdIgnoringContext(name, isKBOp)
				slow := a.goDirect("notes", m)
				<-h.entered
				time.Sleep(leaseTTL)
				if err := a.renew(0); err != nil { // a new term
					t.Fatal(err)
				}
				h.release()
				if got := <-slow; got.err != nil {
					t.Fatal(got.err)
				}
				if _, err := a.direct("notes", describeCall()); err != nil {
					t.Fatal(err)
				}
				want := 1 // by the read that waited for the load, or by the one after
				if name == "Verify" {
					want = 2
				}
				// A background write in the new term is a proof, too.
				own := a.faults.count("Append/kb")-appends > 1
				if n := a.faults.count("Verify/kb") - before; n != want && (!own || n > want) {
					t.Errorf("the store was asked %d times, want %d", n, want)
				}
			})
		})
	}
}

// INV6: a replaced owner serves no read of any kind, and its activation stops.
func TestReplacedOwnerServesNoReads_INV6(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		c := a.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		reads := allReads(c)
		for name := range reads {
			// a still has the grain and the old view, but its lease expires.
			if _, err := a.direct("notes", describeCall()); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if name == "search" {
				if _, err := a.direct("notes", reads[name]); err != nil { // loads its index
					t.Fatal(err)
				}
			}
			tc.place(identity("notes"), "n2")
			if err := b.renew(0); err != nil {
				t.Fatal(err)
			}
			time.Sleep(leaseTTL)
			if err := b.renew(0); err != nil {
				t.Fatal(err)
			}
			if _, err := b.direct("notes", describeCall()); err != nil {
				t.Fatalf("%s: the new owner: %v", name, err)
			}
			got, err := a.direct("notes", reads[name])
			if !isNotApplied(err) {
				t.Errorf("%s: a replaced owner said %v, %v", name, got, err)
			}
			synctest.Wait()
			for _, id := range a.host.active() {
				if id == identity("notes") {
					t.Errorf("%s: the activation goes on", name)
				}
			}
			moveBackTo(t, tc, a, b)
		}
	})
}

// moveBackTo restarts a, and places all grains on it again.
func moveBackTo(t *testing.T, tc *testCluster, a, b *peer) {
	t.Helper()
	a.reboot()
	tc.place(identity("notes"), "n1")
	tc.changeView(func(v *placementView) { v.defaultOwner = "n1" })
	for _, p := range []*peer{a, b} {
		if err := p.renew(0); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
}

// If the store cannot verify a read, the read returns UNAVAILABLE. The activation and later reads are
// unaffected.
func TestUnverifiedReadsAreUnavailable(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
		a.createKB("notes")
		time.Sleep(leaseTTL)
		epoch := ownerRow(t, tc, "notes").Epoch
		a.faults.failOnce("Verify", isKBOp, storeapi.ErrUnavailable, false)
		_, err := a.direct("notes", describeCall())
		wantUnavailable(t, "the read", err, apierror.ReasonUnavailable)
		if isNotApplied(err) {
			t.Error("the cluster would repeat it against a store that is out")
		}
		if _, err := a.direct("notes", describeCall()); err != nil {
			t.Error(err)
		}
		if got := ownerRow(t, tc, "notes").Epoch; got != epoch {
			t.Errorf("epoch %d, was %d", got, epoch)
		}
	})
}

// A knowledge base that was never written has no fence, so each read checks the store. An owner row from
// another node stops the activation.
func TestUnwrittenNamesAreLookedUpAgain_INV6(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]*nodev1.KnowledgeBaseCall{"describe": describeCall(), "get": getCall("doc"),
		"refused write": cancelCall("doc"), "events": eventsCall(0), "search": searchCall("x", 0)} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
				for range 3 {
					before := a.faults.count("Owner/kb")
					if _, err := a.direct("ghost", m); !apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
						t.Fatalf("got %v", err)
					}
					if a.faults.count("Owner/kb") == before {
						t.Error("the store was not asked")
					}
				}
				tc.place(identity("ghost"), "n2")
				if err := b.renew(0); err != nil {
					t.Fatal(err)
				}
				b.createKB("ghost")
				if got, err := a.direct("ghost", m); !isNotApplied(err) {
					t.Errorf("got %v, %v", got, err)
				}
			})
		})
	}
}

// Reads must not mistake the owner row of their own activation's first write for another owner's.
func TestReadersOfAFirstWriteWaitForIt(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, _ *testCluster, a, _ *peer) {
		c := a.kb("notes")
		h := a.faults.hold("Append", isKBOp)
		creation := make(chan error, 1)
		go func() {
			_, err := c.create()
			creation <- err
		}()
		<-h.entered // the owner row exists, but the event does not
		var reads []<-chan callResult
		for range 3 {
			reads = append(reads, a.goDirect("notes", describeCall()))
		}
		synctest.Wait()
		h.release()
		if err := <-creation; err != nil {
			t.Fatal(err)
		}
		for i, r := range reads {
			if got := <-r; got.err != nil {
				t.Errorf("read %d: %v", i, got.err)
			}
		}
	})
}

// INV8, INV9: if rows disappear between reading the state and reading the store, the next owner may have
// collected them. The read is resent instead of returning an incomplete result.
func TestReadIsResentIfItsRowsDisappear_INV9(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]*nodev1.KnowledgeBaseCall{"chunks": chunksCall("doc"), "text": textCall("doc"), "search": searchCall("alpha", 0)} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
				c := a.createKB("notes")
				c.mustAdd("doc", page("alpha", 3))
				c.ready("doc")
				c.wantFound("alpha", "doc@1")
				d, err := c.describe()
				if err != nil {
					t.Fatal(err)
				}
				if _, _, err := tc.store.DeleteScope(
					t.Context(),
					storeapi.Scope{Tenant: tenant, UID: d.GetUid()},
				); err != nil {
					t.Fatal(err)
				}
				if got, err := a.direct("notes", m); !isNotApplied(err) {
					t.Errorf("got %v, %v", got, err)
				}
			})
		})
	}
}
