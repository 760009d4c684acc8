package node_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAFullRestoreTakesErasuresAndRevocationsFromANewerBackup_M4(t *testing.T) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) { testReplay(t, "", "--data", t.TempDir()) })
	t.Run("postgres", func(t *testing.T) {
		testsize.Long(t)
		testReplay(t, pg.Database(t), "--store", pg.EmptyDatabase(t))
	})
}

func testReplay(t *testing.T, original, targetFlag, target string) {
	const docs = "knowledgeBases/farm/documents/"
	env, ctx, model := newBackupEnv(t), t.Context(), llmtest.Start(t, "")
	s := env.start(original, withLLM(model))
	env.populate(s)
	s.CreateKB(t, "barn")
	env.admin(s, "erased").CreateKB(t, "secrets")
	env.admin(s, "suspended").CreateKB(t, "secrets")
	bind := func(subject, role string) {
		env.must(s.Access.SetRoleBinding(ctx, &v1.SetRoleBindingRequest{Binding: &v1.RoleBinding{
			Subject: subject,
			Grant:   &v1.AccessGrant{Role: role},
		}}))
	}
	bind("carol", "admin")
	leaked := ok(s.Access.CreateApiKey(ctx, &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: "viewer"}}}))(t)
	env.must(s.Groups.SetGroup(ctx, &v1.SetGroupRequest{Group: "staff", Members: []string{"user:u1", "user:u2"}}))
	user := mint(t, s.URL, s.Clients, &v1.TokenScope{KnowledgeBases: []string{"farm"}, User: "u1"})
	env.must(user.Search.GiveFeedback(ctx, &v1.GiveFeedbackRequest{
		KnowledgeBase: "farm",
		Feedback:      &v1.Feedback{Kind: v1.FeedbackKind_FEEDBACK_KIND_MISSING, Query: "sick leave"},
	}))
	model.Say("In a silo [1].")
	env.must(ask(ctx, user, &v1.AskRequest{KnowledgeBase: "farm", Question: "Where is grain kept?", Store: true}))
	draft := ok(s.Drafts.CreateDraft(ctx, &v1.CreateDraftRequest{Parent: "farm"}))(t).GetDraft().GetName()
	env.must(s.Drafts.AddDraftSource(ctx, &v1.AddDraftSourceRequest{
		Parent: draft,
		Spec:   &v1.DocumentSpec{KnowledgeBase: "farm", DocumentId: "plan"},
		Source: &v1.AddDraftSourceRequest_Text{Text: "Sell the mill."},
	}))
	older := env.create(s)

	env.must(s.Drafts.CommitDraft(ctx, &v1.CommitDraftRequest{Name: draft}))
	env.setAudience(s, docs+"silo", "staff")
	env.admin(s, "suspended").AddText(t, "secrets", "note", "Added after the backup.")
	for _, id := range []string{"mill", "tractor", "plan"} {
		env.must(s.Documents.DeleteDocument(ctx, &v1.DeleteDocumentRequest{Name: docs + id}))
	}
	env.must(s.Documents.UpdateDocument(ctx, &v1.UpdateDocumentRequest{
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
		Document: &v1.Document{
			Name:   docs + "silo",
			Access: &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{"user:ada"}}}},
		},
	}))
	env.must(s.Files.DeleteFile(ctx, &v1.DeleteFileRequest{Name: env.file}))
	env.must(s.KBs.DeleteKnowledgeBase(ctx, &v1.DeleteKnowledgeBaseRequest{Name: "barn"}))
	env.must(s.Access.RevokeApiKey(ctx, &v1.RevokeApiKeyRequest{Name: leaked.GetApiKey().GetName()}))
	env.must(s.Access.RemoveRoleBinding(ctx, &v1.RemoveRoleBindingRequest{Subject: "bob"}))
	bind("carol", "viewer")
	env.must(
		s.Webhooks.DeleteWebhook(
			ctx,
			&v1.DeleteWebhookRequest{
				Name: ok(s.Webhooks.ListWebhooks(ctx, &v1.ListWebhooksRequest{}))(t).GetWebhooks()[0].GetName(),
			},
		),
	)
	env.must(s.Groups.SetGroup(ctx, &v1.SetGroupRequest{Group: "staff", Members: []string{"user:u2"}}))
	env.must(s.Erasures.EraseEndUser(ctx, &v1.EraseEndUserRequest{User: "u1"}))
	env.must(s.Operator.Admin.SuspendTenant(ctx, &v1.SuspendTenantRequest{Name: "suspended"}))
	env.must(
		s.Operator.Admin.DeleteTenant(ctx, &v1.DeleteTenantRequest{Name: "erased", UndeleteFor: durationpb.New(0)}),
	)
	nodetest.Await(t, "the tenant is erased", func() bool { return s.Logged("tenant erased") })
	newer, ledger := env.create(s), filepath.Join(t.TempDir(), "ledger")
	env.run(s, "create", "--ledger", ledger)
	if out := env.run(s, "replay", older, "--yes"); strings.Contains(out, "tenants/") {
		t.Errorf("an older backup changed something: %s", out)
	}
	env.expectFailure(s, "is a ledger", "restore", ledger, "--kb", "farm", "--as", "copy")
	env.expectFailure(nil, "is a ledger", "restore", ledger, targetFlag, target, "--master-key-file", env.masterKey)
	env.expectFailure(env.start(""), "another store", "replay", ledger)

	preview := env.run(nil, "restore", older, "--dry-run", "--ledger", ledger, "--master-key-file", env.masterKey)
	env.run(nil, "restore", older, targetFlag, target, "--master-key-file", env.masterKey)
	s = env.start(target)
	s.Settle(t, s.AddText(t, "farm", "later", "Added after the restore.").GetName())
	bind("dave", "editor")
	listed := env.run(s, "replay", newer)
	for _, item := range regexp.MustCompile(`tenants/\S+\n`).FindAllString(listed, -1) {
		if !strings.Contains(preview, item) && !strings.Contains(item, "/drafts/") {
			t.Errorf("the restore did not announce %s", item)
		}
	}
	if got := ok(
		s.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: "u1"}),
	)(
		t,
	); len(got.GetFeedback())*len(got.GetConversations()) == 0 ||
		!strings.Contains(listed, docs+"mill") {
		t.Fatalf("a dry run left %v, and listed %s", got, listed)
	}
	env.run(
		s,
		"replay",
		ledger,
		"--yes",
		"--master-key-file",
		env.masterKey,
		"--bring-back",
		"tenants/dev/"+docs+"tractor",
	)

	nodetest.Await(t, "the key is revoked, and the tenants are erased and suspended", func() bool {
		_, keyErr := nodetest.Dial(t, s.URL, leaked.GetSecret()).Access.WhoAmI(ctx, &v1.WhoAmIRequest{})
		_, tenantErr := env.admin(
			s,
			"suspended",
		).KBs.GetKnowledgeBase(
			ctx,
			&v1.GetKnowledgeBaseRequest{Name: "secrets"},
		)
		return keyErr != nil && tenantErr != nil && s.Logged("tenant erased")
	})
	env.awaitReceipts(s.Clients, 5)
	if _, err := s.Drafts.GetDraft(ctx, &v1.GetDraftRequest{Name: draft}); err == nil {
		t.Error("a draft has the text of an erased document")
	}
	if d := s.Settle(t, docs+"silo"); d.GetMetadata()["audience"] != "staff" {
		t.Errorf("the metadata is that of the older backup: %v", d)
	}
	var left []string
	for _, d := range ok(nodetest.Dial(t, s.URL, env.apiKey).Documents.ListDocuments(ctx, &v1.ListDocumentsRequest{Parent: "farm"}))(t).GetDocuments() {
		left = append(left, d.GetDisplayName())
	}
	for _, b := range ok(s.Access.ListRoleBindings(ctx, &v1.ListRoleBindingsRequest{}))(t).GetBindings() {
		left = append(left, b.GetSubject()+"="+b.GetGrant().GetRole())
	}
	if slices.Sort(left); strings.Join(left, " ") != "carol=viewer dave=editor large later tractor" {
		t.Errorf("a viewer's documents, and the roles: %v", left)
	}
	if got := ok(
		s.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: "u1"}),
	)(
		t,
	).String() + ok(
		s.Webhooks.ListWebhooks(ctx, &v1.ListWebhooksRequest{}),
	)(
		t,
	).String(); got != "" {
		t.Errorf("the end user or the webhook is back: %s", got)
	}
	if out := env.run(s, "replay", newer); strings.Count(out, "tenants/") != 1 {
		t.Errorf("a second replay lists more than the tractor: %s", out)
	}
	env.expectAuditVerifies(s.Clients)
}

func TestAMistypedItemToBringBackIsReported_M4(t *testing.T) {
	t.Parallel()
	const noEffect = "had no effect"
	env, ctx := newBackupEnv(t), t.Context()
	s := env.start("")
	s.CreateKB(t, "farm")
	mill := s.AddText(t, "farm", "mill", "The mill grinds the grain.").GetName()
	s.Settle(t, mill)
	older := env.create(s)
	env.must(s.Documents.DeleteDocument(ctx, &v1.DeleteDocumentRequest{Name: mill}))
	newer := env.create(s)

	out := env.run(s, "restore", older, "--kb", "farm", "--as", "first", "--bring-back", "mill")
	if !strings.Contains(out, `"mill" `+noEffect) {
		t.Errorf("a restore ignores an unknown item silently: %s", out)
	}
	out = env.run(s, "restore", older, "--kb", "farm", "--as", "second", "--bring-back", mill, "--bring-back", "*")
	if strings.Contains(out, noEffect) {
		t.Errorf("a restore warns of an item that it brought back: %s", out)
	}

	// The names in a replay start with the tenant.
	data := t.TempDir()
	env.run(nil, "restore", older, "--data", data, "--master-key-file", env.masterKey)
	s = env.start(data)
	env.expectFailure(s, "nothing was changed", "replay", newer, "--yes", "--bring-back", mill)
	env.run(s, "replay", newer, "--yes", "--bring-back", "tenants/dev/"+mill)
	if out := env.run(s, "replay", newer); !strings.Contains(out, mill) {
		t.Errorf("the document that was to be kept is erased: %s", out)
	}
}

func (env *backupEnv) setAudience(s *nodetest.Server, document, audience string) {
	env.must(s.Documents.UpdateDocument(env.Context(), &v1.UpdateDocumentRequest{
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"metadata"}},
		Document:   &v1.Document{Name: document, Metadata: map[string]string{"audience": audience}},
	}))
}

func TestARestoredTextHasItsLastMetadata_M4(t *testing.T) {
	t.Parallel()
	const docs = "knowledgeBases/farm/documents/"
	env, ctx := newBackupEnv(t), t.Context()
	s := env.start("")
	s.CreateKB(t, "farm")
	put := func(id, text, audience string) {
		env.must(s.Documents.CreateDocument(ctx, &v1.CreateDocumentRequest{
			Source: &v1.CreateDocumentRequest_Text{Text: text + " of grain: " + id},
			Spec: &v1.DocumentSpec{
				KnowledgeBase: "farm",
				DocumentId:    id,
				DisplayName:   id,
				Metadata:      map[string]string{"audience": audience},
			},
		}))
		s.Settle(t, docs+id)
	}
	for id, audience := range map[string]string{"kept": "all", "hidden": "all", "redacted": "all", "metadata": "all", "secret": "staff"} {
		put(id, "Prices", audience)
	}
	path := env.create(s)
	env.setAudience(s, docs+"hidden", "staff")
	env.setAudience(s, docs+"redacted", "staff")
	put("redacted", "Kinds", "all")
	put("secret", "Kinds", "all")
	env.must(s.Documents.DeleteDocument(ctx, &v1.DeleteDocumentRequest{Name: docs + "metadata"}))
	env.awaitReceipts(s.Clients, 1)

	out := env.run(s, "restore", path, "--kb", "farm", "--as", "copy")
	if !strings.Contains(out, docs+"hidden/metadata") || !strings.Contains(out, "than the restored one: 2") {
		t.Errorf("the restore does not list the changes of metadata: %s", out)
	}
	env.run(s, "restore", path, "--kb", "farm", "--as", "undone", "--bring-back", "*/metadata")
	for base, want := range map[string]string{"copy": "kept", "undone": "hidden kept redacted"} {
		visitor := mint(t, s.URL, s.Clients, &v1.TokenScope{
			KnowledgeBases: []string{base},
			Filter:         `metadata.audience = "all"`,
		})
		var found []string
		for _, hit := range ok(visitor.Search.Search(ctx, &v1.SearchRequest{KnowledgeBase: base, Query: "grain"}))(t).GetHits() {
			found = append(found, filepath.Base(hit.GetDocument()))
		}
		if slices.Sort(found); strings.Join(found, " ") != want {
			t.Errorf("%s: a visitor finds %v, want %s", base, found, want)
		}
	}
}
