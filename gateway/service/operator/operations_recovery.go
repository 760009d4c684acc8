package operator

import (
	"context"

	"granary.dev/granary/gateway/rpc"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ResumeCluster implements the service.
func (s operations) ResumeCluster(ctx context.Context, r *v1.ResumeClusterRequest) (*v1.ResumeClusterResponse, error) {
	c, err := s.overview()
	if err != nil {
		return nil, err
	}
	s.record(ctx)
	return c.Resume(ctx, r.GetKeepRestored())
}

// RepairVectors implements the service.
func (s operations) RepairVectors(ctx context.Context, r *v1.RepairVectorsRequest) (*v1.RepairVectorsResponse, error) {
	from, err := rpc.ParsePageToken(r.GetPageToken(), "vectors")
	if err != nil {
		return nil, err
	}
	c, err := s.overview()
	if err != nil {
		return nil, err
	}

	s.record(ctx)
	res, err := c.RepairVectors(ctx, from)
	if err != nil {
		return nil, err
	}
	res.NextPageToken = rpc.PageToken(res.GetNextPageToken(), "vectors")
	return res, nil
}

// AcknowledgeRewind implements the service.
func (s operations) AcknowledgeRewind(
	ctx context.Context,
	_ *v1.AcknowledgeRewindRequest,
) (*v1.AcknowledgeRewindResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	s.record(ctx)
	count, err := c.AcknowledgeRewind(ctx)
	return &v1.AcknowledgeRewindResponse{ReportCount: count}, err
}
