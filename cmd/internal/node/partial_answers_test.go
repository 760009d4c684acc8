package node_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	halfQuestion = "Is the office open from 8 to 18 on Sundays?"
	wholeAnswer  = "The office is open from 8 to 18 [1]."
	// The LLM's name for the open part has a word that only a passage or an earlier turn could have given it.
	halfAnswer = "Sundays at Heron House: NO_ANSWER\n\n" + wholeAnswer
)

func TestL10_PartialAnswers(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	server := nodetest.Start(t, withLLM(model))
	for name, check := range map[string]func(reviewEnv){
		"dev":      reviewEnv.everyRouteListsAPartialAnswer,
		"unlisted": reviewEnv.somePartialAnswersAreNotListed,
		"reviewed": reviewEnv.aPartialAnswerIsReviewedAndErased,
		"private":  reviewEnv.aPartialAnswerIsAsPrivateAsNone,
	} {
		t.Run(name, func(t *testing.T) {
			model.Say(halfAnswer)
			check(reviewEnv{newHistoryEnv(t, server, model, name)})
		})
	}
}

func (env reviewEnv) gaps(knowledgeBase string) []*v1.UnansweredQuestion {
	req := &v1.ListUnansweredQuestionsRequest{KnowledgeBase: knowledgeBase}
	return ok(env.admin.Quality.ListUnansweredQuestions(env.Context(), req))(env).GetQuestions()
}

func (env reviewEnv) everyRouteListsAPartialAnswer() {
	scoped := mint(env.T, env.server.URL, env.admin, &v1.TokenScope{KnowledgeBases: []string{"handbook"}, User: "bob"})
	ok(ask(env.Context(), scoped, &v1.AskRequest{KnowledgeBase: "handbook", Question: halfQuestion}))(env)
	env.ask(&v1.AskRequest{Question: halfQuestion, ConversationId: uuid.NewString(), Background: true})
	env.ask(&v1.AskRequest{Question: halfQuestion, Research: new(true)})
	for path, body := range map[string]string{
		"/v1/chat/completions": `{"model": "handbook", "messages": [{"role": "user", "content": "` + halfQuestion + `"}]}`,
		"/v1/responses":        `{"model": "handbook", "input": "` + halfQuestion + `"}`,
	} {
		if status, out := chat(env.T, env.server, http.MethodPost, path, body); status != http.StatusOK {
			env.Fatalf("%s: %d %s", path, status, out)
		}
	}

	// The model may also say it in its own words.
	env.model.Say(wholeAnswer + " The passages do not mention Sundays.")
	env.ask(&v1.AskRequest{Question: halfQuestion})

	item := env.wantItems(env.admin, reviewOpen, 1)[0]
	if item.GetPartialAnswerCount() != 6 || item.GetUnansweredCount() != 0 || item.GetOpenPart() != "Sundays" {
		env.Errorf("the item is %v", item)
	}
	if got := env.gaps("handbook"); len(got) != 1 || got[0].GetPartialAnswers() != 6 || got[0].GetSearches() != 0 {
		env.Errorf("the unanswered questions are %v", got)
	}

	req := &v1.GetAnalyticsRequest{KnowledgeBase: "handbook"}
	for _, day := range ok(env.admin.Quality.GetAnalytics(env.Context(), req))(env).GetDays() {
		if day.GetUnanswered() > 0 {
			env.Errorf("the analytics count partial answers as unanswered: %v", day)
		}
	}
}

func (env reviewEnv) somePartialAnswersAreNotListed() {
	env.ask(&v1.AskRequest{Question: halfQuestion, Trial: true})
	env.ask(&v1.AskRequest{Question: halfQuestion, Attachments: []*v1.Attachment{{Name: "a.txt", Text: "Sundays"}}})

	env.model.Say(wholeAnswer)
	env.ask(&v1.AskRequest{Question: halfQuestion})

	env.wantItems(env.admin, reviewOpen, 0)
}

func (env reviewEnv) aPartialAnswerIsReviewedAndErased() {
	for range 2 { // another partial answer reopens the item
		env.ask(&v1.AskRequest{Question: halfQuestion})
		ok(0, env.resolve(env.admin, env.wantItems(env.admin, reviewOpen, 1)[0], "Sundays"))(env)
		env.wantItems(env.admin, reviewOpen, 0)
		env.wantItems(env.admin, reviewResolved, 1)
	}

	req := &v1.DeleteUnansweredQuestionsRequest{KnowledgeBase: "handbook", Queries: []string{halfQuestion}}
	ok(env.admin.Quality.DeleteUnansweredQuestions(env.Context(), req))(env)
	env.wantItems(env.admin, reviewResolved, 0)
}

func (env reviewEnv) aPartialAnswerIsAsPrivateAsNone() {
	env.configure(&v1.ReviewSettings{AnswerLog: logAnonymous, RestrictedEditors: true})
	env.admin.CreateKB(env, "canteen")
	env.admin.Settle(env, env.admin.AddText(env, "canteen", "menu.md", "Soup is served at noon.").GetName())

	both := []*v1.SearchTarget{{KnowledgeBase: "canteen"}, {KnowledgeBase: "handbook"}}
	env.ask(&v1.AskRequest{Question: halfQuestion, KnowledgeBases: both})

	item := env.wantItems(env.admin, reviewOpen, 1)[0]
	if at := item.GetLastTime().AsTime(); strings.Contains(item.String(), "Heron") ||
		!at.Equal(at.Truncate(24*time.Hour)) {
		env.Errorf("the item has words of the LLM, or a time of day: %v", item)
	}
	if got := env.gaps("canteen"); len(got) > 0 {
		env.Errorf("the canteen contributed nothing, and lists %v", got)
	}

	env.allow("user:ada")
	env.wantItems(env.signIn("eve", "editor"), reviewOpen, 0)
}
