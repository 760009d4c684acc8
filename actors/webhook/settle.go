package webhook

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
)

// finishBatch commits the result of a batch and continues. If the webhook was disabled
// meanwhile, it only logs the attempts.
func (d *Dispatcher) finishBatch(b *batch, o *outbox, disabled bool) {
	if disabled {
		d.logBatch(b, o, true)
		return
	}
	set, clear, reason := o.settle(b, d.cfg.Now(), d.cfg.Jitter)
	events := d.disable(b.hook.ID, reason)
	d.logBatch(b, o, len(events) > 0)
	switch {
	case len(events) > 0:
		d.host.CommitEvents(events)
	case len(set)+len(clear) > 0:
		d.host.CommitCounters(set, clear)
	default:
		d.Dispatch()
	}
}

// disable returns the events that disable a webhook, or none if reason is empty.
func (d *Dispatcher) disable(id, reason string) []kb.Event {
	if reason == "" {
		return nil
	}
	events, err := d.host.Tenant().UpdateWebhook(id, func(w *tenant.Webhook) { w.Disable(reason, d.cfg.Now()) })
	if err != nil {
		return nil
	}
	d.host.Log().Info("webhook disabled", "webhook", id, "reason", reason)
	return events
}

// settle applies the result of a batch. It returns the counters to set and to delete, or the
// reason to disable the webhook.
func (o *outbox) settle(
	b *batch,
	now time.Time,
	jitter func() float64,
) (set []storeapi.Counter, clear []string, disable string) {
	id := b.hook.ID
	accepted, rejected := b.accepted.Load() > 0, 0
	for _, f := range b.feeds { // retries do not count: each has its own backoff
		rejected += len(f.rejected)
	}
	exhausted := !accepted && rejected > 0 && !o.failingSince.IsZero() && now.Sub(o.failingSince) >= disableAfter
	switch {
	case b.gone.Load():
		return nil, nil, tenant.WebhookGone
	case exhausted && rejected > 1:
		return nil, nil, tenant.WebhookFailing
	case accepted || exhausted: // an endpoint that rejected only one event may accept others
		clear = append(clear, o.reconfigure(id, false)...)
	case rejected > 0:
		o.next = now.Add(max(backoff(endpointBackoff, o.failures, jitter()), b.retryAfter))
		o.failures++
		if o.failingSince.IsZero() {
			o.failingSince = now
		}
		set = append(set, endpointCounter(id, o))
	}
	retrySet, retryClear := o.settleRetries(b, id, now, jitter)
	feedSet, feedClear := o.settleFeeds(b, id, accepted, exhausted, now, jitter)
	return slices.Concat(set, retrySet, feedSet), slices.Concat(clear, retryClear, feedClear), ""
}

// settleRetries applies the outcomes of a batch's retries.
func (o *outbox) settleRetries(
	b *batch,
	id string,
	now time.Time,
	jitter func() float64,
) (set []storeapi.Counter, clear []string) {
	for _, read := range b.retries {
		r := o.retries[read.at]
		switch {
		case r == nil: // its knowledge base was deleted
		case read.accepted, read.missing, read.rejected && r.attempts >= len(retryBackoff):
			delete(o.retries, read.at)
			clear = append(clear, retryName(id, read.at))
		case read.failed:
			r.due = now.Add(readRetryDelay)
		case read.rejected:
			r.due = now.Add(backoff(retryBackoff, r.attempts, jitter()))
			r.attempts++
			set = append(set, retryCounter(id, read.at, r))
		}
	}
	return set, clear
}

// settleFeeds advances the cursors. If the endpoint accepted nothing, a cursor stays before the
// first rejection. Otherwise rejected events become retries, so they do not block their feed.
func (o *outbox) settleFeeds(
	b *batch,
	id string,
	accepted, exhausted bool,
	now time.Time,
	jitter func() float64,
) (set []storeapi.Counter, clear []string) {
	for _, read := range b.feeds {
		f := o.feeds[read.name]
		if f == nil || f.rewound {
			continue
		}
		end := read.end
		switch {
		case len(read.rejected) == 0 || exhausted:
		case accepted:
			for _, at := range read.rejected {
				o.retries[at] = &retry{attempts: 1, due: now.Add(backoff(retryBackoff, 0, jitter()))}
				set = append(set, retryCounter(id, at, o.retries[at]))
			}
		default:
			read.after, end = read.beforeRejection, false
		}
		if read.missing {
			clear = append(clear, o.forget(id, read.name)...)
			continue
		}
		advanced := f.after != read.after || !f.since.Equal(read.since)
		f.after, f.since, f.notBefore = read.after, read.since, time.Time{}
		if read.failed {
			f.notBefore = now.Add(readRetryDelay)
		}
		switch {
		case end && f.reported <= f.after:
			f.open = false
			clear = append(clear, outboxPrefix+id+"/"+read.name)
		case advanced:
			set = append(set, feedCounter(id, read.name, f))
		}
	}
	return set, clear
}
