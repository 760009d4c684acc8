package node_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestARevisionIsFoundSearchedAndRestored_N3(t *testing.T) {
	t.Parallel()
	onBothVectorStores(t, testARevisionIsFoundSearchedAndRestored)
}

func testARevisionIsFoundSearchedAndRestored(t *testing.T, vectors func(*node.Config)) {
	s := nodetest.Start(t, vectors)
	s.CreateKB(t, "handbook")
	checkRestoreRevision(t, s.Clients, "handbook")
}

// checkRestoreRevision replaces one document and erases others, and then restores the earlier revision.
func checkRestoreRevision(t *testing.T, s *nodetest.Clients, kb string) {
	t.Helper()
	ctx := t.Context()
	do := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	put := func(id, text string) *granaryv1.Document {
		r, err := s.Documents.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb, DocumentId: id},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: text},
		})
		do(r, err)
		return s.Settle(t, r.GetDocument().GetName())
	}
	do(s.KBs.UpdateKnowledgeBase(ctx, &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{Name: kb, KeepVersions: durationpb.New(time.Hour)},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"keep_versions"}},
	}))
	const former = "Sabbaticals last one month."
	erased := put("pay", "Sabbaticals are paid.")
	first := put("leave", former)
	second := put("leave", "Sabbaticals last a year.")
	for _, d := range []*granaryv1.Document{erased, put("brief", "Came and went.")} {
		do(s.Documents.DeleteDocument(ctx, &granaryv1.DeleteDocumentRequest{Name: d.GetName()}))
	}
	then := first.GetRevision()
	if got := revisionsOf(
		t,
		s,
		&granaryv1.ListRevisionsRequest{Name: kb, DocumentId: "leave", PageSize: 1},
	); !slices.Equal(
		got,
		[]int64{second.GetRevision(), then},
	) {
		t.Errorf("revisions of a document: %v", got)
	}
	if got := revisionsOf(
		t,
		s,
		&granaryv1.ListRevisionsRequest{Name: kb, UntilTime: first.GetUpdateTime()},
	); got[0] != then {
		t.Errorf("revisions until the time of %d: %v", then, got)
	}
	found, err := s.Search.Search(ctx, &granaryv1.SearchRequest{
		KnowledgeBase: kb,
		Query:         "sabbaticals",
		AsOfRevision:  then,
		Retrieval:     &granaryv1.RetrievalConfig{Mode: granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
	})
	if len(found.GetHits()) != 1 || found.GetHits()[0].GetText() != former || found.GetRevision() != then {
		t.Errorf("as of %d: %v, %v", then, found, err)
	}
	done, err := s.KBs.RestoreKnowledgeBase(ctx, &granaryv1.RestoreKnowledgeBaseRequest{Name: kb, Revision: then})
	if !maps.Equal(done.GetCounts(), map[string]int64{"RESTORED": 1, "ERASED": 1}) ||
		done.GetDocuments()[0].GetDocument() != erased.GetName() {
		t.Errorf("restored: %v, %v", done, err)
	}
	s.Settle(t, first.GetName())
	for _, version := range []int64{1, 3} {
		text, err := s.Documents.GetDocumentText(ctx, &granaryv1.GetDocumentTextRequest{
			Name:    first.GetName(),
			Version: version,
		})
		if text.GetText() != former || text.GetVersion() != version {
			t.Errorf("version %d: %v, %v", version, text, err)
		}
	}
	do(s.Documents.DeleteDocument(ctx, &granaryv1.DeleteDocumentRequest{Name: first.GetName()}))
}

func revisionsOf(t *testing.T, s *nodetest.Clients, r *granaryv1.ListRevisionsRequest) (all []int64) {
	t.Helper()
	for {
		page, err := s.KBs.ListRevisions(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		for _, revision := range page.GetRevisions() {
			all = append(all, revision.GetRevision())
		}
		if r.PageToken = page.GetNextPageToken(); r.GetPageToken() == "" {
			return all
		}
	}
}
