package content

import (
	"context"

	"granary.dev/granary/gateway/rpc"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// LocatePassage implements the service.
func (s documents) LocatePassage(ctx context.Context, req *v1.LocatePassageRequest) (*v1.LocatePassageResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_LocatePassage{LocatePassage: req}}, "")
	return reply.GetPassageBoxes(), rpc.Check(reply.GetPassageBoxes(), err)
}

// GetImage implements the service.
func (s documents) GetImage(ctx context.Context, req *v1.GetImageRequest) (*v1.GetImageResponse, error) {
	reply, err := s.To(rpc.DocumentOwner("name", req.GetName())).Ask(ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_GetImage{GetImage: req}}, "")
	return reply.GetImage(), rpc.Check(reply.GetImage(), err)
}
