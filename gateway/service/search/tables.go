package search

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ListTables implements the service.
func (s searches) ListTables(ctx context.Context, req *v1.ListTablesRequest) (*v1.ListTablesResponse, error) {
	if err := checkMayQueryTables(ctx); err != nil {
		return nil, err
	}
	return s.FindTables(ctx, &nodev1.ListTables{Request: req})
}

// QueryTables implements the service.
func (s searches) QueryTables(ctx context.Context, req *v1.QueryTablesRequest) (*v1.QueryTablesResponse, error) {
	if err := checkMayQueryTables(ctx); err != nil {
		return nil, err
	}
	return s.RunSQL(ctx, req)
}

// checkMayQueryTables denies public keys, and scoped tokens that were not trusted with research. A query costs as much
// as thousands of searches, and can copy a whole table.
func checkMayQueryTables(ctx context.Context) error {
	if p := caller.FromContext(ctx).Principal; p.Scoped && !p.Claims.GetScope().GetResearch() {
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonResearchNotAllowed,
			"This credential cannot query tables. Use an API key, or a scoped token that was created with research.")
	}
	return nil
}

// FindTables lists tables also for a caller who may query them only through an answer.
func (s Searcher) FindTables(ctx context.Context, call *nodev1.ListTables) (*v1.ListTablesResponse, error) {
	return service.Forward(ctx, s.Backend, call.GetRequest(), "", (*nodev1.KnowledgeBaseReply).GetTables,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListTables{ListTables: call}})
}

// RunSQL queries tables, also for such a caller.
func (s Searcher) RunSQL(ctx context.Context, req *v1.QueryTablesRequest) (*v1.QueryTablesResponse, error) {
	return service.Forward(ctx, s.Backend, req, "", (*nodev1.KnowledgeBaseReply).GetTableResult,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_QueryTables{QueryTables: req}})
}
