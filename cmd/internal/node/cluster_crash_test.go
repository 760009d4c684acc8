package node_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/pgtest"
)

// writeDescription sets a knowledge base's description with a timeout. An empty key means a random one.
func writeDescription(t *testing.T, s *nodetest.Clients, kb, text, key string, within time.Duration) error {
	t.Helper()
	if key == "" {
		key = rand.Text()
	}
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	r, err := s.KBs.UpdateKnowledgeBase(ctx, &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{Name: kb, Description: text},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"description"}},
		RequestId:     key,
	})
	if err == nil && r.GetKnowledgeBase().GetDescription() != text {
		return fmt.Errorf("the answer says %q", r.GetKnowledgeBase().GetDescription())
	}
	return err
}

func readDescription(t *testing.T, s *nodetest.Clients, kb string, within time.Duration) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within)
	defer cancel()
	r, err := s.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: kb})
	return r.GetKnowledgeBase().GetDescription(), err
}

// readWithRetry reads the description, and retries while the cluster is unavailable.
func readWithRetry(t *testing.T, s *nodetest.Clients, kb string) string {
	t.Helper()
	var got string
	nodetest.Await(t, "a read of "+kb+" is answered", func() bool {
		var err error
		if got, err = readDescription(t, s, kb, 10*time.Second); err != nil && !isUnavailable(err) {
			t.Fatalf("%s: %v", kb, err)
		}
		return err == nil
	})
	return got
}

// isUnavailable reports whether err is UNAVAILABLE or DEADLINE_EXCEEDED.
func isUnavailable(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeUnavailable, connect.CodeDeadlineExceeded:
		return err != nil
	}
	return false
}

// writeUntilAcknowledged retries a write with one idempotency key until it succeeds.
func writeUntilAcknowledged(t *testing.T, s *nodetest.Clients, kb, text string) {
	t.Helper()
	key := "until-" + kb + text
	nodetest.Await(t, "a write to "+kb+" is acknowledged", func() bool {
		err := writeDescription(t, s, kb, text, key, 10*time.Second)
		if err != nil && !isUnavailable(err) {
			t.Fatalf("%s: %v", kb, err)
		}
		return err == nil
	})
}

// crashWithWork starts processing documents on m, and crashes m. It returns the documents, their knowledge
// bases, and a watcher of one of these.
func crashWithWork(
	t *testing.T,
	c *nodetest.Cluster,
	web *nodetest.Web,
	m, through *nodetest.Member,
) (docs, kbs []string, watch func(int64)) {
	t.Helper()
	kbs = c.KBs(m, "dev", "lost", 3)
	web.Hold()
	for _, kb := range kbs {
		through.CreateKB(t, kb)
		if err := writeDescription(t, through.Clients, kb, "before", "", 10*time.Second); err != nil {
			t.Fatal(err)
		}
		docs = append(docs, through.AddURL(t, kb, web.URL("page-"+kb)).GetName())
	}
	web.Await(t, len(docs))
	watch = follow(t, through.Clients, kbs[0])
	watch(4) // created, listed, written, a document added
	m.Crash()
	return docs, kbs, watch
}

func TestCrashedNodesWorkResumesElsewhere_E5_A4(t *testing.T) {
	t.Parallel()
	web := nodetest.NewWeb(t)
	c := nodetest.StartCluster(t, pg.Database(t), 3, web.Allow)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	first := n3.ID()
	l := load(c, true, n1, n2)
	docs, kbs, watch := crashWithWork(t, c, web, n3, n1)
	for _, kb := range kbs {
		writeUntilAcknowledged(t, n1.Clients, kb, "after")
	}
	if !n1.View().Gone(first) {
		t.Error("a node took over from one that is a member")
	}
	checkEvictedNode(t, n3, kbs)
	web.Await(t, len(docs)) // the runs have restarted without a client's call
	web.Release()
	for _, name := range docs {
		types := events(t, n2.Clients, name, "document.indexed")
		want := []string{"document.added", "document.started", "document.started"}
		if !slices.Equal(types[:min(3, len(types))], want) {
			t.Errorf("%s: %v", name, types)
		}
	}
	watch(4 + 1 + 4) // the test's writes before and after the crash, and the runs
	l.End()
	n3.Store.Mend()
	n3.Actors.Mend()
	nodetest.Await(t, "n3 is back under a new id", func() bool {
		m, ok := n1.View().Named("n3")
		return ok && m.State == protocol.Live && m.NodeID != first
	})
	c.Settle(n1, n2, n3)
	for _, kb := range kbs {
		if got := readWithRetry(t, n3.Clients, kb); got != "after" {
			t.Errorf("%s through the node that is back: %q", kb, got)
		}
	}
}

// checkEvictedNode calls a node that does not know that it was evicted. A read must fail or return what the
// new owner has acknowledged, and no write may succeed.
func checkEvictedNode(t *testing.T, m *nodetest.Member, kbs []string) {
	t.Helper()
	var all sync.WaitGroup
	for _, kb := range kbs {
		all.Go(func() {
			got, err := readDescription(t, m.Clients, kb, 700*time.Millisecond)
			if err == nil && got != "after" || err != nil && !isUnavailable(err) {
				t.Errorf("INV6: %s through a node that was given up: %q, %v", kb, got, err)
			}
			if err := writeDescription(t, m.Clients, kb, "zombie", "", 700*time.Millisecond); !isUnavailable(err) {
				t.Errorf("INV1: a write to %s through a node that was given up: %v", kb, err)
			}
		})
	}
	all.Wait()
}

// The subtests partition one cluster in turn. Each ends when the cluster has recovered.
func TestPartitionsCauseNoStaleReadsOrLostWrites_E5(t *testing.T) {
	t.Parallel()
	c := nodetest.StartCluster(t, pg.Database(t), 2)
	t.Run("a node without its store reads until its lease ends", func(t *testing.T) { checkStorePartition(t, c) })
	t.Run("statements that arrive after the lease change nothing", func(t *testing.T) { lateStatements(t, c) })
	t.Run("nodes that do not reach each other stay members and serve their own", func(t *testing.T) {
		checkPeerPartition(t, c)
	})
	t.Run("a node without its store stops in time", func(t *testing.T) { stopsWithoutStore(t, c) })
}

func checkStorePartition(t *testing.T, c *nodetest.Cluster) {
	n1, n2 := c.Nodes[0], c.Nodes[1]
	first, kb := n2.ID(), c.KBs(n2, "dev", "cut", 1)[0]
	n1.CreateKB(t, kb)
	writeUntilAcknowledged(t, n1.Clients, kb, "before")
	n2.Settle(t, n2.AddText(t, kb, "a.txt", "herons stand in the water").GetName())
	// waits for the index, which may still be loading, and caches no text
	nodetest.Finds(t, n2.Clients, kb, "zebras", "")
	n2.Store.Cut()
	for _, m := range c.Nodes {
		if got, err := readDescription(t, m.Clients, kb, nodetest.Lease/2); err != nil || got != "before" {
			t.Errorf("INV6: a read under the lease through %s: %q, %v", m.Name, got, err)
		}
	}
	if err := writeDescription(t, n2.Clients, kb, "during", "during", 500*time.Millisecond); !isUnavailable(err) {
		t.Errorf("a write without the store: %v", err)
	}
	n2.Expire()
	writeUntilAcknowledged(t, n1.Clients, kb, "after") // served by n1 once n2 is evicted
	if !n1.View().Gone(first) {
		t.Error("n1 took over from a member")
	}
	if got, err := readDescription(
		t,
		n2.Clients,
		kb,
		700*time.Millisecond,
	); err == nil && got != "after" ||
		err != nil && !isUnavailable(err) {
		t.Errorf("INV6: through the node without a store: %q, %v", got, err)
	}
	staleAnswer(t, n2, kb)
	n2.Store.Mend()
	c.Settle(n1, n2)
	if n2.ID() == first {
		t.Error("a node that was given up came back with its old id")
	}
	if got := readWithRetry(t, n2.Clients, kb); got != "after" {
		t.Errorf("%q", got)
	}
	if !n2.Logged("WARN", "this node was evicted") {
		t.Error("n2 did not say what happened to it")
	}
}

// staleAnswer searches on a node that does not know that it lost its grains. Only a search that allows
// stale results is served, and it is marked as stale.
func staleAnswer(t *testing.T, m *nodetest.Member, kb string) {
	t.Helper()
	ask := func(stale bool, within time.Duration) (*granaryv1.SearchResponse, error) {
		ctx, cancel := context.WithTimeout(t.Context(), within)
		defer cancel()
		return m.Search.Search(ctx, &granaryv1.SearchRequest{KnowledgeBase: kb, Query: "herons", AllowStale: stale})
	}
	if r, err := ask(true, 30*time.Second); err != nil || !r.GetStale() || len(r.GetHits()) != 1 {
		t.Errorf("stale search without a store: %v, %v", r, err)
	}
	if r, err := ask(false, 2*time.Second); !isUnavailable(err) {
		t.Errorf("search without a store: %v, %v", r, err)
	}
}

// stopsWithoutStore stops a node gracefully while it cannot reach the store.
func stopsWithoutStore(t *testing.T, c *nodetest.Cluster) {
	n2 := c.Nodes[1]
	n2.Store.Cut()
	n2.StopCutOff()
	if !n2.Logged("WARN", "without leaving the cluster", "no lease") {
		t.Error("it does not say that it did not leave")
	}
	c.Settle(nodesExcept(c, n2)...)
}

// writeWhileCut writes through the owner during a partition. A gateway caches a caller's access for less
// than a second, and the tenant may be on the other side. If the write fails for that reason, the links are
// restored briefly to refresh the cache.
func writeWhileCut(t *testing.T, kb string, owner, other *nodetest.Member) error {
	for try := 1; ; try++ {
		err := writeDescription(t, owner.Clients, kb, "own", "", 5*time.Second)
		if err == nil || try == 6 || !isUnavailable(err) {
			return err
		}
		owner.Actors.Mend()
		other.Actors.Mend()
		writeUntilAcknowledged(t, owner.Clients, kb, fmt.Sprint("mended ", try))
		owner.Actors.Cut()
		other.Actors.Cut()
	}
}

// checkPeerPartition cuts the link between two nodes that can both reach the store.
func checkPeerPartition(t *testing.T, c *nodetest.Cluster) {
	n1, n2 := c.Nodes[0], c.Nodes[1]
	kb1, kb2 := c.KBs(n1, "dev", "peer", 1)[0], c.KBs(n2, "dev", "peer", 1)[0]
	n1.CreateKB(t, kb1)
	n1.CreateKB(t, kb2)
	ids := []protocol.NodeID{n1.ID(), n2.ID()}
	n1.Actors.Cut()
	n2.Actors.Cut()
	for kb, way := range map[string][2]*nodetest.Member{kb1: {n1, n2}, kb2: {n2, n1}} {
		if err := writeWhileCut(t, kb, way[0], way[1]); err != nil {
			t.Errorf("%s on its node: %v", kb, err)
		}
		if got, err := readDescription(t, way[1].Clients, kb, 300*time.Millisecond); !isUnavailable(err) {
			t.Errorf("%s through the other side: %q, %v", kb, got, err)
		}
	}
	late := c.Make()
	late.Actors.Cut()
	joined := make(chan error, 1)
	go func() { joined <- late.Begin(t.Context()) }()
	nodetest.Await(t, "a node that nobody reaches is refused", func() bool {
		return late.Logged("cannot join", "is unreachable")
	})
	health, err := n1.Operator.Cluster.GetClusterHealth(t.Context(), &granaryv1.GetClusterHealthRequest{})
	if err != nil || health.GetHealth().GetState() != granaryv1.HealthState_HEALTH_STATE_UNAVAILABLE ||
		!hasProblem(health, "NODE_UNREACHABLE", "nodes/n2") {
		t.Errorf("health: %v, %v", health, err)
	}
	for _, m := range c.Nodes {
		m.Actors.Mend()
	}
	if err := <-joined; err != nil {
		t.Fatal(err)
	}
	c.Settle(c.Nodes...)
	if n1.ID() != ids[0] || n2.ID() != ids[1] {
		t.Error("somebody was given up who has the store")
	}
	for _, m := range c.Nodes {
		for _, kb := range []string{kb1, kb2} {
			if got := readWithRetry(t, m.Clients, kb); got != "own" {
				t.Errorf("%s through %s: %q", kb, m.Name, got)
			}
		}
	}
}

func hasProblem(r *granaryv1.GetClusterHealthResponse, reason, node string) bool {
	return slices.ContainsFunc(r.GetHealth().GetProblems(), func(p *granaryv1.HealthProblem) bool {
		return p.GetReason() == reason && (node == "" || p.GetNode() == node) && p.GetMessage() != ""
	})
}

// lateStatements delays a node's statements, including writes, until it is evicted. When they arrive, the
// new owner has written to one knowledge base and only read the other.
func lateStatements(t *testing.T, c *nodetest.Cluster) {
	n1, n2 := c.Nodes[0], c.Nodes[1]
	first := n2.ID()
	l := load(c, true, n1, n2)
	kbs := c.KBs(n2, "dev", "held", 2)
	for _, kb := range kbs {
		n1.CreateKB(t, kb)
		writeUntilAcknowledged(t, n1.Clients, kb, "before")
	}
	n2.Store.Hold()
	late := make(chan error, len(kbs))
	for _, kb := range kbs {
		go func() { late <- writeDescription(t, n2.Clients, kb, "late", "", time.Minute) }()
	}
	n2.Expire()
	nodetest.Await(t, "n2 is given up", func() bool { return n1.View().Gone(first) })
	writeUntilAcknowledged(t, n1.Clients, kbs[0], "new owner")
	if got := readWithRetry(t, n1.Clients, kbs[1]); got != "before" {
		t.Errorf("%q", got)
	}
	n2.Store.Release()
	acknowledged := 0
	for range kbs {
		if err := <-late; err == nil {
			acknowledged++ // it was not applied, so it was resent to the new owner
		} else if !isUnavailable(err) {
			t.Error(err)
		}
	}
	shown := 0
	for _, kb := range kbs {
		for _, m := range c.Nodes {
			got := readWithRetry(t, m.Clients, kb)
			if got == "late" {
				shown++
			} else if got != map[string]string{kbs[0]: "new owner", kbs[1]: "before"}[kb] {
				t.Errorf("%s through %s: %q", kb, m.Name, got)
			}
		}
	}
	if shown != acknowledged*len(c.Nodes) {
		t.Errorf("INV7: %d late writes were acknowledged, the nodes show %d", acknowledged, shown)
	}
	c.Settle(n1, n2)
	l.End()
}

func TestAnOutageOfTheDatabaseEvictsNobody_E5(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	own := newPostgres(t)
	c := nodetest.StartCluster(t, own.Database(t), 3)
	var ids []protocol.NodeID
	for _, m := range c.Nodes {
		ids = append(ids, m.ID())
	}
	l := load(c, true, c.Nodes...)
	server := own.Server(t)
	for what, outage := range map[string]func() error{
		"a crash of the server":       func() error { return server.Restart(t.Context(), pgtest.Immediate) },
		"an outage of several leases": func() error { return longOutage(t, server, c) },
	} {
		if err := outage(); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		wrote := l.Writes.Load()
		nodetest.Await(t, "writes go on after "+what, func() bool { return l.Writes.Load() > wrote+50 })
	}
	for n := range *outages - 2 {
		if err := server.Restart(t.Context(), pgtest.Immediate); err != nil {
			t.Fatal(err)
		}
		wrote := l.Writes.Load()
		nodetest.Await(t, fmt.Sprintf("writes go on after crash %d", n+2), func() bool {
			return l.Writes.Load() > wrote+20
		})
	}
	l.End()
	c.Settle(c.Nodes...)
	for i, m := range c.Nodes {
		if m.ID() != ids[i] {
			t.Errorf("%s was given up", m.Name)
		}
	}
}

// longOutage stops PostgreSQL until all leases have expired. One node reconnects first, and must give the
// others time to renew.
func longOutage(t *testing.T, server *pgtest.Server, c *nodetest.Cluster) error {
	t.Helper()
	if err := server.Pause(); err != nil {
		return err
	}
	for _, m := range c.Nodes {
		m.Store.Cut()
	}
	if err := server.Resume(t.Context()); err != nil {
		return err
	}
	c.DB.Reset()
	c.Advance(nodetest.Lease + nodetest.Lease/2)
	first := c.Nodes[0]
	first.Store.Mend()
	nodetest.Await(t, "the first node has a lease again", func() bool {
		var held bool
		err := c.DB.QueryRow(t.Context(), `SELECT expires > clock_timestamp() FROM node_lease WHERE node = $1`,
			first.ID().String()).Scan(&held)
		return err == nil && held
	})
	c.Advance(nodetest.Lease / 4)
	for _, m := range nodesExcept(c, first) {
		m.Store.Mend()
	}
	return nil
}
