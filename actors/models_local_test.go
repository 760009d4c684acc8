package actors_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline/embed"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	localName  = "acme/strong"
	localModel = localName + ":0123456789abcdef"
)

// localRunner embeds equal texts alike. Its operations count only texts that contain "harvest", which leaves out
// the calibration.
type localRunner struct{ f *faults }

func (r localRunner) EmbedQuery(ctx context.Context, text string) ([]float32, error) {
	return r.embed(ctx, "LocalQuery", text)
}

func (r localRunner) EmbedPassages(ctx context.Context, texts []string) (out [][]float32, err error) {
	for _, text := range texts {
		v, err := r.embed(ctx, "LocalPassage", text)
		if err != nil {
			return out, err
		}
		out = append(out, v)
	}
	return out, nil
}

func (r localRunner) embed(ctx context.Context, name, text string) (v []float32, err error) {
	if strings.Contains(text, "harvest") {
		err = r.f.run(op{ctx: ctx, name: name, text: text}, func() error { return nil })
	}
	return vectorOf("local " + text), err
}

// localModels returns the node's downloaded models.
func (env *testEnv) localModels() *models.LocalConfig {
	if !env.opts.local {
		return &models.LocalConfig{}
	}
	f := env.faults
	local := embed.NewLocal(localModel, func() (embed.Runner, error) { return localRunner{f}, nil })
	return &models.LocalConfig{Embedders: []models.Embedder{local}, Initial: localModel}
}

// wantNearest checks that semantic search finds the document with exactly this text, and uses no fallback.
func (c *client) wantNearest(text string) {
	c.t.Helper()
	r, err := c.searchFor(&granaryv1.SearchRequest{
		Query:     text,
		Retrieval: &granaryv1.RetrievalConfig{Mode: ptr(granaryv1.SearchMode_SEARCH_MODE_VECTOR)},
	})
	c.do(err)
	exact := func(h *granaryv1.Hit) bool { return h.GetText() == text && h.GetParts().GetVector() > 0.99 }
	if !slices.ContainsFunc(r.GetHits(), exact) || r.GetMessage() != "" {
		c.t.Errorf("semantic search for %q: %v, message %q", text, r.GetHits(), r.GetMessage())
	}
}

func (c *client) wantProgress(built, interim int64, waiting string) {
	c.t.Helper()
	synctest.Wait()
	if g := c.currentState().GetGenerations()[0]; g.GetModel() != localModel || g.GetBuiltCount() != built ||
		g.GetInterimCount() != interim ||
		g.GetWaitReason() != waiting {
		c.t.Errorf("serving %v; want %d built, %d interim, wait reason %q", g, built, interim, waiting)
	}
}

func TestDocumentsAreReadyBeforeTheLocalModelEmbedsThem_N4(t *testing.T) {
	t.Parallel()
	for _, outside := range []bool{false, true} {
		withEnv(t, envOptions{local: true, externalVectors: outside, cached: true}, func(t *testing.T, env *testEnv) {
			c := env.createKB("notes")
			c.version("a", "harvest of apples")
			c.serves(localModel)

			goOn := env.faults.stall("LocalPassage")
			c.version("b", "harvest of beans")
			c.version("c", "harvest of corn")
			c.wantProgress(1, 2, "")
			c.wantNearest("harvest of apples")
			c.wantNearest("harvest of beans")
			if r, err := c.searchFor(&granaryv1.SearchRequest{Query: "beans"}); err != nil || r.GetInterimCount() != 2 {
				t.Errorf("a search reports %d documents with interim vectors, want 2; error %v",
					r.GetInterimCount(), err)
			}

			goOn()
			c.serves(localModel)
			c.wantProgress(3, 0, "")
			c.wantNearest("harvest of corn")
			if n := env.faults.count("LocalPassage"); n != 3 {
				t.Errorf("the local model embedded %d passages, want 3", n)
			}
			if check := c.check(false); check.GetMissingChunks()+check.GetLeftOverChunks() != 0 {
				t.Errorf("the vector store differs from the journal: %v", check)
			}
		})
	}
}

func TestInterimVectorsSurviveInTheIndexSnapshot_N4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{local: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		env.faults.stall("LocalPassage")
		c.version("a", "harvest of apples")
		env.restart()
		goOn := env.faults.stall("LocalPassage")
		c.wantNearest("harvest of apples")

		goOn()
		c.serves(localModel)
		c.wantNearest("harvest of apples")
		if n := env.faults.count("Query"); n != 1 {
			t.Errorf("%d queries were embedded by the interim model, want only the one before it was replaced", n)
		}
	})
}

func TestTheLocalModelNeverStartsOver_N4_INV10(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{local: true, waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("a", "harvest of apples")
		c.version("b", "harvest of beans")
		c.serves(localModel)
		calls := 0
		held := env.faults.hold("LocalPassage", func(op) bool { calls++; return calls > ingest.EmbedBatch })
		c.version("long", page("harvest", 3*ingest.EmbedBatch))
		<-held.entered
		long, err := c.get("long")
		c.do(err)

		env.crash()
		time.Sleep(time.Minute) // no request activates the knowledge base
		if got, want := env.faults.count("LocalPassage"), int(long.GetChunkCount())-ingest.EmbedBatch; got != want {
			t.Errorf("%d passages embedded after the crash, want %d", got, want)
		}
		rows, err := env.store.DueWakeups(t.Context(), time.Now().Add(time.Hour), 10)
		if err != nil ||
			slices.ContainsFunc(rows, func(r storeapi.DueWakeup) bool { return r.Identity == identity(c.id) }) {
			t.Errorf("wake-up rows after all work is done: %v, %v", rows, err)
		}

		c.do(c.remove("b"))
		time.Sleep(time.Minute)
		env.crash()
		c.wantNearest("harvest of apples")
		if c.wantProgress(2, 0, ""); env.faults.count("LocalPassage") != 0 {
			t.Errorf("%d passages embedded after an erasure and a crash", env.faults.count("LocalPassage"))
		}
	})
}

func TestAKnowledgeBaseGetsTheLocalModelOnlyByReindexing_N4_N1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		plain, named, pinned := env.createKB("plain"), env.createKB("named"), env.createKB("pinned")
		pinned.do(pinned.setModel(model))
		env.opts.local = true
		env.restart()
		for _, c := range []*client{plain, named, pinned} {
			c.version("a", "harvest of apples")
			time.Sleep(time.Minute)
			c.serves(model)
		}

		for c, want := range map[*client]string{plain: localModel, pinned: ""} {
			if got := c.currentState().GetReindexModel(); got != want {
				t.Errorf("a reindex is said to switch to %q, want %q", got, want)
			}
		}

		// Only a switch that the request does not name gets a warning.
		reindex := func(c *client, req *granaryv1.RebuildKnowledgeBaseRequest, warnings int) {
			call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Rebuild{Rebuild: req}}
			if got := c.must(call).GetWarnings(); len(got) != warnings {
				t.Errorf("the warnings for {%v} are %q, want %d", req, got, warnings)
			}
		}
		reindex(named, &granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}, 0)
		time.Sleep(time.Minute)
		named.serves(model)

		reindex(plain, &granaryv1.RebuildKnowledgeBaseRequest{}, 1)
		reindex(named, &granaryv1.RebuildKnowledgeBaseRequest{Model: localName}, 0)
		reindex(pinned, &granaryv1.RebuildKnowledgeBaseRequest{}, 0)
		time.Sleep(time.Minute)
		for c, want := range map[*client]string{plain: localModel, named: localModel, pinned: model} {
			c.serves(want)
			c.wantNearest("harvest of apples")
		}

		// The rollback window of the built-in model ends while a new document has its vectors.
		env.faults.stall("LocalPassage")
		plain.version("b", "harvest of beans")
		time.Sleep(25 * time.Hour)
		plain.wantProgress(1, 1, "")
		if uid := plain.currentState().GetUid(); env.countVectors(uid) != 2 {
			t.Errorf("%d vectors of the built-in model are stored, want 2", env.countVectors(uid))
		}
	})
}

func TestANodeThatLacksTheModelReportsItAndKeepsTheVectors_N4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{local: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.version("a", "harvest of apples")
		c.serves(localModel)

		env.opts.local = false
		env.restart()
		c.version("b", "harvest of beans")
		r, err := c.search("apples")
		if err != nil || len(r.GetHits()) != 1 || r.GetFallbackUsed() != "keyword_search" ||
			!strings.Contains(r.GetMessage(), "granary model pull "+localName) {
			t.Errorf("search: %v, %v", r, err)
		}
		time.Sleep(time.Minute)
		c.wantProgress(1, 1, embed.ReasonModelMissing)
		if got := env.grains.MissingModels(); !slices.Equal(got, []string{localModel}) {
			t.Errorf("missing models: %v", got)
		}

		env.opts.local = true
		env.restart()
		c.serves(localModel)
		c.wantNearest("harvest of apples")
		if n := env.faults.count("LocalPassage"); n != 1 {
			t.Errorf("%d passages were embedded, want only the new one", n)
		}
	})
}

// ownerSpy counts the queries that are embedded while the owner has the call.
type ownerSpy struct {
	env      *testEnv
	embedded int
}

func (s *ownerSpy) Ask(ctx context.Context, kind, _, id string, m proto.Message) (proto.Message, error) {
	count := func() int { return s.env.faults.count("LocalQuery") + s.env.faults.count("Query") }
	before := count()
	defer func() { s.embedded += count() - before }()
	return s.env.ask(ctx, kind, id, m)
}

func TestTheReceivingNodeEmbedsQueries_N4(t *testing.T) {
	t.Parallel()
	for _, local := range []bool{false, true} {
		withEnv(t, envOptions{local: local}, func(t *testing.T, env *testEnv) {
			c := env.createKB("notes")
			c.version("a", "harvest of apples")
			time.Sleep(time.Minute)
			env.faults.stall("LocalPassage")
			c.version("b", "harvest of beans")

			owner := &ownerSpy{env: env}
			gateway := env.grains.EmbeddingQueries(owner)
			for i := range 4 {
				request := &granaryv1.SearchRequest{Query: fmt.Sprint("harvest ", i)}
				owner.embedded = 0
				reply, err := gateway.Ask(t.Context(), grain.KindKB, tenant, c.id, &nodev1.KnowledgeBaseCall{
					Header:    &nodev1.Header{Tenant: tenant, Internal: true},
					Operation: &nodev1.KnowledgeBaseCall_Search{Search: request},
				})
				c.do(err)
				if first := i == 0; (owner.embedded > 0) != first {
					t.Errorf("local model %v, search %d: the owner embedded %d queries", local, i, owner.embedded)
				}
				want, err := c.searchFor(request)
				if got := reply.(*nodev1.KnowledgeBaseReply).GetSearch(); err != nil || !proto.Equal(got, want) {
					t.Errorf("with forwarded vectors: %v\nwithout: %v, %v", got, want, err)
				}
			}
		})
	}
}

func TestTheTimeLeftForFinalVectorsFollowsTheSpeedSoFar_C5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{local: true, cached: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		wantLeft := func(want time.Duration) {
			t.Helper()
			synctest.Wait()
			r, err := c.searchFor(&granaryv1.SearchRequest{Query: "beans"})
			c.do(err)
			if g := c.currentState().GetGenerations()[0]; g.GetInterimTimeLeft().AsDuration() != want ||
				r.GetInterimTimeLeft().AsDuration() != want {
				t.Errorf("the generation has %v left and a search %v, want %v",
					g.GetInterimTimeLeft(), r.GetInterimTimeLeft(), want)
			}
		}
		for i, want := range []time.Duration{0, 5 * time.Second} {
			goOn := env.faults.stall("LocalPassage")
			c.version(fmt.Sprint("d", i), fmt.Sprint("harvest number ", i))
			wantLeft(want)
			time.Sleep(5 * time.Second)
			goOn()
			c.serves(localModel)
			wantLeft(0)
		}
	})
}
