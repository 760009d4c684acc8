package operator

import (
	"context"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ResumeCluster implements the service.
func (s operations) ResumeCluster(ctx context.Context, _ *v1.ResumeClusterRequest) (*v1.ResumeClusterResponse, error) {
	c, err := s.overview()
	if err != nil {
		return nil, err
	}
	s.record(ctx)
	resumed, err := c.Resume(ctx)
	return &v1.ResumeClusterResponse{Resumed: resumed}, err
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
