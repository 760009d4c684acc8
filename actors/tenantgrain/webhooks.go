package tenantgrain

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// keepSecret is how long a former secret is good when nothing is said.
const keepSecret = 24 * time.Hour

// serveWebhooks carries out what concerns webhooks; false when the operation is not of these.
func (g *tenantGrain) serveWebhooks(c grain.Call, m *nodev1.TenantCall) bool {
	switch op := m.GetOperation().(type) {
	case *nodev1.TenantCall_CreateWebhook, *nodev1.TenantCall_UpdateWebhook, *nodev1.TenantCall_DeleteWebhook, *nodev1.TenantCall_RotateWebhookSecret:
		g.changeWebhook(c, m)
	case *nodev1.TenantCall_GetWebhook:
		g.read(c, func() *nodev1.TenantReply { return g.webhookReply(wire.ResourceID(op.GetWebhook.GetName())) })
	case *nodev1.TenantCall_ListWebhooks:
		g.read(c, func() *nodev1.TenantReply {
			out := &granaryv1.ListWebhooksResponse{}
			for _, w := range g.tenant.Webhooks() {
				out.Webhooks = append(out.Webhooks, g.webhookProto(w))
			}
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_Webhooks{Webhooks: out}}
		})
	case *nodev1.TenantCall_TestWebhook:
		g.WithReadLease(grain.OrReply(c, func() { g.testWebhook(c, op.TestWebhook) }))
	case *nodev1.TenantCall_ListWebhookDeliveries:
		g.WithReadLease(grain.OrReply(c, func() { g.listDeliveries(c, op.ListWebhookDeliveries) }))
	case *nodev1.TenantCall_ResendWebhookDeliveries:
		g.WithReadLease(grain.OrReply(c, func() { g.resend(c, op.ResendWebhookDeliveries) }))
	case *nodev1.TenantCall_ReportEvents:
		g.reportEvents(c, op.ReportEvents)
	default:
		return false
	}
	return true
}

// changeWebhook decides a change, and has the knowledge bases know of it before the answer.
func (g *tenantGrain) changeWebhook(c grain.Call, m *nodev1.TenantCall) {
	ch := change{after: func(then func()) { g.publish(g.settings(), then) }}
	id := ""
	switch op := m.GetOperation().(type) {
	case *nodev1.TenantCall_CreateWebhook:
		r := op.CreateWebhook
		id = r.GetId()
		ch.rule = func() ([]kb.Event, error) {
			w := kb.Webhook{ID: id, Secrets: []kb.WebhookSecret{{Salt: r.GetSalt()}}, Created: g.cfg.Now(), CreatedBy: m.GetHeader().GetPrincipal()}
			for _, path := range webhookFields {
				if err := g.editWebhook(&w, r.GetRequest().GetWebhook(), path); err != nil {
					return nil, err
				}
			}
			return g.tenant.CreateWebhook(w)
		}
	case *nodev1.TenantCall_UpdateWebhook:
		r := op.UpdateWebhook
		id = wire.ResourceID(r.GetWebhook().GetName())
		ch.rule = func() (events []kb.Event, err error) {
			var wrong error
			events, err = g.tenant.UpdateWebhook(id, func(w *kb.Webhook) {
				for _, path := range r.GetUpdateMask().GetPaths() {
					wrong = errors.Join(wrong, g.editWebhook(w, r.GetWebhook(), path))
				}
			})
			if wrong != nil && !kb.Is(err, kb.ReasonWebhookNotFound) {
				return nil, wrong
			}
			return events, err
		}
	case *nodev1.TenantCall_RotateWebhookSecret:
		r := op.RotateWebhookSecret
		id = wire.ResourceID(r.GetRequest().GetName())
		keep := keepSecret
		if r.GetRequest().GetKeepFormer() != nil {
			keep = r.GetRequest().GetKeepFormer().AsDuration()
		}
		ch.rule = func() ([]kb.Event, error) { return g.tenant.RotateWebhook(id, r.GetSalt(), keep, g.cfg.Now()) }
	case *nodev1.TenantCall_DeleteWebhook:
		id = wire.ResourceID(op.DeleteWebhook.GetName())
		ch.reply, ch.rule = tenantDone, func() ([]kb.Event, error) { return g.tenant.DeleteWebhook(id), nil }
	}
	if ch.reply == nil {
		ch.reply = func() *nodev1.TenantReply { return g.webhookReply(id) }
	}
	g.change(c, m.GetHeader(), ch)
}

// webhookFields are the paths that people set.
var webhookFields = []string{"url", "display_name", "event_types", "knowledge_bases", "disabled"}

// editWebhook takes a field over.
func (g *tenantGrain) editWebhook(w *kb.Webhook, from *granaryv1.Webhook, path string) error {
	switch path {
	case "url":
		if g.cfg.Courier == nil {
			return kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "this server has no webhooks")
		}
		if err := g.cfg.Courier.Check(from.GetUrl()); err != nil {
			return addressRefused(err)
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
			why = cmp.Or(w.Disabled, kb.WebhookRequested)
		}
		w.Disable(why, g.cfg.Now())
	default:
		return kb.Errorf(kb.CodeInvalidArgument, kb.ReasonFieldMaskInvalid, "update_mask: %q cannot be changed", path).With("path", path)
	}
	return nil
}

// addressRefused says what is wrong with an address.
func addressRefused(err error) error {
	p, ok := errors.AsType[*pipeline.Error](err)
	if !ok {
		return grain.InternalError()
	}
	e := kb.Errorf(kb.CodeInvalidArgument, kb.ReasonURLNotValid, "webhook.url: %s", p.Message)
	e.Fields = []kb.FieldViolation{{Field: "webhook.url", Description: p.Message}}
	return e
}

func (g *tenantGrain) webhookReply(id string) *nodev1.TenantReply {
	w, err := g.tenant.Webhook(id)
	if err != nil {
		return tenantError(err)
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Webhook{Webhook: &nodev1.WebhookRecord{Webhook: g.webhookProto(w), Salt: w.Secrets[0].Salt}}}
}

func (g *tenantGrain) webhookProto(w kb.Webhook) *granaryv1.Webhook {
	out := &granaryv1.Webhook{Name: wire.WebhookName(w.ID), Url: w.URL, DisplayName: w.DisplayName, EventTypes: w.EventTypes, Disabled: w.Disabled != "",
		DisabledReason: w.Disabled, DisabledTime: wire.Timestamp(w.DisabledAt), CreateTime: wire.Timestamp(w.Created), CreatedBy: w.CreatedBy}
	for _, id := range w.KnowledgeBases {
		out.KnowledgeBases = append(out.KnowledgeBases, wire.KBName(id))
	}
	if o := g.mail.boxes[w.ID]; o != nil {
		out.FailingSince = wire.Timestamp(o.failing)
	}
	return out
}

// wishes are what knowledge bases have to know of the webhooks.
func (g *tenantGrain) wishes() []*nodev1.WebhookWish {
	var all []*nodev1.WebhookWish
	for _, w := range g.tenant.Webhooks() {
		if w.Disabled == "" {
			all = append(all, &nodev1.WebhookWish{EventTypes: w.EventTypes, KnowledgeBases: w.KnowledgeBases})
		}
	}
	return all
}

// testWebhook sends an event that did not happen, and answers with what came of it.
func (g *tenantGrain) testWebhook(c grain.Call, r *granaryv1.TestWebhookRequest) {
	w, err := g.tenant.Webhook(wire.ResourceID(r.GetName()))
	if err == nil && r.GetEventType() != "" {
		err = kb.CheckEventType("event_type", r.GetEventType())
	}
	if err != nil {
		g.answer(c, tenantError(err))
		return
	}
	typ := cmp.Or(r.GetEventType(), append(w.EventTypes[:len(w.EventTypes):len(w.EventTypes)], kb.EventDocumentReady)[0])
	l := sampleLetter(g.ID().Tenant, typ, strings.ReplaceAll(uuid.NewString(), "-", ""), g.cfg.Now())
	salts := w.Salts(g.cfg.Now())
	g.aside(func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.Context(), cancel)()
		a := deliver(ctx, g.cfg, g.ID().Tenant, &w, salts, l)
		if a == nil {
			c.Reply(nil, grain.MovedError())
			return
		}
		d := newDelivery(&a.attempt)
		d.Up = !d.Given
		c.Reply(&nodev1.TenantReply{Result: &nodev1.TenantReply_WebhookDelivery{WebhookDelivery: d.proto(w.ID)}}, nil)
	}, func() {})
}

func (g *tenantGrain) listDeliveries(c grain.Call, r *granaryv1.ListWebhookDeliveriesRequest) {
	id := wire.ResourceID(r.GetParent())
	if _, err := g.tenant.Webhook(id); err != nil {
		g.answer(c, tenantError(err))
		return
	}
	g.withLog(id, g.box(id), func(l *deliveryLog) {
		out := &granaryv1.ListWebhookDeliveriesResponse{}
		for i := range l.list {
			if d := l.list[i].proto(id); r.GetState() == 0 || r.GetState() == d.GetState() {
				out.Deliveries = append(out.Deliveries, d)
			}
		}
		g.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_WebhookDeliveries{WebhookDeliveries: out}})
	})
}

// resend has a delivery tried again now, or all there was from a moment on.
func (g *tenantGrain) resend(c grain.Call, r *granaryv1.ResendWebhookDeliveriesRequest) {
	w, err := g.tenant.Webhook(wire.ResourceID(r.GetName()))
	if err == nil && w.Disabled != "" {
		err = kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonWebhookDisabled, "webhook %q is disabled; switch it on first", w.ID).With("webhook", w.ID)
	}
	if err != nil {
		g.answer(c, tenantError(err))
		return
	}
	o := g.box(w.ID)
	sent := func(set []journal.Counter) {
		g.store(set, func(err error) {
			if err != nil {
				c.Reply(nil, err)
				return
			}
			c.Reply(tenantDone(), nil)
		})
	}
	if r.GetSince() != nil {
		var set []journal.Counter
		for _, name := range g.feedsOf(w) {
			o.rewind(name, r.GetSince().AsTime())
			set = append(set, feedCounter(w.ID, name, o.feeds[name]))
		}
		o.next = time.Time{}
		sent(set)
		return
	}
	g.withLog(w.ID, o, func(l *deliveryLog) {
		d, err := l.find(wire.ResourceID(r.GetDelivery()))
		if err != nil {
			g.answer(c, tenantError(err))
			return
		}
		at := letterAt{d.Feed, d.Seq}
		o.late[at], o.next = &late{due: g.cfg.Now()}, time.Time{}
		sent([]journal.Counter{lateCounter(w.ID, at, o.late[at])})
	})
}

// feedsOf are the journals that a webhook hears of.
func (g *tenantGrain) feedsOf(w kb.Webhook) []string {
	names := []string{ownFeed}
	all, _ := g.tenant.List("", 1<<20)
	for _, e := range all {
		if w.Covers(e.ID) {
			names = append(names, e.ID)
		}
	}
	return names
}
