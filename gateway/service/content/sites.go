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
	id, full, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	key := req.GetRequestId()
	req.Parent, req.RequestId = full, ""
	out, err := s.site(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CreateSite{CreateSite: req}}, key)
	return &v1.CreateSiteResponse{Site: out}, err
}

// GetSite implements the service.
func (s sites) GetSite(ctx context.Context, req *v1.GetSiteRequest) (*v1.GetSiteResponse, error) {
	owner, err := childOwner("site", "name", req.GetName())
	if err != nil {
		return nil, err
	}
	out, err := s.site(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetSite{GetSite: req}}, "")
	return &v1.GetSiteResponse{Site: out}, err
}

// ListSites implements the service.
func (s sites) ListSites(ctx context.Context, req *v1.ListSitesRequest) (*v1.ListSitesResponse, error) {
	id, err := rpc.NormalizeKnowledgeBase("parent", &req.Parent)
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListSites{ListSites: req}}, "")
	return rpc.Result(reply.GetSites(), err)
}

// UpdateSite implements the service.
func (s sites) UpdateSite(ctx context.Context, req *v1.UpdateSiteRequest) (*v1.UpdateSiteResponse, error) {
	owner, err := childOwner("site", "site.name", req.GetSite().GetName())
	if err != nil {
		return nil, err
	}
	key := rpc.TakeRequestID(&req.RequestId)
	out, err := s.site(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_UpdateSite{UpdateSite: req}}, key)
	return &v1.UpdateSiteResponse{Site: out}, err
}

// DeleteSite implements the service.
func (s sites) DeleteSite(ctx context.Context, req *v1.DeleteSiteRequest) (*emptypb.Empty, error) {
	owner, err := childOwner("site", "name", req.GetName())
	if err != nil {
		return nil, err
	}
	key := rpc.TakeRequestID(&req.RequestId)
	reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteSite{DeleteSite: req}}, key)
	return &emptypb.Empty{}, rpc.Check(reply.GetDone(), err)
}

// RunSite implements the service.
func (s sites) RunSite(ctx context.Context, req *v1.RunSiteRequest) (*v1.RunSiteResponse, error) {
	owner, err := childOwner("site", "name", req.GetName())
	if err != nil {
		return nil, err
	}
	key := rpc.TakeRequestID(&req.RequestId)
	reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_RunSite{RunSite: req}}, key)
	return &v1.RunSiteResponse{Run: reply.GetSiteRun()}, rpc.Check(reply.GetSiteRun(), err)
}

// ListSiteRuns implements the service.
func (s sites) ListSiteRuns(ctx context.Context, req *v1.ListSiteRunsRequest) (*v1.ListSiteRunsResponse, error) {
	owner, err := childOwner("site", "parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListSiteRuns{ListSiteRuns: req}}, "")
	return rpc.Result(reply.GetSiteRuns(), err)
}

// PreviewSite implements the service.
func (s sites) PreviewSite(ctx context.Context, req *v1.PreviewSiteRequest) (*v1.PreviewSiteResponse, error) {
	id, err := rpc.NormalizeKnowledgeBase("parent", &req.Parent)
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PreviewSite{PreviewSite: req}}, "")
	return rpc.Result(reply.GetSitePreview(), err)
}

func (s sites) site(ctx context.Context, owner string, msg *nodev1.KnowledgeBaseCall, key string) (*v1.Site, error) {
	reply, err := s.AskKnowledgeBase(ctx, owner, msg, key)
	return rpc.Result(reply.GetSite(), err)
}
