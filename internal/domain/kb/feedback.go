package kb

import "time"

// FeedbackKind is what somebody says of an answer.
type FeedbackKind uint8

// The numbers equal those of granary.v1.FeedbackKind.
const (
	FeedbackRight   FeedbackKind = 1
	FeedbackWrong   FeedbackKind = 2
	FeedbackMissing FeedbackKind = 3
)

// Ratings that a kind stands for when there is none.
const (
	bestRating  = 5
	worstRating = 1
)

// MaxFeedback is how much feedback is listed: the newest.
const MaxFeedback = 10_000

// Feedback is how good an answer was.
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

// FeedbackGiven keeps what somebody said of an answer. Texts are in the journal only; the state
// knows where.
type FeedbackGiven struct {
	Feedback
	By string    `json:"by,omitempty"` // of an archive: who gave it,
	At time.Time `json:"at,omitzero"`  // and when
}

// Type implements Event.
func (*FeedbackGiven) Type() string { return "feedback.given" }

// FeedbackMark is where in the journal a piece of feedback is.
type FeedbackMark struct {
	Seq      int64        `json:"seq"`
	Kind     FeedbackKind `json:"kind,omitempty"`
	Rating   uint8        `json:"rating,omitempty"`
	Document string       `json:"document,omitempty"`
}

// GiveFeedback decides to keep what somebody said of an answer. Archived feedback may be about
// a document that is gone.
func (k *KB) GiveFeedback(f Feedback, archived bool) ([]Event, error) {
	if err := k.Exists(); err != nil {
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
		if _, err := k.Find(f.Document); err != nil {
			return nil, err
		}
	}
	return []Event{&FeedbackGiven{Feedback: f}}, nil
}

func feedbackError(field, message string) error {
	e := Errorf(CodeInvalidArgument, ReasonRequestInvalid, "%s", message)
	e.Fields = []FieldViolation{{Field: field, Description: message}}
	return e
}

// Feedback lists where feedback is, the oldest first. It is read only.
func (k *KB) Feedback() []FeedbackMark { return k.feedback }

// Ratings counts the feedback that is listed by its rating, from the worst to the best.
func (k *KB) Ratings() []int32 {
	var counts [bestRating + 1]int32
	for _, m := range k.feedback {
		counts[m.Rating]++
	}
	return counts[worstRating:]
}

func (k *KB) applyFeedback(seq int64, e *FeedbackGiven) {
	if len(k.feedback) >= MaxFeedback {
		k.feedback = k.feedback[1:] // a snapshot may be reading what was there
	}
	k.feedback = append(k.feedback, FeedbackMark{seq, e.Kind, uint8(e.Rating), e.Document})
}
