package kbgrain

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// report is what the tenant has yet to hear for its webhooks: that something happened here,
// from which event on. The tenant reads the journal by itself when it tells them.
//
// The first such event is noted as a counter in its own commit, and a wake-up row stands until
// the tenant has answered. Whoever takes the knowledge base over finds both, and reports again.
type report struct {
	first, last int64    // events that the tenant has not heard of; 0: there are none
	sent        int64    // what was committed when the report under way was sent; 0: none is
	again       int64    // the first one that was found since, of earlier activations
	notes       []string // names of the counters that say so
	doubt       int64    // the first event since the tenant told what it wants to hear, of those that nobody did

	recalled          bool // some of the notes are an earlier activation's
	looking, lookedUp bool // for those
}

// owed reports whether there is something to report.
func (r *report) owed() bool { return r.first > 0 || r.looking }

const (
	notePrefix  = "events/"
	reportAgain = time.Second
)

// noteEvents notes what the tenant's webhooks want to hear of, in the commit that brings it.
func (g *kbGrain) noteEvents(w *grain.Write) {
	r := &g.report
	for _, e := range w.Events {
		typ := kb.WebhookEventType(e.Type)
		if typ == "" {
			continue
		}
		if !g.listenedTo(typ) {
			r.doubt = cmp.Or(r.doubt, e.Seq)
			continue
		}
		r.first, r.last = cmp.Or(r.first, e.Seq), e.Seq
		if len(r.notes) == 0 {
			r.notes = []string{notePrefix + strconv.FormatInt(e.Seq, 10)}
			w.SetCounters = append(w.SetCounters, journal.Counter{Name: r.notes[0], Value: e.Seq})
		}
	}
}

// listenedTo reports whether a webhook wants to hear of a type of event here. Before the tenant has
// told, it may.
func (g *kbGrain) listenedTo(typ string) bool {
	s := g.ensureWork().settings
	return s == nil || slices.ContainsFunc(s.webhooks, func(w kb.WebhookWish) bool { return w.Wants(typ, g.ID().ID) })
}

// hearLate takes in what the tenant answered when it was asked what webhooks want to hear. If
// that is not what was known, its word did not come when it changed: what happened since the
// last one is reported.
func (g *kbGrain) hearLate(known []kb.WebhookWish) {
	r, now := &g.report, g.work.settings.webhooks
	same := slices.EqualFunc(known, now, func(a, b kb.WebhookWish) bool {
		return slices.Equal(a.EventTypes, b.EventTypes) && slices.Equal(a.KnowledgeBases, b.KnowledgeBases)
	})
	if !same && r.first == 0 && g.covered() {
		r.first = r.doubt
	}
	r.doubt = 0
}

// covered reports whether a webhook wants to hear anything of here.
func (g *kbGrain) covered() bool {
	return slices.ContainsFunc(g.work.settings.webhooks, func(w kb.WebhookWish) bool { return w.Covers(g.ID().ID) })
}

// reportEvents tells the tenant, once what it is told of is committed.
func (g *kbGrain) reportEvents() {
	r := &g.report
	if r.first == 0 || r.sent > 0 || !g.CanDecide() || g.kb.Phase() != kb.PhaseActive || g.Committed() < r.first {
		return
	}
	w := g.ensureWork()
	if w.settings == nil {
		g.askSettings()
		return
	}
	if !g.covered() {
		r.first = 0
		g.reported()
		return
	}
	r.sent = g.Committed()
	m := &nodev1.ReportEvents{KnowledgeBase: g.ID().ID, FirstRevision: r.first, Recalled: r.recalled}
	g.inBackground(func(context.Context) error {
		_, err := g.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_ReportEvents{ReportEvents: m}})
		return err
	}, func(err error) {
		sent := r.sent
		if r.sent = 0; err != nil {
			g.Log().Warn("the tenant was not told of events yet", "error", err)
			g.soon(reportAgain, g.reportEvents)
			return
		}
		r.first, r.again = r.again, 0
		if r.first == 0 && r.last > sent {
			r.first = sent + 1
		}
		if r.first == 0 {
			g.reported()
			return
		}
		g.reportEvents()
	})
}

// reported takes the notes away, and the wake-up row if nothing else is owed.
func (g *kbGrain) reported() {
	r := &g.report
	notes := r.notes
	r.notes, r.recalled = nil, false
	if len(notes) == 0 {
		g.DropWakeup()
		return
	}
	if _, err := g.EnqueueCounters(nil, notes...); err == nil {
		g.Flush()
	}
}

// recallReport looks for what an earlier activation noted, which a wake-up row tells of.
func (g *kbGrain) recallReport() {
	r := &g.report
	if r.looking || r.lookedUp || !g.CanDecide() || g.kb.Phase() != kb.PhaseActive {
		return
	}
	if !g.HasPendingWork() {
		g.MarkWakeupUnknown()
	}
	r.looking = true
	var noted []journal.Counter
	g.inBackground(func(ctx context.Context) (err error) {
		noted, err = g.cfg.Counters.Counters(ctx, g.ID())
		return err
	}, func(err error) {
		r.looking = false
		if err != nil {
			g.Log().Warn("not known yet whether the tenant was told of events", "error", err)
			g.soon(reportAgain, g.recallReport)
			return
		}
		r.lookedUp = true
		for _, c := range noted {
			if !strings.HasPrefix(c.Name, notePrefix) || slices.Contains(r.notes, c.Name) {
				continue
			}
			r.notes, r.recalled = append(r.notes, c.Name), true
			since := &r.first
			if r.sent > 0 {
				since = &r.again
			}
			if *since == 0 || c.Value < *since {
				*since = c.Value
			}
		}
		if r.first == 0 {
			g.DropWakeup()
		}
		g.reportEvents()
	})
}
