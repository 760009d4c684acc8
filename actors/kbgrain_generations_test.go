package actors_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const nextModel = model + "/next"

func (c *client) rebuild(r *granaryv1.RebuildKnowledgeBaseRequest) error {
	_, err := c.call(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Rebuild{Rebuild: r}})
	return err
}

func (c *client) update(k *granaryv1.KnowledgeBase, paths ...string) error {
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Update{Update: &granaryv1.UpdateKnowledgeBaseRequest{
				KnowledgeBase: k, UpdateMask: &fieldmaskpb.FieldMask{Paths: paths}}},
		},
	)
	return err
}

func (c *client) control(a granaryv1.RebuildAction) error {
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ControlRebuild{
				ControlRebuild: &granaryv1.ControlRebuildRequest{Action: a},
			},
		},
	)
	return err
}

func (c *client) promote() error {
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_PromoteRebuild{PromoteRebuild: &granaryv1.PromoteRebuildRequest{}},
		},
	)
	return err
}

func (c *client) rollBack() error {
	_, err := c.call(
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_RollBack{RollBack: &granaryv1.RollBackKnowledgeBaseRequest{}},
		},
	)
	return err
}

// generations waits until the knowledge base's generations satisfy want, and returns them by state.
func (c *client) generations(
	what string,
	want func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool,
) map[granaryv1.GenerationState]*granaryv1.Generation {
	c.t.Helper()
	var last []*granaryv1.Generation
	for range 5000 {
		if k, err := c.describe(); err == nil {
			last = k.GetGenerations()
			all := make(map[granaryv1.GenerationState]*granaryv1.Generation)
			for _, g := range last {
				all[g.GetState()] = g
			}
			if want(all) {
				return all
			}
		}
		time.Sleep(20 * time.Millisecond)
	}
	c.t.Fatalf("%s: %v", what, last)
	return nil
}

const (
	serving  = granaryv1.GenerationState_GENERATION_STATE_SERVING
	building = granaryv1.GenerationState_GENERATION_STATE_BUILDING
	paused   = granaryv1.GenerationState_GENERATION_STATE_PAUSED
	whole    = granaryv1.GenerationState_GENERATION_STATE_READY
	former   = granaryv1.GenerationState_GENERATION_STATE_FORMER
)

func (c *client) serves(model string) {
	c.t.Helper()
	c.generations("serves by "+model, func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool {
		return all[serving].GetModel() == model && all[building] == nil &&
			all[serving].GetBuiltCount() == all[serving].GetDocumentCount()
	})
}

// searchContinuously runs semantic searches until end is called. No search may fail, or compare vectors of
// two different models.
func (c *client) searchContinuously(texts ...string) (end func()) {
	var stop atomic.Bool
	var all sync.WaitGroup
	for _, text := range texts {
		all.Go(func() {
			for n := 0; !stop.Load(); n++ {
				r, err := c.call(
					&nodev1.KnowledgeBaseCall{
						Operation: &nodev1.KnowledgeBaseCall_Search{Search: &granaryv1.SearchRequest{
							Query:     text,
							Explain:   n%2 == 0,
							Retrieval: &granaryv1.RetrievalConfig{Mode: ptr(granaryv1.SearchMode_SEARCH_MODE_VECTOR)},
						}},
					},
				)
				hits := r.GetSearch().GetHits()
				if err != nil || len(hits) == 0 || hits[0].GetText() != text || hits[0].GetParts().GetVector() < 0.99 {
					c.t.Errorf("search %d for %q by %s: %v, %v",
						n, text, r.GetSearch().GetApplied().GetConfig().GetEmbedding().GetModel(), hits, err)
					return
				}
				time.Sleep(time.Duration(n%7) * time.Millisecond / 4)
			}
		})
	}
	return func() { stop.Store(true); all.Wait() }
}

// N1: searches during promotions and rollbacks neither fail nor mix models.
func TestSearchesWorkWhileGenerationsSwitch_N1(t *testing.T) {
	t.Parallel()
	for name, outside := range map[string]bool{"vectors in the index": false, "in a store of their own": true} {
		t.Run(name, func(t *testing.T) { switchGenerations(t, envOptions{newModel: true, externalVectors: outside}) })
	}
}

func switchGenerations(t *testing.T, s envOptions) {
	withEnv(t, s, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		var texts []string
		for i := range 12 {
			texts = append(texts, fmt.Sprint(probeText, " number ", i))
			c.mustAdd(fmt.Sprint("d", i), texts[i])
		}
		for i := range texts {
			c.ready(fmt.Sprint("d", i))
		}
		end := c.searchContinuously(texts[:4]...)
		defer end()
		for _, to := range []string{model, nextModel} {
			if err := c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: to, Rechunk: to == model}); err != nil {
				t.Fatal(err)
			}
			c.serves(to)
			for _, back := range []bool{true, false} {
				do := c.promote
				if back {
					do = c.rollBack
				}
				if err := do(); err != nil {
					t.Fatalf("back %v from %s: %v", back, to, err)
				}
				if k, err := c.describe(); err != nil || (k.GetGenerations()[0].GetModel() == to) == back {
					t.Errorf("back %v from %s: %v, %v", back, to, k.GetGenerations(), err)
				}
				time.Sleep(20 * time.Millisecond)
			}
		}
	})
}

// N1: a server with a new model serves the previous one while it reindexes. A crash repeats no finished
// work, and concurrent additions, changes and deletions reach the new generation.
func TestNewServerModelIsIndexedInTheBackground_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		const documents = 20
		for i := range documents {
			c.mustAdd(fmt.Sprint("d", i), fmt.Sprint(probeText, " number ", i))
		}
		c.mustAdd("one", probeText)
		for i := range documents {
			c.ready(fmt.Sprint("d", i))
		}
		c.ready("one")

		env.opts.newModel = true
		env.restart()
		enough := make(chan struct{})
		var built atomic.Int32
		env.faults.on("Passages", func(o op, do func() error) error {
			if built.Add(1) == documents/2 {
				close(enough)
			}
			if built.Load() > documents/2 {
				<-o.ctx.Done()
				return o.ctx.Err()
			}
			return do()
		})
		if got := c.selfSimilarity(probeText); got < 0.99 {
			t.Errorf("cosine %.3f while it is built", got)
		}
		<-enough
		env.crash()
		if got := c.selfSimilarity(probeText); got < 0.99 {
			t.Errorf("cosine %.3f after the crash", got)
		}
		end := c.searchContinuously(fmt.Sprint(probeText, " number ", 3))
		if err := c.remove("d0"); err != nil {
			t.Fatal(err)
		}
		c.mustAdd("d1", "changed meanwhile")
		c.mustAdd("late", "added meanwhile")
		c.serves(nextModel)
		c.ready("late")
		c.ready("d1")
		c.serves(nextModel)
		end()
		if n := env.faults.count("passages"); n > documents {
			t.Errorf("%d texts were embedded after the crash: half of %d were there", n, documents)
		}
		for _, text := range []string{"changed meanwhile", "added meanwhile", probeText} {
			r, err := c.call(
				&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: &granaryv1.SearchRequest{
					Query: text, Retrieval: &granaryv1.RetrievalConfig{
						Mode: ptr(granaryv1.SearchMode_SEARCH_MODE_VECTOR),
						TopN: ptr[int32](50),
					}}}},
			)
			hits := r.GetSearch().GetHits()
			if err != nil || len(hits) != documents+1 || hits[0].GetText() != text ||
				hits[0].GetParts().GetVector() < 0.99 {
				t.Errorf("%q: %d hits, %v, %v", text, len(hits), hits, err)
			}
		}
	})
}

// N1: a reindex chunks all documents with the current settings. A document that cannot be parsed again
// keeps its chunks, and is reported.
func TestRebuildRechunksAllDocuments_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("good", page("alpha", 4))
		c.mustAdd("bad", page("beta", 4))
		before := c.ready("good")
		c.ready("bad")
		config := &granaryv1.Config{Chunking: &granaryv1.ChunkingConfig{
			TargetWords: ptr[int32](200),
			MaxWords:    ptr[int32](400),
		}}
		if err := c.update(&granaryv1.KnowledgeBase{Config: config}, "config.chunking"); err != nil {
			t.Fatal(err)
		}
		env.faults.on("Parse", func(o op, do func() error) error {
			if strings.Contains(o.text, "beta") {
				return &pipeline.Error{Stage: "parse", Reason: "MALFORMED", Message: "not any more"}
			}
			return do()
		})
		if err := c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Hold: true}); err != nil {
			t.Fatal(err)
		}
		g := c.generations("whole", func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool { return all[whole] != nil })[whole]
		if g.GetKeptCount() != 1 || !strings.HasSuffix(g.GetKept()[0].GetDocument(), "/bad") ||
			g.GetKept()[0].GetReason() != "MALFORMED" ||
			g.GetChunking().GetTargetWords() != 200 {
			t.Errorf("built: %v", g)
		}
		if d := c.ready("good"); d.GetChunkCount() != before.GetChunkCount() {
			t.Errorf("searches see %d chunks before the promotion", d.GetChunkCount())
		}
		if err := c.promote(); err != nil {
			t.Fatal(err)
		}
		if good, bad := c.ready("good"), c.ready("bad"); good.GetChunkCount() != 1 || bad.GetChunkCount() != 4 ||
			good.GetVersion() != 1 || good.GetRevision() != before.GetRevision() {
			t.Errorf("after it: %v and %v", good, bad)
		}
		for word, id := range map[string]string{"alpha": "good@1", "beta": "bad@1"} {
			r, err := c.call(
				&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: &granaryv1.SearchRequest{
					Query:     word,
					Retrieval: &granaryv1.RetrievalConfig{Mode: ptr(granaryv1.SearchMode_SEARCH_MODE_KEYWORD)},
				}}},
			)
			if found := documentsOf(r.GetSearch()); err != nil || len(found) != 1 || found[0] != id {
				t.Errorf("%q found %v, %v", word, found, err)
			}
		}
		uid, err := c.describe()
		if err != nil || env.countChunkRows(uid.GetUid()) != 9 {
			t.Errorf("%d rows with a way back, %v", env.countChunkRows(uid.GetUid()), err)
		}
		time.Sleep(25 * time.Hour)
		c.generations("no way back", func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool {
			return all[former] == nil
		})
		time.Sleep(time.Minute)
		if n := env.countChunkRows(uid.GetUid()); n != 5 {
			t.Errorf("%d rows are left", n)
		}
		if err := c.rollBack(); !hasReason(err, apierror.ReasonGenerationState) {
			t.Errorf("rolled back to nothing: %v", err)
		}
	})
}

// N1: a reindex can be paused, resumed and cancelled. A cancelled one leaves no data, and does not restart
// automatically.
func TestRebuildIsPausedResumedAndCancelled_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{newModel: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		for i := range 5 {
			c.mustAdd(fmt.Sprint("d", i), fmt.Sprint(probeText, i))
		}
		for i := range 5 {
			c.ready(fmt.Sprint("d", i))
		}
		if err := c.control(
			granaryv1.RebuildAction_REBUILD_ACTION_PAUSE,
		); !hasReason(
			err,
			apierror.ReasonGenerationState,
		) {
			t.Errorf("nothing to pause: %v", err)
		}
		if err := c.rebuild(
			&granaryv1.RebuildKnowledgeBaseRequest{Model: "nobodys/1"},
		); !hasReason(
			err,
			apierror.ReasonConfigInvalid,
		) {
			t.Errorf("a model that is not there: %v", err)
		}
		env.faults.hold("Passages", nil)
		if err := errors.Join(
			c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: model}),
			c.control(granaryv1.RebuildAction_REBUILD_ACTION_PAUSE),
		); err != nil {
			t.Fatal(err)
		}
		if err := c.promote(); !hasReason(err, apierror.ReasonGenerationState) {
			t.Errorf("promoted too early: %v", err)
		}
		time.Sleep(time.Hour)
		g := c.generations("paused", func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool { return all[paused] != nil })[paused]
		if g.GetBuiltCount() == g.GetDocumentCount() {
			t.Errorf("built while it was paused: %v", g)
		}
		hashes := env.faults.hashes()
		env.restart()
		if err := c.control(granaryv1.RebuildAction_REBUILD_ACTION_RESUME); err != nil {
			t.Fatal(err)
		}
		c.serves(model)

		if err := c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: nextModel, Hold: true}); err != nil {
			t.Fatal(err)
		}
		c.generations("whole", func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool {
			return all[whole] != nil
		})
		if err := c.control(granaryv1.RebuildAction_REBUILD_ACTION_CANCEL); err != nil {
			t.Fatal(err)
		}
		time.Sleep(25 * time.Hour)
		c.generations("given up", func(all map[granaryv1.GenerationState]*granaryv1.Generation) bool {
			return len(all) == 1 && all[serving].GetModel() == model
		})
		time.Sleep(time.Minute)
		k, err := c.describe()
		if err != nil {
			t.Fatal(err)
		}
		for m, want := range map[string]int{model: 5, nextModel: 0} {
			if left, err := env.store.VectorsByHash(
				context.Background(),
				storeapi.Scope{Tenant: tenant, UID: k.GetUid()},
				m,
				hashes,
			); err != nil ||
				len(left) != want {
				t.Errorf("%d vectors of %s are left, %v", len(left), m, err)
			}
		}
	})
}

// N1: after a rollback, documents added since the promotion are found by keyword until they have vectors of
// the older model. The response reports this.
func TestDocumentsSinceThePromotionAreFoundAfterARollback_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{newModel: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("old", probeText+" old")
		c.ready("old")
		if err := c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: model}); err != nil {
			t.Fatal(err)
		}
		c.serves(model)
		c.mustAdd("since", probeText)
		c.ready("since")
		hold := env.faults.hold("Passages", nil)
		if err := c.rollBack(); err != nil {
			t.Fatal(err)
		}
		<-hold.entered
		if res, err := c.searchBy(
			granaryv1.SearchMode_SEARCH_MODE_HYBRID,
		); err != nil || len(res.GetHits()) != 2 ||
			!strings.Contains(res.GetMessage(), "1 documents") {
			t.Errorf("before it is embedded again: %v, %v", res, err)
		}
		hold.release()
		c.serves(nextModel)
		if got := c.selfSimilarity(probeText); got < 0.99 {
			t.Errorf("cosine %.3f", got)
		}
	})
}

// N1, H3: during a rolling upgrade, no node starts a reindex that the older nodes could not read.
func TestNewModelWaitsForTheRollingUpgrade_N1_H3(t *testing.T) {
	t.Parallel()
	withClusterVectors(t, "", func(t *testing.T, tc *testCluster, a, b *peer) {
		tc.firstFormat.Store(true)
		a.createKB("notes")
		a.kb("notes").mustAdd("one", probeText)
		a.kb("notes").ready("one")
		tc.newModel = true
		b.boot()
		handOver(t, tc, a, b, time.Second)
		c := b.kb("notes")
		for _, want := range []string{model, nextModel} {
			if got := c.selfSimilarity(probeText); got < 0.99 {
				t.Errorf("cosine %.3f by %s", got, want)
			}
			k, err := c.describe()
			if err != nil || len(k.GetGenerations()) == 0 || k.GetGenerations()[0].GetModel() != want {
				t.Errorf("%v, %v; want %s", k.GetGenerations(), err, want)
			}
			time.Sleep(time.Minute)
			tc.firstFormat.Store(false)
			time.Sleep(10 * time.Minute)
		}
	})
}

// N1: an index that is first loaded while a promotion is being committed has the new model, so a rollback cannot use it.
func TestARollbackIgnoresAnIndexLoadedDuringThePromotion_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{newModel: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if err := c.rebuild(&granaryv1.RebuildKnowledgeBaseRequest{Model: model, Hold: true}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		hold, done := env.faults.hold("Append", nil), make(chan error, 2)
		go func() { done <- c.promote() }()
		<-hold.entered
		go func() { _, err := c.search(probeText); done <- err }()
		synctest.Wait()
		hold.release()
		if err := errors.Join(<-done, <-done, c.rollBack()); err != nil {
			t.Fatal(err)
		}
		c.mustAdd("one", probeText)
		c.ready("one")
		if got := c.selfSimilarity(probeText); got < 0.99 {
			t.Errorf("cosine %.3f", got)
		}
	})
}
