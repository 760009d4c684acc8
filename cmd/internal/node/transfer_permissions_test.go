package node_test

import (
	"bytes"
	"path"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestExportsAndImportsKeepPermissions_M4(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), nodetest.Start(t)
	s.CreateKB(t, "k")
	open := s.Settle(t, s.AddText(t, "k", "open.md", "The canteen opens at noon.").GetName())
	ok(
		s.Search.GiveFeedback(
			ctx,
			&granaryv1.GiveFeedbackRequest{
				KnowledgeBase: "k",
				Feedback:      &granaryv1.Feedback{Rating: 1, Query: "chemotherapy"},
			},
		),
	)(
		t,
	)
	ok(s.Quality.SetTestQuestions(ctx, &granaryv1.SetTestQuestionsRequest{
		KnowledgeBase: "k",
		Questions: []*granaryv1.TestQuestion{
			{Query: "severance", Documents: []*granaryv1.ExpectedDocument{{Id: path.Base(open.GetName())}}}},
	}))(t)
	viewer, _ := newKeyClients(t, s, &granaryv1.CreateApiKeyRequest{Grants: roleGrants("viewer")})
	editor, _ := newKeyClients(t, s, &granaryv1.CreateApiKeyRequest{Grants: roleGrants("editor")})
	export := func(c *nodetest.Clients, want string) []byte {
		t.Helper()
		data := exportKB(t, c, "k", granaryv1.Compression_COMPRESSION_NONE)
		for _, word := range []string{"canteen", "chemotherapy", "severance", "bonus", "group:temps"} {
			if has := bytes.Contains(data, []byte(word)); has != strings.Contains(want, word) {
				t.Errorf("the export that should have %q has %s: %t", want, word, has)
			}
		}
		return data
	}
	export(viewer, "canteen")
	export(editor, "canteen chemotherapy severance")

	temps := &granaryv1.SetGroupRequest{Group: "temps", Members: []string{"user:u1"}}
	ok(s.Groups.SetGroup(ctx, temps))(t)
	ok(s.Documents.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
		Source: &granaryv1.CreateDocumentRequest_Text{Text: "The bonus is paid in March."},
		Spec: &granaryv1.DocumentSpec{KnowledgeBase: "k", Access: &granaryv1.AccessRule{
			Allow: []*granaryv1.AllowList{{Principals: []string{kb.Everyone}}},
			Deny:  []string{"group:temps", "group:from-tokens"},
		}},
	}))(t)
	ok(importKB(t, editor, "own", "", export(editor, "canteen bonus")))(t)
	docs := ok(viewer.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: "own"}))(t).GetDocuments()
	if len(docs) != 1 {
		t.Errorf("a viewer sees %d documents of an editor's copy, want only the one without a rule", len(docs))
	}

	whole := export(s.Clients, "canteen chemotherapy severance bonus group:temps")
	ok(s.Groups.DeleteGroup(ctx, &granaryv1.DeleteGroupRequest{Group: "temps"}))(t)
	if _, err := importKB(
		t,
		s.Clients,
		"copy",
		"",
		whole,
	); reasonOrNone(t, err) != apierror.ReasonGroupNotFound ||
		!strings.Contains(err.Error(), "group:temps") {
		t.Errorf("an import without the denied group: %v", err)
	}
	ok(s.Groups.SetGroup(ctx, temps))(t)
	ok(importKB(t, s.Clients, "copy", "", whole))(t)
}
