package answering

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/gateway/answering/prompts"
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

	sentences := slices.Concat([]string{cmp.Or(end.GetRefusal(), end.GetMessage())}, c.Gaps, c.Notes)
	end.Message = strings.TrimSpace(strings.Join(append(sentences, plan.Fallback.Message), " "))
	end.Partial = len(c.Gaps) > 0

	end.InputTokens, end.OutputTokens, end.TokensEstimated = j.Used.Input, j.Used.Output, j.Used.Estimated
	end.Research, end.StepCount = c.steps > 0, int32(c.steps)
	return end
}
