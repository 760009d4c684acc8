package node_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/qdranttest"
	"granary.dev/granary/storage/redistest"
)

func healthReasons(t *testing.T, s *nodetest.Server) (reasons []string) {
	t.Helper()
	res, err := s.Operator.Cluster.GetClusterHealth(t.Context(), &granaryv1.GetClusterHealthRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range res.GetHealth().GetProblems() {
		reasons = append(reasons, p.GetReason())
	}
	return reasons
}

func TestAPausedServerContactsNothingUntilItIsResumed_O2(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var hooks, pages, vectors atomic.Int64
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			hooks.Add(1)
		} else {
			pages.Add(1)
		}
	}))
	t.Cleanup(web.Close)
	qdrant, redis := qdranttest.New(t, ""), redistest.Start(t, redistest.Options{})
	qdrant.Listen(func(string, proto.Message, proto.Message, error) { vectors.Add(1) })
	password := filepath.Join(t.TempDir(), "password")
	must(nil, os.WriteFile(password, []byte(redis.Password), 0o600))
	data := t.TempDir()
	store, err := embedded.Open(t.Context(), embedded.Config{Dir: data})
	must(nil, err)
	must(nil, store.Pause(t.Context(), storeapi.PausedByRestore))
	must(nil, store.Close())
	s := nodetest.Start(t, withQdrant(qdrant.Addr()), func(c *node.Config) {
		c.Data = data
		c.Redis = node.RedisConfig{
			Addresses:    []string{redis.Addr()},
			PasswordFile: password,
			Timeout:      time.Minute,
		}
		c.Fetch.Ports = append(c.Fetch.Ports, web.Listener.Addr().(*net.TCPAddr).AddrPort().Port())
	})
	keys := redis.Client()
	defer keys.Close()
	cached := func() bool { return keys.DBSize(t.Context()).Val() > 0 }

	hook, err := s.Webhooks.CreateWebhook(
		t.Context(),
		&granaryv1.CreateWebhookRequest{Webhook: &granaryv1.Webhook{Url: web.URL}},
	)
	must(nil, err)
	s.CreateKB(t, "kb")
	must(s.Sites.CreateSite(t.Context(), &granaryv1.CreateSiteRequest{
		Parent: "kb",
		Site:   &granaryv1.Site{Address: web.URL, Interval: durationpb.New(time.Hour)},
	}))
	doc := s.AddText(t, "kb", "silo.txt", "Grain is kept dry in a silo.")
	nodetest.Await(t, "the document is found by keyword", func() bool {
		return nodetest.Finds(t, s.Clients, "kb", "silo", doc.GetName())
	})
	must(s.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: "where is grain stored"}))
	if _, err := s.Webhooks.TestWebhook(
		t.Context(),
		&granaryv1.TestWebhookRequest{Name: hook.GetWebhook().GetName()},
	); err == nil ||
		!strings.Contains(err.Error(), "paused") {
		t.Errorf("a test delivery: %v", err)
	}
	s.Restart()
	if hooks.Load()+pages.Load()+vectors.Load() > 0 || cached() {
		t.Fatalf("while paused: %d deliveries, %d pages, %d Qdrant requests, Redis used: %v",
			hooks.Load(), pages.Load(), vectors.Load(), cached())
	}
	if !slices.Contains(healthReasons(t, s), "CLUSTER_PAUSED") || !s.Logged("the cluster is paused") ||
		s.Metrics(t).Sum("granary_cluster_paused") != 1 {
		t.Error("the pause is missing from the health, the log or the metrics")
	}

	for _, want := range []bool{true, false} {
		if res, err := s.Operator.Cluster.ResumeCluster(
			t.Context(),
			&granaryv1.ResumeClusterRequest{},
		); err != nil ||
			res.GetResumed() != want {
			t.Fatalf("resume: %v, %v", res, err)
		}
	}
	s.Settle(t, doc.GetName())
	nodetest.Await(t, "a webhook is sent", func() bool { return hooks.Load() > 0 })
	nodetest.Await(t, "the site is synced", func() bool { return pages.Load() > 0 })
	nodetest.Await(t, "Qdrant has the vectors", func() bool { return qdrant.Points() > 0 })
	must(s.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: "how is grain dried"}))
	nodetest.Await(t, "Redis has the query", cached)
	if reasons := healthReasons(t, s); slices.Contains(reasons, "CLUSTER_PAUSED") {
		t.Errorf("after the resume: %v", reasons)
	}
}
