// Package quality evaluates search relevance with test questions, and derives such questions from
// feedback. Its functions are pure: the caller runs the searches and chooses the revision.
package quality

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
)

// Hit is the part of a search result that is evaluated.
type Hit struct {
	Document string // its id
	Text     string
}

// Rank returns the 1-based position of the first hit that answers the question, or 0.
func Rank(q kb.TestQuestion, hits []Hit) int {
	phrase := kb.FoldText(q.Phrase)
	return 1 + slices.IndexFunc(hits, func(h Hit) bool {
		if len(q.Documents) > 0 && !slices.Contains(q.Documents, h.Document) {
			return false
		}
		return strings.Contains(kb.FoldText(h.Text), phrase) || strings.Contains(asDisplayed(h.Text), phrase)
	})
}

// Score sums up the results of a run.
func Score(results []kb.TestResult) kb.TestScore {
	var found, first, ranks, reciprocal float64
	for _, r := range results {
		if r.Rank == 0 {
			continue
		}
		found++
		ranks += float64(r.Rank)
		reciprocal += 1 / float64(r.Rank)
		if r.Rank == 1 {
			first++
		}
	}
	if found == 0 {
		return kb.TestScore{Questions: len(results), Answers: sumAnswers(results)}
	}
	all := float64(len(results))
	return kb.TestScore{
		Questions:          len(results),
		HitRate:            found / all,
		FirstHitRate:       first / all,
		MeanRank:           ranks / found,
		MeanReciprocalRank: reciprocal / all,
		Answers:            sumAnswers(results),
	}
}

// Hash identifies a test set's queries and expectations. Scores are comparable if their hashes are equal.
func Hash(questions []kb.TestQuestion) string {
	lines := make([]string, len(questions))
	for i, q := range questions {
		lines[i] = fmt.Sprintf("%q %q %q", q.Query, q.Documents, q.Phrase)
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return hex.EncodeToString(sum[:8])
}
