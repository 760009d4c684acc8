package answering

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/evidence"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/internal/domain/settings"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Context is what the LLM reads to write an answer.
type Context struct {
	*evidence.Evidence
	Queries []string // that were searched for, starting with the question

	search  *v1.SearchResponse // see [ranking.search]
	ranked  []*v1.Hit          // see [ranking.withNeighbours]
	earlier *earlierAttempt    // nil before a second search
	steps   int                // of research

	partEnds   []int // see [prompts.Question.PartEnds]
	isLookup   bool  // see [reading.isLookup]
	maxPrompt  int   // see [prompts.Question.MaxPrompt]
	unattached unattached

	calculated  calculation
	dividesRows bool // see [prompts.Question.DividesRows]
}

// Found returns the context as the API shows it: as the hits of a search.
func (c *Context) Found() *v1.SearchResponse {
	found := proto.CloneOf(c.search)
	found.Hits = c.Hits
	return found
}

// assemble decides what the LLM reads. All passages share the budget of one prompt, in this order: what the question
// asks for by name, date or calculation, the hits with what the previous answer cited, and the text around the hits.
// Only a whole document or attachments may take several prompts.
func (j *Job) assemble(
	ctx context.Context,
	plan prompts.Plan,
	ranked ranking,
	earlier *earlierAttempt,
) (*Context, error) {
	c := &Context{
		Evidence: evidence.New(j.Backend, j.Request, ranked.search),
		Queries:  ranked.queries,
		search:   ranked.search,
		ranked:   ranked.withNeighbours,
		earlier:  earlier,
	}
	budget := j.LLM.Budget()
	question := cmp.Or(plan.Standalone, j.Request.GetQuestion())

	// Attachments take most of each prompt, so a named document cannot be read in parts of its own.
	if c.HasAttachments = len(j.Attachments.Files) > 0; c.HasAttachments {
		budget.Prompt = budget.Prompt * (100 - partPercent) / 100
		budget.Document = budget.Prompt
	}

	j.recall(ctx, c, budget.Prompt)
	if earlier != nil {
		j.keepEarlier(c)
		c.maxPrompt = earlier.context.maxPrompt
	}
	c.Complete(ctx, question, plan.Intent, budget)

	if !j.usesResearch(c) {
		c.Calculate(ctx, question, plan.Intent, budget, j.sqlWriter(ctx, c))
	} else if err := j.research(ctx, c); err != nil {
		return nil, err
	}

	if c.mayExpand() && c.Required == 0 {
		var others []*v1.Hit
		if c.mayAddHits() {
			others = c.OtherDocuments(ctx, question, plan.Intent)
		}
		j.expand(c, ranked, others)
	}

	switch {
	case earlier != nil:
		c.calculated = earlier.context.calculated
	case c.HasAttachments:
		c.calculated = j.calculateAttached(ctx, plan)
	}
	c.report(c.calculated.fallback)

	c.Gaps = append(c.Gaps, j.Attachments.gaps(c.calculated)...)
	if c.HasAttachments {
		c.unattached = unattached{plan: plan, named: c.Hits[:c.Required], ranked: c.Hits[c.Required:], gaps: c.Gaps}
		return c, j.attach(ctx, c)
	}
	return c, nil
}

// isWholeText reports whether the context is a whole document, or attachments that take several calls.
func (c *Context) isWholeText() bool { return c.Required > 0 && len(c.partEnds) != 1 }

// mayExpand reports whether the context may have more passages than the search has hits. Whoever limits the hits also
// limits the prompt, unless they ask for both.
func (c *Context) mayExpand() bool {
	applied := settingsOf(c.search)
	isLimited := c.limitsHits() || applied.GetMaxPerDocument() > 0
	return applied.GetExpandContext() && (c.isSet("retrieval.expand_context") || !isLimited)
}

// limitsHits reports whether top_n is set as a limit. Whoever raises it wants the LLM to read more, and not less.
func (c *Context) limitsHits() bool {
	return c.isSet("retrieval.top_n") && int(settingsOf(c.search).GetTopN()) <= defaultTopN
}

var defaultTopN = *settings.BuiltIn("").Retrieval.TopN

// mayAddHits reports whether an expanded context may have hits that neither top_n nor research has chosen.
func (c *Context) mayAddHits() bool { return c.steps == 0 && !c.limitsHits() }

func (c *Context) isSet(setting string) bool {
	return c.search.GetApplied().GetSources()[setting] != v1.ConfigLayer_CONFIG_LAYER_BUILT_IN
}

// expand fills what is left of the prompt with the runners-up, and then in turn with the hits of other documents and the
// text around the hits.
func (j *Job) expand(c *Context, ranked ranking, others []*v1.Hit) {
	isChosen := func(h *v1.Hit) bool { return passages.Contains(c.Hits, h) }
	isRejected := func(h *v1.Hit) bool { return !isChosen(h) } // by research
	kept := slices.DeleteFunc(slices.Clone(ranked.withNeighbours), isRejected)

	chosen := len(c.Hits)
	if c.mayAddHits() {
		c.supplement(chosen, ranked.runnersUp)
	}
	c.supplement(len(c.Hits), passages.Alternate(others, passages.Expand(kept)))

	if len(c.Hits) > chosen {
		c.Hits = c.Hits[:max(chosen, j.LLM.Fit(j.promptFor(c)))]
	}
	c.Optional = len(c.Hits) - chosen
}

// sqlWriter returns a function that asks the LLM for a query over tables.
func (j *Job) sqlWriter(ctx context.Context, c *Context) evidence.SQLWriter {
	return func(tables, failure string) (string, bool) {
		sql := j.LLM.WriteSQL(ctx, j.question(""), prompts.SQLRequest{Tables: tables, Failure: failure})
		c.report(sql.Fallback)
		return sql.Query, !sql.Needless
	}
}

// report adds a fallback, if there was one, to the message of the answer.
func (c *Context) report(f prompts.Fallback) {
	switch {
	case f.Partial:
		c.Gaps = append(c.Gaps, f.Message)
	case f.Message != "":
		c.Notes = append(c.Notes, f.Message)
	}
}
