package answering

import (
	"slices"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// minSharedShingles is about one long word. Less is chance, as in an answer in another language.
const minSharedShingles = 4

// citedTime returns the part of a hit's time in which a statement is made: the block that is closest to it in
// wording, and the adjacent blocks that are at least half as close. A chunk lasts a minute or more, which is too
// long to listen to for one sentence.
func citedTime(h *v1.Hit, statement string) *v1.TimeRange {
	if h.GetTime() == nil {
		return nil
	}
	out := &v1.TimeRange{StartSeconds: h.GetTime().GetStartSeconds(), EndSeconds: h.GetTime().GetEndSeconds()}

	marks := h.GetTime().GetMarks()
	scores := blockScores(h.GetText(), marks, statement)
	if len(scores) == 0 || slices.Max(scores) < minSharedShingles {
		return out
	}

	best := slices.Max(scores)
	first := slices.Index(scores, best)
	last := first
	for first > 0 && scores[first-1] >= best/2 {
		first--
	}
	for last+1 < len(scores) && scores[last+1] >= best/2 {
		last++
	}

	out.StartSeconds = marks[first].GetSeconds()
	if last+1 < len(marks) && marks[last+1].GetSeconds() > out.GetStartSeconds() {
		out.EndSeconds = marks[last+1].GetSeconds()
	}
	return out
}

// blockScores counts the statement's shingles in each block of a text. Blocks that have the same shingle share its point.
func blockScores(text string, marks []*v1.TimeMark, statement string) []float64 {
	blocks := make([]string, len(marks))
	end := len(text)
	for i, m := range slices.Backward(marks) {
		start := min(int(m.GetOffset()), end)
		blocks[i] = foldText(text[start:end])
		end = start
	}

	scores := make([]float64, len(blocks))
	for _, shingle := range shinglesOf(statement) {
		var having []int
		for i, block := range blocks {
			if strings.Contains(block, shingle) {
				having = append(having, i)
			}
		}
		for _, i := range having {
			scores[i] += 1 / float64(len(having))
		}
	}
	return scores
}
