package node_test

import (
	"fmt"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func singleNodeOnMap(t *testing.T, s *nodetest.Server, tenant string) *granaryv1.MappedNode {
	t.Helper()
	m, err := s.Operator.Cluster.GetClusterMap(t.Context(), &granaryv1.GetClusterMapRequest{Tenant: tenant})
	if err != nil || len(m.GetNodes()) != 1 || m.GetView() != nil {
		t.Fatalf("map of a server that is alone: %v, %v", m, err)
	}
	return m.GetNodes()[0]
}

func TestMapHasTheFirstGrainsOfANode_J1(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	for i := range 120 {
		s.CreateKB(t, fmt.Sprintf("kb-%03d", i))
	}
	n := singleNodeOnMap(t, s, "tenants/dev")
	if len(n.GetActivations()) != 50 || !n.GetMoreActivations() {
		t.Fatalf("%d grains, more: %v", len(n.GetActivations()), n.GetMoreActivations())
	}
	for i, a := range n.GetActivations() {
		if want := fmt.Sprintf("kb-%03d", i); a.GetId() != want {
			t.Errorf("%s stands in the place of %s", a.GetId(), want)
		}
	}
	// The tenant's own grain is active, because the audit log looks it up.
	if n = singleNodeOnMap(t, s, "other"); len(n.GetActivations()) > 1 || n.GetMoreActivations() {
		t.Errorf("of another tenant: %v", n)
	}
}

func TestMapHasAGenerationUntilItServes_J1(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	s.Settle(t, s.AddText(t, "notes", "hours", "The office opens at nine.").GetName())
	if _, err := s.KBs.RebuildKnowledgeBase(
		t.Context(),
		&granaryv1.RebuildKnowledgeBaseRequest{Name: "notes", Hold: true},
	); err != nil {
		t.Fatal(err)
	}
	var builds []*granaryv1.GenerationBuild
	nodetest.Await(t, "the generation is ready", func() bool {
		builds = singleNodeOnMap(t, s, "").GetBuilds()
		return len(builds) == 1 && builds[0].GetState() == granaryv1.GenerationState_GENERATION_STATE_READY
	})
	if b := builds[0]; b.GetKnowledgeBase() != "knowledgeBases/notes" || b.GetNumber() != 2 ||
		b.GetDocumentCount() != 1 {
		t.Errorf("build: %v", b)
	}
	if _, err := s.KBs.PromoteRebuild(t.Context(), &granaryv1.PromoteRebuildRequest{Name: "notes"}); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "nothing is built", func() bool { return len(singleNodeOnMap(t, s, "").GetBuilds()) == 0 })
}

func TestGenerationMovesOnTheMapWithItsKnowledgeBase_J1(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	c := nodetest.StartCluster(t, pg.Database(t), 2)
	door := c.Nodes[0]
	door.CreateKB(t, "notes")
	if _, err := door.KBs.RebuildKnowledgeBase(
		t.Context(),
		&granaryv1.RebuildKnowledgeBaseRequest{Name: "notes", Hold: true},
	); err != nil {
		t.Fatal(err)
	}
	for i, owner := range []string{"n2", "n1"} {
		if err := relocate(t, door, "dev", owner); err != nil {
			t.Fatal(err)
		}
		nodetest.Await(t, "only "+owner+" builds", func() bool {
			if _, err := door.KBs.GetKnowledgeBase(
				t.Context(),
				&granaryv1.GetKnowledgeBaseRequest{Name: "notes"},
			); err != nil {
				return false
			}
			m, err := door.Operator.Cluster.GetClusterMap(t.Context(), &granaryv1.GetClusterMapRequest{})
			return err == nil && len(m.GetNodes()[i].GetBuilds()) == 0 && len(m.GetNodes()[1-i].GetBuilds()) == 1
		})
	}
}
