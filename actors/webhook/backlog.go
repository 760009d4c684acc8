package webhook

import (
	"cmp"
	"context"
	"math"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Notify records that a knowledge base has events for webhooks. It returns the counters that
// the host must commit before it acknowledges the report.
func (d *Dispatcher) Notify(report *nodev1.ReportEvents) (set []storeapi.Counter) {
	if d == nil {
		return nil
	}
	id, last := report.GetKnowledgeBase(), cmp.Or(report.GetLastRevision(), math.MaxInt64) // unknown: read to the end
	for _, w := range d.host.Tenant().Webhooks() {
		if w.Disabled != "" || !w.Covers(id) {
			continue
		}
		if o := d.ensureOutbox(w.ID); o.notify(id, report.GetFirstRevision(), last) {
			set = append(set, feedCounter(w.ID, id, o.feeds[id]))
		}
	}
	return set
}

// Observe updates the outboxes for the tenant's own events: a changed or deleted webhook, or a
// deleted knowledge base. It adds the changed counters to w, the write of these events.
func (d *Dispatcher) Observe(w *grain.Write, events []kb.Event) {
	if d == nil {
		return
	}
	for i, e := range events {
		switch e := e.(type) {
		case *tenant.WebhookSet:
			if o := d.outboxes[e.Webhook.ID]; o != nil {
				w.ClearCounters = append(w.ClearCounters, o.reconfigure(e.Webhook.ID, e.Webhook.Disabled != "")...)
			}
		case *tenant.WebhookRemoved:
			if o := d.outboxes[e.ID]; o != nil {
				w.ClearCounters = append(w.ClearCounters, o.counterNames(e.ID)...)
				delete(d.outboxes, e.ID)
			}
			d.background(func(ctx context.Context) { d.dropLog(ctx, e.ID) }, func() {})
		case *tenant.KBUnregistered:
			d.observeDeletion(w, e.ID, w.Events[i].Seq)
		}
	}
}

// observeDeletion drops the backlog of a deleted knowledge base and queues its deletion event.
func (d *Dispatcher) observeDeletion(w *grain.Write, id string, seq int64) {
	for _, hook := range d.host.Tenant().Webhooks() {
		o := d.ensureOutbox(hook.ID)
		w.ClearCounters = append(w.ClearCounters, o.forget(hook.ID, id)...)
		d.pruneLog(hook.ID, o, id)
		if hook.Disabled == "" && hook.Matches(tenant.EventKBDeleted, id) && o.notify(tenantFeed, seq, seq) {
			w.SetCounters = append(w.SetCounters, feedCounter(hook.ID, tenantFeed, o.feeds[tenantFeed]))
		}
	}
}

// Replay queues all events of a webhook since a point in time, and ends its backoff. It returns
// the counters to commit.
func (d *Dispatcher) Replay(w tenant.Webhook, since time.Time) (set []storeapi.Counter) {
	feeds := []string{tenantFeed}
	all, _ := d.host.Tenant().List("", 1<<20)
	for _, e := range all {
		if w.Covers(e.ID) {
			feeds = append(feeds, e.ID)
		}
	}
	o := d.ensureOutbox(w.ID)
	for _, name := range feeds {
		o.rewind(name, since)
		set = append(set, feedCounter(w.ID, name, o.feeds[name]))
	}
	o.next = time.Time{}
	return set
}

// Resend queues a logged delivery for an immediate retry. It calls then on the mailbox, with
// the counters to commit or with an error if the delivery is not in the log.
func (d *Dispatcher) Resend(webhook, deliveryID string, then func([]storeapi.Counter, error)) {
	o := d.ensureOutbox(webhook)
	d.withLog(webhook, o, func(l *deliveryLog) {
		entry, err := l.find(deliveryID)
		if err != nil {
			then(nil, err)
			return
		}
		at := eventRef{entry.Feed, entry.Seq}
		o.retries[at], o.next = &retry{due: d.cfg.Now()}, time.Time{}
		then([]storeapi.Counter{retryCounter(webhook, at, o.retries[at])}, nil)
	})
}

// FailingSince returns since when a webhook's endpoint has accepted nothing, or the zero time.
func (d *Dispatcher) FailingSince(webhook string) time.Time {
	if o := d.outboxes[webhook]; o != nil {
		return o.failingSince
	}
	return time.Time{}
}

// SendTest delivers a sample event once, bypassing the outbox and the log. It calls then on
// another goroutine, with nil if ctx or the activation ended first.
func (d *Dispatcher) SendTest(
	ctx context.Context,
	w tenant.Webhook,
	eventType string,
	then func(*granaryv1.WebhookDelivery),
) {
	tenant := d.host.ID().Tenant
	p := samplePayload(tenant, eventType, strings.ReplaceAll(uuid.NewString(), "-", ""), d.cfg.Now())
	salts := w.Salts(d.cfg.Now())
	d.background(func(sendCtx context.Context) {
		sendCtx, cancel := context.WithCancel(sendCtx)
		defer cancel()
		defer context.AfterFunc(ctx, cancel)()
		a := deliver(sendCtx, d.cfg, tenant, &w, salts, p)
		if a == nil {
			then(nil)
			return
		}
		entry := newDelivery(a)
		entry.GivenUp = !entry.Delivered
		then(entry.proto(w.ID))
	}, func() {})
}
