package node_test

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// readEverything returns all that a caller gets about a document, including errors, by every route to its text.
func (env *tenantEnv) readEverything(c *nodetest.Clients, id string, revision int64) string {
	ctx, name := env.Context(), env.name()+"/documents/"+id
	var out strings.Builder
	note := func(response any, err error) { fmt.Fprintln(&out, response, err) }
	for _, asOf := range []int64{0, revision} {
		note(c.Search.Search(ctx, &granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "plan", AsOfRevision: asOf}))
	}
	for version := range int64(3) {
		note(c.Documents.GetDocumentText(ctx, &granaryv1.GetDocumentTextRequest{Name: name, Version: version}))
		note(c.Documents.DownloadDocument(ctx, &granaryv1.DownloadDocumentRequest{Name: name, Version: version}))
	}
	note(c.Search.Suggest(ctx, &granaryv1.SuggestRequest{KnowledgeBase: env.kb, Query: secretWord[:4]}))
	note(c.Documents.ListChunks(ctx, &granaryv1.ListChunksRequest{Parent: name}))
	note(c.Events.ListDocumentEvents(ctx, &granaryv1.ListDocumentEventsRequest{Name: name}))
	return out.String()
}

func TestReplacedTextKeepsItsRuleAndMetadataOnEveryRoute_M4(t *testing.T) {
	t.Parallel()
	env := newPermissionEnv(t)
	everyone := inlineRule(nil, []string{"everyone"})
	ada := env.clientsOf(auth.Grant{Subject: "ada", Roles: []string{"viewer"}})
	bob := env.clientsOf(auth.Grant{
		Subject: "bob",
		Roles:   []string{"viewer"},
	})
	token := mint(t, env.w.base, env.admin, &granaryv1.TokenScope{
		KnowledgeBases: []string{env.kb},
		Filter:         `metadata.name != "` + secretWord + `.txt"`,
	})
	for _, c := range []struct {
		id       string
		rule     *granaryv1.AccessRule
		outsider *nodetest.Clients
	}{{"filtered", nil, token}, {"ruled", inlineRule(nil, []string{"user:ada"}), bob}} {
		env.add(c.id, secretWord+".txt", "The plan is "+secretWord+".", c.rule)
		revision := ok(
			env.admin.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: env.kb}),
		)(
			t,
		).GetKnowledgeBase().GetRevision()
		wider := everyone
		if c.rule == nil {
			wider = nil
		}
		for _, edition := range [][2]string{{"public.docx", "PK\x03\x04 cut off"}, {"public.txt", "The plan is public."}} {
			ok(env.admin.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
				Source: &granaryv1.CreateDocumentRequest_Data{Data: []byte(edition[1])},
				Spec: &granaryv1.DocumentSpec{
					KnowledgeBase: env.kb,
					DocumentId:    c.id,
					DisplayName:   edition[0],
					Access:        wider,
					Metadata:      map[string]string{"name": "public"},
				},
			}))(t)
			awaitIdle(t, env.admin, env.kb)
			if got := env.readEverything(c.outsider, c.id, revision); strings.Contains(got, secretWord) {
				t.Errorf("%s after %s: an outsider reads\n%s", c.id, edition[0], got)
			}
			if got := env.readEverything(ada, c.id, revision); !strings.Contains(got, "is "+secretWord) {
				t.Errorf("%s after %s: its reader has lost the text:\n%s", c.id, edition[0], got)
			}
		}
		env.expect(c.id, c.outsider)
		ok(
			env.admin.Documents.DeleteDocument(
				t.Context(),
				&granaryv1.DeleteDocumentRequest{Name: env.name() + "/documents/" + c.id},
			),
		)(
			t,
		)
	}
}

func TestADraftHidesASourceWithARule_M4(t *testing.T) {
	t.Parallel()
	env, ctx := newPermissionEnv(t), t.Context()
	bob := env.clientsOf(auth.Grant{Subject: "bob", Roles: []string{"editor"}})
	draft := ok(
		env.admin.Drafts.CreateDraft(ctx, &granaryv1.CreateDraftRequest{Parent: env.name()}),
	)(
		t,
	).GetDraft().GetName()
	add := func(c *nodetest.Clients, id string, rule *granaryv1.AccessRule) error {
		_, err := c.Drafts.AddDraftSource(ctx, &granaryv1.AddDraftSourceRequest{
			Parent: draft,
			Source: &granaryv1.AddDraftSourceRequest_Text{Text: id},
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: env.kb, DocumentId: id, Access: rule},
		})
		return err
	}
	for _, err := range []error{add(env.admin, secretWord, inlineRule(nil, []string{"user:ada"})), add(env.admin, secretWord, nil), add(bob, "open", nil)} {
		ok(0, err)(t)
	}
	if got := ok(
		bob.Drafts.GetDraft(ctx, &granaryv1.GetDraftRequest{Name: draft}),
	)(
		t,
	).GetDraft(); len(got.GetSources()) != 1 ||
		got.GetSourceCount() != 1 {
		t.Errorf("the draft is %v", got)
	}
	want := func(reason string) func(any, error) {
		return func(_ any, err error) {
			t.Helper()
			if got := reasonOrNone(t, err); got != reason {
				t.Errorf("got %v, want %s", err, reason)
			}
		}
	}
	missing, refused := want(apierror.ReasonDraftNotFound), want(apierror.ReasonAllDocumentsRequired)
	missing(bob.Drafts.PreviewDraft(ctx, &granaryv1.PreviewDraftRequest{Name: draft + "/sources/1"}))
	missing(bob.Drafts.RemoveDraftSource(ctx, &granaryv1.RemoveDraftSourceRequest{Name: draft + "/sources/1"}))
	refused(nil, add(bob, secretWord, nil))
	refused(bob.Drafts.EstimateDraft(ctx, &granaryv1.EstimateDraftRequest{Name: draft}))
	refused(bob.Drafts.CommitDraft(ctx, &granaryv1.CommitDraftRequest{Name: draft}))
	refused(bob.Drafts.DeleteDraft(ctx, &granaryv1.DeleteDraftRequest{Name: draft}))
}
