package answers

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A user may ask all their knowledge bases at once, and each has its own editors. So a question goes only to those that
// it concerns. If it concerns none, all keep it for the tenant's admins.

// askedKnowledgeBases returns the ids of the knowledge bases that the first search of a question has reached, and of
// those that it concerns. Later searches do not count, because their queries may repeat earlier questions.
func askedKnowledgeBases(req *v1.AskRequest, first *v1.SearchResponse) (all, concerned []string) {
	if len(req.GetKnowledgeBases()) == 0 {
		only := []string{path.Base(req.GetKnowledgeBase())}
		return only, only
	}

	for _, k := range first.GetKnowledgeBases() {
		if k.GetErrorReason() == "" {
			all = append(all, path.Base(k.GetKnowledgeBase()))
		}
		if k.GetContributed() || len(req.GetKnowledgeBases()) == 1 {
			concerned = append(concerned, path.Base(k.GetKnowledgeBase()))
		}
	}
	return all, concerned
}

// knowledgeBaseOf returns the id of a source's knowledge base.
func knowledgeBaseOf(source string) string {
	id, _, _ := strings.Cut(strings.TrimPrefix(source, rpc.KnowledgeBasesPrefix), "/")
	return id
}

// citedKnowledgeBases returns the ids of the knowledge bases that a turn's answer cites.
func (t *storedTurn) citedKnowledgeBases() (ids []string) {
	for name := range t.Cited {
		ids = append(ids, knowledgeBaseOf(name))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// standaloneQuestion returns the rewrite of a follow-up. It has words of the earlier turns, so it is "" unless the
// whole conversation concerns one knowledge base, and has no attachment.
func (a *answerStream) standaloneQuestion(result answering.Result) string {
	if len(a.history) == 0 || a.turn.Private {
		return ""
	}

	_, first := askedKnowledgeBases(a.req, result.FirstSearch)
	_, later := askedKnowledgeBases(a.req, a.whole.GetFound())
	ids := slices.Concat(first, later, a.turn.citedKnowledgeBases())

	// In a chat with one knowledge base, a turn without known citations was put to that one too.
	mayHaveAskedOthers := len(a.req.GetKnowledgeBases()) > 0 || a.req.GetConversationId() != ""
	for _, t := range a.history {
		if len(t.Cited) == 0 && mayHaveAskedOthers && answering.CourtesyReply(t.Question) == "" {
			return ""
		}
		ids = append(ids, t.citedKnowledgeBases()...)
	}

	if len(slices.Compact(ids)) > 1 {
		return ""
	}
	return result.Standalone
}

// isUnanswered reports whether a question points to a gap in the documents.
func (a *answerStream) isUnanswered(result answering.Result) bool {
	switch result.End.GetOutcome() {
	case v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND:
		return true
	case v1.AnswerOutcome_ANSWER_OUTCOME_ANSWERED:
		return result.End.GetDoubtful()
	case v1.AnswerOutcome_ANSWER_OUTCOME_UNCITED:
		return !answering.HasConfidentHit(a.whole.GetFound())
	default: // it failed or was stopped, and the search for a follow-up says nothing
		return len(a.history) == 0 && !answering.HasConfidentHit(result.FirstSearch)
	}
}

// recordQuestion adds a question to the analytics, by its outcome. A failure loses only a count.
func (a *answerStream) recordQuestion(ctx context.Context, result answering.Result) {
	if result.FirstSearch == nil || a.req.GetTrial() || a.req.GetAsOfRevision() != 0 {
		return
	}

	record := &nodev1.RecordQuestion{
		Question:  a.req.GetQuestion(),
		Anonymous: true,
	}
	question := cmp.Or(result.End.GetStandaloneQuestion(), a.req.GetQuestion())
	switch {
	case a.turn.Private: // what an attachment lacks is no gap in the documents
	case a.isUnanswered(result):
		record.Unanswered = question
	case result.LeavesPartOpen:
		record.PartlyAnswered = question
		record.OpenPart = answering.OpenPart(question, a.whole.GetStatements())
	}

	all, ids := askedKnowledgeBases(a.req, result.FirstSearch)
	if hasGap := record.GetUnanswered() != "" || record.GetPartlyAnswered() != ""; hasGap && len(ids) == 0 {
		ids, record.Shared = all, true
	}

	ctx, cancel := context.WithTimeout(actingAs(context.WithoutCancel(ctx), nil), rpc.DefaultUnaryTime)
	defer cancel()
	for _, id := range ids {
		call := &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_RecordQuestion{RecordQuestion: record}}
		_, err := a.answers.AskKnowledgeBase(ctx, id, call, "")

		isEarlierRelease := apierror.Is(err, apierror.ReasonUnknownOperation) // which has recorded the search's query
		if err != nil && !isEarlierRelease && result.End != nil {
			a.answers.Log.WarnContext(ctx, "failed to count a question", "error", err)
		}
	}
}
