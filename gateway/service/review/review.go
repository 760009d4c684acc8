// Package review serves the inbox of granary.v1.QualityService. The inbox stores no item: it joins a knowledge base's
// feedback and unanswered questions with the answers that users have shared, and with the answer log.
//
// Authority: it decides which items and answers a reviewer sees.
//
// Invariants:
//   - An answer, its passages and an entry of the log are shown only to those who may read all its sources now.
//   - A reviewer who may not see all documents gets only the feedback whose recorded sources they may read. Other
//     feedback changes nothing in their items, and they cannot close it.
package review

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Service has the methods of the inbox and its settings.
type Service struct {
	backend *service.Backend
	entries answerlog.Entries // may be nil
	answers service.SharedAnswers
}

// New returns the service.
func New(backend *service.Backend, entries answerlog.Entries, answers service.SharedAnswers) Service {
	return Service{backend: backend, entries: entries, answers: answers}
}

func (s Service) answerLog(ctx context.Context) answerlog.Store {
	return answerlog.Store{Entries: s.entries, Tenant: caller.FromContext(ctx).Principal.Tenant}
}

// ListReviewItems implements the service.
func (s Service) ListReviewItems(
	ctx context.Context,
	req *v1.ListReviewItemsRequest,
) (*v1.ListReviewItemsResponse, error) {
	state, size := max(req.GetState(), stateOpen), rpc.PageLimit(req.GetPageSize())
	after, err := rpc.ParsePageToken(req.GetPageToken(), state.String())
	if err != nil {
		return nil, err
	}
	r, err := s.admit(ctx, req.GetKnowledgeBase(), state == stateLogged)
	if err != nil {
		return nil, err
	}

	isListed := func(position string) bool { return after == "" || position < after }
	var items []*item
	if state == stateLogged {
		items, err = r.loggedItems(ctx, size+1, func(k answerlog.Key) bool { return isListed(k.ID()) })
	} else {
		items, err = r.groupedItems(ctx, "")
		items = slices.DeleteFunc(
			items,
			func(it *item) bool { return it.GetState() != state || !isListed(it.position) },
		)
	}
	if err != nil {
		return nil, err
	}

	out := &v1.ListReviewItemsResponse{Restricted: r.inbox.GetRestricted()}
	if len(items) > size {
		items, out.NextPageToken = items[:size], rpc.PageToken(items[size-1].position, state.String())
	}
	for _, it := range items {
		it.Feedback = it.GetFeedback()[:min(len(it.GetFeedback()), 1)]
		out.Items = append(out.Items, it.ReviewItem)
	}
	return out, nil
}

// GetReviewItem implements the service.
func (s Service) GetReviewItem(ctx context.Context, req *v1.GetReviewItemRequest) (*v1.GetReviewItemResponse, error) {
	r, it, err := s.findItem(ctx, req.GetKnowledgeBase(), req.GetId())
	if err != nil {
		return nil, err
	}

	answer, err := r.answerOf(ctx, it)
	return &v1.GetReviewItemResponse{Item: it.ReviewItem, Answer: answer, Restricted: r.inbox.GetRestricted()}, err
}

// UpdateReviewItem implements the service.
func (s Service) UpdateReviewItem(
	ctx context.Context,
	req *v1.UpdateReviewItemRequest,
) (*v1.UpdateReviewItemResponse, error) {
	r, it, err := s.findItem(ctx, req.GetKnowledgeBase(), req.GetId())
	if err != nil {
		return nil, err
	}
	if !s.backend.Allows(kb.FeatureReview) {
		return nil, kb.UpgradeUnfinished()
	}

	// The test question goes first, so that the item stays open if it is refused.
	feedback := &nodev1.KnowledgeBaseCall_ReviewFeedback{ReviewFeedback: &nodev1.ReviewFeedback{
		Revisions:    it.complaints,
		State:        req.GetState(),
		TestQuestion: req.GetTestQuestion(),
	}}
	_, err = s.backend.AskKnowledgeBase(ctx, r.knowledgeBase, &nodev1.KnowledgeBaseCall{Operation: feedback}, "")

	// A complaint also lists its query as unanswered.
	if err == nil && !r.inbox.GetRestricted() && (len(it.complaints) > 0 || it.hasGap()) {
		question := &nodev1.KnowledgeBaseCall_ReviewUnanswered{
			ReviewUnanswered: &nodev1.ReviewUnanswered{Query: it.GetQuestion(), State: req.GetState()},
		}
		_, err = s.backend.AskKnowledgeBase(ctx, r.knowledgeBase, &nodev1.KnowledgeBaseCall{Operation: question}, "")
	}
	return &v1.UpdateReviewItemResponse{}, err
}
