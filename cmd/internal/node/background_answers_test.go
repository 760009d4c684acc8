package node_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/uuid"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const closingAnswer = "It closes at six"

// pausedLLM writes one sentence, and then waits.
type pausedLLM struct {
	resume  chan struct{} // close it to let the answers end
	dropped chan struct{} // receives when the server hangs up on an answer
}

func pauseLLM(model *llmtest.Server) pausedLLM {
	llm := pausedLLM{resume: make(chan struct{}), dropped: make(chan struct{}, 100)}
	model.SetHandler(func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, hoursAnswer+" [1]. It ")

		select {
		case <-llm.resume:
			llmtest.Piece(w, strings.TrimPrefix(closingAnswer, "It ")+" [1].")
			llmtest.End(w)
		case <-r.Context().Done():
			llm.dropped <- struct{}{}
		}
	})
	return llm
}

func (llm pausedLLM) awaitDrop(t *testing.T) {
	t.Helper()
	nodetest.Await(t, "the server hangs up on the LLM", func() bool { return len(llm.dropped) > 0 })
	<-llm.dropped
}

func backgroundQuestion() *v1.AskRequest {
	return &v1.AskRequest{
		KnowledgeBase:  "handbook",
		Question:       hoursQuestion,
		ConversationId: uuid.NewString(),
		Background:     true,
		Wait:           true,
	}
}

// askAndLeave asks in the background, and disconnects once a statement or a place in the queue has arrived.
func askAndLeave(t *testing.T, c *nodetest.Clients) *v1.WatchTurnRequest {
	t.Helper()
	ctx, leave := context.WithCancel(t.Context())
	defer leave()

	req := backgroundQuestion()
	stream := ok(c.Answers.Ask(ctx, req))(t)
	defer func() { _ = stream.Close() }()

	m := ok(stream.Receive())(t)
	turn := &v1.WatchTurnRequest{ConversationId: req.GetConversationId(), TurnId: m.GetTurnId()}
	for m.GetStatement() == nil && m.GetQueuePosition() == 0 {
		m = ok(stream.Receive())(t)
	}
	return turn
}

// watchTurn calls see with each state of a turn, and returns the last.
func watchTurn(
	ctx context.Context,
	c *nodetest.Clients,
	req *v1.WatchTurnRequest,
	see func(*v1.ConversationTurn),
) (last *v1.ConversationTurn, err error) {
	stream, err := c.Chats.WatchTurn(ctx, req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()

	for {
		m, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return last, nil
		}
		if err != nil {
			return last, err
		}
		last = m.GetTurn()
		see(last)
	}
}

func awaitTurn(t *testing.T, c *nodetest.Clients, req *v1.WatchTurnRequest) *v1.ConversationTurn {
	t.Helper()
	return ok(watchTurn(t.Context(), c, req, func(*v1.ConversationTurn) {}))(t)
}

func cancelTurn(t *testing.T, c *nodetest.Clients, turn *v1.WatchTurnRequest) {
	t.Helper()
	req := &v1.CancelTurnRequest{ConversationId: turn.GetConversationId(), TurnId: turn.GetTurnId()}
	ok(c.Chats.CancelTurn(t.Context(), req))(t)
}

// wantWholeAfterReload checks that a watcher sees the first sentence while the LLM waits, and then all.
func wantWholeAfterReload(t *testing.T, c *nodetest.Clients, turn *v1.WatchTurnRequest, llm pausedLLM) {
	t.Helper()
	resumed := false
	last := ok(watchTurn(t.Context(), c, turn, func(seen *v1.ConversationTurn) {
		if !resumed && seen.GetInProgress() && len(seen.GetAnswer().GetStatements()) == 1 {
			resumed = true
			close(llm.resume)
		}
	}))(t)

	answer := last.GetAnswer()
	if !resumed || last.GetInProgress() || len(answer.GetStatements()) != 2 || answer.GetEnd() == nil {
		t.Errorf("the turn ended as %v", last)
	}
}

func wantInterrupted(t *testing.T, turn *v1.ConversationTurn) {
	t.Helper()
	if answer := turn.GetAnswer(); turn.GetInProgress() || len(answer.GetStatements()) != 1 || answer.GetEnd() != nil {
		t.Errorf("an interrupted turn should have its first statement and no end: %v", turn)
	}
}

func TestM6_BackgroundAnswers(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	server := nodetest.Start(t, withLLM(model))
	for name, check := range map[string]func(*historyEnv, pausedLLM){
		"reload":        (*historyEnv).answersSurviveTheirCaller,
		"stop":          (*historyEnv).cancelingStopsTheLLM,
		"foreground":    (*historyEnv).otherAnswersEndWithTheirCaller,
		"signed-out":    (*historyEnv).signingOutStopsTheLLM,
		"erased-user":   (*historyEnv).erasingTheUserStopsTheLLM,
		"erased-source": (*historyEnv).partialAnswersAreErasedWithTheirSources,
		"bounded":       (*historyEnv).backgroundAnswersAreBounded,
	} {
		t.Run(name, func(t *testing.T) { check(newHistoryEnv(t, server, model, name), pauseLLM(model)) })
	}
}

func (env *historyEnv) answersSurviveTheirCaller(llm pausedLLM) {
	turn := askAndLeave(env.T, env.ada)

	// Nobody else can follow or stop it.
	_, err := watchTurn(env.Context(), env.admin, turn, func(*v1.ConversationTurn) {})
	env.wantReason("the admin watches", err, apierror.ReasonConversationNotFound)
	cancelTurn(env.T, env.admin, turn)
	if keys := ok(env.server.Store().ListEntries(env.Context(), env.tenant, "turns-canceled/"))(env); len(keys) > 0 {
		env.Errorf("the admin canceled ada's turn: %q", keys)
	}

	if turns := env.reopen(turn.GetConversationId()); !turns[0].GetInProgress() {
		env.Errorf("the reopened conversation: %v", turns)
	}
	wantWholeAfterReload(env.T, env.ada, turn, llm)
}

func (env *historyEnv) cancelingStopsTheLLM(llm pausedLLM) {
	req := backgroundQuestion()
	stream := ok(env.ada.Answers.Ask(env.Context(), req))(env)
	defer func() { _ = stream.Close() }()
	turn := &v1.WatchTurnRequest{ConversationId: req.GetConversationId(), TurnId: ok(stream.Receive())(env).GetTurnId()}
	ok(stream.Receive())(env) // the hits
	ok(stream.Receive())(env) // the first statement

	cancelTurn(env.T, env.ada, turn)
	llm.awaitDrop(env.T)

	_, err := stream.Receive()
	env.wantReason("the stream of a canceled turn", err, apierror.ReasonAnswerCanceled)
	wantInterrupted(env.T, awaitTurn(env.T, env.ada, turn))
}

func (env *historyEnv) otherAnswersEndWithTheirCaller(llm pausedLLM) {
	ctx, leave := context.WithCancel(env.Context())
	defer leave()
	req := backgroundQuestion()
	req.Background = false

	stream := ok(env.ada.Answers.Ask(ctx, req))(env)
	ok(stream.Receive())(env) // the hits
	ok(stream.Receive())(env) // the first statement
	leave()
	_ = stream.Close()
	llm.awaitDrop(env.T)

	req.Background, req.ConversationId = true, ""
	_, err := ask(env.Context(), env.ada, req)
	env.wantReason("background without a conversation", err, apierror.ReasonRequestInvalid)
}

// awaitNoProgress waits until the tenant's background answers have ended.
func (env *historyEnv) awaitNoProgress() {
	env.Helper()
	nodetest.Await(env, "no turn is in progress", func() bool {
		return len(ok(env.server.Store().ListEntries(env.Context(), env.tenant, "turns-in-progress/"))(env)) == 0
	})
}

func (env *historyEnv) signingOutStopsTheLLM(llm pausedLLM) {
	session := env.admin.Join(env.T, bobAddress, "viewer")
	member := nodetest.Dial(env, env.server.URL, session)
	askAndLeave(env.T, member)

	ok(member.Sessions.SignOut(env.Context(), &v1.SignOutRequest{Token: session}))(env)
	llm.awaitDrop(env.T)
	env.awaitNoProgress()
}

func (env *historyEnv) erasingTheUserStopsTheLLM(llm pausedLLM) {
	askAndLeave(env.T, env.ada)
	ok(env.admin.Erasures.EraseEndUser(env.Context(), &v1.EraseEndUserRequest{User: "ada"}))(env)

	llm.awaitDrop(env.T)
	env.awaitNoProgress()
	env.wantStored(0, 0)
}

func (env *historyEnv) partialAnswersAreErasedWithTheirSources(llm pausedLLM) {
	turn := askAndLeave(env.T, env.ada)
	nodetest.Await(env, "the first statement is saved", func() bool {
		return env.reopen(turn.GetConversationId())[0].GetAnswer() != nil
	})

	env.eraseDocument()
	env.wantStored(1, 0)

	close(llm.resume)
	env.awaitNoProgress()
	env.wantStored(1, 0)
}

func (env *historyEnv) backgroundAnswersAreBounded(llm pausedLLM) {
	const perUser = 8
	var turns []*v1.WatchTurnRequest
	for range perUser {
		turns = append(turns, askAndLeave(env.T, env.ada))
	}

	_, err := ask(env.Context(), env.ada, backgroundQuestion())
	env.wantReason("one answer too many", err, apierror.ReasonAnswersBusy)

	// Most of them wait in the queue, where they can be reopened and stopped too.
	queued := turns[perUser-1]
	if reopened := env.reopen(queued.GetConversationId()); !reopened[0].GetInProgress() {
		env.Errorf("a queued turn: %v", reopened)
	}
	cancelTurn(env.T, env.ada, queued)
	if last := awaitTurn(env.T, env.ada, queued); last.GetAnswer() != nil {
		env.Errorf("a turn that was stopped in the queue: %v", last)
	}

	close(llm.resume)
	if last := awaitTurn(env.T, env.ada, turns[perUser-2]); last.GetAnswer().GetEnd() == nil {
		env.Errorf("a queued turn whose caller has left: %v", last)
	}
	env.awaitNoProgress()
}

func TestM6_AShutdownEndsBackgroundAnswers(t *testing.T) {
	t.Parallel()
	model := llmtest.Start(t, "")
	s := nodetest.Start(t, withLLM(model))
	officeKB(t, s)
	llm := pauseLLM(model)
	turn := askAndLeave(t, s.Clients)

	s.Restart()
	llm.awaitDrop(t)

	// No lease is left to expire.
	open := &v1.GetConversationRequest{ConversationId: turn.GetConversationId()}
	wantInterrupted(t, ok(s.Chats.GetConversation(t.Context(), open))(t).GetTurns()[0])
}

func TestM6_AnyNodeFollowsAndStopsABackgroundAnswer(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	model := llmtest.Start(t, "")
	c := nodetest.StartCluster(t, pg.Database(t), 2, withLLM(model))
	first, second := c.Nodes[0].Clients, c.Nodes[1].Clients
	officeKB(t, c.Nodes[0].Server)

	llm := pauseLLM(model)
	stopped := askAndLeave(t, first)
	cancelTurn(t, second, stopped)
	llm.awaitDrop(t)
	wantInterrupted(t, awaitTurn(t, second, stopped))

	wantWholeAfterReload(t, second, askAndLeave(t, first), llm)
}
