package node_test

import (
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

// lossEnv is a server whose knowledge bases share the collections of a fake Qdrant.
type lossEnv struct {
	*testing.T
	*nodetest.Server
	qdrant *qdranttest.Server
}

func newLossEnv(t *testing.T, kbs ...string) *lossEnv {
	t.Helper()
	t.Parallel()
	env := &lossEnv{T: t, qdrant: qdranttest.New(t, "")}
	env.Server = nodetest.Start(t, withQdrant(env.qdrant.Addr()), patientWithQdrant)
	for _, kb := range kbs {
		createKB(t, env.Server, kb)
		env.add(kb, "silo")
	}
	return env
}

func (e *lossEnv) add(kb, name string) string {
	e.Helper()
	return e.Settle(e.T, e.AddText(e.T, kb, name, farm[name]).GetName()).GetName()
}

// expectLost searches twice, because the second search could come from a cache.
func (e *lossEnv) expectLost(kb, query string, want bool) {
	e.Helper()
	for range 2 {
		r := search(e.T, e.Server, kb, query)
		saysSo := r.GetFallbackUsed() == "keyword_search" && strings.Contains(r.GetMessage(), "lost")
		hasVectors := slices.ContainsFunc(r.GetHits(), func(h *v1.Hit) bool {
			return h.GetDisplayName() == "silo" && h.GetParts().GetHasVector()
		})
		if saysSo != want || hasVectors == want {
			e.Fatalf("%s, %q: want lost to be %t: %v", kb, query, want, r)
		}
	}
}

func (e *lossEnv) check(kb string, repair bool) *v1.CheckKnowledgeBaseResponse {
	e.Helper()
	return ok(e.KBs.CheckKnowledgeBase(e.Context(), &v1.CheckKnowledgeBaseRequest{Name: kb, Repair: repair}))(e.T)
}

func (e *lossEnv) receipts() int {
	return len(ok(e.Erasures.ListErasureReceipts(e.Context(), &v1.ListErasureReceiptsRequest{}))(e.T).GetReceipts())
}

// awaitFailedErasure returns once an erasure has ended its first attempt without a receipt.
func (e *lossEnv) awaitFailedErasure(message string) {
	e.Helper()
	nodetest.Await(e.T, "the erasure waits", func() bool { return e.Logged(message, "repair-vectors") })
	if n := e.receipts(); n > 0 {
		e.Fatalf("%d receipts", n)
	}
}

// repairVectors does what the command does, and returns the problems that remain.
func repairVectors(t *testing.T, operator *nodetest.Clients) (problems []string) {
	t.Helper()
	for request := new(v1.RepairVectorsRequest); ; {
		r, err := operator.Cluster.RepairVectors(t.Context(), request)
		if err != nil {
			return []string{err.Error()}
		}

		problems = append(problems, r.GetProblems()...)
		if request.PageToken = r.GetNextPageToken(); request.GetPageToken() == "" {
			return problems
		}
	}
}

func TestOnlyItsOwnRepairEndsTheLossOfAKnowledgeBase_E6(t *testing.T) {
	env := newLossEnv(t, "farm", "other")
	env.expectLost("farm", "cereals", false)

	env.qdrant.Swap()
	env.expectLost("farm", "storing wheat", true)
	if !env.check("farm", false).GetLost() || !slices.Contains(healthReasons(t, env.Server), "VECTORS_LOST") {
		t.Error("the check or the health does not report the loss")
	}

	// The collection is back, and then has vectors of this knowledge base too.
	env.check("other", true)
	env.expectLost("other", "storing wheat", false)
	env.expectLost("farm", "storing wheat", true)
	env.add("farm", "mill")
	env.Restart()
	env.expectLost("farm", "storing wheat", true)

	if r := env.check("farm", true); r.GetLost() || r.GetWrittenChunks() == 0 {
		t.Errorf("the repair: %v", r)
	}
	env.expectLost("farm", "storing wheat", false)
	if reasons := healthReasons(t, env.Server); len(reasons) > 0 {
		t.Errorf("after the repair: %q", reasons)
	}
}

func TestALossIsReportedBeforeTheNextSearch_E6(t *testing.T) {
	env := newLossEnv(t, "farm")
	env.expectLost("farm", "cereals", false)

	env.qdrant.Swap()
	await(func() bool { return slices.Contains(healthReasons(t, env.Server), "VECTORS_LOST") })
	repairVectors(t, env.Operator)
	env.expectLost("farm", "storing wheat", false)

	// This loss is repaired before anything has noticed it, and must not be reported afterwards.
	env.qdrant.Swap()
	env.check("farm", true)
	for range 2 {
		if reasons := healthReasons(t, env.Server); len(reasons) > 0 {
			t.Errorf("after the repair: %q", reasons)
		}
	}
}

func TestAnotherClusterConfirmsNoErasure_E6_M4(t *testing.T) {
	env := newLossEnv(t, "farm")
	before := env.qdrant.Points()
	mill := env.add("farm", "mill")

	restore := env.qdrant.Swap()
	ok(env.Documents.DeleteDocument(t.Context(), &v1.DeleteDocumentRequest{Name: mill}))(t)
	env.awaitFailedErasure("documents not erased yet")

	// Nothing was lost, so no repair is needed.
	restore()
	await(func() bool { return env.receipts() == 1 })
	if n := env.qdrant.Points(); n != before {
		t.Errorf("%d points, want %d", n, before)
	}
	env.expectLost("farm", "cereals", false)
}

func TestAWriteToAnotherClusterCountsAsALoss_E6(t *testing.T) {
	env := newLossEnv(t, "farm")
	restore := env.qdrant.Swap()
	env.add("farm", "mill")

	restore()
	env.expectLost("farm", "cereals", true)
}

func TestOneRepairReachesAllKnowledgeBasesAndDeletedOnes_E6_M4(t *testing.T) {
	env := newLossEnv(t, "farm", "other", "gone")
	env.qdrant.Swap()
	ok(env.KBs.DeleteKnowledgeBase(t.Context(), &v1.DeleteKnowledgeBaseRequest{Name: "gone"}))(t)
	env.awaitFailedErasure("knowledge base not erased yet")

	if problems := repairVectors(t, env.Operator); len(problems) > 0 {
		t.Fatal(problems)
	}
	env.expectLost("farm", "cereals", false)
	env.expectLost("other", "cereals", false)
	await(func() bool { return env.receipts() > 0 })
}

func TestARepairWaitsForTheCircuitBreaker_E6(t *testing.T) {
	env := newLossEnv(t, "farm")
	env.qdrant.SetFault(qdranttest.ShardDown)
	for name, text := range farm {
		env.AddText(t, "farm", name+" again", text+" Again.")
	}
	await(func() bool { return slices.Contains(healthReasons(t, env.Server), "DEPENDENCY_AWAY") })

	// That is the state right after a repair has deleted a collection that lost a shard.
	env.qdrant.Swap()
	env.qdrant.SetFault(qdranttest.NoFault)
	if problems := repairVectors(t, env.Operator); len(problems) > 0 {
		t.Fatal(problems)
	}
	env.expectLost("farm", "cereals", false)
}

func TestAReindexEndsALoss_E6_M4(t *testing.T) {
	for name, request := range map[string]*v1.RebuildKnowledgeBaseRequest{
		"in Qdrant":            {Name: "farm", Rechunk: true},
		"into Granary's index": {Name: "farm", Vectors: "embedded"},
	} {
		t.Run(name, func(t *testing.T) {
			env := newLossEnv(t, "farm")
			mill := env.add("farm", "mill")
			env.qdrant.Swap()

			ok(env.KBs.RebuildKnowledgeBase(t.Context(), request))(t)
			await(func() bool { return search(t, env.Server, "farm", "cereals").GetFallbackUsed() == "" })
			env.expectLost("farm", "cereals", false)

			ok(env.Documents.DeleteDocument(t.Context(), &v1.DeleteDocumentRequest{Name: mill}))(t)
			await(func() bool { return env.receipts() == 1 })
		})
	}
}
