package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/google/uuid"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/personal"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/sealed/sealedtest"
)

func decryptAll(t *testing.T, s *nodetest.Server) (all string) {
	for _, data := range ok(sealedtest.Plaintext(t.Context(), s.Store(), "dev"))(t) {
		all += string(data)
	}
	return all
}

// candidatesOf returns the names that the refusal of an ambiguous address offers.
func candidatesOf(t *testing.T, err error) []string {
	t.Helper()
	refusal, _ := errors.AsType[*connect.Error](err)
	if cmdutil.ReasonOf(err) != apierror.ReasonUserAmbiguous {
		t.Fatalf("the address is not refused as ambiguous: %v", err)
	}
	return strings.Fields(cmdutil.DetailsOf(refusal).Metadata["candidates"])
}

// wordsOf returns the rest of each word in a text that starts with a person's mark.
func wordsOf(mark, text string) string {
	var words []string
	for _, match := range regexp.MustCompile(mark+`([a-z]+)`).FindAllStringSubmatch(text, -1) {
		words = append(words, match[1])
	}
	slices.Sort(words)
	return strings.Join(slices.Compact(words), " ")
}

func upload(t *testing.T, c *nodetest.Clients, name, purpose string, content []byte) string {
	t.Helper()
	return uploadFile(t, c, content, &v1.FileSpec{DisplayName: name, Purpose: purpose}).GetName()
}

func complain(t *testing.T, c *nodetest.Clients, knowledgeBase, comment string) {
	t.Helper()
	ok(c.Search.GiveFeedback(t.Context(), &v1.GiveFeedbackRequest{
		KnowledgeBase: knowledgeBase,
		Feedback:      &v1.Feedback{Query: "office", Rating: 2, Comment: comment},
	}))(t)

	time.Sleep(time.Millisecond) // the history of addresses is no finer
}

func postJSON(t *testing.T, url, token, body string) {
	t.Helper()
	req := ok(http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body)))(t)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")

	res := ok(http.DefaultClient.Do(req))(t) //nolint:bodyclose // closed below
	defer func() { _ = res.Body.Close() }()
	if text := ok(io.ReadAll(res.Body))(t); res.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", url, text)
	}
}

// useEveryRoute has a member leave a word that starts with mark in each place where Granary keeps what people ask.
func useEveryRoute(t *testing.T, s *nodetest.Server, model *llmtest.Server, address, mark string) {
	ctx, c := t.Context(), nodetest.Dial(t, s.URL, s.Join(t, address, "editor"))
	question := func(word string) string { return "When is the office open, " + mark + word + "?" }
	attached := func(word string) []*v1.Attachment {
		return []*v1.Attachment{{Name: mark + word + "name.txt", Text: "The office and " + mark + word}}
	}
	model.Say("It opens at 8, " + mark + "answer [1].")

	// The chat history, with a title, an attachment and a shared answer.
	id := uuid.NewString()
	ok(ask(ctx, c, &v1.AskRequest{KnowledgeBase: "handbook", Question: question("saved"), ConversationId: id}))(t)
	ok(ask(ctx, c, &v1.AskRequest{
		KnowledgeBase: "handbook", Question: question("saved"), ConversationId: id, Attachments: attached("savedfile"),
	}))(t)
	ok(c.Chats.RenameConversation(ctx, &v1.RenameConversationRequest{ConversationId: id, Title: mark + "title."}))(t)
	turns := ok(c.Chats.GetConversation(ctx, &v1.GetConversationRequest{ConversationId: id}))(t).GetTurns()
	ok(c.Search.GiveFeedback(ctx, &v1.GiveFeedbackRequest{
		KnowledgeBase: "handbook",
		RequestId:     mark,
		Feedback:      &v1.Feedback{Query: mark + "complaint", Kind: v1.FeedbackKind_FEEDBACK_KIND_MISSING},
		ShareAnswer:   &v1.SharedTurn{ConversationId: id, TurnId: turns[0].GetTurnId()},
	}))(t)

	// Stored answers, of the member and of applications that name them.
	stored := &v1.AskRequest{KnowledgeBase: "handbook", Question: question("stored"), Store: true}
	stored.Attachments = attached("storedfile")
	ok(ask(ctx, c, stored))(t)
	application := mint(t, s.URL, s.Clients, &v1.TokenScope{KnowledgeBases: []string{"handbook"}, User: address})
	ok(ask(ctx, application, &v1.AskRequest{KnowledgeBase: "handbook", Question: question("scoped"), Store: true}))(t)
	complain(t, application, "handbook", mark+"comment")

	// OpenAI's routes, with a private upload.
	file := strings.TrimPrefix(upload(t, c, mark+"uploadname.txt", "user_data", []byte(mark+"upload.")), "files/")
	postJSON(t, s.URL+"/v1/responses", c.Token, fmt.Sprintf(`{"model": "handbook", "input": [{"role": "user", "content":
		[{"type": "input_file", "file_id": %q}, {"type": "input_text", "text": %q}]}]}`, file, question("response")))
	postJSON(t, s.URL+"/v1/chat/completions", c.Token,
		fmt.Sprintf(`{"model": "handbook", "messages": [{"role": "user", "content": %q}]}`, question("logged")))

	// The analytics.
	keyword := &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()}
	for _, query := range []string{"office open from 8 to 18 cars parked house hours " + mark + "found", mark + "unanswered"} {
		ok(c.Search.Search(ctx, &v1.SearchRequest{KnowledgeBase: "handbook", Query: query, Retrieval: keyword}))(t)
	}
}

func TestAnErasedPersonLeavesOnlyWhatTheManualSays_M12_M4(t *testing.T) {
	t.Parallel()
	env, model := newBackupEnv(t), llmtest.Start(t, "")
	s := env.start("", withLLM(model))
	officeKB(t, s)
	ok(s.Quality.UpdateReviewSettings(t.Context(), &v1.UpdateReviewSettingsRequest{
		Settings: &v1.ReviewSettings{AnswerLog: v1.AnswerLog_ANSWER_LOG_NAMED},
	}))(t)

	for _, name := range []string{"erased", "removed", "staying"} {
		useEveryRoute(t, s, model, name+"@example.com", "q"+name[:3])
	}
	s.Restart() // which saves the analytics

	// Entries without content only point to others.
	known := []string{"answer-citations/", "shared-answers/"}
	for _, kind := range personal.Kinds() {
		known = append(known, kind.Prefixes...)
	}
	entries := ok(s.Store().SealedRows(t.Context(), "dev", storeapi.SealedShelf, nil, nil, 10_000))(t)
	if len(entries) == 0 {
		t.Error("the store has no entries")
	}
	for _, row := range entries {
		key := row.At[0]
		if !slices.ContainsFunc(known, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			t.Errorf("the entry %s belongs to no kind of package personal", key)
		}
	}

	const exported = "comment complaint logged response saved savedfile savedfilename scoped stored storedfile " +
		"storedfilename title upload uploadname"
	export := ok(s.Erasures.ExportEndUser(t.Context(), &v1.ExportEndUserRequest{User: "erased@example.com"}))(t)
	if got := wordsOf("qera", export.String()); got != exported || strings.Contains(export.String(), "qsta") {
		t.Errorf("the export has %q", got)
	}
	everything := wordsOf("qsta", decryptAll(t, s))
	if want := wordsOf("q", "qanswer qunanswered q"+strings.ReplaceAll(exported, " ", " q")); everything != want {
		t.Errorf("the store has %q instead of %q", everything, want)
	}

	before := env.create(s)
	ok(s.Erasures.EraseEndUser(t.Context(), &v1.EraseEndUserRequest{User: "erased@example.com"}))(t)
	ok(s.Members.DeleteMember(t.Context(), &v1.DeleteMemberRequest{Name: "removed@example.com"}))(t)
	check := func(when string) {
		const analytics = "scoped unanswered" // an application's question is a top query
		t.Helper()
		plain := decryptAll(t, s)
		for mark, want := range map[string]string{
			"qera": analytics,
			"qrem": "comment complaint " + analytics,
			"qsta": everything,
		} {
			if got := wordsOf(mark, plain); got != want {
				t.Errorf("%s, the store has %q of %s instead of %q", when, got, mark, want)
			}
		}
	}
	check("after the erasure")

	after, data := env.create(s), t.TempDir()
	s.Stop()
	env.run(nil, "restore", before, "--data", data, "--master-key-file", env.masterKey)
	s = env.start(data, withLLM(model))
	env.run(s, "replay", after, "--yes")
	check("after a restore and its replay")
}

func TestAnAnswerThatEndsAfterARemovalIsNotStored_M12(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	s := nodetest.Start(t, withLLM(model))
	officeKB(t, s)
	ada := nodetest.Dial(t, s.URL, s.Join(t, "ada@example.com", "viewer"))

	model.SetHandler(func(w http.ResponseWriter, r *http.Request, asked llmtest.Request) {
		removal := &v1.DeleteMemberRequest{Name: "ada@example.com"}
		if _, err := s.Members.DeleteMember(context.Background(), removal); err != nil {
			t.Error(err)
		}
		llmtest.ReplyWith("It opens at 8 [1].")(w, r, asked)
	})
	_, _ = ask(t.Context(), ada, &v1.AskRequest{KnowledgeBase: "handbook", Question: "Office open?", Store: true})

	if keys := ok(s.Store().ListEntries(t.Context(), "dev", "answers/"))(t); len(keys) > 0 {
		t.Errorf("the store has %v", keys)
	}
}

func TestErasingOneHolderOfAnAddressLeavesTheOther_M12(t *testing.T) {
	t.Parallel()
	const kim = "kim@example.com"

	for erased, kept := range []string{"qnewapp qnewown", "qoldapp qoldown"} {
		env := newBackupEnv(t)
		s := env.start("")
		officeKB(t, s)
		for _, mark := range []string{"qold", "qnew"} {
			complain(t, nodetest.Dial(t, s.URL, s.Join(t, kim, "viewer")), "handbook", mark+"own")
			application := mint(t, s.URL, s.Clients, &v1.TokenScope{KnowledgeBases: []string{"handbook"}, User: kim})
			complain(t, application, "handbook", mark+"app")
			if mark == "qold" {
				ok(s.Members.DeleteMember(t.Context(), &v1.DeleteMemberRequest{Name: kim}))(t)
			}
		}
		backup := env.create(s)

		_, err := s.Erasures.EraseEndUser(t.Context(), &v1.EraseEndUserRequest{User: kim})
		ok(s.Erasures.EraseEndUser(t.Context(), &v1.EraseEndUserRequest{User: candidatesOf(t, err)[erased]}))(t)
		if _, err := s.Members.GetMember(t.Context(), &v1.GetMemberRequest{Name: kim}); (err == nil) != (erased == 0) {
			t.Errorf("after the erasure of holder %d, the member: %v", erased, err)
		}
		check := func(name string) {
			t.Helper()
			listed := ok(s.Search.ListFeedback(t.Context(), &v1.ListFeedbackRequest{KnowledgeBase: name}))(t)
			if got := wordsOf(`comment:\s*"`, listed.String()); got != kept {
				t.Errorf("after the erasure of holder %d, %s has %q", erased, name, got)
			}
		}
		check("handbook")

		env.run(s, "restore", backup, "--kb", "handbook", "--as", "restored")
		check("restored")

		receipts, data := env.writeFile([]byte(env.runAsAdmin(s, "receipt", "list", "--json"))), t.TempDir()
		env.run(nil, "restore", backup, "--data", data, "--master-key-file", env.masterKey)
		s = env.start(data)
		env.runAsAdmin(s, "receipt", "replay", receipts, "--yes")
		check("handbook")
	}
}

func TestAMembersUploadForAQuestionIsPrivate_M12(t *testing.T) {
	t.Parallel()
	env, ctx := newBackupEnv(t), t.Context()
	s := env.start("")
	officeKB(t, s)
	ann := nodetest.Dial(t, s.URL, s.Join(t, "ann@example.com", "editor"))
	bob := nodetest.Dial(t, s.URL, s.Join(t, "bob@example.com", "editor"))
	key, _ := newKeyClients(t, s, &v1.CreateApiKeyRequest{
		DisplayName: "app",
		Grants:      []*v1.AccessGrant{{Role: "editor"}},
	})

	large := bytes.Repeat([]byte("A long note. "), 250_000)
	note := upload(t, ann, "qnote.txt", "user_data", large)
	used := upload(t, ann, "qused.txt", "vision", []byte("Rules"))
	upload(t, ann, "qshared.txt", "assistants", []byte("Shared"))
	upload(t, key, "qkey.txt", "user_data", []byte("Of an application"))
	addTo := func(c *nodetest.Clients, file string) error {
		_, err := c.Documents.CreateDocument(ctx, &v1.CreateDocumentRequest{
			Spec:   &v1.DocumentSpec{KnowledgeBase: "handbook"},
			Source: &v1.CreateDocumentRequest_File{File: file},
		})
		return err
	}
	wantListed := func(c *nodetest.Clients, want string) {
		t.Helper()
		if got := wordsOf(`"q`, ok(c.Files.ListFiles(ctx, &v1.ListFilesRequest{}))(t).String()); got != want {
			t.Errorf("the files are %q instead of %q", got, want)
		}
	}

	wantListed(ann, "key note shared used")
	for _, other := range []*nodetest.Clients{bob, key, s.Clients} {
		wantListed(other, "key shared")
		_, err := other.Files.GetFile(ctx, &v1.GetFileRequest{Name: note, IncludePrivate: other != s.Clients})
		expectReason(t, "getting it", err, apierror.ReasonFileNotFound)
		expectReason(t, "making a document of it", addTo(other, note), apierror.ReasonFileNotFound)
	}
	_, err := bob.Files.DeleteFile(ctx, &v1.DeleteFileRequest{Name: note})
	expectReason(t, "deleting it", err, apierror.ReasonFileNotFound)

	// The archive of the tenant loses neither the files nor their privacy.
	ok(0, addTo(ann, used))(t)
	document := "knowledgeBases/handbook/documents/" + strings.TrimPrefix(used, "files/")
	s.Settle(t, document)
	moved := env.admin(s, "moved")
	ok(importTenant(t, moved, &v1.ImportTenantSpec{}, exportTenant(t, s.Clients)))(t)
	wantListed(moved, "key shared")
	ok(moved.Files.GetFile(ctx, &v1.GetFileRequest{Name: note, IncludePrivate: true}))(t)
	moved.Settle(t, document)

	if export := env.runAsAdmin(s, "user", "export", "ann@example.com"); len(export) < len(large) {
		t.Errorf("the export lacks the large file: %.1000s", export)
	}
	erased := ok(s.Erasures.EraseEndUser(ctx, &v1.EraseEndUserRequest{User: "ann@example.com"}))(t)
	if erased.GetErasedFiles() != 1 || !strings.Contains(fmt.Sprint(erased.GetWarnings()), document) {
		t.Errorf("the erasure says %v", erased)
	}
	wantListed(bob, "key shared")

	ok(bob.Documents.DeleteDocument(ctx, &v1.DeleteDocumentRequest{Name: document}))(t)
	again := ok(s.Erasures.EraseEndUser(ctx, &v1.EraseEndUserRequest{User: "ann@example.com"}))(t)
	if again.GetErasedFiles() != 1 {
		t.Errorf("without the document, the erasure says %v", again)
	}
}

func TestTheAnalyticsNameNoMember_M12(t *testing.T) {
	t.Parallel()
	ctx, model := t.Context(), llmtest.Start(t, "It opens at 8 [1].")
	s := nodetest.Start(t, withLLM(model))
	officeKB(t, s)

	var members []*nodetest.Clients
	for _, name := range []string{"ann", "bob", "cy"} {
		members = append(members, nodetest.Dial(t, s.URL, s.Join(t, name+"@example.com", "viewer")))
	}
	search := func(c *nodetest.Clients, query string) {
		keyword := &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()}
		ok(c.Search.Search(ctx, &v1.SearchRequest{KnowledgeBase: "handbook", Query: query, Retrieval: keyword}))(t)
	}
	wantTop := func(want ...string) {
		t.Helper()
		var got []string
		top := ok(s.Quality.ListFrequentQueries(ctx, &v1.ListFrequentQueriesRequest{KnowledgeBase: "handbook"}))(t)
		for _, q := range top.GetQueries() {
			got = append(got, fmt.Sprint(q.GetQuery(), " ", q.GetSearches()))
			if at := q.GetLastTime().AsTime(); !at.Equal(at.Truncate(24 * time.Hour)) {
				t.Errorf("%q is dated %v", q.GetQuery(), at)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("the top queries are %q instead of %q", got, want)
		}
	}

	for range 3 {
		search(members[0], "office open")
	}
	targets := []*v1.SearchTarget{{KnowledgeBase: "handbook"}}
	ok(ask(ctx, members[1], &v1.AskRequest{KnowledgeBases: targets, Question: "Office open?"}))(t)
	search(members[1], "zebras")
	search(s.Clients, "cars parked")
	wantTop("cars parked 1")

	s.Restart()
	search(nodetest.Dial(t, s.URL, members[2].Token), "office open")
	wantTop("office open 5", "cars parked 1")

	inbox := ok(s.Quality.ListReviewItems(ctx, &v1.ListReviewItemsRequest{KnowledgeBase: "handbook"}))(t).GetItems()
	if len(inbox) != 1 || inbox[0].GetQuestion() != "zebras" || inbox[0].GetLastTime().GetSeconds()%86400 != 0 {
		t.Errorf("the inbox is %v", inbox)
	}

	counts := ok(s.Quality.GetAnalytics(ctx, &v1.GetAnalyticsRequest{KnowledgeBase: "handbook"}))(t)
	hasUnanswered := func(c *v1.SearchCount) bool { return c.GetUnanswered() > 0 }
	if slices.ContainsFunc(counts.GetHours(), hasUnanswered) || !slices.ContainsFunc(counts.GetDays(), hasUnanswered) {
		t.Errorf("the counts are %v", counts)
	}
}

func TestAnArchiveKeepsTheHoldersOfAnAddressApart_M12(t *testing.T) {
	t.Parallel()
	const sue, renamed = "sue@example.com", "sue.king@example.com"
	env, ctx := newBackupEnv(t), t.Context()
	s := env.start("")
	officeKB(t, s)
	hire := func(mark string) {
		c := nodetest.Dial(t, s.URL, s.Join(t, sue, "editor"))
		complain(t, c, "handbook", "q"+mark)
		if mark != "leaver" {
			upload(t, c, "q"+mark+"file.txt", "user_data", []byte("A note"))
		}
	}

	hire("leaver")
	ok(s.Members.DeleteMember(ctx, &v1.DeleteMemberRequest{Name: sue}))(t)
	hire("renamed")
	env.runAsAdmin(s, "member", "change-address", sue, renamed)
	hire("newcomer")

	moved := env.admin(s, "moved")
	ok(importTenant(t, moved, &v1.ImportTenantSpec{}, exportTenant(t, s.Clients)))(t)
	ok(importKB(t, s.Clients, "copy", "", exportKB(t, s.Clients, "handbook", 0)))(t)

	for address, want := range map[string]string{sue: "newcomer newcomerfile", renamed: "renamed renamedfile"} {
		moved.Join(t, address, "editor")
		export := ok(moved.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: address}))(t)
		if got := wordsOf(`"q`, export.String()); got != want {
			t.Errorf("in the other tenant, %s has %q", address, got)
		}
	}

	// In the same tenant, each has their feedback in the copy too.
	_, err := s.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: sue})
	for _, name := range candidatesOf(t, err) {
		got := ok(s.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: name}))(t).GetFeedback()
		if len(got) != 2 || wordsOf(`"q`, got[0].String()) != wordsOf(`"q`, got[1].String()) {
			t.Errorf("%s has %v", name, got)
		}
	}
}
