// Package quality judges searches by questions whose answers are known, and makes such questions
// of feedback. Its functions are pure: who searches, and in which revision, is the caller's matter.
package quality

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
)

// Hit is what a hit is judged by.
type Hit struct {
	Document string // its id
	Text     string
}

// Rank is the place of the first hit that answers the question, from 1; 0 when none does.
func Rank(q kb.TestQuestion, hits []Hit) int {
	phrase := kb.FoldText(q.Phrase)
	return 1 + slices.IndexFunc(hits, func(h Hit) bool {
		return (len(q.Documents) == 0 || slices.Contains(q.Documents, h.Document)) && strings.Contains(kb.FoldText(h.Text), phrase)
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
		return kb.TestScore{Questions: len(results)}
	}
	all := float64(len(results))
	return kb.TestScore{Questions: len(results), HitRate: found / all, FirstHitRate: first / all, MeanRank: ranks / found, MeanReciprocalRank: reciprocal / all}
}

// Hash is the same for sets that ask and expect the same, whose scores can be compared.
func Hash(questions []kb.TestQuestion) string {
	lines := make([]string, len(questions))
	for i, q := range questions {
		lines[i] = fmt.Sprintf("%q %q %q", q.Query, q.Documents, q.Phrase)
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return hex.EncodeToString(sum[:8])
}
