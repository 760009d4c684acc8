package content

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// sites serves granary.v1.SiteService.
type sites struct{ *service.Backend }

// CreateSite implements the service.
func (s sites) CreateSite(ctx context.Context, req *v1.CreateSiteRequest) (*v1.CreateSiteResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_CreateSite{CreateSite: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.CreateSiteResponse{Site: reply.GetSite()}, rpc.Check(reply.GetSite(), err)
}

// GetSite implements the service.
func (s sites) GetSite(ctx context.Context, req *v1.GetSiteRequest) (*v1.GetSiteResponse, error) {
	reply, err := s.To(childOwner("site", "name", req.GetName())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetSite{GetSite: req}}, "")
	return &v1.GetSiteResponse{Site: reply.GetSite()}, rpc.Check(reply.GetSite(), err)
}

// ListSites implements the service.
func (s sites) ListSites(ctx context.Context, req *v1.ListSitesRequest) (*v1.ListSitesResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListSites{ListSites: req}}, "")
	return rpc.Result(reply.GetSites(), err)
}

// UpdateSite implements the service.
func (s sites) UpdateSite(ctx context.Context, req *v1.UpdateSiteRequest) (*v1.UpdateSiteResponse, error) {
	reply, err := s.To(childOwner("site", "site.name", req.GetSite().GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_UpdateSite{UpdateSite: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	res := &v1.UpdateSiteResponse{Site: reply.GetSite(), Effect: reply.GetAccessEffect()}
	return res, rpc.Check(reply.GetSite(), err)
}

// DeleteSite implements the service.
func (s sites) DeleteSite(ctx context.Context, req *v1.DeleteSiteRequest) (*emptypb.Empty, error) {
	reply, err := s.To(childOwner("site", "name", req.GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_DeleteSite{DeleteSite: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}

// RunSite implements the service.
func (s sites) RunSite(ctx context.Context, req *v1.RunSiteRequest) (*v1.RunSiteResponse, error) {
	reply, err := s.To(childOwner("site", "name", req.GetName())).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_RunSite{RunSite: req},
		},
		rpc.TakeRequestID(&req.RequestId),
	)
	return &v1.RunSiteResponse{Run: reply.GetSiteRun()}, rpc.Check(reply.GetSiteRun(), err)
}

// ListSiteRuns implements the service.
func (s sites) ListSiteRuns(ctx context.Context, req *v1.ListSiteRunsRequest) (*v1.ListSiteRunsResponse, error) {
	reply, err := s.To(childOwner("site", "parent", req.GetParent())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListSiteRuns{ListSiteRuns: req}}, "")
	return rpc.Result(reply.GetSiteRuns(), err)
}

// PreviewSite implements the service.
func (s sites) PreviewSite(ctx context.Context, req *v1.PreviewSiteRequest) (*v1.PreviewSiteResponse, error) {
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PreviewSite{PreviewSite: req}}, "")
	return rpc.Result(reply.GetSitePreview(), err)
}
