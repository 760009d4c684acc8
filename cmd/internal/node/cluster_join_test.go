package node_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/sealed/sealedtest"
)

// load starts a workload on knowledge bases of every node.
func load(c *nodetest.Cluster, retry bool, through ...*nodetest.Member) *nodetest.Load {
	var kbs []string
	for _, m := range c.Nodes {
		kbs = append(kbs, c.KBs(m, "dev", "load-"+m.Name, testsize.Of(2, 1))...)
	}
	return c.Load(kbs, retry, through...)
}

// wantNoCrashedRuns checks that no run ended in a crash, and that each activation that wrote was released
// before a takeover. The next owner does not wait for the release of a grain that moves while it loads.
func wantNoCrashedRuns(t *testing.T, c *nodetest.Cluster) {
	t.Helper()
	for what, query := range map[string]string{
		"takeovers without a release": `SELECT count(*) FROM (SELECT FROM audit_owner a JOIN owner o USING (tenant, kind, id)
			WHERE a.epoch > 0 AND a.epoch < o.epoch GROUP BY tenant, kind, id, a.epoch
			HAVING max(a.head) > min(a.head) AND NOT bool_or(a.released)) unreleased`,
		"dead letters": `SELECT count(*) FROM dead_letters`,
	} {
		var n int
		if err := c.DB.QueryRow(t.Context(), query).Scan(&n); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		if n != 0 {
			t.Errorf("%d %s", n, what)
		}
	}
	wantNoRestartedRuns(t, c)
}

// wantNoRestartedRuns checks that no run of a document was started twice in a row.
func wantNoRestartedRuns(t *testing.T, c *nodetest.Cluster) {
	t.Helper()
	unseal, err := sealedtest.Open(t.Context(), c.DB)
	if err != nil {
		t.Fatal(err)
	}
	defer unseal.Close()

	rows, _ := c.DB.Query(t.Context(), `SELECT kind, tenant, id FROM owner WHERE kind = 'kb'`)
	grains, err := pgx.CollectRows(rows, pgx.RowToStructByPos[storeapi.Identity])
	if err != nil {
		t.Fatal(err)
	}

	again := 0
	for _, id := range grains {
		events, err := sealedtest.ReadJournal(t.Context(), unseal, c.DB, id)
		if err != nil {
			t.Fatal(err)
		}

		before := make(map[string]string) // the type of each document's latest event
		for _, e := range events {
			ev, err := event.Decode(e.Type, e.Data)
			if err != nil {
				t.Fatal(err)
			}
			if e.Type == "document.started" && before[kb.Subject(ev)] == e.Type {
				again++
			}
			before[kb.Subject(ev)] = e.Type
		}
	}
	if again > 0 {
		t.Errorf("%d runs started anew without a pause", again)
	}
}

// wantGradualMoves checks that no view change moved more than a tenth of the partitions, rounded up. It
// returns the number that each view moved.
func wantGradualMoves(t *testing.T, c *nodetest.Cluster) map[int64]int {
	t.Helper()
	views := c.Views(t)
	tables := protocol.NewTables(nodetest.Table, 8)
	moved := make(map[int64]int)
	var was []protocol.NodeID
	for version := int64(1); version <= int64(len(views)); version++ {
		p, err := protocol.NewPlacement(views[version], tables)
		if err != nil {
			t.Fatal(err)
		}
		is := p.Partitions()
		for i := range was {
			if was[i] != is[i] {
				moved[version]++
			}
		}
		if most := (len(is) + protocol.Rounds - 1) / protocol.Rounds; moved[version] > most {
			t.Errorf("view %d moves %d partitions of %d, at most %d may", version, moved[version], len(is), most)
		}
		was = is
	}
	return moved
}

// No call may fail here, so this test does not share the processors with the package's other tests.
func TestNodesJoinLeaveAndRestartWhileClientsWork_A3_H3(t *testing.T) {
	testsize.Long(t)
	c := nodetest.StartCluster(t, pg.Database(t), 3)
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	l := load(c, false, n1, n2, n3)
	n4 := c.Add()
	c.Settle(n1, n2, n3, n4)
	if _, err := n1.Operator.Cluster.DrainNode(t.Context(), &granaryv1.DrainNodeRequest{Name: "n3"}); err != nil {
		t.Fatal(err)
	}
	c.Settle(n1, n2, n4) // the load still goes through n3
	left, _ := n1.View().Named("n3")
	if left.State != protocol.Left || len(activationsOn(t, n1, "n3")) != 0 {
		t.Errorf("n3 is %s and has %v", left.State, activationsOn(t, n1, "n3"))
	}
	n2.Stop() // as SIGTERM does
	c.Settle(n1, n4)
	again := c.Add(func(cfg *node.Config) { cfg.Node = "n2" })
	l.Use(again)
	c.Settle(n1, again, n4)
	l.End()
	if moved := wantGradualMoves(t, c); len(moved) < 3*protocol.Rounds { // most rounds must move something
		t.Errorf("partitions moved in %d views only: %v", len(moved), moved)
	}
	wantNoCrashedRuns(t, c)
}

// activationsOn lists the grains on a node as an operator sees them.
func activationsOn(t *testing.T, m *nodetest.Member, name string) []*granaryv1.Activation {
	t.Helper()
	r, err := m.Operator.Cluster.ListActivations(
		t.Context(),
		&granaryv1.ListActivationsRequest{Node: name, PageSize: 1000},
	)
	if err != nil {
		return nil // the node has left
	}
	return r.GetActivations()
}

// events returns the types of a document's events, up to the first of type last.
func events(t *testing.T, s *nodetest.Clients, document, last string) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	stream, err := s.Events.WatchEvents(ctx, &granaryv1.WatchEventsRequest{
		KnowledgeBase: kbOf(document),
		FromStart:     true,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	var types []string
	for {
		m, err := stream.Receive()
		if err != nil {
			t.Fatalf("events of %s until %s: %v after %v", document, last, err, types)
		}
		if e := m.GetEvent(); e.GetDocument() == document {
			types = append(types, e.GetType())
			if e.GetType() == last {
				return types
			}
		}
	}
}

// kbOf returns the knowledge base id in a document's name.
func kbOf(document string) string {
	kb, _, _ := strings.Cut(strings.TrimPrefix(document, "knowledgeBases/"), "/")
	return kb
}

func TestProcessingResumesElsewhereWhenANodeStops_A5_H3(t *testing.T) {
	t.Parallel()
	web := nodetest.NewWeb(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, web.Allow)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	web.Hold()
	var docs []string
	for _, kb := range c.KBs(n2, "dev", "busy", 3) {
		n1.CreateKB(t, kb)
		docs = append(docs, n1.AddURL(t, kb, web.URL("page-"+kb)).GetName())
	}
	web.Await(t, len(docs))
	n2.Stop()
	web.Await(t, len(docs)) // without a client's call
	web.Release()
	for _, name := range docs {
		types := events(t, n1.Clients, name, "document.indexed")
		want := []string{"document.added", "document.started", "document.paused", "document.started"}
		if !slices.Equal(types[:min(4, len(types))], want) {
			t.Errorf("%s: %v", name, types)
		}
		if d := n1.Settle(t, name); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			t.Errorf("%v", d)
		}
	}
	wantNoCrashedRuns(t, c)
}
