package actors_test

import (
	"testing"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

func staleCall(query string, min int64) *nodev1.KnowledgeBaseCall {
	m := searchCall(query, min)
	m.GetSearch().AllowStale = true
	return m
}

// withStaleAccess marks a call whose caller could not be verified with the tenant.
func withStaleAccess(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseCall {
	m.Header = &nodev1.Header{Tenant: tenant, Principal: "tester", Internal: true, Unproven: true}
	return m
}

// At the start of an outage, the lease still holds, but the texts of the hits cannot be read.
func TestHitsWithoutTextAreMarkedAsStale_E4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, _ *testCluster, a, _ *peer) {
		c := a.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		c.found("alpha")

		a.faults.on("ChunksByRef", func(op, func() error) error { return storeapi.ErrUnavailable })
		r, err := a.direct("notes", staleCall("alpha", 0))
		if hits := r.GetSearch().GetHits(); err != nil || len(hits) != 2 || hits[0].GetText() != "" {
			t.Fatalf("want two hits without text, got %v, %v", r, err)
		}
		if !r.GetSearch().GetStale() {
			t.Error("hits without text are not marked as stale")
		}

		a.faults.on("ChunksByRef", nil)
		if r, err := a.direct("notes", staleCall("alpha", 0)); err != nil || r.GetSearch().GetStale() {
			t.Errorf("after the outage: %v, %v", r, err)
		}
	})
}

// With the store down and the lease expired, only a search that allows stale results is served. It is
// served from memory and marked as stale.
func TestStaleSearchIsAnsweredWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"refuses", "hangs"} {
		t.Run(how, func(t *testing.T) {
			withCluster(t, func(t *testing.T, _ *testCluster, a, _ *peer) {
				c := a.createKB("notes")
				c.mustAdd("doc", page("alpha", 2))
				c.ready("doc")
				c.found("alpha")
				if r, err := a.direct("notes", staleCall("alpha", 0)); err != nil || r.GetSearch().GetStale() {
					t.Errorf("with a lease: %v, %v", r, err)
				}
				time.Sleep(leaseTTL * 95 / 100)
				if r, err := a.direct("notes", staleCall("alpha", 0)); err != nil || r.GetSearch().GetStale() {
					t.Errorf("without a lease, verified: %v, %v", r, err)
				}
				_, err := a.direct("notes", withStaleAccess(staleCall("alpha", 0)))
				wantUnavailable(
					t,
					"a caller whose tenant cannot be asked, with a lease",
					err,
					apierror.ReasonUnavailable,
				)
				time.Sleep(leaseTTL * 95 / 100)
				_, err = a.direct("notes", withStaleAccess(staleCall("alpha", 0)))
				wantUnavailable(t, "such a caller without a lease, verified", err, apierror.ReasonUnavailable)
				down := func(o op, do func() error) error {
					if o.grain.Kind == grain.KindTenant {
						return do()
					}
					if how == "hangs" {
						<-o.ctx.Done()
					}
					return storeapi.ErrUnavailable
				}
				a.faults.on("Verify", down)
				start := time.Now()
				r, err := a.direct("notes", staleCall("alpha", 0))
				if err != nil || !r.GetSearch().GetStale() || len(r.GetSearch().GetHits()) != 2 ||
					r.GetSearch().GetHits()[0].GetText() == "" {
					t.Errorf("while the store is down: %v, %v", r, err)
				}
				if took := time.Since(start); took > time.Second {
					t.Errorf("answered after %v", took)
				}
				_, err = a.direct("notes", searchCall("alpha", 0))
				wantUnavailable(t, "a search that wants the newest", err, apierror.ReasonUnavailable)
				if r, err := a.direct(
					"notes",
					withStaleAccess(staleCall("alpha", 0)),
				); err != nil ||
					!r.GetSearch().GetStale() {
					t.Errorf("of a caller whose tenant cannot be asked: %v, %v", r, err)
				}
				_, err = a.direct("notes", withStaleAccess(searchCall("alpha", 0)))
				wantUnavailable(t, "a search of such a caller that wants the newest", err, apierror.ReasonUnavailable)
				a.faults.on("ChunksByRef", down)
				r, err = a.direct("notes", staleCall("alpha", 0))
				if err != nil || !r.GetSearch().GetStale() || len(r.GetSearch().GetHits()) != 2 ||
					r.GetSearch().GetMessage() == "" {
					t.Errorf("without texts: %v, %v", r, err)
				}
				if _, err = a.direct("ghost", staleCall("alpha", 0)); apierror.Is(err, apierror.ReasonUnavailable) {
					t.Errorf("a name that was looked up just now: %v", err)
				}
				a.faults.on("Owner", down)
				_, err = a.direct("ghost", staleCall("alpha", 0))
				wantUnavailable(t, "a name nobody wrote to", err, apierror.ReasonUnavailable)
				for _, name := range []string{"Verify", "ChunksByRef", "Owner"} {
					a.faults.on(name, nil)
				}
			})
		})
	}
}

// An owner that knows it was replaced serves no stale searches.
func TestStaleSearchOfAReplacedOwnerIsForwarded(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
		c := a.createKB("notes")
		c.mustAdd("doc", page("alpha", 2))
		c.ready("doc")
		c.found("alpha")
		time.Sleep(leaseTTL * 95 / 100)
		appendAsOtherOwner(t, tc, false)
		if got, err := a.direct("notes", staleCall("alpha", 0)); !isNotApplied(err) {
			t.Errorf("got %v, %v", got, err)
		}
	})
}
