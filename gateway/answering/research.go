package answering

import (
	"cmp"
	"context"

	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/llm"
)

func (j *Job) usesResearch(c *Context) bool {
	isDefault := j.Request.Research == nil && settingsOf(c.search).GetResearch()
	return !c.Summary && (j.Request.GetResearch() || isDefault)
}

// research lets the LLM choose the passages with tools.
func (j *Job) research(ctx context.Context, c *Context) error {
	r, err := c.Research(j.Backend.AdmitStep, j.Listener.Step)
	if err != nil {
		return err
	}

	q := j.questionFor(c)
	q.Passages = passagesOf(r.Hits, q.Text)
	found, err := j.LLM.Research(ctx, q, toolbox{r, q.Text})
	r.Keep(found.Passages, found.Conclusions)

	c.report(found.Fallback)
	if gap := found.Gap(); gap != "" {
		c.Gaps = append(c.Gaps, gap)
	}
	if found.Cause != nil {
		j.LLM.log.WarnContext(ctx, "the language model failed during research", "error", found.Cause)
	}

	if apierror.Is(err, apierror.ReasonCallLimit) {
		c.Gaps = append(c.Gaps, "Research stopped at the rate limit of API calls, so the answer may be incomplete.")
		err = nil
	}
	c.steps = r.Steps
	return cmp.Or(err, j.Backend.Reauthenticate(ctx))
}

type toolbox struct {
	*evidence.Research
	question string
}

// Tools implements [prompts.Toolbox].
func (t toolbox) Tools() (out []llm.Tool) {
	for _, tool := range t.Research.Tools {
		out = append(out, llm.Tool{Name: tool.Name, Description: tool.Description, Parameters: tool.Schema})
	}
	return out
}

// Passage implements [prompts.Toolbox].
func (t toolbox) Passage(index int) answercheck.Passage { return passageOf(t.Hits[index], t.question) }
