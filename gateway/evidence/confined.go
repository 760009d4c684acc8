// Package evidence gathers the passages that a question is answered from: by rules in the default mode, and by
// the LLM's tool calls in research mode.
//
// Authority: none. It reads through the API, as the caller of Ask.
//
// Invariant: whatever its arguments, a tool returns only what the question's own search could have found. The
// request's knowledge bases, filter, user and revision apply to every call.
package evidence

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/tools"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// API validates and serves reads as the caller, or as the request's as_user.
type API interface {
	tools.Documents
	tools.Searches
	Tables
	Images
}

// confined narrows an API to the scope of one question.
type confined struct {
	api   API
	req   *v1.AskRequest
	bases []string // ids
}

func (c confined) checkBase(id string) error {
	if !slices.Contains(c.bases, id) {
		return rpc.Invalid(apierror.ReasonRequestInvalid, "", "The question covers only these knowledge bases: %s.",
			strings.Join(c.bases, ", "))
	}
	return nil
}

// filter adds the request's filter, which is known to be valid. It comes first, and AND has the lowest
// precedence, so no text after it can widen it.
func (c confined) filter(own string) string {
	if strings.TrimSpace(c.req.GetFilter()) == "" || strings.TrimSpace(own) == "" {
		return cmp.Or(strings.TrimSpace(c.req.GetFilter()), own)
	}
	return "(" + c.req.GetFilter() + ") AND (" + own + ")"
}

// Search implements [tools.Searches].
func (c confined) Search(ctx context.Context, r *v1.SearchRequest) (*v1.SearchResponse, error) {
	if err := c.checkBase(r.GetKnowledgeBase()); err != nil && len(r.GetKnowledgeBases()) == 0 {
		return nil, err
	}
	for _, target := range r.GetKnowledgeBases() {
		if err := c.checkBase(target.GetKnowledgeBase()); err != nil {
			return nil, err
		}
		for _, asked := range c.req.GetKnowledgeBases() {
			if path.Base(asked.GetKnowledgeBase()) == target.GetKnowledgeBase() {
				target.Weight = asked.Weight
			}
		}
	}
	settings := &v1.RetrievalConfig{}
	proto.Merge(settings, c.req.GetRetrieval())
	proto.Merge(settings, r.GetRetrieval())
	if len(c.req.GetVector()) > 0 { // only the caller can embed queries
		settings.Mode = v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()
	}
	r.Retrieval, r.Filter, r.AsOfRevision, r.Trial = settings, c.filter(r.GetFilter()), c.req.GetAsOfRevision(), true
	return c.api.Search(ctx, r)
}

// ListFacets implements [tools.Searches].
func (c confined) ListFacets(ctx context.Context, r *v1.ListFacetsRequest) (*v1.ListFacetsResponse, error) {
	if err := c.checkBase(r.GetKnowledgeBase()); err != nil {
		return nil, err
	}
	if c.req.GetAsOfRevision() != 0 {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "",
			"An earlier revision can only be searched. Use query or grep.")
	}
	r.Filter = c.filter(r.GetFilter())
	return c.api.ListFacets(ctx, r)
}

// searchableVersion returns the version of a document that the question's search can find.
func (c confined) searchableVersion(ctx context.Context, name string) (int64, error) {
	base, err := rpc.DocumentOwner("id", name)
	if err != nil {
		return 0, err
	}
	found, err := c.ListFacets(ctx, &v1.ListFacetsRequest{
		KnowledgeBase: base,
		Fields:        []string{"type"},
		Filter:        onlyDocument(name),
		MaxDocuments:  1,
	})
	if len(found.GetDocuments()) == 0 {
		return 0, cmp.Or[error](err, kb.NoDocument(base, path.Base(name)))
	}
	return found.GetDocuments()[0].GetVersion(), nil
}

func onlyDocument(name string) string { return "document = " + inprocess.Quote(path.Base(name)) }

// GetDocument implements [tools.Documents].
func (c confined) GetDocument(ctx context.Context, r *v1.GetDocumentRequest) (*v1.GetDocumentResponse, error) {
	if _, err := c.searchableVersion(ctx, r.GetName()); err != nil {
		return nil, err
	}
	return c.api.GetDocument(ctx, r)
}

// ListChunks implements [tools.Documents].
func (c confined) ListChunks(ctx context.Context, r *v1.ListChunksRequest) (*v1.ListChunksResponse, error) {
	version, err := c.searchableVersion(ctx, r.GetParent())
	if err != nil {
		return nil, err
	}
	page, err := c.api.ListChunks(ctx, r)
	if err == nil && page.GetVersion() != version { // the new one may not match the filter
		return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"The document changed while it was read. Try again.")
	}
	return page, err
}
