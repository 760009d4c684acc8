package quality

import "granary.dev/granary/internal/domain/kb"

// Verdict is how the answer to a question differs between two searches.
type Verdict string

// The verdicts.
const (
	Better  Verdict = "better"
	Worse   Verdict = "worse"
	Same    Verdict = "same"
	Changed Verdict = "changed" // the first hit differs, and no expected answer is known
	Unsure  Verdict = "unsure"  // a search fell back to a weaker mode
)

// Answer is what one search found.
type Answer struct {
	Rank     int    `json:"rank"` // see [Rank]
	Fallback string `json:"fallback,omitempty"`
	// Of the first hit.
	Document string `json:"document,omitempty"`
	Name     string `json:"name,omitempty"`
	Text     string `json:"text,omitempty"`
}

// Pair is a question with its two answers.
type Pair struct {
	Query   string  `json:"query"`
	Verdict Verdict `json:"verdict"`
	Scored  bool    `json:"scored"` // its ranks count towards the overall score
	Before  Answer  `json:"before"`
	After   Answer  `json:"after"`
}

// PairOf judges two answers to a question.
func PairOf(q kb.TestQuestion, before, after Answer) Pair {
	known := len(q.Documents) > 0 || q.Phrase != ""
	if !known {
		before.Rank, after.Rank = 0, 0
	}
	p := Pair{Query: q.Query, Scored: known, Before: before, After: after}
	switch {
	case before.Fallback != "" || after.Fallback != "":
		p.Verdict, p.Scored = Unsure, false
	case !known && (before.Document != after.Document || before.Text != after.Text):
		p.Verdict = Changed
	case before.Rank == after.Rank:
		p.Verdict = Same
	case before.Rank == 0 || after.Rank != 0 && after.Rank < before.Rank:
		p.Verdict = Better
	default:
		p.Verdict = Worse
	}
	return p
}

// Comparison sums pairs up.
type Comparison struct {
	Counts    map[Verdict]int `json:"counts"`
	Before    kb.TestScore    `json:"before"`
	After     kb.TestScore    `json:"after"`
	Questions []Pair          `json:"questions"`
}

// Compare counts verdicts, and scores both sides by the same questions.
func Compare(pairs []Pair) Comparison {
	counts := map[Verdict]int{Better: 0, Worse: 0, Same: 0, Changed: 0, Unsure: 0}
	var before, after []kb.TestResult
	for _, p := range pairs {
		counts[p.Verdict]++
		if p.Scored {
			before = append(before, kb.TestResult{Rank: p.Before.Rank})
			after = append(after, kb.TestResult{Rank: p.After.Rank})
		}
	}
	return Comparison{Counts: counts, Before: Score(before), After: Score(after), Questions: pairs}
}
