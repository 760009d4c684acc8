package node_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"math"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const manualName = "knowledgeBases/manuals/documents/pump"

// putManual adds a version of a PDF whose second page has one line, at a distance in points from the left edge.
func putManual(t *testing.T, s *nodetest.Server, left int, access *v1.AccessRule) {
	t.Helper()
	pdf := parsetest.MakePDF("", nil,
		"BT /F1 12 Tf 72 700 Td (Read these instructions first.) Tj ET",
		fmt.Sprintf("BT /F1 12 Tf %d 396 Td (Open the drain valve before winter.) Tj ET", left))
	ok(s.Documents.CreateDocument(t.Context(), &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: "manuals", DocumentId: "pump", DisplayName: "pump.pdf", Access: access},
		Source: &v1.CreateDocumentRequest_Data{Data: pdf},
	}))(t)
	s.Settle(t, manualName)
}

func TestK8_HitHasItsPageAndItsBoxes(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t, nodetest.SharePDFModule)
	ok(s.KBs.CreateKnowledgeBase(t.Context(), &v1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: "manuals",
		KeepVersions:    durationpb.New(time.Hour),
	}))(t)
	kb := ok(client.New(s.URL, client.Token(s.Token)))(t).KB("manuals")

	var hits []*v1.Hit
	lefts := []int{153, 306}
	for _, left := range lefts {
		putManual(t, s, left, nil)
		found := ok(kb.Search(t.Context(), "drain valve", func(r *v1.SearchRequest) { r.Filter = "page = 2" }))(t)
		hits = append(hits, found.GetHits()[0])
	}

	// The first hit is of a version that has been replaced.
	for i, hit := range hits {
		boxes := ok(kb.Boxes(t.Context(), hit))(t)
		if len(boxes) != 1 || boxes[0].GetPage() != 2 ||
			math.Abs(float64(boxes[0].GetBox().GetLeft())*612-float64(lefts[i])) > 1 {
			t.Fatalf("version %d: %v, want one box at %d points", i+1, boxes, lefts[i])
		}

		got := ok(kb.Image(t.Context(), hit, func(r *v1.GetImageRequest) { r.MaxSize = 792 }))(t)
		page := ok(png.Decode(bytes.NewReader(got.GetData())))(t)
		if ink := firstInk(page); got.GetVersion() != int64(i+1) || ink < lefts[i] || ink > lefts[i]+3 {
			t.Errorf("version %d has ink from pixel %d, want version %d and %d", got.GetVersion(), ink, i+1, lefts[i])
		}
	}

	text := s.Settle(t, s.AddText(t, "manuals", "note.txt", "A note.").GetName()).GetName()
	for reason, requests := range map[string][]*v1.GetImageRequest{
		apierror.ReasonNoPages:       {{Name: text, Page: 1}},
		apierror.ReasonImageNotFound: {{Name: manualName, Page: 3}, {Name: text, FigureId: "i1-1"}},
		apierror.ReasonDocumentState: {{Name: manualName, Page: 1, Version: 3}},
		apierror.ReasonRequestInvalid: {
			{Name: manualName},
			{Name: manualName, Page: 1, FigureId: "i1-1"},
			{Name: manualName, Page: 1, Region: &v1.Box{Left: .5, Right: .5, Bottom: 1}},
			{Name: manualName, Page: 1, MaxSize: 5000},
		},
	} {
		for _, r := range requests {
			_, err := s.Documents.GetImage(t.Context(), r)
			expectReason(t, r.String(), err, reason)
		}
	}
	for _, r := range [][2]int64{{5, 5}, {0, 1 << 20}, {9000, 9001}} {
		_, err := s.Documents.LocatePassage(
			t.Context(),
			&v1.LocatePassageRequest{Name: manualName, Start: r[0], End: r[1]},
		)
		expectReason(t, fmt.Sprint("passage ", r), err, apierror.ReasonRequestInvalid)
	}
}

// firstInk returns the first column of an image that is not white.
func firstInk(img image.Image) int {
	for x := range img.Bounds().Dx() {
		for y := range img.Bounds().Dy() {
			if r, _, _, _ := img.At(x, y).RGBA(); r < 0xF000 {
				return x
			}
		}
	}
	return -1
}

func TestK8_ImagesAndBoxesHaveThePermissionsOfTheirDocument(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t, nodetest.SharePDFModule)
	ok(s.KBs.CreateKnowledgeBase(t.Context(), &v1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: "manuals",
		KeepVersions:    durationpb.New(time.Hour),
	}))(t)

	key := ok(s.Access.CreatePublicKey(t.Context(), &v1.CreatePublicKeyRequest{KnowledgeBase: "manuals"}))(t)
	visitor := nodetest.Dial(t, s.URL, key.GetApiKey().GetPublicKey().GetKey())
	scoped := func(user, filter string) *nodetest.Clients {
		scope := &v1.TokenScope{KnowledgeBases: []string{"manuals"}, User: user, Filter: filter}
		request := &v1.CreateScopedTokenRequest{Scope: scope, Ttl: durationpb.New(time.Hour)}
		return nodetest.Dial(t, s.URL, ok(s.Access.CreateScopedToken(t.Context(), request))(t).GetToken())
	}

	expect := func(what string, c *nodetest.Clients, version int64, asUser *v1.EndUser, reason string) {
		t.Helper()
		_, err := c.Documents.GetImage(t.Context(),
			&v1.GetImageRequest{Name: manualName, Version: version, Page: 1, MaxSize: 50, AsUser: asUser})
		expectReason(t, "image for "+what, err, reason)

		_, err = c.Documents.LocatePassage(t.Context(),
			&v1.LocatePassageRequest{Name: manualName, Version: version, End: 10, AsUser: asUser})
		expectReason(t, "boxes for "+what, err, reason)
	}
	const allowed, hidden = "", apierror.ReasonDocumentNotFound

	putManual(t, s, 100, nil)
	expect("a visitor", visitor, 0, nil, allowed)
	expect("a token with another filter", scoped("ann", `name = "other"`), 0, nil, hidden)

	putManual(t, s, 200, &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{"user:ann"}}}})
	expect("a visitor, after a rule was set", visitor, 0, nil, hidden)
	expect("ann", scoped("ann", ""), 2, nil, allowed)
	expect("ann, of a previous version", scoped("ann", ""), 1, nil, apierror.ReasonDocumentState)
	expect("bob", scoped("bob", ""), 0, nil, hidden)
	expect("bob as ann", scoped("bob", ""), 0, &v1.EndUser{User: "ann"}, apierror.ReasonAllDocumentsRequired)
	expect("the admin as ann", s.Clients, 0, &v1.EndUser{User: "ann"}, allowed)
	expect("the admin as bob", s.Clients, 0, &v1.EndUser{User: "bob"}, hidden)

	ok(s.Documents.DeleteDocument(t.Context(), &v1.DeleteDocumentRequest{Name: manualName}))(t)
	expect("the admin, after the deletion", s.Clients, 0, nil, hidden)
	expect("the admin, of a deleted version", s.Clients, 1, nil, hidden)
}
