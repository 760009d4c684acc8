package node_test

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"testing"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const ticketPrefix = "knowledgeBases/tickets/documents/"

func textRecord(id, text string) *granaryv1.Record {
	return &granaryv1.Record{DocumentId: id, Text: text}
}

// expectResults compares the outcomes of records, or the reasons of those that failed.
func expectResults(t *testing.T, results []*granaryv1.RecordResult, want string) {
	t.Helper()
	var got []string
	for _, r := range results {
		got = append(got, cmp.Or(r.GetReason(), strings.TrimPrefix(r.GetOutcome().String(), "RECORD_OUTCOME_")))
	}
	if strings.Join(got, " ") != want {
		t.Errorf("the results are %v, want %s", results, want)
	}
}

func expectUpsert(t *testing.T, c *nodetest.Clients, want string, records ...*granaryv1.Record) {
	t.Helper()
	expectResults(
		t,
		ok(
			c.Documents.BatchUpsertDocuments(
				t.Context(),
				&granaryv1.BatchUpsertDocumentsRequest{Parent: "tickets", Records: records},
			),
		)(
			t,
		).GetResults(),
		want,
	)
}

func expectNoUnclaimedBlobs(t *testing.T, s *nodetest.Server) {
	t.Helper()
	if left := ok(s.Store().ClaimedBlobs(t.Context(), storeapi.Identity{Tenant: "dev"}, "", 10))(t); len(left) > 0 {
		t.Errorf("blobs were left behind: %v", left)
	}
}

func TestEachRecordHasItsOwnResult_N5(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	createKB(t, s, "tickets")
	with := func(id, key string, v *granaryv1.MetadataValue) *granaryv1.Record {
		return &granaryv1.Record{
			DocumentId:    id,
			Text:          "The printer jams.",
			TypedMetadata: map[string]*granaryv1.MetadataValue{key: v},
		}
	}
	invalid := []*granaryv1.Record{
		textRecord("", "x"),
		textRecord("a b",
			"x"),
		textRecord("blank", " "),
		textRecord("a", "a second time"),
		with(
			"key",
			"\n",
			client.Integer(1),
		),
		with("unset", "k", &granaryv1.MetadataValue{}),
		with("list", "k", client.List(make([]string, 101)...)),
		with("nan", "k", &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Number{Number: math.NaN()}}),
		{DocumentId: "long", Text: "x", Metadata: map[string]string{"k": strings.Repeat("x", 1025)}},
		{
			DocumentId: "rule",
			Text:       "x",
			Access:     client.Allow("ann"),
		},
	}
	first := &granaryv1.BatchUpsertDocumentsRequest{
		Parent:    "tickets",
		RequestId: "first",
		Records: append(append([]*granaryv1.Record{textRecord("a", "The VPN drops.")},
			invalid...), with("b", "n", client.Integer(math.MaxInt64)), with("c", "n", client.Integer(1))),
	}
	for range 2 {
		res := ok(s.Documents.BatchUpsertDocuments(ctx, first))(t)
		expectResults(t, res.GetResults(), "CREATED "+strings.Repeat("REQUEST_INVALID ",
			len(invalid))+"CREATED CREATED")
		if res.GetPendingCount() != 3 {
			t.Errorf("%d documents are pending", res.GetPendingCount())
		}
	}
	first.Records = first.Records[:1]
	if _, err := s.Documents.BatchUpsertDocuments(ctx, first); reason(t, err) != "IDEMPOTENCY_KEY_REUSED" {
		t.Errorf("another request with the same key: %v", err)
	}

	expectUpsert(t, s.Clients, "UPDATED UNCHANGED UPDATED", textRecord("a",
		"The VPN works."), with("b", "n", client.Integer(math.MaxInt64)), textRecord("c", "The printer jams."))
	set := map[string]*granaryv1.MetadataValue{"tags": client.List("x")}
	expectResults(t, ok(s.Documents.BatchUpdateDocuments(ctx, &granaryv1.BatchUpdateDocumentsRequest{
		Parent: "tickets",
		Updates: []*granaryv1.MetadataUpdate{
			{
				DocumentId: "?",
			},
			{DocumentId: "b", SetMetadata: set},
			{DocumentId: "c", RemoveMetadata: []string{"n"}},
			{DocumentId: "gone"},
		},
	}))(t).GetResults(),
		"REQUEST_INVALID UPDATED UNCHANGED DOCUMENT_NOT_FOUND")
	for id, want := range map[string]string{"a": "2 map[]", "b": `1 map[n:9223372036854775807 tags:["x"]]`, "c": "1 map[]"} {
		if d := s.Settle(t, ticketPrefix+id); fmt.Sprint(d.GetSearchableVersion(), d.GetMetadata()) != want {
			t.Errorf("got %v, want %s", d, want)
		}
	}

	expectUpsert(t, s.Clients, "CREATED", &granaryv1.Record{
		DocumentId:  "markup",
		DisplayName: "Error in index.html",
		Text:        "<script>fails</script>",
	})
	if d := s.Settle(t, ticketPrefix+"markup"); d.GetMediaType() != "text/plain" || d.GetChunkCount() != 1 {
		t.Errorf("the title chose the parser: %v", d)
	}

	expectUpsert(t, s.Clients, "UPDATED", &granaryv1.Record{
		DocumentId: "a",
		Text:       "The VPN works.",
		Access:     client.Allow("group:ops"),
	})
	editor, _ := newKeyClients(t, s, &granaryv1.CreateApiKeyRequest{
		DisplayName: "editor",
		Grants:      roleGrants("editor"),
	})
	expectUpsert(t, editor, "ALL_DOCUMENTS_REQUIRED CREATED",
		textRecord("a", "The VPN works."), textRecord("d", "Mine."))
	expectNoUnclaimedBlobs(t, s)
}

func TestBatchUpdateKeepsOriginsUnique_N5(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "tickets")
	restricted := textRecord("hidden", "Salaries.")
	restricted.Access = client.Allow("group:hr")
	expectUpsert(t, s.Clients, "CREATED CREATED CREATED CREATED",
		textRecord("a", "One."), textRecord("b", "Two."), textRecord("c", "Three."), restricted)

	update := func(as *nodetest.Clients, want string, updates ...*granaryv1.MetadataUpdate) {
		t.Helper()
		request := &granaryv1.BatchUpdateDocumentsRequest{Parent: "tickets", Updates: updates}
		expectResults(t, ok(as.Documents.BatchUpdateDocuments(t.Context(), request))(t).GetResults(), want)
	}
	move := func(id, origin string) *granaryv1.MetadataUpdate {
		return &granaryv1.MetadataUpdate{DocumentId: id, Origin: origin, DisplayName: "moved " + id}
	}
	update(s.Clients, "UPDATED REQUEST_INVALID REQUEST_INVALID UPDATED",
		move("a", "file:///a"), move("b", "file:///a"), move("c", "granary-archive://a/c"), move("hidden", "file:///h"))
	update(s.Clients, "UNCHANGED", move("a", "file:///a"))
	update(s.Clients, "DOCUMENT_DUPLICATE", move("b", "file:///a"))

	editor, _ := newKeyClients(
		t,
		s,
		&granaryv1.CreateApiKeyRequest{DisplayName: "editor", Grants: roleGrants("editor")},
	)
	update(editor, "DOCUMENT_NOT_FOUND ALL_DOCUMENTS_REQUIRED", move("hidden", "file:///x"), move("b", "file:///h"))

	if d := s.Settle(t, ticketPrefix+"a"); d.GetOrigin() != "file:///a" || d.GetDisplayName() != "moved a" {
		t.Errorf("moved: %v", d)
	}
}

func TestQuotasCountEachRecord_N5(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "other")
	ok(s.Operator.Admin.UpdateTenant(t.Context(), &granaryv1.UpdateTenantRequest{Name: "dev",
		LimitOverrides: &granaryv1.TenantLimits{DocumentsPerKnowledgeBase: 3, StorageBytes: 1000}}))(t)
	createKB(t, s, "tickets")
	large := strings.Repeat("word ", 80)
	expectUpsert(
		t,
		s.Clients,
		"CREATED CREATED STORAGE_LIMIT CREATED DOCUMENT_LIMIT",
		textRecord(
			"a",
			large,
		),
		textRecord("b", large),
		textRecord("c", large),
		textRecord("d", "small"),
		textRecord("e", "small"),
	)
	expectUpsert(t, s.Clients, "UNCHANGED UPDATED", textRecord("a", large), textRecord("d", "tiny"))
	_, err := s.Documents.BatchUpsertDocuments(t.Context(), &granaryv1.BatchUpsertDocumentsRequest{Parent: "other",
		Records: []*granaryv1.Record{textRecord("a", large[:150]), textRecord("b", large[:150])}})
	if reason(t, err) != "STORAGE_LIMIT" {
		t.Errorf("beyond the tenant's quota: %v", err)
	}
	expectNoUnclaimedBlobs(t, s)
}
