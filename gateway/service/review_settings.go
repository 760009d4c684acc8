package service

import (
	"context"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ReadReviewSettings returns the settings of the caller's tenant, which all of its users may know.
func (b *Backend) ReadReviewSettings(ctx context.Context) (*v1.ReviewSettings, error) {
	if !b.Allows(kb.FeatureReview) {
		return &v1.ReviewSettings{AnswerLog: v1.AnswerLog_ANSWER_LOG_OFF, RetentionDays: tenant.DefaultReviewDays}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	get := &nodev1.TenantCall_GetReviewSettings{GetReviewSettings: &v1.GetReviewSettingsRequest{}}
	header := caller.SystemHeader(caller.FromContext(ctx).Principal.Tenant)
	reply, err := b.AskTenantWith(ctx, &nodev1.TenantCall{Operation: get}, header)
	return rpc.Result(reply.GetReviewSettings(), err)
}
