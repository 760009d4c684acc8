package answers

import (
	"context"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// answerStream sends an answer to its caller, and keeps it for the conversation. It implements [answering.Listener].
type answerStream struct {
	answers answers
	req     *v1.AskRequest
	run     *backgroundRun // may be nil
	send    func(*v1.AskResponse) error
	log     v1.AnswerLog // see [answers.chooseLog]

	saved   savedQuestion
	history []storedTurn

	ownFiles []*attachment.File     // of this question
	attached *answering.Attachments // also those of earlier turns

	id      string           // of a stored answer
	sources map[string]int64 // see [sourcesOf]
	turn    storedTurn
	whole   *v1.GetAnswerResponse
}

// open saves the question, and loads the turns before it.
func (a *answerStream) open(ctx context.Context) (err error) {
	if a.saved, err = conversations(a.answers).saveQuestion(ctx, a.req, a.ownFiles, a.run); err != nil {
		return err
	}
	if a.history, err = a.answers.loadConversation(ctx, a.req); err != nil {
		return err
	}

	a.history = append(a.history, a.saved.earlier...)
	limitHistorySources(a.history)
	return nil
}

// Step implements [answering.Listener].
func (a *answerStream) Step(step *v1.ResearchStep) error {
	if !a.req.GetResearch() && !a.req.GetSteps() { // released clients take the first message for the hits
		return nil
	}
	return a.send(&v1.AskResponse{Item: &v1.AskResponse_Step{Step: step}})
}

// Assembled implements [answering.Listener]. The sets of documents are listed now, because a write while the LLM
// answers would make them unknown.
func (a *answerStream) Assembled(ctx context.Context, c *answering.Context) error {
	var sets map[string]int64
	if c.HasFacets && (a.req.GetStore() || a.saved.turn != "" || a.isReviewable()) {
		sets = a.answers.documentSetsOf(ctx, a.req, c.Found())
	}
	a.sources = sourcesOf(c.Evidence, sets, a.history)

	if !a.req.GetProgress() {
		return nil
	}
	return a.send(&v1.AskResponse{Queries: c.Queries})
}

// Found implements [answering.Listener].
func (a *answerStream) Found(found *v1.SearchResponse, queries []string) error {
	if a.req.GetStore() && a.id == "" {
		a.id = uuid.NewString()
	}
	a.whole = &v1.GetAnswerResponse{
		Found:      found,
		Queries:    queries,
		Statements: a.whole.GetStatements(),
		ClientData: a.req.GetClientData(),
		CreateTime: timestamppb.New(a.turn.Asked),
	}

	return a.send(&v1.AskResponse{
		Item:     &v1.AskResponse_Found{Found: found},
		Queries:  queries,
		TurnId:   a.saved.turnID(),
		AnswerId: a.id,
	})
}

// Statement implements [answering.Listener].
func (a *answerStream) Statement(s *v1.AnswerStatement) error {
	a.turn.add(s)
	a.whole.Statements = append(a.whole.Statements, s)
	a.run.noteProgress(a.whole, a.sources, a.turn.Private)
	return a.send(&v1.AskResponse{Item: &v1.AskResponse_Statement{Statement: s}})
}

// store keeps the finished answer wherever the request has asked for.
func (a *answerStream) store(ctx context.Context, end *v1.AnswerEnd) {
	a.run.discardProgress()
	a.whole.End = end
	a.turn.dependOn(a.sources)

	if a.req.GetStore() {
		a.storeForFollowUps(ctx)
		a.answers.eraseIfRemoved(ctx)
	}
	conversations(a.answers).saveAnswer(ctx, a.saved, a.whole, a.sources)
}

// storeForFollowUps stores what previous_answer_id and GetAnswer need.
func (a *answerStream) storeForFollowUps(ctx context.Context) {
	key := a.answers.conversationKeys(ctx, a.req.GetAsUser(), a.id)[0]
	if len(a.ownFiles) > 0 {
		a.turn.Attachments = []string{key}
	}
	if !a.answers.storeConversation(ctx, a.req, a.id, append(a.history, a.turn)) {
		return
	}

	if len(a.ownFiles) > 0 {
		a.answers.storeAttachments(ctx, key, a.ownFiles)
	}
	a.answers.storeWhole(ctx, a.req, a.id, a.whole, a.sources)
}
