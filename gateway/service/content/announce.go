package content

import (
	"context"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// AnnounceFiles implements the service.
func (s documents) AnnounceFiles(ctx context.Context, req *v1.AnnounceFilesRequest) (*v1.AnnounceFilesResponse, error) {
	follow := &nodev1.FollowFolders{Announced: req}
	reply, err := s.To(rpc.NormalizeKnowledgeBase("parent", &req.Parent)).Ask(
		ctx,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_FollowFolders{FollowFolders: follow}},
		rpc.TakeRequestID(&req.RequestId),
	)
	return rpc.Result(reply.GetFollowedFolders(), service.ExplainUnknownOperation(err))
}
