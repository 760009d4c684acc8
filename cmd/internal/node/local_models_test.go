package node_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/hub/hubtest"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// cacheWithRecommended returns a model cache that has a tiny model under the recommended name, and its id.
func cacheWithRecommended(t *testing.T) (dir, id string) {
	t.Helper()
	dir = t.TempDir()
	m, err := hub.Cache{}.Find(transformertest.Write(t, "modernbert", transformer.Embedder))
	if err != nil {
		t.Fatal(err)
	}
	m.Name, m.Revision = hub.Recommended, strings.Repeat("a", 40)
	manifest, err := json.Marshal(m)
	folder := filepath.Join(dir, hub.Recommended)
	if err := errors.Join(
		err,
		os.CopyFS(folder, os.DirFS(m.Dir)),
		os.WriteFile(filepath.Join(folder, "granary.json"), manifest, 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return dir, embed.LocalID(m.Name, m.Fingerprint)
}

func servingGeneration(t *testing.T, c *nodetest.Clients, kb string) *granaryv1.Generation {
	t.Helper()
	r, err := c.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: kb})
	if err != nil {
		t.Fatal(err)
	}
	return r.GetKnowledgeBase().GetGenerations()[0]
}

func TestNewKnowledgeBasesGetTheCachedModel_N4(t *testing.T) {
	t.Parallel()
	cache, id := cacheWithRecommended(t)
	damaged, _ := cacheWithRecommended(t)
	if err := os.Truncate(filepath.Join(damaged, hub.Recommended, transformer.WeightsFile), 100); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ cache, provider, want string }{
		{cache, "", id}, {cache, "builtin", embed.BuiltinModel}, {damaged, "", embed.BuiltinModel},
	} {
		s := nodetest.Start(t, func(cfg *node.Config) { cfg.ModelsDir, cfg.Embedding.Provider = c.cache, c.provider })
		if got := s.CreateKB(t, "notes").GetEffectiveConfig().GetConfig().GetEmbedding().GetModel(); got != c.want {
			t.Errorf("provider %q: model %s, want %s", c.provider, got, c.want)
		}
		if logged := s.Logged("the recommended model is unusable"); logged != (c.cache == damaged) {
			t.Errorf("provider %q: logged a damaged model: %v", c.provider, logged)
		}
		s.Stop()
	}
}

func TestANodeDoesNotStartWithoutItsRequiredModel_N4(t *testing.T) {
	t.Parallel()
	for model, want := range map[string]string{
		"": "granary model pull " + hub.Recommended,
		transformertest.Write(t, "bert", transformer.CrossEncoder): "not an embedding model",
	} {
		cfg, err := node.Config{
			Dev:       true,
			Data:      t.TempDir(),
			Listen:    "127.0.0.1:0",
			Metrics:   node.MetricsConfig{Listen: "none"},
			Embedding: node.EmbedderConfig{Provider: "local", Model: model},
		}.Complete()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := node.Start(
			t.Context(),
			cfg,
			io.Discard,
		); !errors.Is(err, node.ErrConfig) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("model %q: %v, want %q", model, err, want)
		}
	}
}

func TestANodeDownloadsOnlyOnRequest_N4(t *testing.T) {
	var requests atomic.Int64
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusNotFound)
	}))
	defer mirror.Close()
	t.Setenv("HF_ENDPOINT", mirror.URL)
	t.Setenv("HF_TOKEN", "")
	t.Setenv("HF_HUB_OFFLINE", "")
	cached, _ := cacheWithRecommended(t)
	for _, c := range []struct {
		cache      string
		pull, want bool
	}{{t.TempDir(), false, false}, {cached, true, false}, {t.TempDir(), true, true}} {
		s := nodetest.Start(t, func(cfg *node.Config) { cfg.ModelsDir, cfg.PullModel = c.cache, c.pull })
		if asked := requests.Swap(0) > 0; asked != c.want || s.Logged("continuing without it") != c.want {
			t.Errorf("%+v: asked the hub: %v", c, asked)
		}
		s.Stop()
	}
}

func TestAClusterEmbedsQueriesWhereTheyArriveAndReportsAMissingModel_N4(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	cache, id := cacheWithRecommended(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, func(cfg *node.Config) { cfg.ModelsDir = cache })
	owner, other := c.Nodes[0], c.Nodes[1]
	kb := c.KBs(owner, "dev", "notes", 1)[0]
	owner.CreateKB(t, kb)
	owner.Settle(t, owner.AddText(t, kb, "canary", "The xylophone canary sings in the cellar.").GetName())
	nodetest.Await(t, "the local model has embedded the document", func() bool {
		return servingGeneration(t, owner.Clients, kb).GetBuiltCount() == 1
	})

	embedded := func(m *nodetest.Member) float64 {
		return m.Metrics(t).Sum("granary_cache_misses_total", `kind="questions"`, `level="memory"`)
	}
	find(t, other, kb, "canary")
	before := embedded(owner)
	for i := range 5 {
		if got := find(t, other, kb, fmt.Sprint("canary ", i)); got != "canary" {
			t.Errorf("found %q", got)
		}
	}
	if embedded(owner) != before || embedded(other) < 5 {
		t.Errorf("the owner embedded %v queries, the receiving node %v", embedded(owner)-before, embedded(other))
	}

	bare := c.Add(func(cfg *node.Config) { cfg.ModelsDir = "" })
	c.Settle(owner, other, bare)
	owner.Stop()
	other.Stop()
	c.Settle(bare)
	nodetest.Await(t, "a search names the missing model", func() bool {
		r, _ := bare.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: kb, Query: "canary"})
		return len(r.GetHits()) == 1 && strings.Contains(r.GetMessage(), id)
	})
	nodetest.Await(t, "the cluster's health names the missing model", func() bool {
		return slices.ContainsFunc(health(t, bare).GetHealth().GetProblems(), func(p *granaryv1.HealthProblem) bool {
			return strings.Contains(p.GetMessage(), id)
		})
	})
	if g := servingGeneration(t, bare.Clients, kb); g.GetModel() != id || g.GetBuiltCount() != 1 {
		t.Errorf("serving %v", g)
	}
}

func TestANodeWithoutItsModelHoldsUpARolloutUntilTheHubIsBack_H4(t *testing.T) {
	mirror := hubtest.Start(t)
	t.Setenv("HF_ENDPOINT", mirror.URL)
	t.Setenv("HF_TOKEN", "")
	t.Setenv("HF_HUB_OFFLINE", "")
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	isReady := func(base string) bool {
		request := ok(http.NewRequestWithContext(t.Context(), http.MethodGet, base+"/ready", nil))(t)
		response, err := http.DefaultClient.Do(request)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	}

	c := nodetest.StartCluster(t, pg.Database(t), 1, func(cfg *node.Config) {
		cfg.ModelsDir, cfg.PullModel = t.TempDir(), true
	})
	bare := c.Nodes[0]
	probe := "http://" + bare.MetricsAddr()
	nodetest.Await(t, "an installation that never had the model is ready", func() bool { return isReady(probe) })

	cache, id := cacheWithRecommended(t)
	c.Settle(bare, c.Add(func(cfg *node.Config) { cfg.ModelsDir = cache }))
	nodetest.Await(t, "the rollout is held up", func() bool { return !isReady(probe) })
	if missing := bare.Metrics(t).Sum("granary_models_missing"); missing != 1 || !isReady(bare.URL) {
		t.Errorf("%v models are missing, and the API is ready: %v", missing, isReady(bare.URL))
	}

	mirror.Publish(t, hub.Recommended, filepath.Join(cache, hub.Recommended))
	mirror.Publish(t, hub.Recommended, transformertest.Write(t, "bert", transformer.Embedder)) // main moves on
	nodetest.Await(t, "the rollout goes on", func() bool { return isReady(probe) })

	kb := c.KBs(bare, "dev", "notes", 1)[0]
	bare.CreateKB(t, kb)
	missing := bare.Metrics(t).Sum("granary_models_missing")
	if got := servingGeneration(t, bare.Clients, kb).GetModel(); got != id || missing != 0 {
		t.Errorf("the model is %s, want %s; %v are missing", got, id, missing)
	}
}
