package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func searchTargets(ids ...string) (out []*granaryv1.SearchTarget) {
	for _, id := range ids {
		out = append(out, &granaryv1.SearchTarget{KnowledgeBase: id})
	}
	return out
}

func TestSearchesInSeveralKnowledgeBasesAndDocumentDates_L5(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	for _, id := range []string{"left", "right", "secret"} {
		s.CreateKB(t, id)
		s.Settle(t, s.AddText(t, id, id+".txt", "The pump leaks.").GetName())
	}
	s.Settle(t, s.AddText(t, "right", "hidden.txt", "The pump and the zorblat leak.").GetName())

	t.Run("a scoped token finds only what it may", func(t *testing.T) {
		user := mint(t, s.URL, s.Clients, &granaryv1.TokenScope{
			KnowledgeBases: []string{"left", "right"},
			Filter:         `name != "hidden.txt"`,
		})
		found := ok(
			user.Search.Search(
				t.Context(),
				&granaryv1.SearchRequest{
					KnowledgeBases: searchTargets("secret", "left", "right"),
					Query:          "pump zorblet",
				},
			),
		)(
			t,
		)
		var names []string
		for _, h := range found.GetHits() {
			names = append(names, h.GetDisplayName())
		}
		slices.Sort(names)
		if !slices.Equal(names, []string{"left.txt", "right.txt"}) || found.GetCorrectedQuery() != "" ||
			found.GetKnowledgeBases()[0].GetErrorReason() != apierror.ReasonKnowledgeBaseNotFound {
			t.Errorf("got %v", found)
		}
	})
	t.Run("bad requests are refused", func(t *testing.T) {
		var many []string
		for i := range 17 {
			many = append(many, fmt.Sprint("kb", i))
		}
		for want, req := range map[string]*granaryv1.SearchRequest{
			"16":           {KnowledgeBases: searchTargets(many...)},
			"twice":        {KnowledgeBases: searchTargets("left", "knowledgeBases/left")},
			"not both":     {KnowledgeBases: searchTargets("left"), KnowledgeBase: "right"},
			"min_revision": {KnowledgeBases: searchTargets("left", "right"), MinRevision: 1},
			"weight":       {KnowledgeBases: []*granaryv1.SearchTarget{{KnowledgeBase: "left", Weight: new(0.0)}}},
			"page_size":    {KnowledgeBase: "left", PageToken: "x"},
		} {
			req.Query = "pump"
			if _, err := s.Search.Search(t.Context(), req); reasonOrNone(t, err) != apierror.ReasonRequestInvalid ||
				!strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v", want, err)
			}
		}
	})
	t.Run("a date lasts as long as its content", func(t *testing.T) { checkDocumentDates(t, s) })
}

func checkDocumentDates(t *testing.T, s *nodetest.Server) {
	const name = "knowledgeBases/left/documents/plan"
	inYear := func(y int) *timestamppb.Timestamp { return timestamppb.New(time.Date(y, 3, 14, 0, 0, 0, 0, time.UTC)) }
	add := func(text string, date *timestamppb.Timestamp) {
		ok(s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec: &granaryv1.DocumentSpec{
				KnowledgeBase: "left",
				DocumentId:    "plan",
				MediaType:     "text/markdown",
				DocumentTime:  date,
			},
			Source: &granaryv1.CreateDocumentRequest_Text{Text: "---\ndate: 2019-03-14\n---\n\n" + text}}))(t)
	}
	expect := func(year int) {
		t.Helper()
		d := s.Settle(t, name)
		found := ok(
			s.Search.Search(
				t.Context(),
				&granaryv1.SearchRequest{KnowledgeBase: "left", Query: "plan", Filter: `document = "plan"`},
			),
		)(
			t,
		)
		if got, hit := d.GetDocumentTime().AsTime(), found.GetHits()[0].GetDocumentTime().AsTime(); got.Year() != year ||
			!hit.Equal(got) {
			t.Errorf("want %d; the document has %v, its hit %v", year, got, hit)
		}
	}
	add("The plan.", inYear(2021))
	expect(2021)
	add("The plan.", nil)
	expect(2021)
	ok(s.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{
		Document:   &granaryv1.Document{Name: name, DocumentTime: inYear(2022)},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"document_time"}},
	}))(t)
	s.Restart()
	expect(2022)
	add("Another plan.", nil)
	expect(2019)
}
