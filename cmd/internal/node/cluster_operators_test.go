package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func placement(t *testing.T, m *nodetest.Member, kb string) *granaryv1.Placement {
	t.Helper()
	r, err := m.Operator.Cluster.GetPlacement(t.Context(), &granaryv1.GetPlacementRequest{
		Tenant:        "dev",
		KnowledgeBase: kb,
	})
	if err != nil {
		t.Fatal(err)
	}
	return r.GetPlacement()
}

func health(t *testing.T, m *nodetest.Member) *granaryv1.GetClusterHealthResponse {
	t.Helper()
	r, err := m.Operator.Cluster.GetClusterHealth(t.Context(), &granaryv1.GetClusterHealthRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// awaitHealthy waits until a cluster of three is healthy. Hand-overs and slow nodes are legitimately
// reported as problems for a moment.
func awaitHealthy(t *testing.T, m *nodetest.Member, what string) {
	t.Helper()
	var h *granaryv1.ClusterHealth
	defer func() {
		if t.Failed() {
			t.Logf("health: %v", h)
		}
	}()
	nodetest.Await(t, what, func() bool {
		h = health(t, m).GetHealth()
		return h.GetState() == granaryv1.HealthState_HEALTH_STATE_OK && h.GetActiveMembers() == 3
	})
}

func relocate(t *testing.T, m *nodetest.Member, tenant, node string) error {
	t.Helper()
	_, err := m.Operator.Cluster.RelocateTenant(
		t.Context(),
		&granaryv1.RelocateTenantRequest{Tenant: tenant, Node: node},
	)
	return err
}

func drain(t *testing.T, m *nodetest.Member, node string) error {
	t.Helper()
	_, err := m.Operator.Cluster.DrainNode(t.Context(), &granaryv1.DrainNodeRequest{Name: node})
	return err
}

func TestOperatorsSteerTheClusterFromAnyNode_A7_B3(t *testing.T) {
	t.Parallel()
	web := nodetest.NewWeb(t)
	c := nodetest.StartCluster(t, pg.Database(t), 3, web.Allow)
	awaitHealthy(t, c.Nodes[1], "a new cluster is well")
	nodetest.Await(t, "all nodes answer in time when asked for advice", func() bool {
		r, err := c.Nodes[2].Operator.Cluster.GetAdvice(t.Context(), &granaryv1.GetAdviceRequest{})
		if err != nil || len(r.GetAdvice()) > 0 {
			t.Fatalf("advice for a new cluster: %v, %v", r, err)
		}
		return len(r.GetUnreachableNodes()) == 0
	})
	scalingPlan(t, c.Nodes[2])
	l := load(c, false, c.Nodes...)
	watched := c.KBs(c.Nodes[0], "dev", "watched", 1)[0]
	c.Nodes[1].CreateKB(t, watched)
	relocations(t, c, watched)
	r, err := c.Nodes[2].Operator.Cluster.Rebalance(t.Context(), &granaryv1.RebalanceRequest{DryRun: true})
	if err != nil || len(r.GetMoves()) != 0 {
		t.Errorf("what would move where nothing is overloaded: %v, %v", r, err)
	}
	l.End()
	wantNoCrashedRuns(t, c)
	t.Run("dead letters", func(t *testing.T) { deadLetters(t, c, web) })
	t.Run("store away", func(t *testing.T) { checkHealthWithoutStore(t, c) })
	t.Run("drain", func(t *testing.T) { drainAllButOne(t, c) })
}

// scalingPlan checks the plan of a cluster in which all nodes have all roles.
func scalingPlan(t *testing.T, m *nodetest.Member) {
	t.Helper()
	processing := granaryv1.ScalingGroup_SCALING_GROUP_PROCESSING
	var r *granaryv1.GetScalingPlanResponse
	nodetest.Await(t, "all nodes answer in time when asked for a plan", func() bool {
		var err error
		r, err = m.Operator.Cluster.GetScalingPlan(
			t.Context(),
			&granaryv1.GetScalingPlanRequest{
				Sizes: []*granaryv1.ScalingSize{{Group: processing, Instances: 3, MinInstances: 5}},
			},
		)
		if err != nil || len(r.GetDecisions()) != 3 {
			t.Fatalf("scaling plan: %v, %v", r, err)
		}
		return len(r.GetUnreachableNodes()) == 0
	})
	for _, d := range r.GetDecisions() {
		target, shared := int32(3), processing
		if d.GetGroup() == processing {
			target, shared = 5, 0
		}
		if d.GetInstances() != 3 || d.GetReadyInstances() != 3 || d.GetTargetInstances() < target ||
			d.GetSharedWith() != shared ||
			len(d.GetReasons()) == 0 {
			t.Errorf("%v", d)
		}
	}
}

// relocations moves the tenant to one node and back, while one client watches a knowledge base and another
// writes to it.
func relocations(t *testing.T, c *nodetest.Cluster, watched string) {
	t.Helper()
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	watch := follow(t, n2.Clients, watched)
	home := placement(t, n1, watched)
	if home.GetNode() != "nodes/n1" || home.GetOverridden() || home.GetHolder() != n1.ID().String() ||
		home.GetEpoch() != 1 {
		t.Errorf("before: %v", home)
	}
	for i, to := range []string{"n3", "n2", ""} {
		if err := relocate(t, c.Nodes[i], "dev", to); err != nil {
			t.Fatal(err)
		}
		if err := writeDescription(t, n3.Clients, watched, "at "+to, "", 10*time.Second); err != nil {
			t.Fatal(err)
		}
		want := c.Node(to)
		if to == "" {
			want = n1
		}
		// The previous owner may have served the write. The watcher then activates the grain on the new
		// one.
		nodetest.Await(t, "the grain is at "+want.Name, func() bool {
			p := placement(t, n2, watched)
			return p.GetNode() == "nodes/"+want.Name && p.GetOverridden() == (to != "") &&
				p.GetHolder() == want.ID().String() &&
				p.GetTableNode() == "nodes/n1" &&
				p.GetEpoch() == int64(i+2) &&
				p.GetActive()
		})
	}
	watch(1 + 3) // created, and written on three nodes
	if err := relocate(t, n1, "dev", "nobody"); reason(t, err) != apierror.ReasonNodeNotFound {
		t.Errorf("relocated to nobody: %v", err)
	}
	v, err := n3.Operator.Cluster.GetView(t.Context(), &granaryv1.GetViewRequest{})
	if err != nil || len(v.GetView().GetOverrides()) != 0 || len(v.GetView().GetMembers()) != 3 {
		t.Errorf("view: %v, %v", v, err)
	}
}

// deadLetters repeatedly fences a document's runs, which the next owner counts as crashes, until the
// document is quarantined. Then an operator retries it.
func deadLetters(t *testing.T, c *nodetest.Cluster, web *nodetest.Web) {
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	name := c.KBs(n1, "dev", "deadly", 1)[0]
	n2.CreateKB(t, name)
	web.Hold()
	doc := n2.AddURL(t, name, web.URL("deadly")).GetName()
	for run := range kb.MaxCrashes {
		web.Await(t, 1)
		// This fences the owner, which finds out at its next hand-over.
		if _, err := c.DB.Exec(
			t.Context(),
			`UPDATE owner SET epoch = epoch + 1, activation = $1, released = true WHERE kind = 'kb' AND id = $2`,
			fmt.Sprintf("thief-%d", run),
			name,
		); err != nil {
			t.Fatal(err)
		}
		if err := relocate(t, n3, "dev", []string{"n2", "n1"}[run%2]); err != nil {
			t.Fatal(err)
		}
	}
	d := n2.Settle(t, doc)
	if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_FAILED ||
		d.GetError().GetReason() != kb.ReasonQuarantined {
		t.Fatalf("after %d crashes: %v", kb.MaxCrashes, d)
	}
	if l := listDeadLetters(t, n3); len(l) != 1 || l[0].GetDocument() != doc || l[0].GetTenant() != "tenants/dev" ||
		l[0].GetReason() != kb.ReasonQuarantined {
		t.Errorf("dead letters: %v", l)
	}
	nodetest.Await(t, "health tells of the dead letter, and of nothing worse", func() bool {
		h := health(t, n2)
		return h.GetHealth().GetState() == granaryv1.HealthState_HEALTH_STATE_DEGRADED &&
			hasProblem(h, "DEAD_LETTERS", "")
	})
	web.Release()
	if err := relocate(t, n3, "dev", ""); err != nil {
		t.Fatal(err)
	}
	retry := func() error {
		_, err := n3.Operator.Cluster.RetryDeadLetter(
			t.Context(),
			&granaryv1.RetryDeadLetterRequest{Tenant: "dev", Document: doc},
		)
		return err
	}
	if err := retry(); err != nil {
		t.Fatal(err)
	}
	d = n1.Settle(t, doc)
	if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY || len(listDeadLetters(t, n1)) != 0 {
		t.Errorf("after the retry: %v, %v", d, listDeadLetters(t, n1))
	}
	if err := retry(); reason(t, err) != apierror.ReasonDeadLetterNotFound {
		t.Errorf("retried a document that is well: %v", err)
	}
	awaitHealthy(t, n1, "all is well after the retry")
}

func listDeadLetters(t *testing.T, m *nodetest.Member) []*granaryv1.DeadLetter {
	t.Helper()
	r, err := m.Operator.Cluster.ListDeadLetters(t.Context(), &granaryv1.ListDeadLettersRequest{})
	if err != nil {
		t.Fatal(err)
	}
	return r.GetDeadLetters()
}

// checkHealthWithoutStore checks the health report while a node cannot reach the store.
func checkHealthWithoutStore(t *testing.T, c *nodetest.Cluster) {
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	first := n2.ID()
	n2.Store.Cut()
	if h := health(t, n2); h.GetHealth().GetState() != granaryv1.HealthState_HEALTH_STATE_UNAVAILABLE ||
		!hasProblem(h, "STORE_UNAVAILABLE", "") {
		t.Errorf("health as seen without the store: %v", h)
	}
	c.Advance(nodetest.Lease * 9 / 10) // a node trusts its lease for so long
	nodetest.Await(t, "the others say that n2 is not well, until they give it up", func() bool {
		h := health(t, n1)
		return hasProblem(h, "NODE_SICK", "nodes/n2") || hasProblem(h, "LEASE_MISSING", "nodes/n2") ||
			n1.View().Gone(first)
	})
	n2.Store.Mend()
	awaitHealthy(
		t,
		n1,
		"all is well again",
	) // until n2 has a lease it may still be evicted, even if the views are stable
	c.Settle(n1, n2, n3)
}

// drainAllButOne drains the nodes in turn, each through another node.
func drainAllButOne(t *testing.T, c *nodetest.Cluster) {
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	if err := drain(t, n1, "nobody"); reason(t, err) != apierror.ReasonNodeNotFound {
		t.Errorf("drained nobody: %v", err)
	}
	told := false // a drain may finish before the health report shows it
	for i, m := range []*nodetest.Member{n3, n2} {
		if err := drain(t, n1, "nodes/"+m.Name); err != nil {
			t.Fatal(err)
		}
		if err := drain(t, n1, m.Name); err != nil {
			t.Errorf("drained a second time: %v", err)
		}
		nodetest.Await(t, m.Name+" has left", func() bool {
			if !told {
				h := health(t, n1)
				told = h.GetHealth().GetState() == granaryv1.HealthState_HEALTH_STATE_DEGRADED &&
					hasProblem(h, "PARTITIONS_MOVING", "")
			}
			now, _ := n1.View().Named(m.Name)
			return now.State == protocol.Left
		})
		c.Settle([]*nodetest.Member{n1, n2}[:2-i]...)
	}
	if !told {
		t.Error("health never told that partitions move")
	}
	nodetest.Await(t, "those that have left know it", func() bool {
		last := n1.View().Version
		return n2.View().Version == last && n3.View().Version == last
	})
	n2.CreateKB(t, "forwarded") // a drained node keeps forwarding
	if err := drain(t, n2, "n1"); reason(t, err) != apierror.ReasonNodeState {
		t.Errorf("drained the last node: %v", err)
	}
	if err := relocate(t, n1, "dev", "n2"); reason(t, err) != apierror.ReasonNodeState {
		t.Errorf("relocated to a node that has left: %v", err)
	}
	r, err := n3.Operator.Cluster.ListNodes(t.Context(), &granaryv1.ListNodesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var states []granaryv1.NodeState
	for _, n := range r.GetNodes() {
		states = append(states, n.GetState())
	}
	if want := []granaryv1.NodeState{
		granaryv1.NodeState_NODE_STATE_LIVE,
		granaryv1.NodeState_NODE_STATE_LEFT,
		granaryv1.NodeState_NODE_STATE_LEFT,
	}; !slices.Equal(
		states,
		want,
	) {
		t.Errorf("nodes: %v", states)
	}
	for _, m := range c.Nodes { // drained nodes keep serving
		if _, err := m.KBs.ListKnowledgeBases(t.Context(), &granaryv1.ListKnowledgeBasesRequest{}); err != nil {
			t.Errorf("%s: %v", m.Name, err)
		}
	}
}
