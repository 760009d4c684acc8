package search

import (
	"context"
	"sync"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// MultiSearcher runs paged searches and those in several knowledge bases.
type MultiSearcher interface {
	// Search calls ask, concurrently, for each knowledge base that it needs.
	Search(ctx context.Context, req *v1.SearchRequest, ask askFunc) (*v1.SearchResponse, error)
	// SearchForAnswer is Search with the settings of the first knowledge base that can answer, which it lists first.
	SearchForAnswer(ctx context.Context, req *v1.SearchRequest, ask askFunc) (*v1.SearchResponse, error)
}

type askFunc = func(ctx context.Context, id string, call *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseReply, error)

// multiSearch is one of the methods of [MultiSearcher].
type multiSearch func(MultiSearcher, context.Context, *v1.SearchRequest, askFunc) (*v1.SearchResponse, error)

// usesNewRanking reports whether a search has settings that a node of the previous release would ignore.
func usesNewRanking(req *v1.SearchRequest) bool {
	return req.GetRetrieval().GetMaxPerDocument() > 0 || req.GetRetrieval().GetRecencyWeight() > 0
}

// searchMany hands a search to the [MultiSearcher].
func (s Searcher) searchMany(
	ctx context.Context,
	coordinate multiSearch,
	req *v1.SearchRequest,
) (*v1.SearchResponse, error) {
	if s.Multi == nil {
		return nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"This server cannot page a search, or search several knowledge bases.")
	}
	if err := s.Auth.Reauthenticate(ctx); err != nil {
		return nil, err
	}
	var mu sync.Mutex
	shared, original := caller.FromContext(ctx), *caller.FromContext(ctx)
	shared.FailedTargets = make(map[string]*apierror.Error)
	return coordinate(
		s.Multi,
		fair.WithTenant(ctx, original.Principal.Tenant), // for the reranker's queue
		req,
		func(ctx context.Context, id string, msg *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseReply, error) {
			own := original // a call is not safe for concurrent use
			ctx = caller.WithCall(ctx, &own)
			reply, err := s.AskKnowledgeBase(ctx, id, msg, "")
			if err == nil && reply.GetSearch() == nil {
				err = rpc.ErrReply
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				if e := s.Classify(
					ctx,
					connect.Spec{Procedure: granaryv1connect.SearchServiceSearchProcedure},
					err,
				); e != nil {
					shared.FailedTargets[rpc.KnowledgeBasesPrefix+id], err = e, e
				}
				return nil, err
			}
			if own.Bypass != "" {
				shared.Bypass = own.Bypass
			}
			return reply, nil
		},
	)
}
