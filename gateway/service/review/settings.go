package review

import (
	"context"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// GetReviewSettings implements the service.
func (s Service) GetReviewSettings(
	ctx context.Context,
	_ *v1.GetReviewSettingsRequest,
) (*v1.GetReviewSettingsResponse, error) {
	settings, err := s.backend.ReadReviewSettings(ctx)
	return &v1.GetReviewSettingsResponse{Settings: settings}, err
}

// UpdateReviewSettings implements the service.
func (s Service) UpdateReviewSettings(
	ctx context.Context,
	req *v1.UpdateReviewSettingsRequest,
) (*v1.UpdateReviewSettingsResponse, error) {
	// Wider settings must not reveal the entries that an interrupted change has only hidden.
	if err := s.enforceSettings(ctx); err != nil {
		return nil, err
	}

	update := &nodev1.TenantCall_UpdateReviewSettings{UpdateReviewSettings: req.GetSettings()}
	reply, err := s.backend.AskTenant(ctx, &nodev1.TenantCall{Operation: update}, req.GetRequestId())
	if err := rpc.Check(reply.GetReviewSettings(), service.ExplainUnknownOperation(err)); err != nil {
		return nil, err
	}
	return &v1.UpdateReviewSettingsResponse{Settings: reply.GetReviewSettings()}, s.enforceSettings(ctx)
}

// enforceSettings erases what the settings do not allow. It reads them itself, because the reply to a repeated update
// has those of its first attempt, which may be stricter.
func (s Service) enforceSettings(ctx context.Context) error {
	current, err := s.backend.ReadReviewSettings(ctx)
	if err != nil || s.entries == nil {
		return err
	}
	return s.answerLog(ctx).Restrict(ctx, service.LogPolicy(current))
}
