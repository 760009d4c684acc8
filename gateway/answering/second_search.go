package answering

import (
	"context"
	"slices"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/passages"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// allowsSecondSearch reports whether other words might find what a context lacks. Research has tried its own, and a
// question about a whole document has got all of it.
func (c *Context) allowsSecondSearch() bool {
	return settingsOf(c.search).GetSecondSearch() && c.steps == 0 && c.Required == 0
}

// searchAgain follows a refusal with a search in the LLM's words. The refusal stands if that finds nothing new.
func (j *Job) searchAgain(ctx context.Context, plan prompts.Plan, first *v1.SearchResponse, refused draft) (draft, error) {
	seen := refused.context
	rephrased := j.LLM.Rephrase(ctx, j.question(""), seen.Queries, languagesOf(seen.Hits))
	seen.report(rephrased.Fallback)

	// Two calls of the LLM may have taken minutes.
	if err := j.Backend.Reauthenticate(ctx); err != nil {
		return draft{}, err
	}

	results, err := j.searchAll(ctx, first, rephrased.Queries)
	switch {
	case ctx.Err() != nil:
		return draft{}, ctx.Err()
	case err != nil:
		seen.Gaps = append(seen.Gaps, "A second search in other words failed.")
	default:
		seen.Queries = append(seen.Queries, rephrased.Queries...)
	}

	ranked := j.fuse(first, results, seen.Queries)
	isNew := func(h *v1.Hit) bool { return !passages.Contains(seen.Hits, h) }
	if !slices.ContainsFunc(ranked.search.GetHits(), isNew) || !j.Used.Allows(1) {
		refused.refusal = rephrased.Refusal
		return refused, j.Listener.Found(seen)
	}

	assembled, err := j.assemble(ctx, plan, ranked)
	if err != nil {
		return draft{}, err
	}
	written, err := j.generate(ctx, assembled, false)
	written.refusal = rephrased.Refusal
	return written, err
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
