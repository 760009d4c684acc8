package content

import (
	"context"
	"strings"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// sites serves granary.v1.SiteService.
type sites struct{ *service.Backend }

// siteOwner gives the id of the knowledge base in knowledgeBases/{kb}/sites/{site}.
func siteOwner(field, name string) (string, error) {
	rest, ok := strings.CutPrefix(name, rpc.KnowledgeBasesPrefix)
	owner, site, found := strings.Cut(rest, "/sites/")
	if !ok || !found || !rpc.ValidKnowledgeBase(site) || !rpc.ValidKnowledgeBase(owner) {
		return "", rpc.Invalid(kb.ReasonRequestInvalid, field,
			"A site name must have the form knowledgeBases/{knowledge base}/sites/{site}.")
	}
	return owner, nil
}

// CreateSite implements the service.
func (s sites) CreateSite(ctx context.Context, req *v1.CreateSiteRequest) (*v1.CreateSiteResponse, error) {
	id, full, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	key := req.GetRequestId()
	req.Parent, req.RequestId = full, ""
	out, err := s.site(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_CreateSite{CreateSite: req}}, key)
	if err != nil {
		return nil, err
	}
	return &v1.CreateSiteResponse{Site: out}, nil
}

// GetSite implements the service.
func (s sites) GetSite(ctx context.Context, req *v1.GetSiteRequest) (*v1.GetSiteResponse, error) {
	owner, err := siteOwner("name", req.GetName())
	if err != nil {
		return nil, err
	}
	out, err := s.site(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetSite{GetSite: req}}, "")
	if err != nil {
		return nil, err
	}
	return &v1.GetSiteResponse{Site: out}, nil
}

// ListSites implements the service.
func (s sites) ListSites(ctx context.Context, req *v1.ListSitesRequest) (*v1.ListSitesResponse, error) {
	id, full, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	req.Parent = full
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListSites{ListSites: req}}, "")
	if err != nil {
		return nil, err
	}
	if reply.GetSites() == nil {
		return nil, rpc.ErrReply
	}
	return reply.GetSites(), nil
}

// UpdateSite implements the service.
func (s sites) UpdateSite(ctx context.Context, req *v1.UpdateSiteRequest) (*v1.UpdateSiteResponse, error) {
	owner, err := siteOwner("site.name", req.GetSite().GetName())
	if err != nil {
		return nil, err
	}
	key := req.GetRequestId()
	req.RequestId = ""
	out, err := s.site(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_UpdateSite{UpdateSite: req}}, key)
	if err != nil {
		return nil, err
	}
	return &v1.UpdateSiteResponse{Site: out}, nil
}

// DeleteSite implements the service.
func (s sites) DeleteSite(ctx context.Context, req *v1.DeleteSiteRequest) (*emptypb.Empty, error) {
	owner, err := siteOwner("name", req.GetName())
	if err != nil {
		return nil, err
	}
	key := req.GetRequestId()
	req.RequestId = ""
	reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_DeleteSite{DeleteSite: req}}, key)
	if err != nil {
		return nil, err
	}
	if reply.GetDone() == nil {
		return nil, rpc.ErrReply
	}
	return &emptypb.Empty{}, nil
}

// RunSite implements the service.
func (s sites) RunSite(ctx context.Context, req *v1.RunSiteRequest) (*v1.RunSiteResponse, error) {
	owner, err := siteOwner("name", req.GetName())
	if err != nil {
		return nil, err
	}
	key := req.GetRequestId()
	req.RequestId = ""
	reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_RunSite{RunSite: req}}, key)
	if err != nil {
		return nil, err
	}
	if reply.GetSiteRun() == nil {
		return nil, rpc.ErrReply
	}
	return &v1.RunSiteResponse{Run: reply.GetSiteRun()}, nil
}

// ListSiteRuns implements the service.
func (s sites) ListSiteRuns(ctx context.Context, req *v1.ListSiteRunsRequest) (*v1.ListSiteRunsResponse, error) {
	owner, err := siteOwner("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ListSiteRuns{ListSiteRuns: req}}, "")
	if err != nil {
		return nil, err
	}
	if reply.GetSiteRuns() == nil {
		return nil, rpc.ErrReply
	}
	return reply.GetSiteRuns(), nil
}

// PreviewSite implements the service.
func (s sites) PreviewSite(ctx context.Context, req *v1.PreviewSiteRequest) (*v1.PreviewSiteResponse, error) {
	id, full, err := rpc.ParseKnowledgeBase("parent", req.GetParent())
	if err != nil {
		return nil, err
	}
	req.Parent = full
	reply, err := s.AskKnowledgeBase(ctx, id, &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_PreviewSite{PreviewSite: req}}, "")
	if err != nil {
		return nil, err
	}
	if reply.GetSitePreview() == nil {
		return nil, rpc.ErrReply
	}
	return reply.GetSitePreview(), nil
}

func (s sites) site(ctx context.Context, owner string, msg *nodev1.KnowledgeBaseCall, key string) (*v1.Site, error) {
	reply, err := s.AskKnowledgeBase(ctx, owner, msg, key)
	if err != nil {
		return nil, err
	}
	if reply.GetSite() == nil {
		return nil, rpc.ErrReply
	}
	return reply.GetSite(), nil
}
