package node_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	reviewOpen     = v1.ReviewState_REVIEW_STATE_OPEN
	reviewResolved = v1.ReviewState_REVIEW_STATE_RESOLVED
	reviewLogged   = v1.ReviewState_REVIEW_STATE_LOGGED

	logOff       = v1.AnswerLog_ANSWER_LOG_OFF
	logAnonymous = v1.AnswerLog_ANSWER_LOG_ANONYMOUS
	logNamed     = v1.AnswerLog_ANSWER_LOG_NAMED
)

type reviewEnv struct{ *historyEnv }

func TestL10_Review(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	server := nodetest.Start(t, withLLM(model))
	for name, check := range map[string]func(reviewEnv){
		"resolved":    reviewEnv.oneItemIsResolvedAndReopened,
		"consent":     reviewEnv.answersNeedConsent,
		"restricted":  reviewEnv.restrictedEditorsNeedAllSources,
		"modes":       reviewEnv.logNeverAppliesBackwards,
		"log-readers": reviewEnv.loggedAnswersNeedAllSources,
		"erased":      reviewEnv.logIsExportedAndErased,
		"dev":         reviewEnv.everyRouteIsLogged,
	} {
		t.Run(name, func(t *testing.T) {
			model.Say(hoursAnswer + " [1].")
			check(reviewEnv{newHistoryEnv(t, server, model, name)})
		})
	}
}

func (env reviewEnv) configure(s *v1.ReviewSettings) {
	ok(env.admin.Quality.UpdateReviewSettings(env.Context(), &v1.UpdateReviewSettingsRequest{Settings: s}))(env)
}

// ask has ada ask, by default the handbook, and returns the answer's token.
func (env reviewEnv) ask(req *v1.AskRequest) string {
	env.Helper()
	if req.WithAnswerToken = true; len(req.GetKnowledgeBases()) == 0 {
		req.KnowledgeBase = "handbook"
	}

	stream := ok(env.ada.Answers.Ask(env.Context(), req))(env)
	defer func() { _ = stream.Close() }()
	for {
		if m := ok(stream.Receive())(env); m.GetEnd() != nil {
			return m.GetAnswerToken()
		}
	}
}

func (env reviewEnv) report(c *nodetest.Clients, question, token string, shares bool) error {
	_, err := c.Search.GiveFeedback(env.Context(), &v1.GiveFeedbackRequest{
		KnowledgeBase:    "handbook",
		Feedback:         &v1.Feedback{Query: question, Kind: v1.FeedbackKind_FEEDBACK_KIND_WRONG},
		RequestId:        uuid.NewSHA1(uuid.Nil, []byte(token)).String(),
		AnswerToken:      token,
		ShareAnswerToken: shares,
	})
	return err
}

// wantItems returns a list of the handbook's inbox, which it reads in pages of two.
func (env reviewEnv) wantItems(c *nodetest.Clients, state v1.ReviewState, count int) (items []*v1.ReviewItem) {
	env.Helper()
	req := &v1.ListReviewItemsRequest{KnowledgeBase: "handbook", State: state, PageSize: 2}
	for more := true; more; more = req.GetPageToken() != "" {
		page := ok(c.Quality.ListReviewItems(env.Context(), req))(env)
		items, req.PageToken = append(items, page.GetItems()...), page.GetNextPageToken()
	}

	if len(items) != count {
		env.Fatalf("%v has %v, want %d items", state, items, count)
	}
	return items
}

func (env reviewEnv) open(c *nodetest.Clients, item *v1.ReviewItem) (*v1.ReviewedAnswer, error) {
	req := &v1.GetReviewItemRequest{KnowledgeBase: "handbook", Id: item.GetId()}
	read, err := c.Quality.GetReviewItem(env.Context(), req)
	return read.GetAnswer(), err
}

func (env reviewEnv) resolve(c *nodetest.Clients, item *v1.ReviewItem, phrase string) error {
	_, err := c.Quality.UpdateReviewItem(env.Context(), &v1.UpdateReviewItemRequest{
		KnowledgeBase: "handbook",
		Id:            item.GetId(),
		State:         reviewResolved,
		TestQuestion:  &v1.TestQuestion{Query: item.GetQuestion(), Phrase: phrase},
	})
	return err
}

func (env reviewEnv) wantTest(phrase string) {
	env.Helper()
	req := &v1.ListTestQuestionsRequest{KnowledgeBase: "handbook"}
	tests := ok(env.admin.Quality.ListTestQuestions(env.Context(), req))(env).GetQuestions()
	if len(tests) != 1 || tests[0].GetPhrase() != phrase {
		env.Errorf("the tests are %v, want one for %q", tests, phrase)
	}
}

func (env reviewEnv) wantStored(count int) {
	env.Helper()
	keys := ok(env.server.Store().ListEntries(env.Context(), env.tenant, "answer-texts/review/"))(env)
	if len(keys) != count {
		env.Errorf("the store has %q, want %d entries", keys, count)
	}
}

func (env reviewEnv) oneItemIsResolvedAndReopened() {
	env.model.Say("The office is open from 8 to 18 [1].")
	env.start(hoursQuestion, "Tell me more")
	env.wantItems(env.admin, reviewOpen, 0)

	env.model.Say("NO_ANSWER")
	ok(env.complain(env.ada, env.firstTurn(env.start(hoursQuestion))))(env)
	item := env.wantItems(env.admin, reviewOpen, 1)[0]
	if item.GetFeedbackCount() != 1 || item.GetUnansweredCount() != 1 {
		env.Errorf("the item is %v", item)
	}
	if answer := ok(env.open(env.admin, item))(env); !strings.Contains(answer.String(), "from 8 to 18") {
		env.Errorf("the passage that was read and not cited is missing: %v", answer)
	}

	env.wantReason("a test that expects nothing", env.resolve(env.admin, item, ""), apierror.ReasonRequestInvalid)
	for _, phrase := range []string{"eight", "nine"} {
		ok(0, env.resolve(env.admin, env.wantItems(env.admin, reviewOpen, 1)[0], phrase))(env)
		env.wantItems(env.admin, reviewResolved, 1)
		env.wantTest(phrase)
		env.start(hoursQuestion)
	}
}

func (env reviewEnv) answersNeedConsent() {
	token := env.ask(&v1.AskRequest{Question: hoursQuestion})
	env.wantStored(0)
	env.wantReason("another user", env.report(env.admin, hoursQuestion, token, true), apierror.ReasonAnswerNotFound)
	env.wantReason("a cut token", env.report(env.ada, hoursQuestion, token[4:], true), apierror.ReasonAnswerNotFound)

	for _, shares := range []bool{false, true} {
		ok(0, env.report(env.ada, hoursQuestion, token, shares))(env)
		item := env.wantItems(env.admin, reviewOpen, 1)[0]
		if answer := ok(env.open(env.admin, item))(env); (answer != nil) != shares || item.GetFeedbackCount() != 1 {
			env.Errorf("shared: %t, but %v has the answer %v", shares, item, answer)
		}
	}

	// A token brings back nothing of an erased document.
	env.eraseDocument()
	ok(0, env.report(env.ada, hoursQuestion, token, true))(env)
	env.wantStored(0)
}

func (env reviewEnv) restrictedEditorsNeedAllSources() {
	ok(0, env.report(env.ada, hoursQuestion, env.ask(&v1.AskRequest{Question: hoursQuestion}), false))(env)

	env.document = env.admin.AddText(env, "handbook", "board.md", "The office is open late for the board.").GetName()
	env.admin.Settle(env, env.document)
	env.allow("user:ada")
	ok(0, env.report(env.ada, hoursQuestion, env.ask(&v1.AskRequest{Question: hoursQuestion}), true))(env)
	ok(0, env.report(env.ada, "No sources were recorded", "", false))(env)

	editor := env.signIn("eve", "editor")
	_, err := editor.Quality.ListReviewItems(env.Context(), &v1.ListReviewItemsRequest{KnowledgeBase: "handbook"})
	env.wantReason("by default", err, apierror.ReasonAllDocumentsRequired)

	env.configure(&v1.ReviewSettings{RestrictedEditors: true})
	item := env.wantItems(editor, reviewOpen, 1)[0]
	if answer := ok(env.open(editor, item))(env); answer != nil || item.GetFeedbackCount() != 1 {
		env.Errorf("the editor sees %v with %v", item, answer)
	}
	hidden := env.wantItems(env.admin, reviewOpen, 2)[0]
	env.wantReason("a hidden item", env.resolve(editor, hidden, "x"), apierror.ReasonReviewItemNotFound)

	// The editor closes only the feedback that they see, and replaces no test.
	ok(0, env.resolve(editor, item, "eight"))(env)
	ok(0, env.resolve(editor, item, "nine"))(env)
	env.wantItems(editor, reviewOpen, 0)
	env.wantItems(env.admin, reviewOpen, 2)
	env.wantTest("eight")
}

func (env reviewEnv) logNeverAppliesBackwards() {
	env.start("Is the office open at all?")
	env.configure(&v1.ReviewSettings{AnswerLog: logAnonymous})
	env.ask(&v1.AskRequest{Question: hoursQuestion, AnnouncedLog: logNamed})
	env.configure(&v1.ReviewSettings{AnswerLog: logNamed})
	env.ask(&v1.AskRequest{Question: hoursQuestion, AnnouncedLog: logAnonymous})
	env.ask(&v1.AskRequest{Question: hoursQuestion, Trial: true})

	for _, item := range env.wantItems(env.admin, reviewLogged, 2) {
		if at := item.GetLastTime().AsTime(); item.GetUser() != "" || !at.Equal(at.Truncate(24*time.Hour)) {
			env.Errorf("an anonymous entry is %v", item)
		}
	}

	env.ask(&v1.AskRequest{Question: hoursQuestion, AnnouncedLog: logOff})
	env.start(hoursQuestion)
	if item := env.wantItems(env.admin, reviewLogged, 3)[0]; item.GetUser() != "ada" {
		env.Errorf("a named entry is %v", item)
	}

	ok(env.complain(env.ada, nil))(env)
	complaint := env.wantItems(env.admin, reviewOpen, 1)[0]
	for i, log := range []v1.AnswerLog{logAnonymous, logOff} {
		env.configure(&v1.ReviewSettings{AnswerLog: log})
		env.wantStored([]int{2, 0}[i])
		if answer := ok(env.open(env.admin, complaint))(env); (answer == nil) != (log == logOff) {
			env.Errorf("with %v, a complaint has the answer %v", log, answer)
		}
	}
}

func (env reviewEnv) loggedAnswersNeedAllSources() {
	env.configure(&v1.ReviewSettings{AnswerLog: logNamed})
	env.admin.CreateKB(env, "hr")
	env.document = env.admin.AddText(env, "hr", "shifts.md", "The office is open late for payroll.").GetName()
	env.admin.Settle(env, env.document)

	// The caller's own earlier answer may come from anywhere.
	env.ask(&v1.AskRequest{Question: hoursQuestion, History: []*v1.Turn{{Question: "Who leaves?", Answer: "Bob."}}})
	env.model.Say(hoursAnswer + " [1][2].")
	both := []*v1.SearchTarget{{KnowledgeBase: "handbook"}, {KnowledgeBase: "hr"}}
	env.ask(&v1.AskRequest{Question: hoursQuestion, KnowledgeBases: both})

	reader := env.keyWith(map[string]string{"handbook": "editor", "hr": "viewer"})
	env.wantItems(env.admin, reviewLogged, 2)
	env.wantItems(env.keyWith(map[string]string{"handbook": "editor"}), reviewLogged, 0)
	item := env.wantItems(reader, reviewLogged, 1)[0]
	answer := ok(env.open(reader, item))(env)
	if !strings.Contains(answer.String(), "payroll") || !item.GetConfidential() {
		env.Errorf("%v has the answer %v", item, answer)
	}

	env.allow("user:ada")
	_, err := env.open(reader, item)
	env.wantReason("after a source was restricted", err, apierror.ReasonReviewItemNotFound)
}

func (env reviewEnv) logIsExportedAndErased() {
	for _, log := range []v1.AnswerLog{logAnonymous, logNamed} {
		env.configure(&v1.ReviewSettings{AnswerLog: log})
		env.ask(&v1.AskRequest{Question: hoursQuestion})
	}

	export := ok(env.admin.Erasures.ExportEndUser(env.Context(), &v1.ExportEndUserRequest{User: "ada"}))(env)
	if !slices.Equal(export.GetLoggedQuestions(), []string{hoursQuestion}) {
		env.Errorf("the export is %v", export)
	}

	ok(env.admin.Erasures.EraseEndUser(env.Context(), &v1.EraseEndUserRequest{User: "ada"}))(env)
	env.wantStored(1)
	env.eraseDocument()
	env.wantStored(0)
}

func (env reviewEnv) everyRouteIsLogged() {
	env.configure(&v1.ReviewSettings{AnswerLog: logNamed})
	scoped := mint(env.T, env.server.URL, env.admin, &v1.TokenScope{KnowledgeBases: []string{"handbook"}, User: "bob"})

	ok(ask(env.Context(), scoped, &v1.AskRequest{KnowledgeBase: "handbook", Question: hoursQuestion}))(env)
	env.ask(&v1.AskRequest{Question: hoursQuestion, ConversationId: uuid.NewString(), Background: true})
	for path, body := range map[string]string{
		"/v1/chat/completions": `{"model": "handbook", "messages": [{"role": "user", "content": "office hours"}]}`,
		"/v1/responses":        `{"model": "handbook", "input": "office hours"}`,
	} {
		if status, out := chat(env.T, env.server, http.MethodPost, path, body); status != http.StatusOK {
			env.Fatalf("%s: %d %s", path, status, out)
		}
	}

	const unstored = `"model": "handbook", "input": "office hours", "store": false`
	if status, _ := respond(env.T, env.server, unstored); status != http.StatusOK {
		env.Fatalf("an answer that is not stored, and so not logged: %d", status)
	}

	if oldest := env.wantItems(env.admin, reviewLogged, 4)[3]; oldest.GetUser() != "bob" {
		env.Errorf("the entry of a scoped token is %v", oldest)
	}
}
