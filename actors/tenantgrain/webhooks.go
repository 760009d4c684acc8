package tenantgrain

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// defaultSecretOverlap is how long the previous secret stays valid after a rotation, unless the request
// sets a time.
const defaultSecretOverlap = 24 * time.Hour

func (g *tenantGrain) createWebhook(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_CreateWebhook) {
	r := op.CreateWebhook
	g.changeWebhook(c, h, r.GetId(), func() ([]kb.Event, error) {
		w := tenant.Webhook{
			ID:        r.GetId(),
			Secrets:   []tenant.WebhookSecret{{Salt: r.GetSalt()}},
			Created:   g.cfg.Now(),
			CreatedBy: h.GetPrincipal(),
		}
		for _, path := range webhookFields {
			if err := g.editWebhook(&w, r.GetRequest().GetWebhook(), path); err != nil {
				return nil, err
			}
		}
		return g.tenant.CreateWebhook(w)
	})
}

func (g *tenantGrain) updateWebhook(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_UpdateWebhook) {
	r := op.UpdateWebhook
	id := wire.ResourceID(r.GetWebhook().GetName())
	g.changeWebhook(c, h, id, func() ([]kb.Event, error) {
		var invalid error
		events, err := g.tenant.UpdateWebhook(id, func(w *tenant.Webhook) {
			for _, path := range r.GetUpdateMask().GetPaths() {
				invalid = errors.Join(invalid, g.editWebhook(w, r.GetWebhook(), path))
			}
		})
		if invalid != nil && !apierror.Is(err, apierror.ReasonWebhookNotFound) {
			return nil, invalid
		}
		return events, err
	})
}

func (g *tenantGrain) rotateWebhookSecret(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_RotateWebhookSecret) {
	r := op.RotateWebhookSecret
	id, overlap := wire.ResourceID(r.GetRequest().GetName()), defaultSecretOverlap
	if keep := r.GetRequest().GetKeepFormer(); keep != nil {
		overlap = keep.AsDuration()
	}
	g.changeWebhook(c, h, id, func() ([]kb.Event, error) {
		return g.tenant.RotateWebhook(id, r.GetSalt(), overlap, g.cfg.Now())
	})
}

func (g *tenantGrain) deleteWebhook(c grain.Call, h *nodev1.Header, op *nodev1.TenantCall_DeleteWebhook) {
	id := wire.ResourceID(op.DeleteWebhook.GetName())
	g.execute(c, h, command{
		reply: doneReply,
		after: g.publishSettings,
		rule:  func() ([]kb.Event, error) { return g.tenant.DeleteWebhook(id), nil },
	})
}

// changeWebhook executes a change, and replies with the webhook once the knowledge bases know it.
func (g *tenantGrain) changeWebhook(c grain.Call, h *nodev1.Header, id string, rule func() ([]kb.Event, error)) {
	g.execute(c, h, command{
		rule:  rule,
		after: g.publishSettings,
		reply: func() *nodev1.TenantReply { return g.webhookReply(id) },
	})
}

func (g *tenantGrain) getWebhook(_ *nodev1.Header, op *nodev1.TenantCall_GetWebhook) *nodev1.TenantReply {
	return g.webhookReply(wire.ResourceID(op.GetWebhook.GetName()))
}

func (g *tenantGrain) listWebhooks(_ *nodev1.Header, _ *nodev1.TenantCall_ListWebhooks) *nodev1.TenantReply {
	out := &granaryv1.ListWebhooksResponse{}
	for _, w := range g.tenant.Webhooks() {
		out.Webhooks = append(out.Webhooks, g.webhookProto(w))
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Webhooks{Webhooks: out}}
}

// webhookFields are the writable paths of a field mask.
var webhookFields = []string{"url", "display_name", "event_types", "knowledge_bases", "disabled"}

// editWebhook copies one field of a request into w.
func (b *base) editWebhook(w *tenant.Webhook, from *granaryv1.Webhook, path string) error {
	switch path {
	case "url":
		if b.cfg.Webhooks.Sender == nil {
			return apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
				"webhooks are not available on this server")
		}
		if err := b.cfg.Webhooks.Sender.Check(from.GetUrl()); err != nil {
			return invalidURLError(err)
		}
		w.URL = from.GetUrl()
	case "display_name":
		w.DisplayName = from.GetDisplayName()
	case "event_types":
		w.EventTypes = from.GetEventTypes()
	case "knowledge_bases":
		w.KnowledgeBases = nil
		for _, name := range from.GetKnowledgeBases() {
			w.KnowledgeBases = append(w.KnowledgeBases, strings.TrimPrefix(name, wire.KBName("")))
		}
	case "disabled":
		why := ""
		if from.GetDisabled() {
			why = cmp.Or(w.Disabled, tenant.WebhookRequested)
		}
		w.Disable(why, b.cfg.Now())
	default:
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonFieldMaskInvalid,
			"update_mask: %q cannot be changed", path).With("path", path)
	}
	return nil
}

// invalidURLError converts the rejection of a webhook URL into a field violation.
func invalidURLError(err error) error {
	p, ok := errors.AsType[*pipeline.Error](err)
	if !ok {
		return grain.InternalError()
	}
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonURLNotValid, "webhook.url: %s",
		p.Message).WithField("webhook.url", p.Message)
}

func (g *tenantGrain) webhookReply(id string) *nodev1.TenantReply {
	w, err := g.tenant.Webhook(id)
	if err != nil {
		return errorReply(err)
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Webhook{Webhook: &nodev1.WebhookRecord{
		Webhook: g.webhookProto(w),
		Salt:    w.Secrets[0].Salt,
	}}}
}

func (g *tenantGrain) webhookProto(w tenant.Webhook) *granaryv1.Webhook {
	out := &granaryv1.Webhook{
		Name:           wire.WebhookName(w.ID),
		Url:            w.URL,
		DisplayName:    w.DisplayName,
		EventTypes:     w.EventTypes,
		Disabled:       w.Disabled != "",
		DisabledReason: w.Disabled,
		DisabledTime:   wire.Timestamp(w.DisabledAt),
		CreateTime:     wire.Timestamp(w.Created),
		CreatedBy:      w.CreatedBy,
		FailingSince:   wire.Timestamp(g.deliveries.FailingSince(w.ID)),
	}
	for _, id := range w.KnowledgeBases {
		out.KnowledgeBases = append(out.KnowledgeBases, wire.KBName(id))
	}
	return out
}

// webhookFilters returns the filters of the enabled webhooks, so that knowledge bases report only wanted
// events.
func (b *base) webhookFilters() []*nodev1.WebhookWish {
	var all []*nodev1.WebhookWish
	for _, w := range b.tenant.Webhooks() {
		if w.Disabled == "" {
			all = append(all, &nodev1.WebhookWish{EventTypes: w.EventTypes, KnowledgeBases: w.KnowledgeBases})
		}
	}
	return all
}
