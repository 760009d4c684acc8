package actors_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (c *client) do(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) keepVersions(d time.Duration) *client {
	c.t.Helper()
	c.do(c.update(&granaryv1.KnowledgeBase{KeepVersions: durationpb.New(d)}, "keep_versions"))
	return c
}

func (c *client) currentState() *granaryv1.KnowledgeBase {
	c.t.Helper()
	k, err := c.describe()
	c.do(err)
	return k
}

// version adds a version of a document, and returns the revision at which it is ready.
func (c *client) version(id, text string) int64 {
	c.t.Helper()
	c.mustAdd(id, text)
	return c.ready(id).GetRevision()
}

func (c *client) searchFor(r *granaryv1.SearchRequest) (*granaryv1.SearchResponse, error) {
	reply, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: r}})
	return reply.GetSearch(), err
}

// seenAt returns the text and metadata of all documents that match a filter at a revision.
func (c *client) seenAt(revision int64, mode granaryv1.SearchMode, filter string) map[string]string {
	c.t.Helper()
	r, err := c.searchFor(&granaryv1.SearchRequest{
		Query:        "harvest",
		AsOfRevision: revision,
		Filter:       filter,
		Retrieval:    &granaryv1.RetrievalConfig{Mode: &mode},
	})
	c.do(err)
	seen := make(map[string]string)
	for _, h := range r.GetHits() {
		seen[path.Base(h.GetDocument())] += fmt.Sprint(h.GetText(), h.GetMetadata(), h.GetParts().GetHasVector())
	}
	return seen
}

func (c *client) restoreTo(r *granaryv1.RestoreKnowledgeBaseRequest) *granaryv1.RestoreKnowledgeBaseResponse {
	c.t.Helper()
	reply, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Restore{Restore: r}})
	c.do(err)
	time.Sleep(time.Second)
	return reply.GetRestored()
}

// changeAtRandom makes random changes, and returns what searches saw at each revision, without the
// documents that were erased later.
func (c *client) changeAtRandom(see func(int64) map[string]string) map[int64]map[string]string {
	saw, rng := make(map[int64]map[string]string), rand.New(rand.NewPCG(1, 7))
	for step := range 24 {
		id := fmt.Sprint("d", rng.IntN(4))
		switch d, err := c.get(id); {
		case err == nil && step%10 == 9:
			c.do(c.remove(id))
			time.Sleep(time.Minute)
			for _, seen := range saw {
				delete(seen, id)
			}
		case err == nil && step%3 == 0:
			_, err := c.call(
				&nodev1.KnowledgeBaseCall{
					Operation: &nodev1.KnowledgeBaseCall_UpdateDocument{
						UpdateDocument: &granaryv1.UpdateDocumentRequest{
							Document: &granaryv1.Document{
								Name:     d.GetName(),
								Metadata: map[string]string{"odd": fmt.Sprint(step % 2)},
							},
							UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"metadata"}}},
					},
				},
			)
			c.do(err)
		default:
			c.version(id, fmt.Sprint("The harvest of step ", step))
		}
		saw[c.currentState().GetRevision()] = see(0)
		if first := slices.Min(
			slices.Collect(maps.Keys(saw)),
		); !maps.Equal(
			see(first),
			saw[first],
		) { // the historical index must follow each change
			c.t.Fatalf("step %d, as of %d: %v, was %v", step, first, see(first), saw[first])
		}
	}
	return saw
}

func TestEachRevisionIsSearchedAndRestoredWithoutErasedDocuments_N3(t *testing.T) {
	t.Parallel()
	for _, outside := range []bool{false, true} {
		withEnv(t, envOptions{externalVectors: outside, waker: outside}, func(t *testing.T, env *testEnv) {
			c := env.createKB("notes").keepVersions(24 * time.Hour)
			see := func(revision int64) map[string]string {
				seen := c.seenAt(revision, granaryv1.SearchMode_SEARCH_MODE_HYBRID, "")
				for id, text := range c.seenAt(revision, granaryv1.SearchMode_SEARCH_MODE_KEYWORD,
					`metadata.odd = "1"`) {
					seen[id] += text
				}
				return seen
			}
			saw := c.changeAtRandom(see)
			time.Sleep(2 * kb.OrphanGracePeriod)
			env.crash()
			revisions := slices.Sorted(maps.Keys(saw))
			for _, revision := range revisions {
				if got := see(revision); !maps.Equal(got, saw[revision]) {
					t.Errorf("outside %v, as of %d: %v, was %v", outside, revision, got, saw[revision])
				}
			}
			for _, revision := range []int64{revisions[20], revisions[23], revisions[6]} {
				r := &granaryv1.RestoreKnowledgeBaseRequest{
					Revision:     revision,
					DeleteNewer:  revision == revisions[6],
					ValidateOnly: true,
				}
				dry := c.restoreTo(r)
				r.ValidateOnly = false
				if done := c.restoreTo(r); done.String() != dry.String() || done.GetCounts()["RESTORED"] == 0 {
					t.Errorf("to %d: %v after a dry run of %v", revision, done, dry)
				}
				got := see(0)
				for _, d := range c.restoreTo(r).GetDocuments() {
					delete(got, path.Base(d.GetDocument()))
					if d.GetOutcome() != granaryv1.RestoreOutcome_RESTORE_OUTCOME_NEWER || r.GetDeleteNewer() {
						t.Errorf("to %d once more: %v", revision, d)
					}
				}
				if !maps.Equal(got, saw[revision]) {
					t.Errorf("restored to %d: %v, was %v", revision, got, saw[revision])
				}
			}
		})
	}
}

func TestPreviousVersionsCountUntilTheyAreCollected_N3(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end  func(*client)
		left int
	}{
		"their time is over": {func(*client) { time.Sleep(11 * time.Minute) }, 1},
		"the setting goes":   {func(c *client) { c.keepVersions(0) }, 1},
		"the document goes":  {func(c *client) { c.do(c.remove("a")) }, 0},
	} {
		withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
			notes := env.createKB("notes").keepVersions(10 * time.Minute)
			first, uid := notes.version("a", "harvest 01"), notes.currentState().GetUid()
			notes.version("a", "harvest 02")
			hashes := env.faults.hashes()
			holds := func(n int) {
				t.Helper()
				known, err := env.store.VectorsByHash(
					t.Context(),
					storeapi.Scope{Tenant: tenant, UID: uid},
					model,
					hashes,
				)
				notes.do(err)
				blobs, err := notes.store().ClaimedBlobs(t.Context(), identity("notes"), "", 10)
				if rows, vectors := env.countChunkRows(uid), len(known); err != nil || rows != n || vectors != n ||
					len(blobs) != n {
					t.Errorf("%s: %d chunks, %d vectors, %d sources, want %d: %v",
						name, rows, vectors, len(blobs), n, err)
				}
				r, err := notes.call(
					&nodev1.KnowledgeBaseCall{
						Operation: &nodev1.KnowledgeBaseCall_GetUse{GetUse: &nodev1.GetUse{Recount: true}},
					},
				)
				if u := r.GetUse(); err != nil || u.GetSourceBytes() != int64(10*n) ||
					u.GetSourceBytesCounted() != int64(10*n) {
					t.Errorf("%s: uses %v with %d versions: %v", name, u, n, err)
				}
			}
			holds(2)
			env.restart()
			c.end(notes)
			time.Sleep(time.Minute)
			holds(c.left)
			r, err := notes.searchFor(&granaryv1.SearchRequest{Query: "harvest", AsOfRevision: first})
			if len(r.GetHits()) > 0 || apierror.Is(err, apierror.ReasonRevisionNotKept) != (c.left > 0) {
				t.Errorf("%s: %v, %v", name, r, err)
			}
		})
	}
}

func TestWithoutKeptVersionsHistoryEndsAtTheLastReplacement_N3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		first := c.version("a", "harvest one")
		c.version("b", "harvest two")
		if seen := c.seenAt(first, granaryv1.SearchMode_SEARCH_MODE_HYBRID, ""); len(seen) != 1 || seen["a"] == "" {
			t.Errorf("before the second: %v", seen)
		}
		last := c.version("a", "harvest three")
		for revision, reason := range map[int64]string{last - 1: apierror.ReasonRevisionNotKept, last + 1: apierror.ReasonRevisionNotReached} {
			_, err := c.searchFor(&granaryv1.SearchRequest{Query: "harvest", AsOfRevision: revision})
			if !apierror.Is(err, reason) {
				t.Errorf("as of %d of %d: %v", revision, last, err)
			}
		}
		if h := c.currentState().GetHistory(); h.GetOldestRevision() != last ||
			h.GetFormerVersions()+h.GetFormerBytes() != 0 {
			t.Errorf("history: %v", h)
		}
	})
}

func TestGenerationsThatDoNotServeAreSearchedByTheirOwnModel_N3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{newModel: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes").keepVersions(time.Hour)
		first := c.version("a", "harvest one")
		c.version("a", probeText)
		both := func() {
			t.Helper()
			for number, want := range map[int64]string{1: nextModel, 2: model} {
				r, err := c.searchFor(&granaryv1.SearchRequest{Query: probeText, Generation: number})
				if len(r.GetHits()) != 1 || r.GetHits()[0].GetParts().GetVector() < 0.99 ||
					r.GetApplied().GetConfig().GetEmbedding().GetModel() != want {
					t.Errorf("generation %d: %v, %v", number, r, err)
				}
			}
		}
		c.do(c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: model, Rechunk: true, Hold: true}))
		c.generations("whole", func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool {
			return all[whole] != nil
		})
		both()
		c.do(c.promote())
		both()
		r, err := c.searchFor(&granaryv1.SearchRequest{Query: "harvest", AsOfRevision: first})
		if len(r.GetHits()) != 1 || r.GetHits()[0].GetParts().GetHasVector() ||
			!strings.Contains(r.GetMessage(), "another model") {
			t.Errorf("a version of the former model: %v, %v", r, err)
		}
		if _, err := c.searchFor(
			&granaryv1.SearchRequest{Query: probeText, Generation: 3},
		); !apierror.Is(
			err,
			apierror.ReasonGenerationState,
		) {
			t.Errorf("a generation that never was: %v", err)
		}
		c.do(c.remove("a"))
		for _, q := range []*granaryv1.SearchRequest{{Query: probeText, Generation: 1}, {Query: "harvest", AsOfRevision: first}} {
			if r, err := c.searchFor(q); err != nil || len(r.GetHits()) > 0 {
				t.Errorf("%v right after the deletion: %v, %v", q, r, err)
			}
		}
	})
}
