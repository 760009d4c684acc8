package quality

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// Ratings of at least goodRating are positive; ratings of at most badRating are negative.
const (
	goodRating = 4
	badRating  = 2
)

// Unanswered reports whether feedback says that its query had no good result. One wrong hit does
// not imply that, because another may have been right.
func Unanswered(f kb.Feedback) bool {
	return f.Query != "" && (f.Kind == kb.FeedbackMissing || f.Document == "" && f.Rating <= badRating)
}

// IsHelpful reports whether feedback needs no review.
func IsHelpful(m kb.FeedbackMark) bool {
	return m.Rating >= goodRating && m.Kind != kb.FeedbackWrong && m.Kind != kb.FeedbackMissing
}

// Suggest derives new test questions from feedback, which must be ordered newest first. The latest
// feedback on each hit counts, and a document is expected if any of its hits was rated well.
func Suggest(feedback []kb.Feedback, set []kb.TestQuestion) []kb.TestQuestion {
	type hit struct {
		question, document string
		chunk              int
	}
	taken := map[string]bool{"": true}
	for _, q := range set {
		taken[kb.QuestionKey(q.Query)] = true
	}
	var out []kb.TestQuestion
	judged, indexOf := make(map[hit]bool), make(map[string]int)
	for _, f := range feedback {
		whole := hit{kb.QuestionKey(f.Query), f.Document, -1}
		h := whole
		if f.Chunk != nil {
			h.chunk = *f.Chunk
		}
		if taken[h.question] || judged[h] || judged[whole] || f.Document == "" || len(f.Query) > kb.MaxTestQueryBytes {
			continue
		}
		judged[h] = true
		if f.Rating < goodRating {
			continue
		}
		if _, ok := indexOf[h.question]; !ok {
			indexOf[h.question] = len(out)
			out = append(out, kb.TestQuestion{Query: f.Query})
		}
		if q := &out[indexOf[h.question]]; len(q.Documents) < kb.MaxExpectedDocuments &&
			!slices.Contains(q.Documents, f.Document) {
			q.Documents = append(q.Documents, f.Document)
		}
	}
	return out[:min(len(out), kb.MaxTestQuestions-len(set))]
}
