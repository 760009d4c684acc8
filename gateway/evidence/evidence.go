package evidence

import (
	"context"
	"path"
	"slices"

	"granary.dev/granary/gateway/tools"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Evidence is what one question is answered from. It is not safe for concurrent use.
type Evidence struct {
	Hits []*v1.Hit // the most important first
	// Required is how many of the first hits the LLM must read, in several calls if need be.
	Required int
	// Summary means that the hits are a document to summarize.
	Summary bool
	// Listed names the documents of the hits that are lists.
	Listed []*v1.CountedDocument
	// HasFacets means that a hit may quote the metadata of documents that it does not name.
	HasFacets bool
	// Gaps tell the reader, in a sentence each, what the question needs and the hits lack.
	Gaps []string
	// Notes report, in a sentence each, fallbacks that do not make the answer partial.
	Notes []string

	api   confined
	tools tools.Set
	found *v1.SearchResponse
}

// New starts from the hits of a question's search.
func New(api API, req *v1.AskRequest, found *v1.SearchResponse) *Evidence {
	e := &Evidence{Hits: slices.Clone(found.GetHits()), found: found, api: confined{api: api, req: req}}
	for _, k := range found.GetKnowledgeBases() {
		if id := path.Base(k.GetKnowledgeBase()); k.GetErrorReason() == "" {
			e.api.bases = append(e.api.bases, id)
		} else {
			e.Gaps = append(e.Gaps, "The knowledge base "+id+" could not be searched.")
		}
	}
	if len(e.api.bases) == 0 {
		e.api.bases = []string{path.Base(req.GetKnowledgeBase())}
	}
	e.tools = tools.Set{Documents: e.api, Searches: e.api}
	return e
}

func (e *Evidence) scoped(ctx context.Context) context.Context {
	scope := tools.Scope{Among: e.api.bases}
	if len(scope.Among) == 1 {
		scope.KnowledgeBase = scope.Among[0]
	}
	return tools.Within(ctx, scope)
}

func indexOf(hits []*v1.Hit, h *v1.Hit) int {
	return slices.IndexFunc(hits, func(o *v1.Hit) bool {
		return o.GetChunk() == h.GetChunk() && o.GetDocument() == h.GetDocument() && o.GetText() == h.GetText()
	})
}

// prepend puts hits before the others.
func (e *Evidence) prepend(hits []*v1.Hit) {
	e.Hits = slices.Concat(hits, slices.DeleteFunc(e.Hits, func(h *v1.Hit) bool { return indexOf(hits, h) >= 0 }))
}
