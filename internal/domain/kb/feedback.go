package kb

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/principal"
)

// Evaluation is the part of a [KB] that holds feedback, test questions and test runs.
type Evaluation struct {
	owner    *identity
	access   *Access
	feedback []FeedbackMark // by seq
	tests    *testSet       // nil until there is a question
	remarks  int64          // events since ContentRevision
}

// FeedbackKind classifies feedback on a search result.
type FeedbackKind uint8

// The numbers equal those of granary.v1.FeedbackKind.
const (
	FeedbackRight   FeedbackKind = 1
	FeedbackWrong   FeedbackKind = 2
	FeedbackMissing FeedbackKind = 3
)

// Default ratings for feedback that has only a kind.
const (
	bestRating  = 5
	worstRating = 1
)

// MaxFeedback is the number of most recent feedback entries that are listed.
const MaxFeedback = 10_000

// Feedback is a user's rating of a search result.
type Feedback struct {
	ID       string       `json:"id"`
	Rating   int          `json:"rating"` // 1 to 5
	Kind     FeedbackKind `json:"kind,omitempty"`
	Comment  string       `json:"comment,omitempty"`
	Query    string       `json:"query,omitempty"`
	Search   string       `json:"search,omitempty"` // id of the request
	Document string       `json:"document,omitempty"`
	Chunk    *int         `json:"chunk,omitempty"`
}

// FeedbackGiven records feedback. The texts are only in the journal; the state holds their positions.
type FeedbackGiven struct {
	Feedback
	By string    `json:"by,omitempty"` // imports only: the original author
	At time.Time `json:"at,omitzero"`  // imports only: the original time
}

// Type implements Event.
func (*FeedbackGiven) Type() string { return "feedback.given" }

// Author returns the subject that gave the feedback. principal is that of its event.
func (e *FeedbackGiven) Author(principal string) string {
	if e.At.IsZero() {
		return principal
	}
	return e.By
}

// IsErased reports whether the event was decoded from a tombstone. All other feedback has a rating.
func (e *FeedbackGiven) IsErased() bool { return e.Rating == 0 }

// FeedbackErased records that the data of feedback events was removed from the journal, in the same commit.
type FeedbackErased struct {
	Seqs []int64 `json:"seqs"` // ascending
}

// Type implements Event.
func (*FeedbackErased) Type() string { return "feedback.erased" }

// FeedbackMark locates a feedback entry in the journal.
type FeedbackMark struct {
	Seq      int64        `json:"seq"`
	Kind     FeedbackKind `json:"kind,omitempty"`
	Rating   uint8        `json:"rating,omitempty"`
	Document string       `json:"document,omitempty"`
	// Erased marks keep their position, so that a replay of the tombstones gives the same state.
	Erased bool   `json:"erased,omitempty"`
	Review Review `json:"review,omitempty"`
}

// GiveFeedback decides to record feedback. Feedback from an archive may refer to a deleted document.
func (ev *Evaluation) GiveFeedback(f Feedback, archived bool) ([]Event, error) {
	if err := ev.owner.Exists(); err != nil {
		return nil, err
	}
	switch {
	case f.Rating == 0 && f.Kind == 0:
		return nil, feedbackError("feedback.rating", "Feedback requires a rating from 1 to 5, or a kind.")
	case f.Query == "" && f.Search == "" && f.Document == "":
		return nil, feedbackError("feedback.query", "Feedback must refer to a query, a search or a document.")
	case f.Chunk != nil && f.Document == "":
		return nil, feedbackError("feedback.document", "Feedback on a chunk must also name its document.")
	case f.Rating == 0 && f.Kind == FeedbackRight:
		f.Rating = bestRating
	case f.Rating == 0:
		f.Rating = worstRating
	}
	if f.Document != "" && !archived {
		if _, err := ev.access.find(f.Document); err != nil {
			return nil, err
		}
	}
	return []Event{&FeedbackGiven{Feedback: f}}, nil
}

func feedbackError(field, message string) error {
	return apierror.Errorf(
		apierror.CodeInvalidArgument,
		apierror.ReasonRequestInvalid,
		"%s",
		message,
	).WithField(
		field,
		message,
	)
}

// Feedback lists the feedback entries, oldest first. The caller must not modify the result.
func (ev *Evaluation) Feedback() []FeedbackMark { return ev.feedback }

// Ratings counts the feedback that is listed by its rating, from the worst to the best.
func (ev *Evaluation) Ratings() []int32 {
	var counts [bestRating + 1]int32
	visible := ev.access.HistoryFilter()
	for _, m := range ev.feedback {
		if m.Document == "" || visible(m.Document, m.Seq) {
			counts[m.Rating]++
		}
	}
	return counts[worstRating:]
}

// apply folds a feedback or test event.
func (ev *Evaluation) apply(seq int64, at time.Time, e Event) {
	switch e := e.(type) {
	case *FeedbackGiven:
		if len(ev.feedback) >= MaxFeedback {
			ev.feedback = ev.feedback[1:] // not shifted in place: a snapshot may be reading the slice
		}
		ev.feedback = append(ev.feedback, FeedbackMark{
			Seq:      seq,
			Kind:     e.Kind,
			Rating:   uint8(e.Rating),
			Document: e.Document,
			Erased:   e.IsErased(),
		})
	case *FeedbackReviewed:
		ev.applyReview(e)
	case *FeedbackErased:
		ev.feedback = slices.Clone(ev.feedback)
		for i, m := range ev.feedback {
			if _, erased := slices.BinarySearch(e.Seqs, m.Seq); erased {
				ev.feedback[i] = FeedbackMark{Seq: m.Seq, Erased: true}
			}
		}
	case *TestQuestionsChanged:
		ev.tests = ev.testSet().changed(e)
	case *TestRunRecorded:
		ev.tests = ev.testSet().withRun(TestRunMark{e.TestRun, seq, at})
	}
}

// UserIDsOf returns the ids of the end users that a subject can stand for: that of an access token, and that of a
// scoped token.
func UserIDsOf(subject string) []string {
	if id, ok := strings.CutPrefix(subject, UserPrefix); ok {
		return append([]string{subject}, principal.Spellings(id)...)
	}
	return principal.Spellings(subject)
}

// UserTarget names an end user in an erasure receipt, which outlives the data and so must not contain the id.
func UserTarget(id string) string { return fmt.Sprintf("endUsers/%x", sha256.Sum256([]byte(id))) }
