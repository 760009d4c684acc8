package search

import (
	"context"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/hitfields"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// searchForFields serves a search that names the fields of its hits. Usually the knowledge base selects them, and
// so saves the work for the others.
func (s Searcher) searchForFields(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	names := req.GetFields()
	selection, err := hitfields.Parse(names)
	if err != nil {
		return nil, err
	}

	// Merging, reranking and assembling a context need whole hits.
	if needsCoordinator(req) || req.GetContextBytes() > 0 {
		req.Fields = nil
		defer func() { req.Fields = names }() // for the audit log
	}

	// A response with the settings has whole hits. That includes one from a node of an earlier release.
	found, err := s.searchOrAssemble(ctx, req)
	if err != nil || len(req.GetFields()) > 0 && found.GetApplied() == nil {
		return found, err
	}

	out := proto.CloneOf(found) // the result cache shares the response
	for _, hits := range [][]*v1.Hit{out.GetHits(), out.GetContext()} {
		for i, hit := range hits {
			hits[i] = selection.Apply(hit)
		}
	}
	if !req.GetExplain() {
		out.Applied = nil
	}
	return out, nil
}
