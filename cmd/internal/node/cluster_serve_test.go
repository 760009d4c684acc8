package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// tenantMethods returns the paths of all methods of the tenant API.
func tenantMethods() []string {
	var all []string
	for _, f := range []protoreflect.FileDescriptor{granaryv1.File_granary_v1_knowledge_base_proto, granaryv1.File_granary_v1_document_proto,
		granaryv1.File_granary_v1_search_proto, granaryv1.File_granary_v1_event_proto, granaryv1.File_granary_v1_tenant_proto} {
		for i := range f.Services().Len() {
			s := f.Services().Get(i)
			for j := range s.Methods().Len() {
				all = append(all, "/"+string(s.FullName())+"/"+string(s.Methods().Get(j).Name()))
			}
		}
	}
	return all
}

// tenantOwner returns the node that owns the grain of tenant dev.
func tenantOwner(t *testing.T, c *nodetest.Cluster) *nodetest.Member {
	t.Helper()
	r, err := c.Nodes[0].Operator.Cluster.GetPlacement(t.Context(), &granaryv1.GetPlacementRequest{Tenant: "dev"})
	if err != nil {
		t.Fatal(err)
	}
	return c.Node(strings.TrimPrefix(r.GetPlacement().GetNode(), "nodes/"))
}

func nodesExcept(c *nodetest.Cluster, but ...*nodetest.Member) []*nodetest.Member {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(m *nodetest.Member) bool { return slices.Contains(but, m) })
}

func TestAnyNodeServesAnyRequest_A1_A3_A6(t *testing.T) {
	t.Parallel()
	web := nodetest.NewWeb(t)
	c := nodetest.StartCluster(t, pg.Database(t), 3, web.Allow, nodetest.SharePDFModule)
	through := nodesExcept(c, tenantOwner(t, c))[0]
	owner := nodesExcept(c, through)[0]
	var mu sync.Mutex
	called := map[string]bool{}
	s := nodetest.Dial(t, through.URL, through.Token, func(path string) {
		mu.Lock()
		defer mu.Unlock()
		called[path] = true
	})
	everyMethod(t, c, s, owner, web)
	for _, m := range tenantMethods() {
		if !called[m] {
			t.Errorf("%s was not tried", m)
		}
	}
	t.Run("each owner through each node", func(t *testing.T) { checkEveryRoute(t, c) })
	t.Run("roles", func(t *testing.T) { rolesOfNodes(t, c) })
}

// everyMethod calls each method of the tenants' API for a knowledge base of owner.
func everyMethod(t *testing.T, c *nodetest.Cluster, s *nodetest.Clients, owner *nodetest.Member, web *nodetest.Web) {
	t.Helper()
	ctx := t.Context()
	kb := c.KBs(owner, "dev", "all", 1)[0]
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	_, err := s.Tenants.GetUsage(ctx, &granaryv1.GetUsageRequest{})
	must("get usage", err)
	_, err = s.Tenants.RecountUsage(ctx, &granaryv1.RecountUsageRequest{})
	must("recount usage", err)
	_, err = s.Tenants.GetTenant(ctx, &granaryv1.GetTenantRequest{})
	must("get tenant", err)
	top := int32(7)
	_, err = s.Tenants.UpdateTenantConfig(ctx, &granaryv1.UpdateTenantConfigRequest{
		DefaultConfig: &granaryv1.Config{Retrieval: &granaryv1.RetrievalConfig{TopN: &top}}})
	must("update tenant", err)
	s.CreateKB(t, kb)
	_, err = s.KBs.UpdateKnowledgeBase(ctx, &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{Name: kb, Description: "all"},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"description"}},
	})
	must("update", err)
	got, err := s.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: kb})
	must("get", err)
	if got.GetKnowledgeBase().GetDescription() != "all" ||
		got.GetKnowledgeBase().GetEffectiveConfig().GetConfig().GetRetrieval().GetTopN() != 7 {
		t.Errorf("got %v", got)
	}
	list, err := s.KBs.ListKnowledgeBases(ctx, &granaryv1.ListKnowledgeBasesRequest{})
	must("list", err)
	if len(list.GetKnowledgeBases()) != 1 {
		t.Errorf("listed %v", list)
	}
	everyDocumentMethod(t, c, s, kb, web)
	declaresTables(t, s, kb)
	fromFiles(t, s, kb)
	rebuilds(t, s, kb)
	checkRestoreRevision(t, s, kb)
	ranked, err := s.Search.Search(ctx, &granaryv1.SearchRequest{
		KnowledgeBase: kb,
		Query:         "rotate the signing key",
		Explain:       true,
	})
	must("search", err)
	if len(ranked.GetHits()) == 0 || !strings.HasPrefix(ranked.GetExplain().GetNode(), owner.Name) {
		t.Errorf("%d hits from node %q, the owner is %s",
			len(ranked.GetHits()), ranked.GetExplain().GetNode(), owner.Name)
	}
	explained, err := s.Search.ExplainSearch(ctx, &granaryv1.SearchRequest{
		KnowledgeBase: kb,
		Query:         "rotate the signing key",
	})
	must("explain a search", err)
	if int(explained.GetHitCount()) != len(ranked.GetHits()) || explained.GetExplain() == nil {
		t.Errorf("explained %v", explained)
	}
	_, err = s.Search.Suggest(ctx, &granaryv1.SuggestRequest{KnowledgeBase: kb, Query: "ke"})
	must("suggest", err)
	_, err = s.Search.ListFacets(ctx, &granaryv1.ListFacetsRequest{KnowledgeBase: kb})
	must("list facets", err)
	_, err = s.Search.ListTables(ctx, &granaryv1.ListTablesRequest{KnowledgeBase: kb})
	must("list tables", err)
	_, err = s.Search.QueryTables(ctx, &granaryv1.QueryTablesRequest{KnowledgeBase: kb, Sql: "SELECT * FROM documents"})
	must("query tables", err)
	_, err = s.Search.GiveFeedback(ctx, &granaryv1.GiveFeedbackRequest{
		KnowledgeBase: kb,
		Feedback:      &granaryv1.Feedback{Query: "rotate the signing key", Rating: 4},
	})
	must("give feedback", err)
	everyQualityMethod(t, s, kb)
	everyRecordMethod(t, s, kb)
	everyPageMethod(t, s, kb)
	_, err = s.KBs.GetAssistant(ctx, &granaryv1.GetAssistantRequest{KnowledgeBase: kb})
	must("get the assistant", err)
	if said, err := s.Search.ListFeedback(
		ctx,
		&granaryv1.ListFeedbackRequest{KnowledgeBase: kb},
	); err != nil ||
		len(said.GetFeedback()) != 1 {
		t.Errorf("feedback: %v, %v", said, err)
	}
	_, err = s.KBs.DeleteKnowledgeBase(ctx, &granaryv1.DeleteKnowledgeBaseRequest{Name: kb})
	must("delete", err)
	_, err = s.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: kb})
	if reason(t, err) != "KNOWLEDGE_BASE_NOT_FOUND" {
		t.Error(err)
	}
}

// everyRecordMethod imports enough records to form a batch, and changes one.
func everyRecordMethod(t *testing.T, s *nodetest.Clients, kb string) {
	t.Helper()
	upsert := &granaryv1.BatchUpsertDocumentsRequest{Parent: kb}
	for i := range 40 {
		upsert.Records = append(upsert.Records, &granaryv1.Record{
			DocumentId: fmt.Sprint("r", i),
			Text:       fmt.Sprint("record ", i),
			Metadata:   map[string]string{"a": "1", "b": "2"},
		})
	}
	_, err := s.Documents.BatchUpsertDocuments(t.Context(), upsert)
	if err == nil {
		_, err = s.Documents.BatchUpdateDocuments(t.Context(), &granaryv1.BatchUpdateDocumentsRequest{Parent: kb,
			Updates: []*granaryv1.MetadataUpdate{{DocumentId: "r39", RemoveMetadata: []string{"a"}}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	if d := s.Settle(
		t,
		"knowledgeBases/"+kb+"/documents/r39",
	); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY ||
		len(d.GetMetadata()) != 1 {
		t.Errorf("the last record: %v", d)
	}

	stream, err := s.Documents.ImportRecords(t.Context(), &granaryv1.ImportRecordsRequest{
		Parent:   kb,
		FileName: "tools.csv",
		Source:   &granaryv1.ImportRecordsRequest_Data{Data: []byte("id,title\nt1,Scythe\nt2,Sickle\n")},
	})
	for err == nil {
		_, err = stream.Receive()
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	if d := s.Settle(t, "knowledgeBases/"+kb+"/documents/t2"); d.GetChunkCount() != 1 {
		t.Errorf("the last imported record: %v", d)
	}
}

// everyPageMethod uploads a PDF in a batch, and gets the box of its first word and the image of its page.
func everyPageMethod(t *testing.T, s *nodetest.Clients, kb string) {
	t.Helper()
	ctx := t.Context()
	pdf := parsetest.MakePDF("", nil, "BT /F1 12 Tf 72 700 Td (Open the drain valve before winter.) Tj ET")
	uploaded := ok(s.Documents.BatchUploadDocuments(ctx, &granaryv1.BatchUploadDocumentsRequest{
		Parent:  kb,
		Uploads: []*granaryv1.DocumentUpload{{Spec: &granaryv1.DocumentSpec{DisplayName: "pump.pdf"}, Data: pdf}},
	}))(t)
	name := s.Settle(t, uploaded.GetResults()[0].GetDocument().GetName()).GetName()

	located := ok(s.Documents.LocatePassage(ctx, &granaryv1.LocatePassageRequest{Name: name, End: 4}))(t)
	page := ok(s.Documents.GetImage(ctx, &granaryv1.GetImageRequest{Name: name, Page: 1, MaxSize: 100}))(t)
	if len(located.GetBoxes()) != 1 || page.GetHeight() != 100 {
		t.Errorf("boxes %v, and an image of height %d", located.GetBoxes(), page.GetHeight())
	}
}

// everyDocumentMethod calls the document methods. It includes an upload whose parts go to different nodes,
// and a cancellation during a fetch.
func everyDocumentMethod(t *testing.T, c *nodetest.Cluster, s *nodetest.Clients, kb string, web *nodetest.Web) {
	t.Helper()
	ctx := t.Context()
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	keys := s.Settle(t, s.AddText(t, kb, "keys.md", rotation).GetName())
	parts := uploadAcross(t, c, s, kb)
	up, err := s.Documents.UploadDocument(ctx)
	must("upload", err)
	must("upload", up.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{
		Spec: &granaryv1.DocumentSpec{KnowledgeBase: kb, DisplayName: "streamed.txt"}}}))
	must(
		"upload",
		up.Send(
			&granaryv1.UploadDocumentRequest{
				Part: &granaryv1.UploadDocumentRequest_Data{Data: []byte("streamed in pieces")},
			},
		),
	)
	streamed, err := up.CloseAndReceive()
	must("upload", err)
	s.Settle(t, streamed.GetDocument().GetName())
	again, err := s.Documents.ReprocessDocument(ctx, &granaryv1.ReprocessDocumentRequest{Name: keys.GetName()})
	must("reprocess", err)
	keys = s.Settle(t, keys.GetName())
	if keys.GetVersion() != again.GetDocument().GetVersion() || keys.GetVersion() != 2 {
		t.Errorf("reprocessed: %v", keys)
	}
	chunks, err := s.Documents.ListChunks(ctx, &granaryv1.ListChunksRequest{Parent: keys.GetName()})
	must("chunks", err)
	text, err := s.Documents.GetDocumentText(ctx, &granaryv1.GetDocumentTextRequest{Name: keys.GetName()})
	must("text", err)
	if len(chunks.GetChunks()) == 0 || !strings.Contains(text.GetText(), "rotate command") {
		t.Errorf("%d chunks, text %q", len(chunks.GetChunks()), text.GetText())
	}
	source, err := downloadVersion(t, s, keys.GetName(), 0)
	must("download", err)
	history, err := s.Events.ListDocumentEvents(ctx, &granaryv1.ListDocumentEventsRequest{Name: keys.GetName()})
	must("history", err)
	if len(history.GetEvents()) == 0 || !strings.Contains(source, "rotate command") {
		t.Errorf("%d events, source %q", len(history.GetEvents()), source)
	}
	web.Hold()
	slow := s.AddURL(t, kb, web.URL("slow"))
	web.Await(t, 1)
	_, err = s.Documents.CancelDocument(ctx, &granaryv1.CancelDocumentRequest{Name: slow.GetName()})
	must("cancel", err)
	web.Release()
	if d := s.Settle(t, slow.GetName()); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED {
		t.Errorf("cancelled: %v", d)
	}
	renameAndDelete(t, s, kb, keys.GetName(), streamed.GetDocument().GetName(), parts)
	list, err := s.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: kb})
	must("list", err)
	if len(list.GetDocuments()) != 2 {
		t.Errorf("%d documents are listed, want 2", len(list.GetDocuments()))
	}
}

// fromFiles creates documents from a tenant's file, and deletes them with it.
func fromFiles(t *testing.T, s *nodetest.Clients, kb string) {
	t.Helper()
	ctx := t.Context()
	f, err := s.Files.CreateFile(ctx, &granaryv1.CreateFileRequest{
		Data: []byte("barley"),
		Spec: &granaryv1.FileSpec{DisplayName: "barley.txt"},
	})
	if err != nil {
		t.Fatalf("create a file: %v", err)
	}
	made, err := s.Documents.BatchCreateDocuments(ctx, &granaryv1.BatchCreateDocumentsRequest{
		Parent: kb, Documents: []*granaryv1.FileDocument{{File: f.GetFile().GetName()}}, Batch: "b1"})
	if err != nil || made.GetBatch() != "b1" {
		t.Fatalf("documents of files: %v, %v", made, err)
	}
	stopped, err := s.Documents.BatchCancelDocuments(
		ctx,
		&granaryv1.BatchCancelDocumentsRequest{Parent: kb, Batch: "b1"},
	)
	if err != nil || len(stopped.GetStateCounts()) != 1 {
		t.Errorf("cancel documents of files: %v, %v", stopped, err)
	}
	if _, err := s.Files.DeleteFile(ctx, &granaryv1.DeleteFileRequest{Name: f.GetFile().GetName()}); err != nil {
		t.Errorf("delete a file: %v", err)
	}
	left, err := s.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: kb, Batch: "b1"})
	if err != nil || len(left.GetDocuments()) != 0 {
		t.Errorf("left of a file that is gone: %v, %v", left, err)
	}
}

// rebuilds reindexes a knowledge base, promotes and rolls back, and checks its vectors.
func rebuilds(t *testing.T, s *nodetest.Clients, kb string) {
	t.Helper()
	ctx := t.Context()
	const pause, resume = granaryv1.RebuildAction_REBUILD_ACTION_PAUSE, granaryv1.RebuildAction_REBUILD_ACTION_RESUME
	if _, err := s.KBs.RebuildKnowledgeBase(
		ctx,
		&granaryv1.RebuildKnowledgeBaseRequest{Name: kb, Hold: true},
	); err != nil {
		t.Fatalf("rebuild: %v", err)
	}
	for _, action := range []granaryv1.RebuildAction{pause, resume} {
		if _, err := s.KBs.ControlRebuild(ctx, &granaryv1.ControlRebuildRequest{Name: kb, Action: action}); err != nil {
			t.Fatalf("%v: %v", action, err)
		}
	}
	for { // until all is built
		_, err := s.KBs.PromoteRebuild(ctx, &granaryv1.PromoteRebuildRequest{Name: kb})
		if err == nil {
			break
		}
		if reason(t, err) != "GENERATION_STATE" {
			t.Fatalf("promote: %v", err)
		}
		time.Sleep(50 * time.Millisecond)
	}
	back, err := s.KBs.RollBackKnowledgeBase(ctx, &granaryv1.RollBackKnowledgeBaseRequest{Name: kb})
	if err != nil || len(back.GetKnowledgeBase().GetGenerations()) != 2 ||
		back.GetKnowledgeBase().GetGenerations()[0].GetNumber() != 1 {
		t.Errorf("rolled back: %v, %v", back, err)
	}
	if _, err := s.KBs.CheckKnowledgeBase(ctx, &granaryv1.CheckKnowledgeBaseRequest{Name: kb}); err != nil {
		t.Errorf("check: %v", err)
	}
}

// renameAndDelete renames one document, and deletes two others with the batch and the single method.
func renameAndDelete(t *testing.T, s *nodetest.Clients, kb, renamed, one, other string) {
	t.Helper()
	r, err := s.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{
		Document:   &granaryv1.Document{Name: renamed, DisplayName: "new.md"},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name"}},
	})
	if err != nil || r.GetDocument().GetDisplayName() != "new.md" {
		t.Fatalf("renamed: %v, %v", r, err)
	}
	labelled, err := s.Documents.BatchChangeDocuments(t.Context(), &granaryv1.BatchChangeDocumentsRequest{
		Parent: kb,
		Names:  []string{one},
		Action: granaryv1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA,
		SetMetadata: map[string]*granaryv1.MetadataValue{
			"checked": {Value: &granaryv1.MetadataValue_Boolean{Boolean: true}},
		},
	})
	if err != nil || labelled.GetChangedCount() != 1 {
		t.Fatalf("change many: %v, %v", labelled, err)
	}
	announced := []*granaryv1.AnnouncedFile{{Origin: "file:///new/a.md", PreviousOrigin: "file:///old/a.md"}}
	ok(s.Documents.AnnounceFiles(t.Context(), &granaryv1.AnnounceFilesRequest{Parent: kb, Files: announced}))(t)
	if _, err := s.Documents.BatchDeleteDocuments(
		t.Context(),
		&granaryv1.BatchDeleteDocumentsRequest{Parent: kb, Names: []string{one}},
	); err != nil {
		t.Fatalf("delete many: %v", err)
	}
	if _, err := s.Documents.DeleteDocument(t.Context(), &granaryv1.DeleteDocumentRequest{Name: other}); err != nil {
		t.Fatalf("delete: %v", err)
	}
}

// uploadAcross uploads a document with one part through each node, and returns its name once it is READY.
func uploadAcross(t *testing.T, c *nodetest.Cluster, s *nodetest.Clients, kb string) string {
	t.Helper()
	token, want := "", ""
	for i, m := range c.Nodes {
		part := strings.Repeat("part "+strconv.Itoa(i)+" of the upload. ", 4000)
		client := m.Clients
		if i == 0 {
			client = s
		}
		r, err := client.Documents.AppendUpload(t.Context(), &granaryv1.AppendUploadRequest{
			UploadToken: token,
			Data:        []byte(part),
		})
		if err != nil {
			t.Fatalf("part %d: %v", i, err)
		}
		token, want = r.GetUploadToken(), want+part
		if r.GetSizeBytes() != int64(len(want)) {
			t.Errorf("%d bytes after part %d, want %d", r.GetSizeBytes(), i, len(want))
		}
	}
	r, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: kb, DisplayName: "parts.txt"},
		Source: &granaryv1.CreateDocumentRequest_UploadToken{UploadToken: token}})
	if err != nil {
		t.Fatal(err)
	}
	d := s.Settle(t, r.GetDocument().GetName())
	if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY || d.GetSizeBytes() != int64(len(want)) {
		t.Errorf("uploaded in parts: %v", d)
	}
	return d.GetName()
}

// checkEveryRoute writes to and watches a knowledge base of each node through each node. An acknowledged
// write must be visible through all nodes immediately.
func checkEveryRoute(t *testing.T, c *nodetest.Cluster) {
	ctx := t.Context()
	for _, owner := range c.Nodes {
		kb := c.KBs(owner, "dev", "each-"+owner.Name, 1)[0]
		owner.CreateKB(t, kb)
		for i, writer := range c.Nodes {
			r, err := writer.KBs.UpdateKnowledgeBase(ctx, &granaryv1.UpdateKnowledgeBaseRequest{
				KnowledgeBase: &granaryv1.KnowledgeBase{Name: kb, Description: writer.Name},
				UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"description"}},
				RequestId:     "by-" + writer.Name,
			})
			if err != nil {
				t.Fatal(err)
			}
			revision := r.GetKnowledgeBase().GetRevision()
			if i == 0 {
				writer.AddText(t, kb, "a.txt", "herons stand in the water")
			}
			for _, reader := range c.Nodes {
				got, err := reader.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: kb})
				if err != nil || got.GetKnowledgeBase().GetDescription() != writer.Name {
					t.Errorf("%s of %s, written through %s, read through %s: %v, %v",
						kb, owner.Name, writer.Name, reader.Name, got, err)
				}
				found, err := reader.Search.Search(ctx, &granaryv1.SearchRequest{
					KnowledgeBase: kb,
					Query:         "heron",
					MinRevision:   revision,
				})
				if err != nil || found.GetRevision() < revision {
					t.Errorf("search through %s: revision %d of %d, %v",
						reader.Name, found.GetRevision(), revision, err)
				}
			}
		}
		for _, watcher := range c.Nodes {
			wantGaplessEvents(t, watcher.Clients, kb, int64(len(c.Nodes)+2))
		}
	}
	wantSingleActivations(t, c)
}

// wantGaplessEvents checks that the first n revisions each have exactly one event.
func wantGaplessEvents(t *testing.T, s *nodetest.Clients, kb string, n int64) {
	t.Helper()
	follow(t, s, kb)(n)
}

// follow opens a knowledge base's event stream. The returned function reads up to a revision, and checks
// that each arrives exactly once.
func follow(t *testing.T, s *nodetest.Clients, kb string) func(until int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	stream, err := s.Events.WatchEvents(ctx, &granaryv1.WatchEventsRequest{KnowledgeBase: kb, FromStart: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = stream.Close() })
	at := int64(0)
	return func(until int64) {
		t.Helper()
		for at < until {
			m, err := stream.Receive()
			if err != nil {
				t.Fatalf("after %d events of %s: %v", at, kb, err)
			}
			if e := m.GetEvent(); e != nil {
				if e.GetRevision() != at+1 {
					t.Fatalf("event %d of %s follows %d", e.GetRevision(), kb, at)
				}
				at++
			}
		}
	}
}

// wantSingleActivations checks that each grain is active only on the node where it is placed.
func wantSingleActivations(t *testing.T, c *nodetest.Cluster) {
	t.Helper()
	at := map[string]string{}
	op := c.Nodes[0].Operator.Cluster
	for token := ""; ; {
		r, err := op.ListActivations(t.Context(), &granaryv1.ListActivationsRequest{PageSize: 3, PageToken: token})
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range r.GetActivations() {
			id := a.GetKind() + "/" + a.GetTenant() + "/" + a.GetId()
			if before, twice := at[id]; twice {
				t.Errorf("%s is active on %s and %s", id, before, a.GetNode())
			}
			at[id] = a.GetNode()
			where := &granaryv1.GetPlacementRequest{Tenant: a.GetTenant()}
			if a.GetKind() == "kb" {
				where.KnowledgeBase = a.GetId()
			}
			p, err := op.GetPlacement(t.Context(), where)
			if err != nil || p.GetPlacement().GetNode() != a.GetNode() || !p.GetPlacement().GetActive() {
				t.Errorf("%s is active on %s; placement %v, %v", id, a.GetNode(), p, err)
			}
		}
		if token = r.GetNextPageToken(); token == "" {
			break
		}
	}
	if len(at) < 4 { // the tenant and a knowledge base of each node
		t.Errorf("%d grains are active", len(at))
	}
}

// rolesOfNodes adds one node with only the gateway role and one with only the host role.
func rolesOfNodes(t *testing.T, c *nodetest.Cluster) {
	door := c.Add(func(cfg *node.Config) { cfg.Node, cfg.Cluster.Roles = "door", []string{"gateway"} })
	host := c.Add(func(cfg *node.Config) { cfg.Node, cfg.Cluster.Roles = "host", []string{"host"} })
	hosts := nodesExcept(c, door)
	c.Settle(hosts...)
	nodetest.Await(t, "the door knows the last view", func() bool { return door.View().Version == host.View().Version })
	if _, member := host.View().Named("door"); member {
		t.Error("a node that only serves clients is a member")
	}
	for _, owner := range hosts {
		kb := c.KBs(owner, "dev", "role-"+owner.Name, 1)[0]
		door.CreateKB(t, kb)
		d := door.Settle(t, door.AddText(t, kb, "a.txt", "owned by "+owner.Name).GetName())
		if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY ||
			!nodetest.Finds(t, door.Clients, kb, owner.Name, d.GetName()) {
			t.Errorf("through the door: %v", d)
		}
	}
	var r *granaryv1.ListNodesResponse
	nodetest.Await(t, "gossip has told the door the roles of all", func() bool {
		r = mustReply(door.Operator.Cluster.ListNodes(t.Context(), &granaryv1.ListNodesRequest{}))(t)
		return !slices.ContainsFunc(r.GetNodes(), func(n *granaryv1.Node) bool { return len(n.GetRoles()) == 0 })
	})
	for _, n := range r.GetNodes() {
		switch n.GetName() {
		case "nodes/door":
			if n.GetPartitions() != 0 || n.GetActivations() != 0 ||
				n.GetState() != granaryv1.NodeState_NODE_STATE_ABSENT ||
				!slices.Equal(n.GetRoles(), []string{"gateway"}) {
				t.Errorf("the door: %v", n)
			}
		case "nodes/host":
			if n.GetPartitions() == 0 || n.GetApiAddress() != "" || !slices.Equal(n.GetRoles(), []string{"host"}) {
				t.Errorf("the host: %v", n)
			}
		default:
			if !slices.Equal(n.GetRoles(), []string{"gateway", "host"}) {
				t.Errorf("%v", n)
			}
		}
	}
	if len(r.GetNodes()) != 5 {
		t.Errorf("%d nodes are listed", len(r.GetNodes()))
	}
}

func declaresTables(t *testing.T, s *nodetest.Clients, kb string) {
	t.Helper()
	declare := &granaryv1.DeclareTableRequest{
		KnowledgeBase: kb,
		Declaration:   &granaryv1.TableDeclaration{Table: "sales.csv", HeaderRow: 2},
	}
	if _, err := s.Documents.DeclareTable(t.Context(), declare); err != nil {
		t.Fatal(err)
	}

	list := &granaryv1.ListTableDeclarationsRequest{KnowledgeBase: kb}
	got, err := s.Documents.ListTableDeclarations(t.Context(), list)
	if err != nil || len(got.GetDeclarations()) != 1 || got.GetDeclarations()[0].GetHeaderRow() != 2 {
		t.Errorf("the declarations are %v: %v", got, err)
	}
}
