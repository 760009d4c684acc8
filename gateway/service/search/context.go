package search

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// searchWithContext serves a search that sets context_bytes. The knowledge bases return the neighbours of their hits,
// and the same rules as for an answer choose among them.
func (s Searcher) searchWithContext(ctx context.Context, req *v1.SearchRequest) (*v1.SearchResponse, error) {
	isPaged := req.GetPageSize() > 0 || req.GetPageToken() != "" || isResultsPage(req)
	if isPaged || req.GetNeighbours() > 0 {
		return nil, rpc.Invalid(apierror.ReasonRequestInvalid, "context_bytes",
			"context_bytes cannot be combined with neighbours, paging or a results page.")
	}

	// The caller has named its own budget, so the stored setting for answers does not apply.
	req.Retrieval = cmp.Or(req.GetRetrieval(), &v1.RetrievalConfig{})
	req.Retrieval.ExpandContext = cmp.Or(req.Retrieval.ExpandContext, new(true))

	found, err := s.search(ctx, MultiSearcher.Search, req)
	if err != nil {
		return nil, err
	}

	if slices.ContainsFunc(found.GetHits(), func(h *v1.Hit) bool { return h.GetChunkCount() == 0 }) {
		return nil, kb.UpgradeUnfinished() // a node of an earlier release returned no neighbours
	}

	out := proto.CloneOf(found) // the result cache shares the response
	out.Context = passages.Assemble(found.GetHits(), int(req.GetContextBytes()))
	out.Hits = passages.WithoutNeighbours(found.GetHits())
	return out, nil
}
