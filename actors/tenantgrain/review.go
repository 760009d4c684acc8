package tenantgrain

import (
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (g *tenantGrain) getReviewSettings(*nodev1.Header, *nodev1.TenantCall_GetReviewSettings) *nodev1.TenantReply {
	return g.reviewSettingsReply()
}

// updateReviewSettings commits the settings. The gateway then applies them to the answer log.
func (g *tenantGrain) updateReviewSettings(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdateReviewSettings) {
	settings := ReviewSettingsOf(op.UpdateReviewSettings)
	settings.Updated = g.cfg.Now()

	g.execute(c, h, command{
		rule:  func() ([]kb.Event, error) { return g.tenant.SetReviewSettings(settings), nil },
		reply: g.reviewSettingsReply,
	})
}

func (b *base) reviewSettingsReply() *nodev1.TenantReply {
	settings := ReviewSettingsProto(b.tenant.ReviewSettings())
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_ReviewSettings{ReviewSettings: settings}}
}

// ReviewSettingsOf converts the settings of a call.
func ReviewSettingsOf(s *granaryv1.ReviewSettings) tenant.ReviewSettings {
	return tenant.ReviewSettings{
		Log:               tenant.AnswerLog(s.GetAnswerLog()),
		Days:              s.GetRetentionDays(),
		RestrictedEditors: s.GetRestrictedEditors(),
	}
}

// ReviewSettingsProto is the inverse of [ReviewSettingsOf].
func ReviewSettingsProto(s tenant.ReviewSettings) *granaryv1.ReviewSettings {
	return &granaryv1.ReviewSettings{
		AnswerLog:         granaryv1.AnswerLog(s.Log),
		RetentionDays:     s.Days,
		RestrictedEditors: s.RestrictedEditors,
	}
}
