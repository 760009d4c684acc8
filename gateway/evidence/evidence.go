package evidence

import (
	"context"
	"path"
	"slices"
	"time"

	"granary.dev/granary/gateway/tools"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Evidence is what one question is answered from. It is not safe for concurrent use.
type Evidence struct {
	Hits []*v1.Hit // the most important first
	// Required is how many of the first hits the LLM must read, in several calls if need be.
	Required int
	// Optional is how many of the last hits only surround the others.
	Optional int
	// Summary means that the hits are a document to summarize.
	Summary bool
	// Listed names the documents that are no hits, but that a list or the conclusions may quote.
	Listed []*v1.CountedDocument
	// HasFacets means that a hit may quote the metadata of documents that it does not name.
	HasFacets bool
	// HasAttachments means that "this document" and "page 3" refer to a file of the user.
	HasAttachments bool
	// Gaps tell the reader, in a sentence each, what the question needs and the hits lack.
	Gaps []string
	// Notes report, in a sentence each, fallbacks that do not make the answer partial.
	Notes []string

	// Conclusions are what the LLM has written down in research mode. They cite Hits, counted from 1.
	Conclusions string

	now   time.Time // in the user's zone
	api   confined
	tools tools.Set
	found *v1.SearchResponse

	searched []*v1.Hit // the hits of the question's search
	asksList bool      // across documents
}

// New starts from the hits of a question's search.
func New(api API, req *v1.AskRequest, found *v1.SearchResponse) *Evidence {
	e := &Evidence{Hits: slices.Clone(found.GetHits()), found: found, api: confined{api: api, req: req}}
	e.searched = found.GetHits()
	e.now, _ = Now(req) // Ask has rejected an invalid zone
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
	e.tools = tools.Set{Documents: e.api, Searches: e.api, Tables: e.api}
	return e
}

func (e *Evidence) scoped(ctx context.Context) context.Context {
	scope := tools.Scope{Among: e.api.bases}
	if len(scope.Among) == 1 {
		scope.KnowledgeBase = scope.Among[0]
	}
	return tools.Within(ctx, scope)
}

// IndexOf returns the index of the same passage among some hits, or -1.
func IndexOf(hits []*v1.Hit, h *v1.Hit) int {
	return slices.IndexFunc(hits, func(o *v1.Hit) bool {
		isSameSource := o.GetDocument() == h.GetDocument() && o.GetAttachment() == h.GetAttachment()
		return isSameSource && o.GetStart() == h.GetStart() && o.GetText() == h.GetText()
	})
}

// prepend puts hits before the others.
func (e *Evidence) prepend(hits []*v1.Hit) {
	e.Hits = slices.Concat(hits, withoutHits(e.Hits, hits))
}

// withoutHits deletes the hits that are among others.
func withoutHits(hits, others []*v1.Hit) []*v1.Hit {
	return slices.DeleteFunc(hits, func(h *v1.Hit) bool { return IndexOf(others, h) >= 0 })
}
