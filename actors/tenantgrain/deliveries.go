package tenantgrain

import (
	"cmp"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// webhookHost implements [webhook.Host].
type webhookHost struct{ *tenantGrain }

func (h webhookHost) Tenant() *tenant.Tenant { return h.tenant }

func (h webhookHost) CanDeliver() bool { return h.CanDecide() && !h.purge.finishing }

func (h webhookHost) CommitCounters(set []storeapi.Counter, clear []string) {
	if _, err := h.EnqueueCounters(set, clear...); err == nil {
		h.Flush()
	}
}

func (h webhookHost) CommitEvents(events []kb.Event) {
	w, err := h.Enqueue(tenantState{h.tenant}, grain.System, events)
	if err != nil {
		return
	}
	h.deliveries.Observe(w, events)
	settings := h.settings()
	w.Done = func(err error) {
		if err == nil {
			h.publish(settings, func() {})
		}
	}
	h.Flush()
}

// ensureDispatcher creates the dispatcher once the tenant has a webhook. It runs after the load
// and after the events of each call, so a handler that has found a webhook can rely on it.
func (g *tenantGrain) ensureDispatcher() {
	if g.deliveries == nil && len(g.tenant.Webhooks()) > 0 {
		g.deliveries = webhook.NewDispatcher(g.cfg.Webhooks, webhookHost{g}, g.counters)
	}
}

// reportEvents records that a knowledge base has events for webhooks.
func (g *tenantGrain) reportEvents(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_ReportEvents) {
	if set := g.deliveries.Notify(op.ReportEvents); len(set) > 0 {
		g.commitCounters(c, doneReply(), set)
		return
	}
	// The cursors already cover the events, but only the current owner can promise that.
	g.WithReadLease(grain.OrReply(c, func() { g.answer(c, doneReply()) }))
}

// testWebhook sends a sample event and replies with the outcome.
func (g *tenantGrain) testWebhook(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_TestWebhook) {
	r := op.TestWebhook
	w, err := g.tenant.Webhook(wire.ResourceID(r.GetName()))
	if err == nil && r.GetEventType() != "" {
		err = tenant.CheckEventType("event_type", r.GetEventType())
	}
	if err == nil && g.cfg.Webhooks.IsPaused() {
		err = apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonClusterPaused,
			"webhooks are not sent while the cluster is paused; ask an operator to resume it")
	}
	if err != nil {
		g.answer(c, errorReply(err))
		return
	}
	fallback := tenant.EventDocumentReady
	if len(w.EventTypes) > 0 {
		fallback = w.EventTypes[0]
	}
	g.deliveries.SendTest(c.Context(), w, cmp.Or(r.GetEventType(), fallback), func(d *granaryv1.WebhookDelivery) {
		if d == nil {
			c.Reply(nil, grain.MovedError())
			return
		}
		c.Reply(&nodev1.TenantReply{Result: &nodev1.TenantReply_WebhookDelivery{WebhookDelivery: d}}, nil)
	})
}

func (g *tenantGrain) listDeliveries(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_ListWebhookDeliveries) {
	r := op.ListWebhookDeliveries
	id := wire.ResourceID(r.GetParent())
	if _, err := g.tenant.Webhook(id); err != nil {
		g.answer(c, errorReply(err))
		return
	}
	g.deliveries.Deliveries(id, r.GetState(), func(list []*granaryv1.WebhookDelivery) {
		out := &granaryv1.ListWebhookDeliveriesResponse{Deliveries: list}
		g.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_WebhookDeliveries{WebhookDeliveries: out}})
	})
}

// resendDeliveries retries one delivery now, or replays all events since a point in time.
func (g *tenantGrain) resendDeliveries(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_ResendWebhookDeliveries) {
	r := op.ResendWebhookDeliveries
	w, err := g.tenant.Webhook(wire.ResourceID(r.GetName()))
	if err == nil && w.Disabled != "" {
		err = apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonWebhookDisabled,
			"webhook %q is disabled; enable it first", w.ID).With("webhook", w.ID)
	}
	finish := func(set []storeapi.Counter, err error) {
		if err != nil {
			g.answer(c, errorReply(err))
			return
		}
		g.commitCounters(c, doneReply(), set)
	}
	switch {
	case err != nil:
		finish(nil, err)
	case r.GetSince() != nil:
		finish(g.deliveries.Replay(w, r.GetSince().AsTime()), nil)
	default:
		g.deliveries.Resend(w.ID, wire.ResourceID(r.GetDelivery()), finish)
	}
}
