package node_test

import (
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestM6_SharedAnswers(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, hoursAnswer+" [1].")
	server := nodetest.Start(t, withLLM(model))
	for name, check := range map[string]func(*historyEnv){
		"consent": (*historyEnv).answersAreSharedOnlyByTheirUser,
		"readers": (*historyEnv).sharedAnswersNeedAllTheirSources,
		"erased-source": func(env *historyEnv) {
			env.wantSharingEnds(func(string) { env.eraseDocument() })
		},
		"erased-user": func(env *historyEnv) {
			env.wantSharingEnds(func(string) {
				ok(env.admin.Erasures.EraseEndUser(env.Context(), &v1.EraseEndUserRequest{User: "ada"}))(env)
			})
		},
		"deleted": func(env *historyEnv) {
			env.wantSharingEnds(func(id string) {
				ok(env.ada.Chats.DeleteConversation(env.Context(), &v1.DeleteConversationRequest{ConversationId: id}))(env)
			})
		},
	} {
		t.Run(name, func(t *testing.T) { check(newHistoryEnv(t, server, model, name)) })
	}
}

func (env *historyEnv) firstTurn(conversationID string) *v1.SharedTurn {
	return &v1.SharedTurn{ConversationId: conversationID, TurnId: env.reopen(conversationID)[0].GetTurnId()}
}

// complain gives feedback to the handbook, and returns its id. shared may be nil.
func (env *historyEnv) complain(c *nodetest.Clients, shared *v1.SharedTurn) (string, error) {
	given, err := c.Search.GiveFeedback(env.Context(), &v1.GiveFeedbackRequest{
		KnowledgeBase: "handbook",
		Feedback:      &v1.Feedback{Query: hoursQuestion, Kind: v1.FeedbackKind_FEEDBACK_KIND_WRONG},
		ShareAnswer:   shared,
	})
	return given.GetFeedback().GetId(), err
}

func (env *historyEnv) readShared(c *nodetest.Clients, kb, feedbackID string) (string, error) {
	req := &v1.GetSharedAnswerRequest{KnowledgeBase: kb, FeedbackId: feedbackID}
	answer, err := c.Quality.GetSharedAnswer(env.Context(), req)

	var text strings.Builder
	for _, s := range answer.GetStatements() {
		text.WriteString(s.GetText())
	}
	return text.String(), err
}

func (env *historyEnv) wantShared(who string, c *nodetest.Clients, feedbackID string) {
	env.Helper()
	if text, err := env.readShared(c, "handbook", feedbackID); !strings.Contains(text, hoursAnswer) {
		env.Errorf("%s reads %q: %v", who, text, err)
	}
}

func (env *historyEnv) wantNotShared(who string, c *nodetest.Clients, feedbackID, reason string) {
	env.Helper()
	_, err := env.readShared(c, "handbook", feedbackID)
	env.wantReason(who, err, reason)
}

// keyWith returns the clients of an API key with roles by knowledge base.
func (env *historyEnv) keyWith(roles map[string]string) *nodetest.Clients {
	req := &v1.CreateApiKeyRequest{}
	for kb, role := range roles {
		req.Grants = append(req.Grants, &v1.AccessGrant{Role: role, KnowledgeBase: kb})
	}
	return nodetest.Dial(env, env.server.URL, ok(env.admin.Access.CreateApiKey(env.Context(), req))(env).GetSecret())
}

func (env *historyEnv) answersAreSharedOnlyByTheirUser() {
	turn := env.firstTurn(env.start(hoursQuestion))
	private := ok(env.complain(env.ada, nil))(env)
	shared := ok(env.complain(env.ada, turn))(env)

	_, err := env.complain(env.admin, turn)
	env.wantReason("the admin shares ada's answer", err, apierror.ReasonAnswerNotFound)

	listed := make(map[string]bool)
	list := ok(env.admin.Search.ListFeedback(env.Context(), &v1.ListFeedbackRequest{KnowledgeBase: "handbook"}))(env)
	for _, f := range list.GetFeedback() {
		listed[f.GetId()] = f.GetAnswerShared()
	}
	if !maps.Equal(listed, map[string]bool{private: false, shared: true}) {
		env.Errorf("the feedback: %v", list)
	}

	env.wantShared("the admin", env.admin, shared)
	env.wantNotShared("without consent", env.admin, private, apierror.ReasonAnswerNotFound)
	env.wantNotShared("a viewer", env.signIn("bob", "viewer"), shared, apierror.ReasonPermission)

	env.admin.CreateKB(env, "other")
	_, err = env.readShared(env.admin, "other", shared)
	env.wantReason("through another knowledge base", err, apierror.ReasonAnswerNotFound)
}

func (env *historyEnv) sharedAnswersNeedAllTheirSources() {
	env.admin.CreateKB(env, "hr")
	env.document = env.admin.AddText(env, "hr", "shifts.md", "The office is open late for payroll.").GetName()
	env.admin.Settle(env, env.document)

	id := uuid.NewString()
	both := []*v1.SearchTarget{{KnowledgeBase: "handbook"}, {KnowledgeBase: "hr"}}
	ok(
		ask(env.Context(), env.ada, &v1.AskRequest{KnowledgeBases: both, Question: hoursQuestion, ConversationId: id}),
	)(
		env,
	)
	shared := ok(env.complain(env.ada, env.firstTurn(id)))(env)

	outsider := env.keyWith(map[string]string{"handbook": "editor"})
	reader := env.keyWith(map[string]string{"handbook": "editor", "hr": "viewer"})
	env.wantNotShared("an editor without access to hr", outsider, shared, apierror.ReasonAnswerNotFound)
	env.wantShared("an editor who is a viewer of hr", reader, shared)

	env.allow("user:ada")
	env.wantNotShared("after a source was restricted", reader, shared, apierror.ReasonAnswerNotFound)
	env.wantShared("the admin", env.admin, shared)
}

// wantSharingEnds shares an answer, and checks that nothing of it is left after end, which gets its conversation.
func (env *historyEnv) wantSharingEnds(end func(conversationID string)) {
	id := env.start(hoursQuestion)
	shared := ok(env.complain(env.ada, env.firstTurn(id)))(env)
	env.wantShared("the admin", env.admin, shared)

	end(id)
	env.wantNotShared("afterwards", env.admin, shared, apierror.ReasonAnswerNotFound)
	if left := ok(env.server.Store().ListEntries(env.Context(), env.tenant, "answer-texts/"))(env); len(left) > 0 {
		env.Errorf("the store still has %q", left)
	}
}

// unanswered returns how often each unanswered question of a knowledge base was asked.
func (env *historyEnv) unanswered(c *nodetest.Clients, kb string) map[string]int64 {
	list := ok(
		c.Quality.ListUnansweredQuestions(env.Context(), &v1.ListUnansweredQuestionsRequest{KnowledgeBase: kb}),
	)(
		env,
	)

	counts := make(map[string]int64)
	for _, q := range list.GetQuestions() {
		counts[q.GetQuery()] = q.GetSearches()
	}
	return counts
}

func TestM6_DeclinedQuestionsCountAsUnanswered(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, hoursAnswer+" [1].")
	env := newHistoryEnv(t, nodetest.Start(t, withLLM(model)), model, "dev")
	env.admin.CreateKB(t, "canteen")
	env.admin.Settle(t, env.admin.AddText(t, "canteen", "menu.md", "Soup is served on Mondays.").GetName())
	const (
		good = "Is the office open from 8 to 18?" // its search is confident
		bad  = "zebra volcano trombone"
	)

	env.start(good)
	if got := env.unanswered(env.admin, "handbook"); len(got) > 0 {
		t.Fatalf("an answered question is listed: %v", got)
	}

	model.Say("NO_ANSWER")
	scoped := mint(t, env.server.URL, env.admin, &v1.TokenScope{KnowledgeBases: []string{"handbook"}, User: "bob"})
	both := []*v1.SearchTarget{{KnowledgeBase: "canteen"}, {KnowledgeBase: "handbook"}}

	env.start(good)
	env.start(bad)
	ok(ask(t.Context(), scoped, &v1.AskRequest{KnowledgeBase: "handbook", Question: good}))(t)
	ok(ask(t.Context(), env.ada, &v1.AskRequest{KnowledgeBases: both, Question: good}))(t)
	ok(ask(t.Context(), env.ada, &v1.AskRequest{KnowledgeBases: both[1:], Question: good}))(t)
	ok(ask(t.Context(), env.ada, &v1.AskRequest{KnowledgeBase: "handbook", Question: good, Trial: true}))(t)
	for path, body := range map[string]string{
		"/v1/chat/completions": `{"model": "handbook", "messages": [{"role": "user", "content": "` + good + `"}]}`,
		"/v1/responses":        `{"model": "handbook", "input": "` + good + `"}`,
	} {
		if status, out := chat(t, env.server, http.MethodPost, path, body); status != http.StatusOK {
			t.Fatalf("%s: %d %s", path, status, out)
		}
	}

	// Each question counts once, and the trial does not.
	if got := env.unanswered(env.admin, "handbook"); !maps.Equal(got, map[string]int64{good: 6, bad: 1}) {
		t.Errorf("the handbook lists %v", got)
	}
	if got := env.unanswered(env.admin, "canteen"); len(got) > 0 {
		t.Errorf("the canteen contributed nothing, and lists %v", got)
	}

	var total int64
	analytics := ok(env.admin.Quality.GetAnalytics(t.Context(), &v1.GetAnalyticsRequest{KnowledgeBase: "handbook"}))(t)
	for _, day := range analytics.GetDays() {
		total += day.GetUnanswered()
	}
	if total != 7 {
		t.Errorf("the analytics count %d unanswered searches, want 7", total)
	}
}
