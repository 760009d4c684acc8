package answering

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// check completes the end of an answer with what the reader must know to judge it.
func (j *Job) check(plan prompts.Plan, written *draft) *v1.AnswerEnd {
	end, c := written.end, written.context
	if end.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND {
		end.Refusal = cmp.Or(j.ownRefusal(c), written.refusal)
	}
	if written.isPartial {
		c.Gaps = append(c.Gaps, "The retrieved passages may answer only a part of the question.")
	}
	if end.Doubtful = written.isDoubtful(); end.GetDoubtful() {
		end.Message = "The documents may not cover this question, so check the cited passages."
	}

	sentences := slices.Concat([]string{cmp.Or(end.GetRefusal(), end.GetMessage())}, c.Gaps, c.Notes)
	end.Message = strings.TrimSpace(strings.Join(append(sentences, plan.Fallback.Message), " "))
	end.Partial = len(c.Gaps) > 0

	end.InputTokens, end.OutputTokens, end.TokensEstimated = j.Used.Input, j.Used.Output, j.Used.Estimated
	end.Research, end.StepCount = c.steps > 0, int32(c.steps)
	return end
}

// isDoubtful reports whether an answer may be the LLM's own knowledge with a false citation. A doubtful search alone does
// not say so: it also precedes the right answers to long questions, and to those for a page or a count. But these take
// many of their words from the passages.
func (d *draft) isDoubtful() bool {
	c := d.context
	if !c.search.GetDoubtful() || len(d.cited) == 0 || c.steps > 0 || c.Required > 0 {
		return false
	}

	var sources, said strings.Builder
	for _, h := range d.cited {
		if h.GetDocument() == "" || h.GetFigure() != nil { // a count, a calculation or a picture has few words
			return false
		}
		sources.WriteString(tools.Title(h) + typedmeta.PassageOf(h))
	}
	for _, s := range d.statements {
		if !s.GetUncited() {
			said.WriteString(s.GetText())
		}
	}

	return !drawsOn(said.String(), sources.String())
}

// longNumber matches a number that two texts seldom share by chance.
var longNumber = lazyregexp.New(`\d{2,}`)

// drawsOn reports whether an answer has its numbers, or some of its wording, from a source.
func drawsOn(answer, source string) bool {
	// Numbers survive a paraphrase and a translation.
	stated, given := longNumber.FindAllString(answer, -1), longNumber.FindAllString(source, -1)
	isNew := func(number string) bool { return !slices.Contains(given, number) }
	if len(stated) > 0 && !slices.ContainsFunc(stated, isNew) {
		return true
	}

	known := make(map[string]bool)
	for _, shingle := range shinglesOf(source) {
		known[shingle] = true
	}
	all := shinglesOf(answer)
	unknown := slices.DeleteFunc(slices.Clone(all), func(shingle string) bool { return known[shingle] })
	return float64(len(unknown)) <= maxUnknownShare*float64(len(all))
}

// maxUnknownShare lies between a paraphrase, of which about half is new, and an invention, which shares up to a sixth with
// any passage by chance.
const maxUnknownShare = 0.8
