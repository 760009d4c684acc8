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
	settings := tenant.ReviewSettings{
		Log:               tenant.AnswerLog(op.UpdateReviewSettings.GetAnswerLog()),
		Days:              op.UpdateReviewSettings.GetRetentionDays(),
		RestrictedEditors: op.UpdateReviewSettings.GetRestrictedEditors(),
	}
	g.execute(c, h, command{
		rule:  func() ([]kb.Event, error) { return g.tenant.SetReviewSettings(settings), nil },
		reply: g.reviewSettingsReply,
	})
}

func (b *base) reviewSettingsReply() *nodev1.TenantReply {
	s := b.tenant.ReviewSettings()
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_ReviewSettings{ReviewSettings: &granaryv1.ReviewSettings{
		AnswerLog:         granaryv1.AnswerLog(s.Log),
		RetentionDays:     s.Days,
		RestrictedEditors: s.RestrictedEditors,
	}}}
}
