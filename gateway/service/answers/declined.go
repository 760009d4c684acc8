package answers

import (
	"context"
	"path"

	"granary.dev/granary/gateway/answering"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// countedAsAnswered returns the ids of the knowledge bases whose analytics have a question as answered, given its first
// search. The others have it as unanswered already, or must not learn of it because they did not contribute.
func countedAsAnswered(req *v1.AskRequest, found *v1.SearchResponse) (ids []string) {
	if req.GetTrial() || req.GetAsOfRevision() != 0 {
		return nil // analytics leave these out
	}
	if len(req.GetKnowledgeBases()) == 0 && answering.HasConfidentHit(found) {
		return []string{path.Base(req.GetKnowledgeBase())}
	}

	for _, k := range found.GetKnowledgeBases() {
		if k.GetContributed() {
			ids = append(ids, path.Base(k.GetKnowledgeBase()))
		}
	}
	return ids
}

// recordDeclined makes some knowledge bases count a question as unanswered. A failure loses only a count.
func (s answers) recordDeclined(ctx context.Context, question string, ids []string) {
	ctx, cancel := context.WithTimeout(actingAs(ctx, nil), rpc.DefaultUnaryTime)
	defer cancel()

	for _, id := range ids {
		declined := &nodev1.KnowledgeBaseCall_RecordDeclined{RecordDeclined: &nodev1.RecordDeclined{Question: question}}
		_, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: declined}, "")

		isEarlierRelease := apierror.Is(err, apierror.ReasonUnknownOperation)
		if err != nil && !isEarlierRelease && ctx.Err() == nil {
			s.Log.WarnContext(ctx, "failed to count an unanswered question", "error", err)
		}
	}
}
