package answering

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"granary.dev/granary/gateway/answering/prompts"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// draft is what the LLM made of one context.
type draft struct {
	context *Context
	end     *v1.AnswerEnd
	// isWithheld means that the LLM refused, and that the listener has not got the passages.
	isWithheld bool
	refusal    string // see [prompts.Rephrased.Refusal]
}

// generate has the LLM write its statements. If the context is provisional, the listener gets it only with the first
// statement, because clients take the first passages that they receive for those that the citations number.
func (j *Job) generate(ctx context.Context, c *Context, isProvisional bool) (draft, error) {
	if err := j.Listener.Assembled(ctx, c); err != nil {
		return draft{}, err
	}

	out := draft{context: c, isWithheld: true}
	announce := sync.OnceValue(func() error {
		out.isWithheld = false
		return j.Listener.Found(c)
	})
	if !isProvisional {
		if err := announce(); err != nil {
			return draft{}, err
		}
	}

	if len(c.Hits) == 0 {
		out.end = &v1.AnswerEnd{
			Outcome: v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND,
			Message: "No relevant passages were found.",
		}
		return out, nil
	}

	filter := refusalFilter{next: func(s *v1.AnswerStatement) error {
		if err := announce(); err != nil {
			return err
		}
		return j.Listener.Statement(s)
	}}
	end, err := j.write(ctx, c, filter.add)
	if err != nil {
		// A client can still show the passages if the LLM is unavailable.
		return draft{}, cmp.Or(err, announce())
	}

	if filter.hasRefused() || end.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND {
		end.Outcome = v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND
		end.Message = "The retrieved passages do not answer the question."
	}
	out.end = end
	return out, nil
}

// check completes the end of an answer with what the reader must know to judge it.
func (j *Job) check(plan prompts.Plan, written draft) *v1.AnswerEnd {
	end, c := written.end, written.context
	if end.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND {
		end.Refusal = cmp.Or(j.ownRefusal(c), written.refusal)
	}

	sentences := slices.Concat([]string{cmp.Or(end.GetRefusal(), end.GetMessage())}, c.Gaps, c.Notes)
	end.Message = strings.TrimSpace(strings.Join(append(sentences, plan.Fallback.Message), " "))
	end.Partial = len(c.Gaps) > 0

	end.InputTokens, end.OutputTokens, end.TokensEstimated = j.Used.Input, j.Used.Output, j.Used.Estimated
	end.Research, end.StepCount = c.steps > 0, int32(c.steps)
	return end
}
