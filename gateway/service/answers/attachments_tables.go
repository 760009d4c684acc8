package answers

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/attachment"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// AttachedTables runs SQL over attached spreadsheets, in the sandbox of this node.
type AttachedTables interface {
	Describe(ctx context.Context, tenant string, files []*attachment.File) (*v1.ListTablesResponse, error)
	// Query also returns the files that the query has read.
	Query(
		ctx context.Context,
		tenant string,
		files []*attachment.File,
		req *v1.QueryTablesRequest,
	) (*v1.QueryTablesResponse, []*attachment.File, error)
}

// DescribeAttached implements answering.Backend.
func (a toolAPI) DescribeAttached(ctx context.Context, files []*attachment.File) (*v1.ListTablesResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	return a.cfg.AttachedTables.Describe(ctx, caller.FromContext(ctx).Principal.Tenant, files)
}

// QueryAttached implements answering.Backend.
func (a toolAPI) QueryAttached(
	ctx context.Context,
	files []*attachment.File,
	req *v1.QueryTablesRequest,
) (*v1.QueryTablesResponse, []*attachment.File, error) {
	req.KnowledgeBase = "attachments" // any id lets the limits of the API apply to the rest
	if err := a.Validate(req); err != nil {
		return nil, nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	return a.cfg.AttachedTables.Query(ctx, caller.FromContext(ctx).Principal.Tenant, files, req)
}
