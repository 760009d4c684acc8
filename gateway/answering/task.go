package answering

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/llm"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// RunTask has the LLM do a front end's task, such as writing a title. It uses neither the backend nor the listener.
func (j *Job) RunTask(ctx context.Context) (*v1.AnswerStatement, *v1.AnswerEnd, error) {
	defer func() { j.LLM.metrics.AddTokens(j.Used.Input, j.Used.Output) }()

	reply, err := j.LLM.DoTask(ctx, j.question(cmp.Or(j.Request.GetInstructions(), j.Assistants.allInstructions())))
	if llm.IsFailure(err) {
		j.LLM.log.WarnContext(ctx, "failed to do a task of a front end", "error", err)
	}
	if err != nil {
		return nil, nil, llm.APIError(err)
	}

	// Like an answer, the reply has no image, whose address could carry the chat to another host.
	statement := &v1.AnswerStatement{Text: strings.ReplaceAll(strings.TrimSpace(reply.Text), "![", "! [")}
	return statement, &v1.AnswerEnd{
		Outcome:         v1.AnswerOutcome_ANSWER_OUTCOME_UNCITED,
		CutShort:        reply.Truncated,
		Model:           reply.Model,
		InputTokens:     j.Used.Input,
		OutputTokens:    j.Used.Output,
		TokensEstimated: j.Used.Estimated,
	}, nil
}

// allInstructions joins the instructions of all assistants, because no search tells which of them a task concerns.
func (a Assistants) allInstructions() string {
	var texts []string
	for _, name := range slices.Sorted(maps.Keys(a)) {
		if text := a[name].Instructions; !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	return strings.TrimSpace(strings.Join(texts, "\n\n"))
}
