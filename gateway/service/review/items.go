package review

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answerlog"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/quality/searchlog"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	stateOpen    = v1.ReviewState_REVIEW_STATE_OPEN
	stateHelpful = v1.ReviewState_REVIEW_STATE_HELPFUL
	stateLogged  = v1.ReviewState_REVIEW_STATE_LOGGED

	loggedPrefix    = "log-"
	maxItemFeedback = 50
)

// item is an item as one reviewer sees it.
type item struct {
	*v1.ReviewItem
	position   string            // sorts by time
	complaints []int64           // the revisions of all its feedback, unless that is helpful
	record     *answerlog.Record // of an entry of the log
}

// hasGap reports whether the search log has the item's question, because it got no answer or only a partial one.
func (it *item) hasGap() bool { return it.GetUnansweredCount()+it.GetPartialAnswerCount() > 0 }

// questionID is a hash, because ids appear in URLs.
func questionID(question string) string {
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(searchlog.Key(question))))
}

func itemIDOf(f *nodev1.InboxFeedback) string {
	switch query := f.GetFeedback().GetQuery(); {
	case searchlog.Key(query) == "":
		return fmt.Sprint("feedback-", f.GetRevision())
	case f.GetState() == stateHelpful:
		return "helpful-" + questionID(query)
	default:
		return questionID(query)
	}
}

// findItem admits the caller, and returns an item that they may see.
func (s Service) findItem(ctx context.Context, knowledgeBase, id string) (*reviewer, *item, error) {
	entry, isLogged := strings.CutPrefix(id, loggedPrefix)
	r, err := s.admit(ctx, knowledgeBase, isLogged)
	if err != nil {
		return nil, nil, err
	}

	var items []*item
	if isLogged {
		items, err = r.loggedItems(ctx, 1, func(k answerlog.Key) bool { return k.ID() == entry })
	} else {
		items, err = r.groupedItems(ctx, id)
	}
	if err != nil {
		return nil, nil, err
	}
	if len(items) == 0 {
		return nil, nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonReviewItemNotFound,
			"The item was not found. It has expired, was erased, or used a document that you may not read.")
	}
	return r, items[0], nil
}

// groupedItems returns the feedback and the unanswered questions by question, newest first. With an id, it returns at
// most that item.
func (r *reviewer) groupedItems(ctx context.Context, only string) ([]*item, error) {
	feedback, err := r.visibleFeedback(ctx, only)
	if err != nil {
		return nil, err
	}

	items := make(itemSet)
	for _, f := range feedback {
		it := items.add(itemIDOf(f), f.GetFeedback().GetQuery(), f.GetState(), f.GetFeedback().GetCreateTime())
		if it.FeedbackCount++; it.GetFeedbackCount() <= maxItemFeedback {
			it.Feedback = append(it.Feedback, f.GetFeedback())
		}
		if f.GetState() != stateHelpful {
			it.complaints = append(it.complaints, f.GetRevision())
		}
	}

	for _, u := range r.inbox.GetUnanswered() { // the shared ones come last
		q := u.GetQuestion()
		if id := questionID(q.GetQuery()); only == "" || id == only {
			isOnlyShared := u.GetShared() && items[id] == nil
			it := items.add(id, q.GetQuery(), u.GetState(), q.GetLastTime())
			it.UnansweredCount += q.GetSearches()
			it.PartialAnswerCount += q.GetPartialAnswers()
			it.OpenPart = cmp.Or(it.GetOpenPart(), q.GetOpenPart())
			it.Confidential = isOnlyShared
		}
	}

	newestFirst := func(a, b *item) int { return strings.Compare(b.position, a.position) }
	return slices.SortedFunc(maps.Values(items), newestFirst), nil
}

// itemSet has items by id.
type itemSet map[string]*item

// add notes that a question came up, and returns its item. The item is open if anything in it is.
func (s itemSet) add(id, question string, state v1.ReviewState, at *timestamppb.Timestamp) *item {
	it := s[id]
	if it == nil {
		it = &item{ReviewItem: &v1.ReviewItem{Id: id, Question: strings.TrimSpace(question), State: state}}
		s[id] = it
	}

	if state == stateOpen {
		it.State = stateOpen
	}
	if position := fmt.Sprintf("%016x-%s", at.AsTime().UnixMicro(), id); position > it.position {
		it.position, it.LastTime = position, at
	}
	return it
}

// visibleFeedback returns the feedback that the reviewer may see, of all items or only one.
func (r *reviewer) visibleFeedback(ctx context.Context, only string) ([]*nodev1.InboxFeedback, error) {
	var feedback []*nodev1.InboxFeedback
	var ids []string
	for _, f := range r.inbox.GetFeedback() {
		if only == "" || itemIDOf(f) == only {
			feedback, ids = append(feedback, f), append(ids, f.GetFeedback().GetId())
		}
	}
	if !r.inbox.GetRestricted() { // as in ListFeedback
		return feedback, nil
	}

	records, err := r.readableRecords(ctx, ids)
	isHidden := func(f *nodev1.InboxFeedback) bool { return records[f.GetFeedback().GetId()] == nil }
	return slices.DeleteFunc(feedback, isHidden), err
}

// loggedItems returns the newest entries of the answer log that match, and that the reviewer may read.
func (r *reviewer) loggedItems(ctx context.Context, limit int, match func(answerlog.Key) bool) ([]*item, error) {
	keys, err := r.listKeys(ctx, answerlog.Logged)
	if err != nil {
		return nil, err
	}

	var items []*item
	for _, key := range keys {
		if len(items) == limit || !match(key) {
			continue
		}

		it, err := r.loggedItem(ctx, key)
		if err != nil {
			return nil, err
		}
		if it != nil {
			items = append(items, it)
		}
	}
	return items, nil
}

// loggedItem returns nil for an entry that is gone or hidden.
func (r *reviewer) loggedItem(ctx context.Context, key answerlog.Key) (*item, error) {
	record, err := r.answerLog(ctx).Get(ctx, key)
	if err != nil {
		return nil, err
	}
	if ok, err := r.mayRead(ctx, record); !ok {
		return nil, err
	}

	isConfidential := record.Audience >= answerlog.TenantAdmins
	for source := range record.Sources {
		isConfidential = isConfidential || !strings.HasPrefix(source, rpc.KnowledgeBasesPrefix+r.knowledgeBase+"/")
	}

	answer, err := service.DecodeAnswer(record)
	return &item{position: key.ID(), record: record, ReviewItem: &v1.ReviewItem{
		Id:           loggedPrefix + key.ID(),
		Question:     record.Question,
		State:        stateLogged,
		LastTime:     timestamppb.New(key.Time()),
		User:         record.User,
		Outcome:      answer.GetEnd().GetOutcome(),
		Confidential: isConfidential,
	}}, err
}
