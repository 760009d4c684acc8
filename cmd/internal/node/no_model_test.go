package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

const (
	hybridMode  = granaryv1.SearchMode_SEARCH_MODE_HYBRID
	vectorMode  = granaryv1.SearchMode_SEARCH_MODE_VECTOR
	keywordMode = granaryv1.SearchMode_SEARCH_MODE_KEYWORD
)

// ticketsWithoutModel is how many documents fillWithoutModel adds.
const ticketsWithoutModel = 41

// fillWithoutModel creates "tickets" with enough records for a batch, and a document that is too long for one.
func fillWithoutModel(t *testing.T, s *nodetest.Server) {
	t.Helper()
	createExternalKB(t, s, settings.NoModel)

	var records []*granaryv1.Record
	for i := range ticketsWithoutModel - 1 {
		records = append(records, &granaryv1.Record{DocumentId: fmt.Sprint(i), Text: fmt.Sprintf("Order part%d.", i)})
	}
	ok(ok(client.New(s.URL, client.Token(s.Token)))(t).KB("tickets").Upsert(t.Context(), "", records...))(t)
	s.AddText(t, "tickets", "manual", strings.Repeat("The tractor pulls the plough over the field. ", 400))
	awaitTickets(t, s, "tickets", settings.NoModel)
}

// awaitTickets waits until a model serves all documents, and returns the knowledge base.
func awaitTickets(t *testing.T, s *nodetest.Server, id, model string) (k *granaryv1.KnowledgeBase) {
	t.Helper()
	nodetest.Await(t, "all documents with the model "+model, func() bool {
		k = ok(s.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: id}))(t).GetKnowledgeBase()
		serving := k.GetGenerations()[0]
		return k.GetDocumentCounts()["READY"] == ticketsWithoutModel &&
			serving.GetModel() == model && serving.GetBuiltCount() == ticketsWithoutModel
	})
	return k
}

// expectMode compares the mode in which a search finds the manual, or the reason of its error.
func expectMode(t *testing.T, s *nodetest.Server, r *granaryv1.SearchRequest, want any) *granaryv1.SearchResponse {
	t.Helper()
	r.Query = "tractor plough"
	res, err := s.Search.Search(t.Context(), r)

	var got any = res.GetApplied().GetConfig().GetRetrieval().GetMode()
	if err != nil {
		got = reason(t, err)
	} else if !slices.Contains(hitNames(res), "manual") || res.GetFallbackUsed() != "" {
		t.Errorf("%v found %v", r, res)
	}
	if got != want {
		t.Errorf("%v: got %v, want %v", r, got, want)
	}
	return res
}

func inMode(id string, mode granaryv1.SearchMode) *granaryv1.SearchRequest {
	return &granaryv1.SearchRequest{KnowledgeBase: id, Retrieval: &granaryv1.RetrievalConfig{Mode: &mode}}
}

func TestAKnowledgeBaseWithoutAModelIsSearchedByKeywords_L7(t *testing.T) {
	t.Parallel()
	env := newBackupEnv(t)
	s := env.start("")
	fillWithoutModel(t, s)

	list := ok(s.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{Parent: "tickets"}))(t)
	for _, d := range list.GetDocuments() {
		if d.GetChunkCount() == 0 || d.GetEmbeddedChunkCount() != 0 || len(d.GetWarnings()) > 0 {
			t.Errorf("a document without vectors: %v", d)
		}
	}
	expectUpsert(t, s.Clients, "VECTOR_INVALID", vectorRecord("x", 1, 0, 0))

	archive := exportKB(t, s.Clients, "tickets", granaryv1.Compression_COMPRESSION_NONE)
	ok(importKB(t, s.Clients, "imported", "", archive))(t)
	env.run(s, "restore", env.create(s), "--kb", "tickets", "--as", "restored")
	s.Restart()

	for _, id := range []string{"tickets", "imported", "restored"} {
		k := awaitTickets(t, s, id, settings.NoModel)
		if mode := k.GetEffectiveConfig().GetConfig().GetRetrieval().GetMode(); mode != keywordMode {
			t.Errorf("%s has the mode %v", id, mode)
		}

		if res := expectMode(t, s, &granaryv1.SearchRequest{KnowledgeBase: id}, keywordMode); res.GetMessage() != "" {
			t.Errorf("a default search says %q", res.GetMessage())
		}
		if res := expectMode(t, s, inMode(id, hybridMode), keywordMode); res.GetMessage() == "" {
			t.Error("a hybrid search does not say that it used keywords only")
		}
		expectMode(t, s, inMode(id, vectorMode), "NO_EMBEDDING_MODEL")
		expectMode(t, s, &granaryv1.SearchRequest{KnowledgeBase: id, Vector: []float32{1, 0}}, "NO_EMBEDDING_MODEL")
	}
}

func TestAKnowledgeBaseWithoutAModelLeavesOthersTheirSemanticSearch_L7(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	fillWithoutModel(t, s)
	s.CreateKB(t, "notes")
	s.Settle(t, s.AddText(t, "notes", "note", "A tractor needs diesel.").GetName())

	both := []*granaryv1.SearchTarget{{KnowledgeBase: "tickets"}, {KnowledgeBase: "notes"}}
	oneEach := &granaryv1.RetrievalConfig{MaxPerDocument: new(int32(1))}
	res := expectMode(t, s, &granaryv1.SearchRequest{KnowledgeBases: both, Retrieval: oneEach}, hybridMode)
	at := slices.Index(hitNames(res), "note")
	if at < 0 || !res.GetHits()[at].GetParts().GetHasVector() {
		t.Errorf("the other knowledge base was not searched by vectors: %v", res)
	}
}

func TestAReindexAddsAndRemovesTheModel_L7(t *testing.T) {
	t.Parallel()
	qdrant, ctx := qdranttest.New(t, ""), t.Context()
	s := nodetest.Start(t, withQdrant(qdrant.Addr()))
	model := s.CreateKB(t, "notes").GetGenerations()[0].GetModel()
	fillWithoutModel(t, s)

	_, err := s.KBs.RebuildKnowledgeBase(
		ctx,
		&granaryv1.RebuildKnowledgeBaseRequest{Name: "tickets", Vectors: "qdrant"},
	)
	if got := reason(t, err); got != "NO_EMBEDDING_MODEL" || qdrant.Points() != 0 {
		t.Errorf("moving no vectors to Qdrant: %s, and it has %d points", got, qdrant.Points())
	}

	ok(s.KBs.RebuildKnowledgeBase(ctx, &granaryv1.RebuildKnowledgeBaseRequest{Name: "tickets", Model: model}))(t)
	if k := awaitTickets(t, s, "tickets", model); qdrant.Points() != int(k.GetChunkCount()) {
		t.Errorf("Qdrant has %d points for %d chunks", qdrant.Points(), k.GetChunkCount())
	}
	expectMode(t, s, &granaryv1.SearchRequest{KnowledgeBase: "tickets"}, hybridMode)
	expectMode(t, s, inMode("tickets", vectorMode), vectorMode)
	expectMode(t, s, &granaryv1.SearchRequest{KnowledgeBase: "tickets", Generation: 1}, keywordMode)

	remove := &granaryv1.RebuildKnowledgeBaseRequest{Name: "tickets", Model: settings.NoModel, Rechunk: true}
	ok(s.KBs.RebuildKnowledgeBase(ctx, remove))(t)
	awaitTickets(t, s, "tickets", settings.NoModel)
	expectMode(t, s, &granaryv1.SearchRequest{KnowledgeBase: "tickets"}, keywordMode)
	expectMode(t, s, inMode("tickets", vectorMode), "NO_EMBEDDING_MODEL")

	ok(s.KBs.RollBackKnowledgeBase(ctx, &granaryv1.RollBackKnowledgeBaseRequest{Name: "tickets"}))(t)
	expectMode(t, s, inMode("tickets", vectorMode), vectorMode)
}

func TestAnExportKeepsTheServingModelAfterAnAbandonedReindex_L7(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	model := s.CreateKB(t, "notes").GetGenerations()[0].GetModel()
	fillWithoutModel(t, s)

	reindex := func(to string, hold bool) {
		request := &granaryv1.RebuildKnowledgeBaseRequest{Name: "tickets", Model: to, Hold: hold}
		ok(s.KBs.RebuildKnowledgeBase(ctx, request))(t)
	}
	expectCopy := func(id, want string) {
		archive := exportKB(t, s.Clients, "tickets", granaryv1.Compression_COMPRESSION_NONE)
		ok(importKB(t, s.Clients, id, "", archive))(t)
		awaitTickets(t, s, id, want)
	}

	reindex(model, true)
	expectCopy("held", settings.NoModel)

	cancel := &granaryv1.ControlRebuildRequest{Name: "tickets", Action: granaryv1.RebuildAction_REBUILD_ACTION_CANCEL}
	ok(s.KBs.ControlRebuild(ctx, cancel))(t)
	expectCopy("cancelled", settings.NoModel)

	for _, to := range []string{model, settings.NoModel} {
		reindex(to, false)
		awaitTickets(t, s, "tickets", to)
	}
	ok(s.KBs.RollBackKnowledgeBase(ctx, &granaryv1.RollBackKnowledgeBaseRequest{Name: "tickets"}))(t)
	expectCopy("rolled-back", model)
}
