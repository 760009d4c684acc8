package node_test

import (
	"slices"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/proxytest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// openBreaker returns the named circuit breaker as operators see it, or nil if it is closed.
func openBreaker(t *testing.T, m *nodetest.Member, service, operation string) *granaryv1.Breaker {
	t.Helper()
	h := health(t, m)
	all := h.GetHealth().GetBreakers()
	i := slices.IndexFunc(all, func(b *granaryv1.Breaker) bool {
		return b.GetService() == service && b.GetOperation() == operation
	})
	if i < 0 {
		return nil
	}
	if !hasProblem(h, "DEPENDENCY_AWAY", all[i].GetNode()) {
		t.Errorf("%v is no problem", all[i])
	}
	return all[i]
}

// E1, E4: the circuit breaker opens after the first failures of a stopped or hanging database. Calls then
// fail fast, operators see the breaker, and it closes when the database recovers.
func TestFailingDatabaseOpensItsBreaker_E1_E4(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]struct{ begin, end func(*proxytest.Link) }{
		"stopped": {(*proxytest.Link).Cut, (*proxytest.Link).Mend},
		"hanging": {(*proxytest.Link).Hold, (*proxytest.Link).Release},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := nodetest.StartCluster(t, pg.Database(t), 1).Nodes[0]
			m.CreateKB(t, "handbook")
			writeUntilAcknowledged(t, m.Clients, "handbook", "before")
			fail.begin(m.Store)
			nodetest.Await(t, "operators see that the database is left alone", func() bool {
				if err := writeDescription(t, m.Clients, "handbook", "during", "", time.Second); err == nil {
					t.Fatal("a write was acknowledged")
				}
				b := openBreaker(t, m, "database", "commits")
				return b != nil && b.GetLastFailure() != "" && b.GetNode() == "nodes/n1" &&
					b.GetSinceTime().IsValid() &&
					b.GetNextTryTime().IsValid()
			})
			if s := m.Metrics(t); s.Sum("granary_breaker_open", `service="database"`, `operation="commits"`) != 1 {
				t.Error("metrics do not show it")
			}
			fail.end(m.Store)
			writeUntilAcknowledged(t, m.Clients, "handbook", "after")
			nodetest.Await(t, "all breakers are closed", func() bool {
				return len(health(t, m).GetHealth().GetBreakers()) == 0
			})
			if got := readWithRetry(t, m.Clients, "handbook"); got != "after" {
				t.Errorf("%q", got)
			}
		})
	}
}

// E1: the embedding service has a circuit breaker too.
func TestOperatorsSeeTheEmbeddingBreaker_E1(t *testing.T) {
	t.Parallel()
	link := proxytest.NewLink(t, embeddingService(t).Listener.Addr().String())
	m := nodetest.StartCluster(t, pg.Database(t), 1, func(c *node.Config) {
		c.Embedding = node.EmbedderConfig{Provider: "openai", URL: "http://" + link.Addr() + "/v1", Model: "m", Dims: 3}
	}).Nodes[0]
	m.CreateKB(t, "handbook")
	link.Cut()
	m.AddText(t, "handbook", "a.txt", "herons stand in the water")
	nodetest.Await(t, "the service is left alone", func() bool {
		b := openBreaker(t, m, "external_api", "embedding")
		return b.GetState() == granaryv1.BreakerState_BREAKER_STATE_OPEN && b.GetLastFailure() == "EMBEDDER_UNAVAILABLE"
	})
	link.Mend()
	nodetest.Await(t, "it is asked again", func() bool { return openBreaker(t, m, "external_api", "embedding") == nil })
}

// E1: a single-node server also reports its open breakers.
func TestSingleNodeReportsOpenBreakers_E1(t *testing.T) {
	t.Parallel()
	link := proxytest.NewLink(t, embeddingService(t).Listener.Addr().String())
	s := nodetest.Start(t, func(c *node.Config) {
		c.Embedding = node.EmbedderConfig{Provider: "openai", URL: "http://" + link.Addr() + "/v1", Model: "m", Dims: 3}
	})
	createKB(t, s, "handbook")
	link.Cut()
	s.AddText(t, "handbook", "a.txt", "herons stand in the water")
	nodetest.Await(t, "the service is left alone", func() bool {
		r, err := s.Operator.Cluster.GetClusterHealth(t.Context(), &granaryv1.GetClusterHealthRequest{})
		if err != nil {
			t.Fatal(err)
		}
		open := r.GetHealth().GetBreakers()
		return len(open) == 1 && open[0].GetOperation() == "embedding" &&
			hasProblem(r, "DEPENDENCY_AWAY", open[0].GetNode())
	})
}

func TestInvalidBreakerSettingsAreRejected(t *testing.T) {
	for name, b := range map[string]node.BreakerConfig{"databse": {}, "database:": {}, "": {}, "database": {Failures: -1}, "cache:get": {Pause: -time.Second}} {
		if _, err := (node.Config{Dev: true, Breakers: map[string]node.BreakerConfig{name: b}}).Complete(); err == nil {
			t.Errorf("%q: %+v is taken", name, b)
		}
	}
	if _, err := (node.Config{Dev: true, Breakers: map[string]node.BreakerConfig{"external_api:reranking": {AtOnce: 3}}}).Complete(); err != nil {
		t.Error(err)
	}
	for connections, store := range map[int]string{8: "postgres://db/g", 1001: "postgres://db/g", 20: ""} {
		if _, err := (node.Config{Dev: true, Store: node.Secret(store), StoreConnections: connections}).Complete(); err == nil {
			t.Errorf("%d connections to %q are taken", connections, store)
		}
	}
}
