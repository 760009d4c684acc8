package review

import (
	"context"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service"
	"granary.dev/granary/internal/domain/answerlog"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Retention returns how long answers are kept for review.
func Retention(s *v1.ReviewSettings) time.Duration {
	return time.Duration(s.GetRetentionDays()) * 24 * time.Hour
}

// Keeps reports whether some settings allow an entry to exist.
func Keeps(s *v1.ReviewSettings, key answerlog.Key) bool {
	switch {
	case time.Since(key.Time()) >= Retention(s):
		return false
	case key.Kind() == answerlog.Attached:
		return true
	case key.IsNamed():
		return s.GetAnswerLog() == v1.AnswerLog_ANSWER_LOG_NAMED
	}
	return s.GetAnswerLog() > v1.AnswerLog_ANSWER_LOG_OFF
}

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
	update := &nodev1.TenantCall_UpdateReviewSettings{UpdateReviewSettings: req.GetSettings()}
	reply, err := s.backend.AskTenant(ctx, &nodev1.TenantCall{Operation: update}, req.GetRequestId())
	if err := rpc.Check(reply.GetReviewSettings(), service.ExplainUnknownOperation(err)); err != nil {
		return nil, err
	}

	// Read them again: the reply to a repeated call has those of its first attempt, which may be stricter.
	current, err := s.backend.ReadReviewSettings(ctx)
	if err == nil && s.entries != nil {
		keep := func(k answerlog.Key) bool { return Keeps(current, k) }
		err = s.answerLog(ctx).Restrict(ctx, keep, Retention(current))
	}
	return &v1.UpdateReviewSettingsResponse{Settings: reply.GetReviewSettings()}, err
}
