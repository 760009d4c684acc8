package node_test

import (
	"encoding/json"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const kettleJSON = `{"sku":"KT-4410","name":"Steel kettle","brand":"Norvik","price":39.9,"cost":21,"stock":true,` +
	`"url":"https://shop.example/kettle","updated":"2026-03-01","description":"<p>Boils water &amp; milk.</p>",` +
	`"maker":{"city":"Malmö","note":null},"variants":[{"sku":"KT-4410-R","colour":"red"},{"colour":"blue"}]}`

func fieldsRecord(id, fields string) *granaryv1.Record {
	return &granaryv1.Record{DocumentId: id, FieldsJson: fields}
}

// startShop returns a server whose knowledge base "tickets" has three products.
func startShop(t *testing.T, llm *llmtest.Server) *nodetest.Server {
	s := nodetest.Start(t, withLLM(llm))
	create := &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "tickets", KeepVersions: durationpb.New(time.Hour)}
	ok(s.KBs.CreateKnowledgeBase(t.Context(), create))(t)

	expectUpsert(
		t,
		s.Clients,
		"CREATED CREATED CREATED",
		fieldsRecord("kettle", kettleJSON),
		fieldsRecord("filter", `{"name":"Filter for KT-4410","brand":"Quill","fits":"KT-4410, KT-4410-R, lamp"}`),
		fieldsRecord(
			"lamp",
			`{"name":"Desk light","brand":"Aldermoor","description":"Like Quill, but Quill is dearer."}`,
		),
	)
	awaitIdle(t, s.Clients, "tickets")
	return s
}

func setFields(t *testing.T, c *nodetest.Clients, kb, searched, hidden string) {
	t.Helper()
	ok(c.KBs.UpdateKnowledgeBase(t.Context(), &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{
			Name:   "knowledgeBases/" + kb,
			Config: &granaryv1.Config{Fields: &granaryv1.FieldsConfig{Searched: &searched, Hidden: &hidden}},
		},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"config.fields"}},
	}))(t)
}

func recordStatus(t *testing.T, c *nodetest.Clients, kb string) *granaryv1.RecordStatus {
	t.Helper()
	got := ok(c.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: kb}))(t)
	return got.GetKnowledgeBase().GetRecords()
}

func awaitRefresh(t *testing.T, s *nodetest.Server) {
	t.Helper()
	await(func() bool { return recordStatus(t, s.Clients, "tickets").GetOutdatedCount() == 0 })
	awaitIdle(t, s.Clients, "tickets")
}

func keywordHits(t *testing.T, c *nodetest.Clients, query, filter string) []*granaryv1.Hit {
	t.Helper()
	return ok(c.Search.Search(t.Context(), &granaryv1.SearchRequest{
		KnowledgeBase: "tickets",
		Query:         query,
		Filter:        filter,
		Retrieval: &granaryv1.RetrievalConfig{
			Mode:          granaryv1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
			TypoTolerance: new(false),
		},
	}))(t).GetHits()
}

// expectFirstRecord checks the id of the first keyword hit, which is "" if there must be none, and returns that hit.
func expectFirstRecord(t *testing.T, c *nodetest.Clients, query, filter, want string) *granaryv1.Hit {
	t.Helper()
	hits := append(keywordHits(t, c, query, filter), &granaryv1.Hit{})
	if _, got := path.Split(hits[0].GetDocument()); got != want {
		t.Fatalf("%q with the filter %q finds %q first, want %q", query, filter, got, want)
	}
	return hits[0]
}

func expectRecord(t *testing.T, got *structpb.Struct, wantJSON string) {
	t.Helper()
	var want map[string]any
	if err := json.Unmarshal([]byte(wantJSON), &want); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got.AsMap(), want) {
		t.Errorf("the record is %v, want %v", got.AsMap(), want)
	}
}

func TestAFieldIsSearchedFilteredAndShownAtOnce_L7(t *testing.T) {
	t.Parallel()
	s := startShop(t, llmtest.Start(t, "It is so [1]."))

	hit := expectFirstRecord(t, s.Clients, "norvik", `metadata.brand = "Norvik" AND metadata.price < 40`, "kettle")
	expectRecord(t, hit.GetRecord(), kettleJSON)
	if hit.GetDisplayName() != "Steel kettle" || hit.GetSourceUrl() != "https://shop.example/kettle" ||
		hit.GetDocumentTime().AsTime().Format(time.DateOnly) != "2026-03-01" ||
		!strings.Contains(hit.GetText(), "description: Boils water & milk.\n") {
		t.Errorf("the title, link, date or text is wrong: %v", hit)
	}

	expectFirstRecord(t, s.Clients, "malmö", `metadata."variants.colour" = "blue"`, "kettle")

	// Another record has each of these more often, or in its title.
	for query, want := range map[string]string{"kt-4410": "kettle", "KT-4410-R": "kettle", "lamp": "lamp"} {
		expectFirstRecord(t, s.Clients, query, "", want)

		page := &granaryv1.SearchRequest{KnowledgeBase: "tickets", Query: query, CountTotal: true}
		if got := ok(s.Search.Search(t.Context(), page))(t).GetHits()[0].GetDocument(); got != ticketPrefix+want {
			t.Errorf("the results page for %q starts with %s", query, got)
		}
	}

	object := ok(structpb.NewStruct(map[string]any{"name": "Toaster", "slots": 2}))(t)
	rounded := ok(structpb.NewStruct(map[string]any{"id": 1 << 60}))(t)
	expectUpsert(t, s.Clients, "UNCHANGED CREATED CREATED"+strings.Repeat(" REQUEST_INVALID", 5),
		fieldsRecord("kettle", strings.ReplaceAll(kettleJSON, `,"`, `, "`)),
		&granaryv1.Record{DocumentId: "toaster", Fields: object},
		fieldsRecord("large", `{"id": 1234567890123456789}`),
		&granaryv1.Record{DocumentId: "a", Fields: rounded},
		&granaryv1.Record{DocumentId: "b", Fields: object, Text: "both"},
		fieldsRecord("c", `[1]`), fieldsRecord("d", `{"a": null}`), fieldsRecord("e", `{"a"`),
	)
	awaitIdle(t, s.Clients, "tickets")

	expectRecord(
		t,
		expectFirstRecord(t, s.Clients, "toaster", "", "toaster").GetRecord(),
		`{"name":"Toaster","slots":2}`,
	)
	var exact struct{ ID int64 }
	err := client.DecodeRecord(expectFirstRecord(t, s.Clients, "1234567890123456789", "", "large"), &exact)
	if err != nil || exact.ID != 1234567890123456789 {
		t.Errorf("the id is %d (%v)", exact.ID, err)
	}
}

func TestSettingsChooseAndWeighTheSearchedFields_L7(t *testing.T) {
	t.Parallel()
	llm := llmtest.Start(t, "It is so [1].")
	s := startShop(t, llm)
	expectFirstRecord(t, s.Clients, "quill", "", "lamp")

	setFields(t, s.Clients, "tickets", "brand^5, name, description", "")
	awaitRefresh(t, s)
	expectFirstRecord(t, s.Clients, "quill", "", "filter")
	expectFirstRecord(t, s.Clients, "malmö", "", "")
	expectFirstRecord(t, s.Clients, "kettle", `metadata."maker.city" = "Malmö"`, "kettle")

	// The LLM also gets the fields that are not searched.
	question := &granaryv1.AskRequest{KnowledgeBase: "tickets", Question: "What does the steel kettle cost?"}
	ok(ask(t.Context(), s.Clients, question))(t)
	if prompt := llm.Requests()[0].Prompt(); !strings.Contains(prompt, "price: 39.9") {
		t.Errorf("the prompt lacks the price: %s", prompt)
	}
}

func TestARecordFollowsItsMetadataAndItsVersions_L7(t *testing.T) {
	t.Parallel()
	s, ctx := startShop(t, llmtest.Start(t, "")), t.Context()
	before := ok(s.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: "tickets"}))(t).GetKnowledgeBase()
	expectFirstRecord(t, s.Clients, "kettle", "", "kettle") // fills the cache

	ok(s.Documents.BatchUpdateDocuments(ctx, &granaryv1.BatchUpdateDocumentsRequest{
		Parent: "tickets",
		Updates: []*granaryv1.MetadataUpdate{
			{
				DocumentId: "kettle",
				SetMetadata: map[string]*granaryv1.MetadataValue{
					"price": client.Integer(35),
					"tags":  client.List("sale"),
				},
				RemoveMetadata: []string{"brand"},
			},
		},
	}))(t)
	edited := strings.NewReplacer(
		`"price":39.9`,
		`"price":35,"tags":["sale"]`,
		`"brand":"Norvik",`,
		"",
	).Replace(
		kettleJSON,
	)
	expectRecord(t, expectFirstRecord(t, s.Clients, "kettle", "", "kettle").GetRecord(), edited)

	s.Restart()
	awaitRefresh(t, s)
	expectFirstRecord(t, s.Clients, "norvik", "", "")
	if hit := expectFirstRecord(t, s.Clients, "sale", "", "kettle"); !strings.Contains(hit.GetText(), "price: 35\n") {
		t.Errorf("the text has another price: %s", hit.GetText())
	}
	got := ok(s.Documents.GetDocument(ctx, &granaryv1.GetDocumentRequest{Name: ticketPrefix + "kettle"}))(t)
	expectRecord(t, got.GetDocument().GetRecord(), edited)

	past := &granaryv1.SearchRequest{KnowledgeBase: "tickets", Query: "KT-4410", AsOfRevision: before.GetRevision()}
	expectRecord(t, ok(s.Search.Search(ctx, past))(t).GetHits()[0].GetRecord(), kettleJSON)

	// The same source undoes the edits.
	expectUpsert(t, s.Clients, "UPDATED", fieldsRecord("kettle", kettleJSON))
	awaitRefresh(t, s)
	expectRecord(t, expectFirstRecord(t, s.Clients, "norvik", "", "kettle").GetRecord(), kettleJSON)
}

func TestAnUpsertWithoutADateClearsIt_N5(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "tickets")

	dated := textRecord("a", "The printer jams.")
	dated.DocumentTime = timestamppb.New(time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC))
	expectUpsert(t, s.Clients, "CREATED", dated)
	expectUpsert(t, s.Clients, "UPDATED", textRecord("a", "The printer jams."))

	if d := s.Settle(t, ticketPrefix+"a"); d.GetDocumentTime() != nil {
		t.Errorf("the date is still %v", d.GetDocumentTime().AsTime())
	}
}

func TestAPublicKeyListsWhatItShows_L7(t *testing.T) {
	t.Parallel()
	s, ctx := startShop(t, llmtest.Start(t, "")), t.Context()
	expectUpsert(t, s.Clients, "CREATED CREATED",
		fieldsRecord("long", fmt.Sprintf(`{"story": %q, "unit price": 1}`, strings.Repeat("It goes on. ", 50))),
		&granaryv1.Record{
			DocumentId:  "spring",
			DisplayName: "spring.md",
			MediaType:   "text/markdown",
			Text:        "---\ndraft: true\n---\nPrices rise.",
		},
	)
	setFields(t, s.Clients, "tickets", "", "cost, maker")
	awaitRefresh(t, s)

	// The key's own filter can read a hidden field.
	all := ok(s.Access.CreatePublicKey(ctx, &granaryv1.CreatePublicKeyRequest{KnowledgeBase: "tickets"}))(t)
	cheap := ok(s.Access.CreatePublicKey(ctx,
		&granaryv1.CreatePublicKeyRequest{KnowledgeBase: "tickets", Filter: "metadata.cost < 30"}))(t)

	for _, field := range []string{"price", "story", "unit price", "variants.colour"} {
		if !slices.Contains(all.GetVisibleFields(), field) {
			t.Errorf("%s is not among %q", field, all.GetVisibleFields())
		}
	}
	if got := fmt.Sprint(all.GetHiddenFields()); got != "[cost maker.city]" {
		t.Errorf("the hidden fields are %s", got)
	}
	if !strings.Contains(fmt.Sprint(all.GetWarnings()), "spring.md") || len(cheap.GetWarnings()) > 0 {
		t.Errorf("the warnings are %q and %q, want one about the draft", all.GetWarnings(), cheap.GetWarnings())
	}

	visitor := nodetest.Dial(t, s.URL, cheap.GetApiKey().GetPublicKey().GetKey())
	visible := strings.NewReplacer(`"cost":21,`, "", `"maker":{"city":"Malmö","note":null},`, "").Replace(kettleJSON)
	expectRecord(t, expectFirstRecord(t, visitor, "KT-4410", "", "kettle").GetRecord(), visible)
	expectFirstRecord(t, visitor, "light", "", "")
	expectRecord(t, expectFirstRecord(t, s.Clients, "kettle", "metadata.cost = 21", "kettle").GetRecord(), kettleJSON)

	download := ok(
		visitor.Documents.DownloadDocument(ctx, &granaryv1.DownloadDocumentRequest{Name: ticketPrefix + "kettle"}),
	)(
		t,
	)
	defer download.Close()
	if _, err := download.Receive(); reason(t, err) != apierror.ReasonPermission {
		t.Errorf("downloading the source gives %v", err)
	}
}

func TestAFieldThatWasHiddenAfterABackupStaysHidden_L7_M4(t *testing.T) {
	t.Parallel()
	env := newBackupEnv(t)
	s := env.start("")
	s.CreateKB(t, "tickets")
	expectUpsert(t, s.Clients, "CREATED", fieldsRecord("kettle", `{"name":"Kettle","cost":21}`))
	awaitIdle(t, s.Clients, "tickets")

	backup := env.create(s)
	setFields(t, s.Clients, "tickets", "", "cost")
	if out := env.run(
		s,
		"restore",
		backup,
		"--kb",
		"tickets",
		"--as",
		"copy",
	); !strings.Contains(
		out,
		"/hiddenFields",
	) {
		t.Errorf("the restore does not list the hidden fields: %s", out)
	}
	await(func() bool { return recordStatus(t, s.Clients, "copy").GetOutdatedCount() == 0 })

	visitor := mint(t, s.URL, s.Clients, &granaryv1.TokenScope{KnowledgeBases: []string{"copy"}})
	found := ok(visitor.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: "copy", Query: "kettle"}))(t)
	if len(found.GetHits()) != 1 || found.GetHits()[0].GetText() != "name: Kettle" {
		t.Fatalf("a visitor finds %v", found.GetHits())
	}
	expectRecord(t, found.GetHits()[0].GetRecord(), `{"name":"Kettle"}`)
}
