package answering

import (
	"cmp"
	"context"
	"slices"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/internal/answercheck"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// One rule decides about the second search: a draft gets it if it cites nothing, or leaves a part open. So statements are
// held back until the first citation, and from the first open part on. The second draft takes the place of those.

// answer sends the passages and the statements, and returns the draft that ends them.
func (j *Job) answer(ctx context.Context, plan prompts.Plan, c *Context) (*draft, error) {
	if err := j.Listener.Assembled(ctx, c); err != nil {
		return nil, err
	}

	out, d := &delivery{listener: j.Listener}, &draft{context: c}
	if !j.maySearchAgain(c, out) && !c.HasAttachments { // see [Job.shrinkParts]
		if err := out.announce(c); err != nil {
			return nil, err
		}
	}

	needsSearch := func() bool {
		isIncomplete := len(d.cited) == 0 || d.isPartial || d.namesOpenPart() || d.admitsGap
		return isIncomplete && j.maySearchAgain(c, out)
	}
	err := j.generate(ctx, d, j.promptFor(c), out, needsSearch)

	// A second draft would only reach the length limit again.
	if err == nil && needsSearch() && !d.end.GetCutShort() {
		d, err = j.searchAgain(ctx, plan, d, out)
	}

	// A client can still show the passages if the LLM is unavailable.
	if d != nil {
		err = cmp.Or(err, out.finish(d))
	}
	return d, err
}

// allowsSecondSearch reports whether other words might find what a context lacks. Research has tried its own, and a
// question about a whole document has got all of it.
func (j *Job) allowsSecondSearch(c *Context) bool {
	isOn := settingsOf(c.search).GetSecondSearch() && j.LLM.WritesQueries()
	return isOn && c.earlier == nil && c.steps == 0 && !c.isWholeText()
}

// maySearchAgain also asks whether the client could resolve the citations of new passages.
func (j *Job) maySearchAgain(c *Context, out *delivery) bool {
	return j.allowsSecondSearch(c) && (!out.hasBegun() || j.Request.GetRepeatFound())
}

// searchAgain searches for what the first draft lacks, and returns the better draft. It returns none if the caller must
// get nothing more.
func (j *Job) searchAgain(ctx context.Context, plan prompts.Plan, first *draft, out *delivery) (*draft, error) {
	ranked, hasNew, err := j.searchMissing(ctx, first)
	if err != nil {
		return nil, err
	}
	if hasMore := hasNew || first.context.isLookup; !hasMore || !j.Used.Allows(1) {
		return first, nil
	}

	c, err := j.assemble(ctx, plan, ranked, &earlierAttempt{first, out.statements})
	if err == nil {
		err = j.Listener.Assembled(ctx, c)
	}
	if err != nil {
		return nil, err
	}

	second := &draft{context: c, refusal: first.refusal}
	err = j.generate(ctx, second, j.promptFor(c), out, func() bool { return len(second.cited) == 0 })

	switch {
	case len(second.cited) > 0, first.isNotFound(), ctx.Err() != nil:
		return second, err
	case err != nil:
		first.context.Gaps = append(
			first.context.Gaps,
			"The language model failed to read the results of a second search.",
		)
		return first, nil
	case len(first.cited) > 0, second.isNotFound():
		return first, nil
	}
	return second, nil // the model never cites, and has now read more
}

func (d *draft) isNotFound() bool {
	return d.end.GetOutcome() == v1.AnswerOutcome_ANSWER_OUTCOME_NOT_FOUND
}

// searchMissing searches in the LLM's words, and reports whether that has found passages that the LLM has not read.
func (j *Job) searchMissing(ctx context.Context, d *draft) (_ ranking, hasNew bool, _ error) {
	seen := d.context
	rephrased := j.LLM.Rephrase(ctx, j.question(""), d.summary())
	seen.report(rephrased.Fallback)
	d.refusal = rephrased.Refusal

	// Two calls of the LLM may have taken minutes.
	if err := j.Backend.Reauthenticate(ctx); err != nil {
		return ranking{}, false, err
	}

	results, err := j.searchAll(ctx, seen.search, rephrased.Queries)
	if err != nil {
		seen.Gaps = append(seen.Gaps, "A second search in other words failed.")
		seen.isLookup = false // the rest of the attachments would need searches too
		return ranking{}, false, ctx.Err()
	}
	seen.Queries = append(seen.Queries, rephrased.Queries...)

	found := j.fuse(seen.search, results, seen.Queries)
	read := seen.Hits[:j.LLM.Fit(j.promptFor(seen))]
	wasRead := func(h *v1.Hit) bool { return passages.Contains(read, h) }
	unread := slices.DeleteFunc(slices.Clone(found.withNeighbours), wasRead)

	// Under a limit, the second search has only half of the places.
	if !seen.mayExpand() {
		found.withNeighbours = unread
	}
	return j.withEarlierHits(found, d), len(unread) > 0, nil
}

// summary returns what the LLM needs to know for other queries.
func (d *draft) summary() prompts.FirstAttempt {
	out := prompts.FirstAttempt{Queries: d.context.Queries, Languages: languagesOf(d.context.Hits)}
	for _, s := range d.statements {
		if s.GetUnanswered() {
			out.Missing = append(out.Missing, answercheck.UnansweredPart(s.GetText()))
		}
		if len(d.cited) > 0 {
			out.Incomplete += s.GetText()
		}
	}
	return out
}

// withEarlierHits alternates the hits of the second search with those of the first, because an answer may need both.
func (j *Job) withEarlierHits(second ranking, d *draft) ranking {
	first := d.context
	hits := passages.Alternate(second.withNeighbours, first.ranked)

	topN := len(hits)
	if !first.mayExpand() {
		topN = int(settingsOf(first.search).GetTopN())
	}
	second.withNeighbours = limitHits(hits, topN, j.maxPerDocument(first.search))
	second.runnersUp = nil

	second.search.Hits = passages.WithoutNeighbours(second.withNeighbours)
	second.search.Doubtful = second.search.GetDoubtful() && !HasConfidentHit(first.search)
	return second
}

// earlierAttempt is what a second context builds on.
type earlierAttempt struct {
	*draft
	sent []string // the statements that the listener has got
}

// keepEarlier adds what the first draft has cited to a second context, right after the best new hit. The queries and the
// start of the answer may quote anything in the first context, so its documents remain sources.
func (j *Job) keepEarlier(c *Context) {
	isAddedAgain := func(h *v1.Hit) bool { return h.GetDocument() == "" } // a count or an attachment
	cited := slices.DeleteFunc(slices.Clone(c.earlier.cited), isAddedAgain)
	c.Hits = passages.Distinct(slices.Insert(c.Hits, min(1, len(c.Hits)), cited...))
	j.keepLimits(c)

	first := c.earlier.context
	c.HasFacets = first.HasFacets
	c.Listed = slices.Clone(first.Listed)
	c.listAsSources(first.Hits)
}

// listAsSources makes the answer depend on the documents of some passages, even if the context lacks them.
func (c *Context) listAsSources(hits []*v1.Hit) {
	for _, h := range hits {
		c.Listed = append(c.Listed, &v1.CountedDocument{Document: h.GetDocument(), Version: h.GetVersion()})
	}
}

// languagesOf returns the languages of some passages, starting with that of the best one.
func languagesOf(hits []*v1.Hit) (codes []string) {
	for _, h := range hits {
		if code := h.GetLanguage(); code != "" && !slices.Contains(codes, code) {
			codes = append(codes, code)
		}
	}
	return codes
}
