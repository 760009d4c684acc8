package node_test

import (
	"fmt"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	hoursQuestion = "When is the office open?"
	hoursAnswer   = "It opens at eight"
)

// historyEnv is a tenant of its own on a shared server, with one document and the viewer ada.
type historyEnv struct {
	*testing.T
	server     *nodetest.Server
	model      *llmtest.Server
	tenant     string
	admin, ada *nodetest.Clients
	document   string
}

func TestM6_ChatHistory(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	server := nodetest.Start(t, withLLM(model))
	for name, check := range map[string]func(*historyEnv){
		"reopens":          (*historyEnv).conversationsReopenAndContinue,
		"private":          (*historyEnv).conversationsAreVisibleToNobodyElse,
		"hidden-source":    (*historyEnv).answersFollowAccessRules,
		"erased-source":    (*historyEnv).answersAreErasedWithTheirSources,
		"deleted":          (*historyEnv).deletionLeavesNothing,
		"deleted-mid-turn": (*historyEnv).lateAnswersAreNotSaved,
		"erased-user":      (*historyEnv).usersAreExportedAndErased,
		"removed-member":   (*historyEnv).removedMembersLoseTheirHistory,
		"retention":        (*historyEnv).retentionAppliesToSavedTurns,
		"replaced":         (*historyEnv).turnsAreReplaced,
		"not-replaced":     (*historyEnv).failedReplacementsChangeNothing,
		"renamed":          (*historyEnv).titlesLiveAsLongAsTheirConversation,
		"searched":         (*historyEnv).searchFindsOnlyReadableText,
		"bounded":          (*historyEnv).historyIsBounded,
	} {
		t.Run(name, func(t *testing.T) {
			model.Say(hoursAnswer + " [1].")
			check(newHistoryEnv(t, server, model, name))
		})
	}
}

func newHistoryEnv(t *testing.T, server *nodetest.Server, model *llmtest.Server, tenant string) *historyEnv {
	env := &historyEnv{T: t, server: server, model: model, tenant: tenant}
	env.admin = env.signIn("admin", "admin")
	env.ada = env.signIn("ada", "viewer")

	env.admin.CreateKB(t, "handbook")
	env.document = env.admin.AddText(t, "handbook", "hours.md", "The office is open from 8 to 18.").GetName()
	env.admin.Settle(t, env.document)
	return env
}

func (env *historyEnv) signIn(user, role string) *nodetest.Clients {
	authority := ok(auth.Open(filepath.Join(env.server.Data, "dev-key")))(env)
	token := ok(authority.Issue(auth.Grant{Tenant: env.tenant, Subject: user, Roles: []string{role}}))(env)
	return nodetest.Dial(env, env.server.URL, token.Reveal())
}

func (env *historyEnv) tryAsk(c *nodetest.Clients, id, question string) error {
	_, err := ask(env.Context(), c, &v1.AskRequest{KnowledgeBase: "handbook", Question: question, ConversationId: id})
	return err
}

// start saves a conversation of ada's, and returns its id.
func (env *historyEnv) start(questions ...string) string {
	env.Helper()
	id := uuid.NewString()
	for _, question := range questions {
		ok(0, env.tryAsk(env.ada, id, question))(env)
	}
	return id
}

func (env *historyEnv) reopen(id string) []*v1.ConversationTurn {
	env.Helper()
	return ok(
		env.ada.Chats.GetConversation(env.Context(), &v1.GetConversationRequest{ConversationId: id}),
	)(
		env,
	).GetTurns()
}

func (env *historyEnv) list(c *nodetest.Clients, req *v1.ListConversationsRequest) *v1.ListConversationsResponse {
	env.Helper()
	return ok(c.Chats.ListConversations(env.Context(), req))(env)
}

func (env *historyEnv) setRetention(days int32) {
	env.Helper()
	req := &v1.UpdateConversationSettingsRequest{Settings: &v1.ConversationSettings{RetentionDays: &days}}
	ok(env.admin.Chats.UpdateConversationSettings(env.Context(), req))(env)
}

func (env *historyEnv) wantReason(what string, err error, reason string) {
	env.Helper()
	if err == nil || inprocess.ProblemOf(err).Reason != reason {
		env.Errorf("%s: %v, want %s", what, err, reason)
	}
}

// wantStored counts the rows of questions and answers in the store, including expired ones.
func (env *historyEnv) wantStored(questions, answers int) {
	env.Helper()
	for prefix, want := range map[string]int{"conversations/": questions, "answer-texts/": answers} {
		if keys := ok(env.server.Store().ListEntries(env.Context(), env.tenant, prefix))(env); len(keys) != want {
			env.Errorf("the store has %q, want %d entries under %s", keys, want, prefix)
		}
	}
}

func (env *historyEnv) conversationsReopenAndContinue() {
	first := env.start(hoursQuestion)
	second := env.start("Is the office open late?", "Thanks!")
	ok(0, env.tryAsk(env.ada, first, "And is it open on Sundays?"))(env)
	if prompt := lastPrompt(env.model); !strings.Contains(prompt, hoursQuestion+"\nAnswer: "+hoursAnswer) {
		env.Errorf("the LLM did not read the earlier turn:\n%s", prompt)
	}

	page := env.list(env.ada, &v1.ListConversationsRequest{PageSize: 1})
	rest := env.list(env.ada, &v1.ListConversationsRequest{PageSize: 1, PageToken: page.GetNextPageToken()})
	var listed []string
	for _, c := range slices.Concat(page.GetConversations(), rest.GetConversations()) {
		listed = append(listed, c.GetConversationId(), c.GetTitle())
	}
	want := []string{first, hoursQuestion, second, "Is the office open late?"}
	if !slices.Equal(listed, want) || rest.GetNextPageToken() != "" {
		env.Errorf("the pages are %v and %v", page, rest)
	}

	turns := env.reopen(second)
	if len(turns) != 2 || turns[1].GetAnswer().GetEnd().GetOutcome() != v1.AnswerOutcome_ANSWER_OUTCOME_COURTESY {
		env.Fatalf("the reopened conversation: %v", turns)
	}
	answer := turns[0].GetAnswer()
	if hit := answer.GetFound().GetHits()[0]; hit.GetDocument() != env.document || hit.GetEnd() == 0 {
		env.Errorf("the citation leads to %v", hit)
	}

	_, err := ask(env.Context(), env.ada, &v1.AskRequest{
		KnowledgeBase:  "handbook",
		Question:       hoursQuestion,
		ConversationId: first,
		History:        []*v1.Turn{{Question: "Hello"}},
	})
	env.wantReason("history with a saved conversation", err, apierror.ReasonRequestInvalid)
}

func (env *historyEnv) conversationsAreVisibleToNobodyElse() {
	ctx, id := env.Context(), env.start(hoursQuestion)
	created := ok(
		env.admin.Access.CreateApiKey(ctx, &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: "admin"}}}),
	)(
		env,
	)
	key := nodetest.Dial(env, env.server.URL, created.GetSecret())

	for who, c := range map[string]*nodetest.Clients{"bob": env.signIn("bob", "viewer"), "admin": env.admin, "key": key} {
		_, err := c.Chats.GetConversation(ctx, &v1.GetConversationRequest{ConversationId: id})
		env.wantReason(who+" opens it", err, apierror.ReasonConversationNotFound)
		if got := env.list(c, &v1.ListConversationsRequest{}); len(got.GetConversations()) > 0 {
			env.Errorf("%s lists %v", who, got)
		}
		ok(c.Chats.DeleteConversation(ctx, &v1.DeleteConversationRequest{ConversationId: id}))(env)
	}

	// Another user who knows the id starts a conversation of their own.
	ok(0, env.tryAsk(env.admin, id, "Is the office open late?"))(env)
	if strings.Contains(lastPrompt(env.model), hoursQuestion) || len(env.reopen(id)) != 1 {
		env.Errorf("the admin continued ada's conversation: %v", env.reopen(id))
	}

	scoped := mint(env.T, env.server.URL, env.admin, &v1.TokenScope{KnowledgeBases: []string{"handbook"}, User: "ada"})
	env.wantReason("a scoped token of ada", env.tryAsk(scoped, id, "And?"), apierror.ReasonConversationsDisabled)
	env.wantReason("an API key", env.tryAsk(key, id, "And?"), apierror.ReasonConversationsDisabled)
}

func (env *historyEnv) allow(principal string) {
	ok(env.admin.Documents.UpdateDocument(env.Context(), &v1.UpdateDocumentRequest{
		Document:   &v1.Document{Name: env.document, Access: inlineRule(nil, []string{principal})},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
	}))(env)
}

// startWithFollowUp saves an answer about the hours, and then one that repeats it but cites another document.
func (env *historyEnv) startWithFollowUp() string {
	id := env.start(hoursQuestion)
	env.admin.Settle(env, env.admin.AddText(env, "handbook", "parking.md", "Cars are parked in the yard.").GetName())

	got := ok(ask(env.Context(), env.ada, &v1.AskRequest{
		KnowledgeBase:  "handbook",
		Question:       "Where are cars parked?",
		Filter:         `name = "parking.md"`,
		ConversationId: id,
	}))(env)
	if cited := got.said[0].GetCitations()[0].GetDocument(); cited == env.document {
		env.Fatalf("the follow-up cites %s", cited)
	}
	return id
}

func (env *historyEnv) answersFollowAccessRules() {
	id := env.startWithFollowUp()

	env.allow("user:bob")
	if turns := env.reopen(id); len(turns) != 2 || turns[0].GetAnswer() != nil || turns[1].GetAnswer() != nil {
		env.Errorf("after the document was hidden: %v", turns)
	}
	ok(0, env.tryAsk(env.ada, id, "And the cars?"))(env)
	if prompt := lastPrompt(env.model); strings.Contains(prompt, hoursAnswer) {
		env.Errorf("the LLM read a hidden answer:\n%s", prompt)
	}

	env.allow("user:ada")
	if turns := env.reopen(id); turns[0].GetAnswer() == nil {
		env.Errorf("after the document was shared again: %v", turns)
	}
}

func (env *historyEnv) eraseDocument() {
	ok(env.admin.Documents.DeleteDocument(env.Context(), &v1.DeleteDocumentRequest{Name: env.document}))(env)
	await(func() bool {
		list, err := env.admin.Erasures.ListErasureReceipts(env.Context(), &v1.ListErasureReceiptsRequest{})
		return strings.Contains(ok(list, err)(env).String(), env.document) // a user may have a receipt already
	})
}

func (env *historyEnv) answersAreErasedWithTheirSources() {
	env.startWithFollowUp()
	env.wantStored(2, 2)

	env.eraseDocument()
	env.wantStored(2, 0)
}

func (env *historyEnv) deletionLeavesNothing() {
	id, kept := env.start(hoursQuestion, "And is it open on Sundays?"), env.start(hoursQuestion)
	env.wantStored(3, 3)

	ok(env.ada.Chats.DeleteConversation(env.Context(), &v1.DeleteConversationRequest{ConversationId: id}))(env)
	env.wantStored(1, 1)
	env.reopen(kept)
}

// askAround asks a question, and runs interrupt while the LLM has yet to answer.
func (env *historyEnv) askAround(id string, interrupt func()) {
	reached, release, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	env.model.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		close(reached)
		<-release
		llmtest.Begin(w)
		llmtest.Piece(w, hoursAnswer+" [1].")
		llmtest.End(w)
	})
	go func() { done <- env.tryAsk(env.ada, id, hoursQuestion) }()

	select {
	case <-reached:
	case err := <-done:
		env.Fatalf("the question did not reach the LLM: %v", err)
	}
	interrupt()
	close(release)
	ok(0, <-done)(env)
}

func (env *historyEnv) lateAnswersAreNotSaved() {
	id := uuid.NewString()
	env.askAround(id, func() {
		ok(env.ada.Chats.DeleteConversation(env.Context(), &v1.DeleteConversationRequest{ConversationId: id}))(env)
	})
	env.wantStored(0, 0)

	env.askAround(id, env.eraseDocument)
	env.wantStored(1, 0)
}

func (env *historyEnv) usersAreExportedAndErased() {
	env.start(hoursQuestion, "And is it open on Sundays?")
	ok(0, env.tryAsk(env.admin, uuid.NewString(), hoursQuestion))(env)

	exported := ok(env.admin.Erasures.ExportEndUser(env.Context(), &v1.ExportEndUserRequest{User: "ada"}))(env)
	if all := exported.GetConversations(); len(all) != 1 || len(all[0].GetTurns()) != 2 {
		env.Errorf("the export: %v", exported)
	}

	erased := ok(env.admin.Erasures.EraseEndUser(env.Context(), &v1.EraseEndUserRequest{User: "ada"}))(env)
	if counts := erased.GetReceipt().GetCounts(); counts.GetConversations() != 1 {
		env.Errorf("the receipt counts %v", counts)
	}
	env.wantStored(1, 1)
}

func (env *historyEnv) removedMembersLoseTheirHistory() {
	env.start(hoursQuestion)
	member := nodetest.Dial(env, env.server.URL, env.admin.Join(env.T, bobAddress, "viewer"))
	ok(0, env.tryAsk(member, uuid.NewString(), hoursQuestion))(env)
	env.wantStored(2, 2)

	ok(env.admin.Members.DeleteMember(env.Context(), &v1.DeleteMemberRequest{Name: "members/Bob@Example.com"}))(env)
	env.wantStored(1, 1)
}

func (env *historyEnv) history() chathistory.Store {
	return chathistory.Store{Entries: env.server.Store(), Tenant: env.tenant}
}

func historyOfAda() chathistory.Owner { return chathistory.Owner{User: kb.UserTarget("ada")} }

// addOldTurn adds a turn to a conversation of ada's as if she had asked it some time ago, under a retention period of 30 days.
func (env *historyEnv) addOldTurn(id string, age time.Duration) {
	const retention = 30 * 24 * time.Hour
	existing := ok(env.history().Turns(env.Context(), historyOfAda(), id))(env)[0]
	key := fmt.Sprintf("%s/%016x-OLD", path.Dir(string(existing)), time.Now().Add(-age).UnixMicro())
	ok(0, env.server.Store().PutEntry(env.Context(), env.tenant, key, []byte("An old question"), retention-age))(env)
	ok(0, env.history().PutAnswer(env.Context(), chathistory.Turn(key), "{}", nil, retention))(env)
}

func (env *historyEnv) retentionAppliesToSavedTurns() {
	const week = 7 * 24 * time.Hour
	id := env.start(hoursQuestion)
	env.addOldTurn(id, week+time.Hour)
	env.wantStored(2, 2)

	env.setRetention(7)
	env.wantStored(1, 1)
	if got := env.list(env.ada, &v1.ListConversationsRequest{}); got.GetRetentionDays() != 7 {
		env.Errorf("the list: %v", got)
	}

	// A turn that is almost as old as the new period expires by that period.
	env.addOldTurn(id, week-200*time.Millisecond)
	env.setRetention(7)
	nodetest.Await(env, "the old turn expires", func() bool { return len(env.reopen(id)) == 1 })

	env.setRetention(0)
	env.wantStored(0, 0)
	env.wantReason("with no retention", env.tryAsk(env.ada, id, hoursQuestion), apierror.ReasonConversationsDisabled)
}

func (env *historyEnv) historyIsBounded() {
	ctx, owner := env.Context(), historyOfAda()
	oldest := env.start(hoursQuestion)
	for range chathistory.MaxTurns - 1 {
		ok(env.history().AddQuestion(ctx, owner, followUpIn(oldest)))(env)
	}
	env.wantReason("one more turn", env.tryAsk(env.ada, oldest, hoursQuestion), apierror.ReasonConversationFull)

	for range chathistory.MaxConversations - 1 {
		ok(env.history().AddQuestion(ctx, owner, followUpIn(uuid.NewString())))(env)
	}
	env.reopen(oldest)

	env.start(hoursQuestion)
	env.wantStored(chathistory.MaxConversations, 1)
}

func TestM6_AllNodesShareTheChatHistory(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	ctx, id := t.Context(), uuid.NewString()
	c := nodetest.StartCluster(t, pg.Database(t), 2, withLLM(llmtest.Start(t, hoursAnswer+" [1].")))
	first, second := c.Nodes[0], c.Nodes[1]
	officeKB(t, first.Server)
	ok(
		ask(ctx, first.Clients, &v1.AskRequest{KnowledgeBase: "handbook", Question: hoursQuestion, ConversationId: id}),
	)(
		t,
	)

	reopened := ok(second.Chats.GetConversation(ctx, &v1.GetConversationRequest{ConversationId: id}))(t)
	if !strings.Contains(reopened.String(), "eight") {
		t.Errorf("the other node returns %v", reopened)
	}

	ok(second.Chats.DeleteConversation(ctx, &v1.DeleteConversationRequest{ConversationId: id}))(t)
	if got := ok(
		first.Chats.ListConversations(ctx, &v1.ListConversationsRequest{}),
	)(
		t,
	); len(
		got.GetConversations(),
	) > 0 {
		t.Errorf("after the deletion, the first node lists %v", got)
	}
}

func TestM6_BackupsCoverTheChatHistory(t *testing.T) {
	t.Parallel()
	env, ctx, target := newBackupEnv(t), t.Context(), t.TempDir()
	open := &v1.GetConversationRequest{ConversationId: uuid.NewString()}

	s := env.start("", withLLM(llmtest.Start(t, hoursAnswer+" [1].")))
	officeKB(t, s)
	week := &v1.ConversationSettings{RetentionDays: new(int32(7))}
	env.must(s.Chats.UpdateConversationSettings(ctx, &v1.UpdateConversationSettingsRequest{Settings: week}))
	question := &v1.AskRequest{
		KnowledgeBase:  "handbook",
		Question:       hoursQuestion,
		ConversationId: open.GetConversationId(),
	}
	env.must(ask(ctx, env.admin(s, "dev"), question))
	env.must(ask(ctx, nodetest.Dial(t, s.URL, s.Join(t, bobAddress, "viewer")), question))
	backup := env.create(s)

	env.run(s, "restore", backup, "--tenant", "dev", "--as", "copy", "--master-key-file", env.masterKey)
	copied := ok(env.admin(s, "copy").Chats.ListConversations(ctx, &v1.ListConversationsRequest{}))(t)
	if copied.GetRetentionDays() != 7 || len(copied.GetConversations()) > 0 {
		t.Errorf("a restored tenant should have the retention period and no conversations: %v", copied)
	}

	env.must(s.Erasures.EraseEndUser(ctx, &v1.EraseEndUserRequest{User: "ada"}))
	env.must(s.Members.DeleteMember(ctx, &v1.DeleteMemberRequest{Name: bobAddress}))
	newer := env.create(s)
	env.run(nil, "restore", backup, "--data", target, "--master-key-file", env.masterKey)
	s = env.start(target)
	ada := env.admin(s, "dev")
	if reopened := ok(ada.Chats.GetConversation(ctx, open))(t); !strings.Contains(reopened.String(), "eight") {
		t.Errorf("after a full restore: %v", reopened)
	}

	env.run(s, "replay", newer, "--yes")
	if left := ok(s.Store().ListEntries(ctx, "dev", "conversations/"))(t); len(left) > 0 {
		t.Errorf("the replay of ada's erasure and bob's removal left %q", left)
	}
}
