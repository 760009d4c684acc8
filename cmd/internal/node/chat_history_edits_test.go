package node_test

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/chathistory"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func followUpIn(id string) chathistory.NewQuestion {
	return chathistory.NewQuestion{ConversationID: id, Text: "And?", Retention: time.Hour}
}

func (env *historyEnv) replace(c *nodetest.Clients, id, turn, question string) error {
	req := &v1.AskRequest{KnowledgeBase: "handbook", Question: question, ConversationId: id, ReplaceTurnId: turn}
	_, err := ask(env.Context(), c, req)
	return err
}

func (env *historyEnv) rename(c *nodetest.Clients, id, title string) (string, error) {
	req := &v1.RenameConversationRequest{ConversationId: id, Title: title}
	res, err := c.Chats.RenameConversation(env.Context(), req)
	return res.GetConversation().GetTitle(), err
}

func (env *historyEnv) turnsAreReplaced() {
	const edited = "Is the office open on Mondays?"
	id := env.start(hoursQuestion, "Is the office open on Sundays?", "And on Sundays in May?")
	second := env.reopen(id)[1].GetTurnId()

	env.wantReason("another user", env.replace(env.admin, id, second, edited), apierror.ReasonConversationNotFound)
	env.wantReason("no conversation", env.replace(env.ada, "", second, edited), apierror.ReasonRequestInvalid)
	ok(0, env.replace(env.ada, id, second, edited))(env)
	env.wantReason("a replaced turn", env.replace(env.ada, id, second, edited), apierror.ReasonConversationNotFound)

	prompt := lastPrompt(env.model)
	if strings.Contains(prompt, "Sundays") || !strings.Contains(prompt, hoursQuestion) {
		env.Errorf("the LLM should read only the turn before the edit:\n%s", prompt)
	}
	if turns := env.reopen(id); len(turns) != 2 || turns[1].GetQuestion() != edited {
		env.Errorf("after the edit: %v", turns)
	}
	env.wantStored(2, 2)

	// The last answer of a full conversation can be regenerated too.
	var last chathistory.Turn
	for range chathistory.MaxTurns - 2 {
		last = ok(env.history().AddQuestion(env.Context(), historyOfAda(), followUpIn(id)))(env)
	}

	// Attempts that crashed nodes have left behind do not add up.
	abandoned := followUpIn(id)
	abandoned.Replaces = last.ID()
	for range 3 {
		ok(env.history().AddQuestion(env.Context(), historyOfAda(), abandoned))(env)
	}
	env.wantStored(chathistory.MaxTurns+1, 2)

	ok(0, env.replace(env.ada, id, last.ID(), edited))(env)
	env.wantStored(chathistory.MaxTurns, 3)
}

func (env *historyEnv) failedReplacementsChangeNothing() {
	id := env.start(hoursQuestion, "Is the office open on Sundays?")
	ok(env.rename(env.ada, id, "Hours"))(env)
	first := env.reopen(id)[0].GetTurnId()

	regenerate := func(background bool) error {
		_, err := ask(env.Context(), env.ada, &v1.AskRequest{
			KnowledgeBase:  "handbook",
			Question:       hoursQuestion,
			ConversationId: id,
			ReplaceTurnId:  first,
			Background:     background,
		})
		return err
	}

	env.model.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		w.WriteHeader(http.StatusBadRequest) // an outage would open the circuit breaker for the other cases
	})
	for _, background := range []bool{false, true} {
		env.wantReason("a failing LLM", regenerate(background), apierror.ReasonAnswersUnavailable)
		env.wantStored(2, 2)
		if got := env.list(env.ada, &v1.ListConversationsRequest{}).GetConversations()[0]; got.GetTitle() != "Hours" {
			env.Errorf("after a failure with background=%t: %v", background, got)
		}
	}

	env.model.Say(hoursAnswer + " [1].")
	ok(0, regenerate(true))(env)
	env.wantStored(1, 1)
}

func (env *historyEnv) titlesLiveAsLongAsTheirConversation() {
	wantTitles := func(want int) {
		env.Helper()
		keys := ok(env.server.Store().ListEntries(env.Context(), env.tenant, "titles/"))(env)
		if len(keys) != want {
			env.Errorf("the store has the titles %q, want %d", keys, want)
		}
	}

	id := env.start(hoursQuestion)
	ok(env.rename(env.ada, id, " Opening\nhours "))(env)
	_, err := env.rename(env.admin, id, "Mine")
	env.wantReason("another user", err, apierror.ReasonConversationNotFound)

	ok(0, env.tryAsk(env.ada, id, "And on Sundays?"))(env)
	wantTitles(1)
	ok(0, env.replace(env.ada, id, env.reopen(id)[0].GetTurnId(), hoursQuestion))(env)
	got := env.list(env.ada, &v1.ListConversationsRequest{}).GetConversations()[0]
	if got.GetTitle() != "Opening hours" {
		env.Errorf("after a follow-up and an edit: %v", got)
	}
	if title := ok(env.rename(env.ada, id, ""))(env); title != hoursQuestion {
		env.Errorf("the default title is %q", title)
	}

	ok(env.rename(env.ada, id, "Deleted"))(env)
	ok(env.ada.Chats.DeleteConversation(env.Context(), &v1.DeleteConversationRequest{ConversationId: id}))(env)
	wantTitles(0)

	// An erasure finds a title also after its question has expired.
	id = env.start(hoursQuestion)
	ok(env.rename(env.ada, id, "Erased"))(env)
	turn := ok(env.history().Turns(env.Context(), historyOfAda(), id))(env)[0]
	ok(0, env.server.Store().DeleteEntry(env.Context(), env.tenant, string(turn)))(env)
	ok(env.history().EraseUser(env.Context(), historyOfAda().User))(env)
	wantTitles(0)

	ok(env.rename(env.ada, env.start(hoursQuestion), "Expired"))(env)
	env.setRetention(0)
	wantTitles(0)
}

func (env *historyEnv) searchFindsOnlyReadableText() {
	wantSnippets := func(c *nodetest.Clients, query string, want ...string) {
		env.Helper()
		var got []string
		for _, found := range env.list(c, &v1.ListConversationsRequest{Query: query, PageSize: 1}).GetConversations() {
			got = append(got, found.GetSnippet())
		}
		if !slices.Equal(got, want) {
			env.Errorf("%q finds %q, want %q", query, got, want)
		}
	}

	const followUp = "And the office in Zürich?"
	ok(env.rename(env.ada, env.start(hoursQuestion, followUp), "Visit"))(env)
	env.start("Thanks!") // it fills the first page

	wantSnippets(env.ada, "visit", "")
	wantSnippets(env.ada, "ZURICH visit", followUp)
	wantSnippets(env.ada, "eight", hoursAnswer+".")
	wantSnippets(env.ada, "eight nine")
	wantSnippets(env.admin, "visit")

	env.allow("user:bob")
	wantSnippets(env.ada, "eight")
	wantSnippets(env.ada, "zürich", followUp)

	env.allow("user:ada")
	wantSnippets(env.ada, "eight", hoursAnswer+".")
	ok(env.admin.Documents.DeleteDocument(env.Context(), &v1.DeleteDocumentRequest{Name: env.document}))(env)
	wantSnippets(env.ada, "eight")
}
