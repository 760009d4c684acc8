package kbgrain

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	markerPrefix = "events/" // of the counters that mark unreported events
	notifyRetry  = time.Second
)

// eventBacklog is the range of events that the tenant must be told about for its webhooks. The tenant reads the
// events themselves from the journal.
//
// The commit of the first such event also sets a counter, the marker, and a wake-up row stays until the tenant
// has acknowledged. A later owner finds both and reports again.
type eventBacklog struct {
	first, last int64    // unreported events; first is 0 if there are none
	sent        int64    // committed revision when the report in progress was sent; 0: none is in progress
	found       int64    // first event of earlier activations, if it was found during that report
	skipped     int64    // first event that no webhook wanted, since the webhooks were last confirmed
	markers     []string // counter names

	inherited             bool // some markers are from an earlier activation
	recovering, recovered bool // progress of the search for such markers
}

// pending reports whether there is, or may be, something to report.
func (e *eventBacklog) pending() bool { return e.first > 0 || e.recovering }

// isDue reports whether a report can be sent now. Its first event must be committed.
func (e *eventBacklog) isDue(b *base) bool {
	return e.first != 0 && e.sent == 0 && b.isOpen() && b.Committed() >= e.first
}

// needsRecovery reports whether this activation has yet to look for the markers of earlier ones.
func (e *eventBacklog) needsRecovery(b *base) bool {
	return !e.recovering && !e.recovered && b.isOpen()
}

// notifierHost is what the notifier needs of the grain.
type notifierHost interface{ HasPendingWork() bool }

// notifier tells the tenant about events that its webhooks subscribe to.
type notifier struct {
	part
	host     notifierHost
	backlog  *eventBacklog
	settings *tenantSettings
}

// track adds a write's events to the backlog, and the marker to the same commit.
func (n *notifier) track(w *grain.Write) {
	b := n.backlog
	for _, e := range w.Events {
		typ := tenant.WebhookEventType(e.Type)
		if typ == "" {
			continue
		}
		if !n.isSubscribed(typ) {
			b.skipped = cmp.Or(b.skipped, e.Seq)
			continue
		}
		b.first, b.last = cmp.Or(b.first, e.Seq), e.Seq
		if len(b.markers) == 0 {
			b.markers = []string{markerPrefix + strconv.FormatInt(e.Seq, 10)}
			w.SetCounters = append(w.SetCounters, storeapi.Counter{Name: b.markers[0], Value: e.Seq})
		}
	}
}

// isSubscribed reports whether a webhook wants this event type. Until the settings are loaded, it assumes so.
func (n *notifier) isSubscribed(eventType string) bool {
	return !n.settings.isLoaded() ||
		slices.ContainsFunc(n.settings.webhooks(), func(w tenant.WebhookFilter) bool {
			return w.Matches(eventType, n.ID().ID)
		})
}

// hasWebhooks reports whether any webhook covers this knowledge base.
func (n *notifier) hasWebhooks() bool {
	return slices.ContainsFunc(n.settings.webhooks(), func(w tenant.WebhookFilter) bool { return w.Covers(n.ID().ID) })
}

// confirmSkipped is called when the tenant pushes its webhooks. The events skipped until then were not wanted.
func (n *notifier) confirmSkipped() { n.backlog.skipped = 0 }

// reviewSkipped is called after the settings were fetched. If the webhooks differ from the known ones, a push
// was lost, and the events skipped since the last confirmation are reported after all.
func (n *notifier) reviewSkipped(known []tenant.WebhookFilter) {
	b, now := n.backlog, n.settings.webhooks()
	same := slices.EqualFunc(known, now, func(a, b tenant.WebhookFilter) bool {
		return slices.Equal(a.EventTypes, b.EventTypes) && slices.Equal(a.KnowledgeBases, b.KnowledgeBases)
	})
	if !same && b.first == 0 && n.hasWebhooks() {
		b.first = b.skipped
	}
	b.skipped = 0
}

// flush reports the backlog to the tenant if it is due.
func (n *notifier) flush() {
	b := n.backlog
	if !b.isDue(n.base) {
		return
	}
	if !n.settings.isLoaded() {
		n.settings.fetch()
		return
	}
	if !n.hasWebhooks() {
		b.first = 0
		n.clearMarkers()
		return
	}
	b.sent = n.Committed()
	m := &nodev1.ReportEvents{
		KnowledgeBase: n.ID().ID,
		FirstRevision: b.first,
		LastRevision:  b.sent,
		Recalled:      b.inherited,
	}
	n.tasks.run(func(context.Context) error {
		_, err := n.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_ReportEvents{ReportEvents: m}})
		return err
	}, func(err error) {
		sent := b.sent
		if b.sent = 0; err != nil {
			n.Log().Warn("failed to report events to the tenant; will retry", "error", err)
			n.tasks.after(notifyRetry, n.flush)
			return
		}
		b.first, b.found = b.found, 0
		if b.first == 0 && b.last > sent {
			b.first = sent + 1
		}
		if b.first == 0 {
			n.clearMarkers()
			return
		}
		n.flush()
	})
}

// clearMarkers removes the markers, and the wake-up row if no other work is pending.
func (n *notifier) clearMarkers() {
	b := n.backlog
	markers := b.markers
	b.markers, b.inherited = nil, false
	if len(markers) == 0 {
		n.DropWakeup()
		return
	}
	if _, err := n.EnqueueCounters(nil, markers...); err == nil {
		n.Flush()
	}
}

// recoverMarkers reads the markers that earlier activations left. A due wake-up row is the sign that there may be some.
func (n *notifier) recoverMarkers() {
	b := n.backlog
	if !b.needsRecovery(n.base) {
		return
	}
	if !n.host.HasPendingWork() {
		n.MarkWakeupUnknown()
	}
	b.recovering = true
	var counters []storeapi.Counter
	n.tasks.run(func(ctx context.Context) (err error) {
		counters, err = n.cfg.Counters.Counters(ctx, n.ID())
		return err
	}, func(err error) {
		b.recovering = false
		if err != nil {
			n.Log().Warn("failed to look for unreported events; will retry", "error", err)
			n.tasks.after(notifyRetry, n.recoverMarkers)
			return
		}
		b.recovered = true
		for _, c := range counters {
			if !strings.HasPrefix(c.Name, markerPrefix) || slices.Contains(b.markers, c.Name) {
				continue
			}
			b.markers, b.inherited = append(b.markers, c.Name), true
			since := &b.first
			if b.sent > 0 {
				since = &b.found
			}
			if *since == 0 || c.Value < *since {
				*since = c.Value
			}
		}
		if b.first == 0 {
			n.DropWakeup()
		}
		n.flush()
	})
}

// reset forgets the backlog of an erased journal.
func (n *notifier) reset() { *n.backlog = eventBacklog{} }
