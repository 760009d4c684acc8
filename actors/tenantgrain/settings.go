package tenantgrain

import (
	"cmp"
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (g *tenantGrain) getTenant(_ *nodev1.Header, _ *nodev1.TenantCall_Get) *nodev1.TenantReply {
	return g.tenantReply()
}

// getSettings returns the settings to a knowledge base and subscribes it to their changes.
func (g *tenantGrain) getSettings(_ *nodev1.Header, op *nodev1.TenantCall_GetSettings) *nodev1.TenantReply {
	// Knowledge bases that do not exist ask too. They are not subscribed.
	if id := op.GetSettings.GetSubscriber(); g.tenant.Lists(id) {
		g.subscribe(id)
	}

	// The history of addresses grows with every leaver, so it is sent only on request.
	out := g.settings()
	switch {
	case !op.GetSettings.GetWithPeriods():
	case op.GetSettings.GetSubscriber() != "": // a knowledge base needs only the last period of each
		out.Handovers = g.tenant.Addresses().Handovers()
	default:
		out.Periods = periodProtos(g.tenant)
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Settings{Settings: out}}
}

// updateConfig commits new default settings, and publishes them before it replies.
func (g *tenantGrain) updateConfig(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdateConfig) {
	r, config := op.UpdateConfig, wire.ConfigOf(op.UpdateConfig.GetDefaultConfig())
	var changed *nodev1.TenantSettings // as of this change
	g.execute(c, h, command{
		rule: func() ([]kb.Event, error) {
			events, err := g.tenant.Configure(r.GetEtag(), config)
			if err = cmp.Or(g.checkConfig(config), err); r.GetValidateOnly() {
				return nil, err
			}
			return events, err
		},
		reply: func() *nodev1.TenantReply {
			changed = g.settings()
			return g.tenantReply()
		},
		after: func(then func()) { g.publish(changed, then) },
	})
}

// checkConfig validates default settings, alone and merged with the built-in ones.
func (b *base) checkConfig(config settings.Config) error {
	if m := config.Embedding.Model; m != nil && settings.IsExternalModel(*m) { // an export must name it
		return kb.ConfigError([]settings.Violation{{
			Field:       "config.embedding.model",
			Description: "an external model cannot be a default; set it on a knowledge base",
		}})
	}
	if m := config.Embedding.Model; m != nil && *m == settings.NoModel { // a later default would embed everything
		return kb.ConfigError([]settings.Violation{{
			Field:       "config.embedding.model",
			Description: `"none" cannot be a default; set it on a knowledge base`,
		}})
	}
	if config.Fields != (settings.FieldsConfig{}) { // a knowledge base must hide a field before it replies
		return kb.ConfigError([]settings.Violation{{
			Field:       "config.fields",
			Description: "field settings cannot be defaults; set them on a knowledge base",
		}})
	}
	if err := kb.ConfigError(config.Violations(b.cfg.Models.Offers)); err != nil {
		return err
	}
	return kb.ConfigError(
		settings.Resolve(b.cfg.Models.BuiltInConfig(), config, settings.Config{}, settings.Config{}).Violations(),
	)
}

// publishTimeout bounds how long a change of the settings waits for the knowledge bases.
const publishTimeout = 3 * time.Second

// publish sends the settings to the subscribers and then calls then, so a client that changed a setting
// finds it applied. An unreachable knowledge base refreshes its settings within a minute.
func (g *tenantGrain) publish(s *nodev1.TenantSettings, then func()) {
	ids := slices.Clone(g.subscribers)
	go func() {
		defer then()
		ctx, cancel := context.WithTimeout(context.Background(), publishTimeout)
		defer cancel()
		for _, id := range ids {
			m := &nodev1.KnowledgeBaseCall{
				Header:    grain.InternalHeader(g.ID().Tenant),
				Operation: &nodev1.KnowledgeBaseCall_TenantChanged{TenantChanged: s},
			}
			if _, err := g.cfg.Asker.Ask(ctx, grain.KindKB, g.ID().Tenant, id, m); err != nil {
				g.Log().Warn("sending tenant settings to a knowledge base failed", "kb", id, "error", err)
			}
		}
	}()
}

// publishSettings publishes the current settings.
func (g *tenantGrain) publishSettings(then func()) { g.publish(g.settings(), then) }

func (b *base) settings() *nodev1.TenantSettings {
	return &nodev1.TenantSettings{
		Version:       b.tenant.ConfigVersion(),
		Revision:      b.tenant.Revision(),
		DefaultConfig: wire.ConfigProto(b.tenant.Config()),
		Limits:        wire.LimitsProto(b.limits()),
		State:         granaryv1.TenantState(b.tenant.State()),
		Webhooks:      b.webhookFilters(),
		PeriodCount:   int32(b.tenant.Addresses().Count()),
	}
}

func (b *base) tenantReply() *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Tenant{Tenant: b.tenantProto()}}
}

// tenantProto returns the users' view of the tenant.
func (b *base) tenantProto() *granaryv1.Tenant {
	t := b.tenant
	out := &granaryv1.Tenant{
		Name:          "tenants/" + t.ID(),
		Tier:          string(t.Tier()),
		Limits:        wire.LimitsProto(b.limits()),
		DefaultConfig: wire.ConfigProto(t.Config()),
		ConfigVersion: t.ConfigVersion(),
		Etag:          t.Etag(),
		State:         granaryv1.TenantState(t.State()),
		DisplayName:   t.Spec().DisplayName,
	}
	if o := t.Spec().Overrides; o != (settings.Limits{}) {
		out.LimitOverrides = wire.LimitsProto(o)
	}
	return out
}

// limits returns the effective limits. Large documents wait for the end of a rolling upgrade, because the
// previous release cannot read them.
func (b *base) limits() settings.Limits {
	l := b.tenant.Limits()
	if !b.cfg.Allows(kb.FeatureLargeFiles) {
		l.FileBytes = min(l.FileBytes, settings.DefaultFileBytes)
	}
	return l
}
