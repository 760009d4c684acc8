package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/llm/llmtest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAnEndUsersDataIsExportedAndErasedForGood_M4(t *testing.T) {
	t.Parallel()
	env, ctx, model := newBackupEnv(t), t.Context(), llmtest.Start(t, "")
	s := env.start("", withLLM(model))
	officeKB(t, s)
	model.Say("It opens at 8 [1].")
	ok(s.Groups.SetGroup(ctx, &granaryv1.SetGroupRequest{Group: "temps", Members: []string{"user:u1"}}))(t)
	for user, word := range map[string]string{"u1": "chemotherapy", "u2": "wedding"} {
		c := mint(t, s.URL, s.Clients, &granaryv1.TokenScope{KnowledgeBases: []string{"handbook"}, User: user})
		given := ok(c.Search.GiveFeedback(ctx, &granaryv1.GiveFeedbackRequest{
			KnowledgeBase: "handbook",
			RequestId:     user,
			Feedback: &granaryv1.Feedback{
				Kind:  granaryv1.FeedbackKind_FEEDBACK_KIND_MISSING,
				Query: "leave for " + word,
			},
		}))(t)
		if !strings.Contains(given.GetFeedback().GetQuery(), word) {
			t.Errorf("the response lacks the query: %v", given)
		}
		ok(
			ask(
				ctx,
				c,
				&granaryv1.AskRequest{KnowledgeBase: "handbook", Question: "When is the office open?", Store: true},
			),
		)(
			t,
		)
	}
	path := env.create(s)
	export := func(user string) *granaryv1.ExportEndUserResponse {
		return ok(s.Erasures.ExportEndUser(ctx, &granaryv1.ExportEndUserRequest{User: user}))(t)
	}
	if got := export("u1"); !strings.Contains(got.String(), "chemotherapy") ||
		strings.Contains(got.String(), "wedding") || len(got.GetConversations()) != 1 ||
		!slices.Equal(got.GetGroups(), []string{"temps"}) {
		t.Errorf("the export is %v", got)
	}

	receipt := ok(s.Erasures.EraseEndUser(ctx, &granaryv1.EraseEndUserRequest{User: "u1"}))(t).GetReceipt()
	if c := receipt.GetCounts(); c.GetFeedback() != 1 || c.GetConversations() != 1 {
		t.Errorf("the receipt is %v", receipt)
	}
	ok(s.Erasures.GetErasureReceipt(ctx, &granaryv1.GetErasureReceiptRequest{Name: receipt.GetName()}))(t)
	env.run(s, "restore", path, "--kb", "handbook", "--as", "before")
	env.run(s, "restore", env.create(s), "--kb", "handbook", "--as", "after")
	s.Restart()
	if got, other := export("u1"), export("u2"); len(got.GetFeedback())+len(got.GetConversations()) > 0 ||
		len(other.GetFeedback()) != 3 || len(other.GetConversations()) != 1 {
		t.Errorf("after the erasure, the user has %v and another has %v", got, other)
	}
	for route, text := range map[string]string{
		"feedback":   ok(s.Search.ListFeedback(ctx, &granaryv1.ListFeedbackRequest{KnowledgeBase: "before"}))(t).String(),
		"unanswered": ok(s.Quality.ListUnansweredQuestions(ctx, &granaryv1.ListUnansweredQuestionsRequest{KnowledgeBase: "handbook"}))(t).String(),
		"archive":    string(exportKB(t, s.Clients, "handbook", granaryv1.Compression_COMPRESSION_NONE)),
		"journals":   exportedEventData(t, s.Clients),
	} {
		if strings.Contains(text, "chemotherapy") || !strings.Contains(text, "wedding") {
			t.Errorf("%s: %.2000q", route, text)
		}
	}
	env.expectAuditVerifies(s.Clients)

	// A full restore undoes erasures, until their receipts are replayed.
	document := ok(s.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: "handbook"}))(t).GetDocuments()[0].GetName()
	ok(s.Documents.DeleteDocument(ctx, &granaryv1.DeleteDocumentRequest{Name: document}))(t)
	env.awaitReceipts(s.Clients, 2)
	saved := env.writeFile([]byte(env.runAsAdmin(s, "receipt", "list", "--json")))
	data := filepath.Join(t.TempDir(), "data")
	env.run(nil, "restore", path, "--data", data, "--master-key-file", env.masterKey)
	s = env.start(data)
	for _, args := range [][]string{nil, {"--yes"}} {
		if out := env.runAsAdmin(
			s,
			append([]string{"receipt", "replay", saved}, args...)...); !strings.Contains(out, document) ||
			!strings.Contains(out, receipt.GetTarget()) {
			t.Errorf("the replay with %q: %s", args, out)
		}
	}
	env.awaitReceipts(s.Clients, 2)
	if got := export("u1"); len(got.GetFeedback()) > 0 {
		t.Errorf("after the replay, the user has %v", got)
	}
}

// runAsAdmin runs the command line with the tenant's credential.
func (env *backupEnv) runAsAdmin(s *nodetest.Server, args ...string) string {
	env.Helper()
	var out bytes.Buffer
	cliEnv := map[string]string{"GRANARY_SERVER": s.URL, "GRANARY_TOKEN": s.Token}
	root := cli.Root(cmdutil.Env{Stdout: &out, Stderr: &out, Getenv: func(name string) string { return cliEnv[name] }})
	if root.SetArgs(args); cli.Execute(env.Context(), root) != 0 {
		env.Fatalf("granary %q: %s", args, &out)
	}
	return out.String()
}

// exportedEventData returns the data of all events in the tenant's journals.
func exportedEventData(t *testing.T, c *nodetest.Clients) (all string) {
	for stream := ok(c.Audit.ExportAudit(t.Context(), &granaryv1.ExportAuditRequest{}))(t); ; {
		piece, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return all
		}
		for line := range bytes.Lines(ok(piece, err)(t).GetLines()) {
			var item auditchain.Item
			if ok(0, json.Unmarshal(line, &item))(t); item.Event != nil {
				all += string(item.Event.Data)
			}
		}
	}
}
