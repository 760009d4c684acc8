package quality

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// Ratings from goodRating up praise, those from badRating down complain.
const (
	goodRating = 4
	badRating  = 2
)

// Unanswered reports whether feedback says that its query found nothing good. One wrong hit
// does not: the next may have been right.
func Unanswered(f kb.Feedback) bool {
	return f.Query != "" && (f.Kind == kb.FeedbackMissing || f.Document == "" && f.Rating <= badRating)
}

// Suggest makes questions that the set does not have yet of feedback, which is given the newest
// first. Of each hit the last word counts; a document answers if one of its hits does.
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
	judged, places := make(map[hit]bool), make(map[string]int)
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
		if _, ok := places[h.question]; !ok {
			places[h.question] = len(out)
			out = append(out, kb.TestQuestion{Query: f.Query})
		}
		if q := &out[places[h.question]]; len(q.Documents) < kb.MaxExpectedDocuments && !slices.Contains(q.Documents, f.Document) {
			q.Documents = append(q.Documents, f.Document)
		}
	}
	return out[:min(len(out), kb.MaxTestQuestions-len(set))]
}
