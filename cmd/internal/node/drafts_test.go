package node_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// realSources returns sources of several formats, by name.
func realSources(t *testing.T) map[string][]byte {
	t.Helper()
	out := map[string][]byte{
		"keys.md": []byte(rotation),
		"rows.csv": []byte("code,holder,share\n" + strings.Repeat("F-17,Norwood Trust,12\nF-18,Harbour Fund,7\n",
			150)),
		"page.html": []byte(
			"<html><title>Oats</title><body><h1>Oats</h1>" + strings.Repeat(
				"<p>Oats are sown in spring and cut in late summer. They need less sun than wheat.</p>",
				90,
			) + "</body></html>",
		),
	}
	var long strings.Builder
	for i := range 400 {
		fmt.Fprintf(&long, "Paragraph %d tells how grain number %d is dried, sieved and stored in silo %d.\n\n",
			i, i*7, i%12)
	}
	out["long.txt"] = []byte(long.String())
	// No PDF: with the race detector its worker needs more memory than it may have.
	data, err := os.ReadFile("../../granary/testdata/format1/sources/parking.docx")
	if err != nil {
		t.Fatal(err)
	}
	out["parking.docx"] = data
	return out
}

// draftOf creates a draft with these sources.
func draftOf(t *testing.T, s *nodetest.Clients, kb, id string, sources map[string][]byte) string {
	t.Helper()
	d, err := s.Drafts.CreateDraft(t.Context(), &granaryv1.CreateDraftRequest{
		Parent:    kb,
		DraftId:   id,
		RequestId: rand.Text(),
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range sources {
		if _, err := s.Drafts.AddDraftSource(t.Context(), &granaryv1.AddDraftSourceRequest{
			Parent: d.GetDraft().GetName(),
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb, DocumentId: name, DisplayName: name},
			Source: &granaryv1.AddDraftSourceRequest_Data{Data: data},
		}); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	return d.GetDraft().GetName()
}

func sourceBytes(t *testing.T, s *nodetest.Clients, kb string) int64 {
	t.Helper()
	r, err := s.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: kb})
	if err != nil {
		t.Fatal(err)
	}
	return r.GetKnowledgeBase().GetSourceBytes()
}

// estimateOf polls until all sources are parsed, since on a busy machine the call may return earlier.
func estimateOf(t *testing.T, s *nodetest.Clients, r *granaryv1.EstimateDraftRequest) *granaryv1.EstimateDraftResponse {
	t.Helper()
	for {
		e, err := s.Drafts.EstimateDraft(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		if e.GetPendingCount() == 0 {
			return e
		}
	}
}

func TestDraftPreviewMatchesTheCommittedDocuments_C3(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	sources := realSources(t)
	// One document is unchanged, and one gets a new version.
	for name, text := range map[string]string{"keys.md": rotation, "long.txt": "Much shorter before."} {
		r, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DocumentId: name, DisplayName: name},
			Source: &granaryv1.CreateDocumentRequest_Data{Data: []byte(text)},
		})
		if err != nil {
			t.Fatal(err)
		}
		s.Settle(t, r.GetDocument().GetName())
	}
	name := draftOf(t, s.Clients, "notes", "may", sources)
	tried := &granaryv1.ChunkingConfig{TargetWords: proto.Int32(60), MaxWords: proto.Int32(80)}
	e := estimateOf(t, s.Clients, &granaryv1.EstimateDraftRequest{Name: name, Chunking: tried})
	if e.GetNewCount() != 3 || e.GetChangedCount() != 1 || e.GetUnchangedCount() != 1 ||
		e.GetPendingCount()+e.GetFailedCount() != 0 ||
		e.GetRefused() ||
		e.GetProcessingTime() == nil {
		t.Fatalf("estimate: %v", e)
	}
	shown := map[string][]*granaryv1.Chunk{}
	for _, src := range e.GetSources() {
		req := &granaryv1.PreviewDraftRequest{Name: src.GetName(), Chunking: tried, PageSize: 7, TextBytes: 50}
		for {
			p, err := s.Drafts.PreviewDraft(t.Context(), req)
			if err != nil {
				t.Fatal(err)
			}
			shown[src.GetDocumentId()] = append(shown[src.GetDocumentId()], p.GetChunks()...)
			if len(p.GetText()) == 0 || len(p.GetText()) > 50 || p.GetChunking().GetTargetWords() != 60 {
				t.Errorf("%s: text %q, chunking %v", src.GetDocumentId(), p.GetText(), p.GetChunking())
			}
			if req.PageToken = p.GetNextPageToken(); req.PageToken == "" {
				break
			}
		}
	}
	before := sourceBytes(t, s.Clients, "notes")
	r, err := s.Drafts.CommitDraft(t.Context(), &granaryv1.CommitDraftRequest{
		Name:      name,
		Chunking:  tried,
		RequestId: "k",
	})
	if err != nil {
		t.Fatal(err)
	}
	chunks := int64(0)
	for _, c := range r.GetDocuments() {
		d := s.Settle(t, c.GetDocument().GetName())
		if c.GetDuplicate() {
			continue
		}
		chunks += int64(d.GetChunkCount())
		list, err := s.Documents.ListChunks(t.Context(), &granaryv1.ListChunksRequest{
			Parent:   d.GetName(),
			PageSize: 500,
		})
		if err != nil {
			t.Fatal(err)
		}
		id := d.GetName()[strings.LastIndexByte(d.GetName(), '/')+1:]
		if len(list.GetChunks()) != len(shown[id]) {
			t.Errorf("%s has %d chunks, %d were shown", id, len(list.GetChunks()), len(shown[id]))
			continue
		}
		for i, c := range list.GetChunks() {
			if c.Embedded = false; !proto.Equal(c, shown[id][i]) {
				t.Errorf("%s: chunk %d is %v, shown was %v", id, i, c, shown[id][i])
				break
			}
		}
	}
	for what, x := range map[string][2]int64{
		"chunks":  {e.GetChunkCount(), chunks},
		"storage": {e.GetStorageBytes(), sourceBytes(t, s.Clients, "notes") - before},
	} {
		if x[0] != x[1] {
			t.Errorf("%s: %d were foretold, there are %d", what, x[0], x[1])
		}
	}
}

func TestADraftThatDoesNotFitAddsNothing_C3_B4(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	limits := func(documents, bytes int64) {
		t.Helper()
		if _, err := s.Operator.Admin.UpdateTenant(t.Context(), &granaryv1.UpdateTenantRequest{
			Name: "dev",
			LimitOverrides: &granaryv1.TenantLimits{
				DocumentsPerKnowledgeBase: documents,
				StorageBytes:              bytes,
			},
		}); err != nil {
			t.Fatal(err)
		}
	}
	limits(3, 1000)
	s.Settle(t, s.AddText(t, "notes", "there", "There before.").GetName())
	three := draftOf(t, s.Clients, "notes", "three", map[string][]byte{
		"a": []byte("alpha"),
		"b": []byte("beta"),
		"c": []byte("gamma"),
	})
	two := draftOf(t, s.Clients, "notes", "two", map[string][]byte{"a": []byte("alpha"), "b": []byte("beta")})
	large := draftOf(t, s.Clients, "notes", "large", map[string][]byte{
		"a": []byte(strings.Repeat("a", 600)),
		"b": []byte(strings.Repeat("b", 390)),
	})
	for name, want := range map[string]string{three: "DOCUMENT_LIMIT", large: "STORAGE_LIMIT"} {
		if e := estimateOf(
			t,
			s.Clients,
			&granaryv1.EstimateDraftRequest{Name: name},
		); e.GetRefusalReason() != want ||
			e.GetNewCount() == 0 {
			t.Errorf("%s: estimate %v", name, e)
		}
		_, err := s.Drafts.CommitDraft(t.Context(), &granaryv1.CommitDraftRequest{Name: name})
		if got := reason(t, err); got != want {
			t.Errorf("%s: refused with %s", name, got)
		}
		if d, err := s.Drafts.GetDraft(
			t.Context(),
			&granaryv1.GetDraftRequest{Name: name},
		); err != nil ||
			d.GetDraft().GetSourceCount() == 0 {
			t.Errorf("%s is gone: %v", name, err)
		}
	}
	list, err := s.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{Parent: "notes"})
	if err != nil || len(list.GetDocuments()) != 1 {
		t.Fatalf("%d documents, %v", len(list.GetDocuments()), err)
	}
	if _, err := s.Drafts.CommitDraft(t.Context(), &granaryv1.CommitDraftRequest{Name: two}); err != nil {
		t.Errorf("at the edge: %v", err)
	}
	limits(10, 1000)
	if _, err := s.Drafts.CommitDraft(t.Context(), &granaryv1.CommitDraftRequest{Name: three}); err != nil {
		t.Errorf("with a higher limit: %v", err)
	}
}

func TestADraftOfOneNodeIsCommittedThroughTheOther_C3(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	web := nodetest.NewWeb(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, web.Allow)
	first, second := c.Nodes[0], c.Nodes[1]
	kb := c.KBs(first, "dev", "drafts", 1)[0]
	first.CreateKB(t, kb)
	name := draftOf(t, first.Clients, kb, "may", map[string][]byte{"keys.md": []byte(rotation)})
	if _, err := second.Drafts.AddDraftSource(t.Context(), &granaryv1.AddDraftSourceRequest{
		Parent: name,
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb},
		Source: &granaryv1.AddDraftSourceRequest_Url{Url: web.URL("harvest")},
	}); err != nil {
		t.Fatal(err)
	}
	if e := estimateOf(
		t,
		first.Clients,
		&granaryv1.EstimateDraftRequest{Name: name},
	); e.GetNewCount() != 2 ||
		e.GetStorageBytes() <= int64(len(rotation)) {
		t.Fatalf("estimate: %v", e)
	}
	first.Stop() // the knowledge base moves to the other node, with its draft
	r, err := second.Drafts.CommitDraft(t.Context(), &granaryv1.CommitDraftRequest{Name: name, RequestId: "k"})
	if err != nil || len(r.GetDocuments()) != 2 {
		t.Fatalf("commit: %v, %v", r, err)
	}
	for _, d := range r.GetDocuments() {
		if got := second.Settle(
			t,
			d.GetDocument().GetName(),
		); got.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			t.Errorf("%v", got)
		}
	}
}
