package tenantgrain

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The last deliveries of a webhook are for people to look at. They are on the shelf: to lose
// them loses no event.

const (
	logLength = 100
	logKept   = 30 * 24 * time.Hour
)

// deliveryLog are the last deliveries of a webhook, the newest first.
type deliveryLog struct {
	list    []delivery
	saving  bool
	unsaved bool // something came while it was being saved
}

// delivery is a letter and what became of it.
type delivery struct {
	ID      string        `json:"id"`
	Feed    string        `json:"feed"`
	Seq     int64         `json:"seq"`
	Type    string        `json:"type"`
	Subject string        `json:"subject"`
	Time    time.Time     `json:"time"`
	Given   bool          `json:"given,omitempty"` // it was taken
	Up      bool          `json:"up,omitempty"`    // it is tried no more
	Tries   int           `json:"tries"`
	Begun   time.Time     `json:"begun"`
	Took    time.Duration `json:"took"`
	Status  int           `json:"status,omitempty"`
	Reason  string        `json:"reason,omitempty"`
	Message string        `json:"message,omitempty"`
}

func newDelivery(a *attempt) delivery {
	d := delivery{ID: a.id, Feed: a.at.feed, Seq: a.at.seq, Type: a.Type, Subject: a.subject, Time: a.Timestamp, Given: a.taken(), Tries: 1,
		Begun: a.begun, Took: a.took, Status: a.status}
	if a.failure != nil {
		d.Reason, d.Message = a.failure.Reason, a.failure.Message
	}
	return d
}

// add puts a try in front, in the place of the one before it of the same letter.
func (l *deliveryLog) add(d delivery) {
	if at := slices.IndexFunc(l.list, func(o delivery) bool { return o.ID == d.ID }); at >= 0 {
		d.Tries += l.list[at].Tries
		l.list = slices.Delete(l.list, at, at+1)
	}
	l.list = slices.Insert(l.list, 0, d)
	l.list = l.list[:min(len(l.list), logLength)]
}

func (d *delivery) state() granaryv1.WebhookDeliveryState {
	switch {
	case d.Given:
		return granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_DELIVERED
	case d.Up:
		return granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_FAILED
	}
	return granaryv1.WebhookDeliveryState_WEBHOOK_DELIVERY_STATE_RETRYING
}

func (d *delivery) proto(webhook string) *granaryv1.WebhookDelivery {
	return &granaryv1.WebhookDelivery{Name: wire.WebhookName(webhook) + "/deliveries/" + d.ID, EventType: d.Type, EventTime: wire.Timestamp(d.Time), Subject: d.Subject,
		State: d.state(), Attempts: int32(d.Tries), LastAttemptTime: wire.Timestamp(d.Begun), LastAttemptDuration: durationpb.New(d.Took),
		StatusCode: int32(d.Status), ErrorReason: d.Reason, ErrorMessage: d.Message}
}

func logKey(webhook string) string { return outboxPrefix + webhook }

// withLog runs f when the deliveries of a webhook are in memory.
func (g *tenantGrain) withLog(webhook string, o *outbox, f func(*deliveryLog)) {
	if o.log != nil {
		f(o.log)
		return
	}
	read := &deliveryLog{}
	g.aside(func(ctx context.Context) {
		data, err := g.cfg.Shelf.GetShelf(ctx, g.ID().Tenant, logKey(webhook))
		if err == nil {
			err = json.Unmarshal(data, &read.list)
		}
		if err != nil && !errors.Is(err, journal.ErrNotFound) && ctx.Err() == nil {
			g.Log().Warn("the last deliveries of a webhook are lost", "webhook", webhook, "error", err)
		}
	}, func() {
		if o.log == nil {
			o.log = read
		}
		f(o.log)
	})
}

// logRound notes the tries of a round; last: there are no more.
func (g *tenantGrain) logRound(r *round, o *outbox, last bool) {
	if len(r.tries) == 0 {
		return
	}
	id := r.hook.ID
	g.withLog(id, o, func(l *deliveryLog) {
		for i := range r.tries {
			d := newDelivery(&r.tries[i])
			d.Up = !d.Given && (last || !o.triesAgain(letterAt{d.Feed, d.Seq}))
			g.cfg.counts.letter(&d)
			l.add(d)
		}
		g.saveLog(id, l)
	})
}

// triesAgain reports whether an event that was refused is sent again.
func (o *outbox) triesAgain(at letterAt) bool {
	f := o.feeds[at.feed]
	return o.late[at] != nil || f != nil && f.open && f.after < at.seq
}

// saveLog stores deliveries, one state after the other.
func (g *tenantGrain) saveLog(webhook string, l *deliveryLog) {
	if l.saving {
		l.unsaved = true
		return
	}
	data, err := json.Marshal(l.list)
	if err != nil {
		return
	}
	l.saving, l.unsaved = true, false
	g.aside(func(ctx context.Context) {
		if err := g.cfg.Shelf.PutShelf(ctx, g.ID().Tenant, logKey(webhook), data, logKept); err != nil && ctx.Err() == nil {
			g.Log().Warn("the last deliveries of a webhook are not stored", "webhook", webhook, "error", err)
		}
	}, func() {
		if l.saving = false; l.unsaved {
			g.saveLog(webhook, l)
		}
	})
}

// forgetLog drops the deliveries of a knowledge base that is gone.
func (g *tenantGrain) forgetLog(webhook string, o *outbox, id string) {
	g.withLog(webhook, o, func(l *deliveryLog) {
		n := len(l.list)
		l.list = slices.DeleteFunc(l.list, func(d delivery) bool { return d.Feed == id })
		if len(l.list) < n {
			g.saveLog(webhook, l)
		}
	})
}

func (g *tenantGrain) dropLog(ctx context.Context, webhook string) {
	if err := g.cfg.Shelf.DropShelf(ctx, g.ID().Tenant, logKey(webhook)); err != nil {
		g.Log().Warn("the last deliveries of a deleted webhook stay for a month", "webhook", webhook, "error", err)
	}
}

// findDelivery finds one of the last deliveries.
func (l *deliveryLog) find(id string) (*delivery, error) {
	for i := range l.list {
		if l.list[i].ID == id {
			return &l.list[i], nil
		}
	}
	return nil, kb.Errorf(kb.CodeNotFound, kb.ReasonDeliveryNotFound, "%q is not among the last %d deliveries; send again what there was from a moment on", id, logLength)
}
