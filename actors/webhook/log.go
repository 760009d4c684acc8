package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The delivery log is for troubleshooting only. It is kept in the TTL store, and losing it loses no event.

const (
	logLength = 100
	logTTL    = 30 * 24 * time.Hour
)

// deliveryLog holds the recent deliveries of a webhook, newest first.
type deliveryLog struct {
	list   []delivery
	saving bool
	dirty  bool // the list changed during the save
}

// A delivery is a log entry: a payload and the outcome of its last attempt.
type delivery struct {
	ID        string        `json:"id"`
	Feed      string        `json:"feed"`
	Seq       int64         `json:"seq"`
	Type      string        `json:"type"`
	Subject   string        `json:"subject"`
	Time      time.Time     `json:"time"`
	Delivered bool          `json:"given,omitempty"` // the endpoint accepted it
	GivenUp   bool          `json:"up,omitempty"`    // it will not be retried
	Attempts  int           `json:"tries"`
	Started   time.Time     `json:"begun"`
	Took      time.Duration `json:"took"`
	Status    int           `json:"status,omitempty"`
	Reason    string        `json:"reason,omitempty"`
	Message   string        `json:"message,omitempty"`
}

func newDelivery(a *attempt) delivery {
	d := delivery{
		ID:        a.id,
		Feed:      a.at.feed,
		Seq:       a.at.seq,
		Type:      a.Type,
		Subject:   a.subject,
		Time:      a.Timestamp,
		Delivered: a.accepted(),
		Attempts:  1,
		Started:   a.started,
		Took:      a.took,
		Status:    a.status,
	}
	if a.failure != nil {
		d.Reason, d.Message = a.failure.Reason, a.failure.Message
	}
	return d
}

// add puts an attempt first. It replaces an earlier attempt of the same payload.
func (l *deliveryLog) add(d delivery) {
	if at := slices.IndexFunc(l.list, func(o delivery) bool { return o.ID == d.ID }); at >= 0 {
		d.Attempts += l.list[at].Attempts
		l.list = slices.Delete(l.list, at, at+1)
	}
	l.list = slices.Insert(l.list, 0, d)
	l.list = l.list[:min(len(l.list), logLength)]
}

func (d *delivery) state() granaryv1.WebhookDeliveryState {
	switch {
	case d.Delivered:
		return granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_DELIVERED
	case d.GivenUp:
		return granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED
	}
	return granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_RETRYING
}

func (d *delivery) proto(webhook string) *granaryv1.WebhookDelivery {
	return &granaryv1.WebhookDelivery{
		Name:                wire.WebhookName(webhook) + "/deliveries/" + d.ID,
		EventType:           d.Type,
		EventTime:           wire.Timestamp(d.Time),
		Subject:             d.Subject,
		State:               d.state(),
		Attempts:            int32(d.Attempts),
		LastAttemptTime:     wire.Timestamp(d.Started),
		LastAttemptDuration: durationpb.New(d.Took),
		StatusCode:          int32(d.Status),
		ErrorReason:         d.Reason,
		ErrorMessage:        d.Message,
	}
}

func logKey(webhook string) string { return outboxPrefix + webhook }

// withLog calls f with a webhook's delivery log, which it loads in the background on first use.
func (d *Dispatcher) withLog(webhook string, o *outbox, f func(*deliveryLog)) {
	if o.log != nil {
		f(o.log)
		return
	}
	read := &deliveryLog{}
	d.background(func(ctx context.Context) {
		data, err := d.cfg.TTLStore.GetEntry(ctx, d.host.ID().Tenant, logKey(webhook))
		if err == nil {
			err = json.Unmarshal(data, &read.list)
		}
		if err != nil && !errors.Is(err, storeapi.ErrNotFound) && ctx.Err() == nil {
			d.host.Log().Warn("reading the webhook delivery log failed; starting an empty one",
				"webhook", webhook, "error", err)
		}
	}, func() {
		if o.log == nil {
			o.log = read
		}
		f(o.log)
	})
}

// logBatch adds the attempts of a batch to the log. If last is set, none of them will be retried.
func (d *Dispatcher) logBatch(b *batch, o *outbox, last bool) {
	if len(b.attempts) == 0 {
		return
	}
	id := b.hook.ID
	d.withLog(id, o, func(l *deliveryLog) {
		for i := range b.attempts {
			entry := newDelivery(&b.attempts[i])
			entry.GivenUp = !entry.Delivered && (last || !o.willRetry(eventRef{entry.Feed, entry.Seq}))
			d.cfg.count(&entry)
			l.add(entry)
		}
		d.saveLog(id, l)
	})
}

// willRetry reports whether a rejected event will be sent again.
func (o *outbox) willRetry(at eventRef) bool {
	f := o.feeds[at.feed]
	return o.retries[at] != nil || f != nil && f.open && f.after < at.seq
}

// saveLog stores the log in the background. Saves do not overlap, so the newest state wins.
func (d *Dispatcher) saveLog(webhook string, l *deliveryLog) {
	if l.saving {
		l.dirty = true
		return
	}
	data, err := json.Marshal(l.list)
	if err != nil {
		return
	}
	l.saving, l.dirty = true, false
	d.background(func(ctx context.Context) {
		if err := d.cfg.TTLStore.PutEntry(
			ctx,
			d.host.ID().Tenant,
			logKey(webhook),
			data,
			logTTL,
		); err != nil &&
			ctx.Err() == nil {
			d.host.Log().Warn("saving the webhook delivery log failed", "webhook", webhook, "error", err)
		}
	}, func() {
		if l.saving = false; l.dirty {
			d.saveLog(webhook, l)
		}
	})
}

// pruneLog removes the deliveries of a deleted knowledge base.
func (d *Dispatcher) pruneLog(webhook string, o *outbox, id string) {
	d.withLog(webhook, o, func(l *deliveryLog) {
		n := len(l.list)
		l.list = slices.DeleteFunc(l.list, func(e delivery) bool { return e.Feed == id })
		if len(l.list) < n {
			d.saveLog(webhook, l)
		}
	})
}

func (d *Dispatcher) dropLog(ctx context.Context, webhook string) {
	if err := d.cfg.TTLStore.DeleteEntry(ctx, d.host.ID().Tenant, logKey(webhook)); err != nil {
		d.host.Log().Warn("deleting the webhook delivery log failed; it expires in 30 days",
			"webhook", webhook, "error", err)
	}
}

// find returns a recent delivery by its ID.
func (l *deliveryLog) find(id string) (*delivery, error) {
	for i := range l.list {
		if l.list[i].ID == id {
			return &l.list[i], nil
		}
	}
	return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonDeliveryNotFound,
		"%q is not among the last %d deliveries; resend all events since a point in time instead", id, logLength)
}

// Deliveries calls then on the mailbox with a webhook's recent deliveries, newest first. A
// state other than zero filters them.
func (d *Dispatcher) Deliveries(
	webhook string,
	state granaryv1.WebhookDeliveryState,
	then func([]*granaryv1.WebhookDelivery),
) {
	d.withLog(webhook, d.ensureOutbox(webhook), func(l *deliveryLog) {
		var out []*granaryv1.WebhookDelivery
		for i := range l.list {
			if state == 0 || state == l.list[i].state() {
				out = append(out, l.list[i].proto(webhook))
			}
		}
		then(out)
	})
}
