package kb

import "slices"

// Review is what a reviewer has made of a complaint or an unanswered question.
type Review uint8

// The numbers are stored.
const (
	ReviewOpen      Review = 0
	ReviewResolved  Review = 1
	ReviewDismissed Review = 2
)

// FeedbackReviewed resolves, dismisses or reopens feedback. It has no text, so an erasure need not reach it.
type FeedbackReviewed struct {
	Seqs   []int64 `json:"seqs"` // ascending
	Review Review  `json:"review,omitempty"`
}

// Type implements Event.
func (*FeedbackReviewed) Type() string { return "feedback.reviewed" }

// ReviewFeedback decides the review of the feedback at some journal positions. Unknown ones are ignored.
func (ev *Evaluation) ReviewFeedback(seqs []int64, review Review) ([]Event, error) {
	if err := ev.owner.Exists(); err != nil {
		return nil, err
	}

	e := &FeedbackReviewed{Review: review}
	for _, m := range ev.feedback {
		if !m.Erased && m.Review != review && slices.Contains(seqs, m.Seq) {
			e.Seqs = append(e.Seqs, m.Seq)
		}
	}
	if len(e.Seqs) == 0 {
		return nil, nil
	}
	return []Event{e}, nil
}

// KeepTestQuestion decides to add a test question, or to replace the one with the same query. A caller who may not
// read the test questions replaces none.
func (ev *Evaluation) KeepTestQuestion(q TestQuestion, mayReplace bool) ([]Event, error) {
	// It is checked first, so that no error tells whether the question exists.
	if err := ev.checkTestQuestion("test_question", q, nil); err != nil {
		return nil, err
	}

	q.ID = ""
	for _, kept := range ev.TestQuestions() {
		if QuestionKey(kept.Query) == QuestionKey(q.Query) {
			q.ID = kept.ID
		}
	}
	if q.ID != "" && !mayReplace {
		return nil, nil
	}

	changed, err := ev.SetTestQuestions([]TestQuestion{q}, false)
	if err != nil {
		return nil, err
	}
	return []Event{changed}, nil
}

func (ev *Evaluation) applyReview(e *FeedbackReviewed) {
	ev.feedback = slices.Clone(ev.feedback) // a snapshot may be reading the slice
	for i, m := range ev.feedback {
		if _, found := slices.BinarySearch(e.Seqs, m.Seq); found && !m.Erased {
			ev.feedback[i].Review = e.Review
		}
	}
}
