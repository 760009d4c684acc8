package tenantgrain

import (
	"context"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// tenantMail is what a tenant's grain has to do with webhooks beside its state: what each is
// yet to be told, and the rounds that tell it.
type tenantMail struct {
	boxes map[string]*outbox // by webhook
	timer *time.Timer        // begins the next round that has to wait
	// Of the work beside the mailbox.
	under int
	ctx   context.Context
	end   context.CancelFunc
	hush  chan struct{} // closed: begin nothing more
	grace *time.Timer
}

// mailGrace is how long a hand-over waits for a letter that is under way.
const mailGrace = 2 * time.Second

// asideMsg goes on with what was done beside the mailbox.
type asideMsg struct {
	of   context.Context
	done func()
}

// mailMsg: look whether something is to be sent.
type mailMsg struct{}

func (g *tenantGrain) openMail(counters []journal.Counter) {
	g.mail = tenantMail{boxes: outboxesOf(counters), hush: make(chan struct{})}
	g.mail.ctx, g.mail.end = context.WithCancel(context.Background())
}

// aside runs work beside the mailbox and then done on it, as long as this activation lives. An
// idle grain does not leave meanwhile.
func (g *tenantGrain) aside(work func(context.Context), done func()) {
	g.mail.under++
	of := g.mail.ctx
	go func() {
		work(of)
		g.Tell(&asideMsg{of, func() {
			g.mail.under--
			done()
		}})
	}()
}

func (g *tenantGrain) asideDone(m *asideMsg) {
	if m.of != g.mail.ctx || !g.Active() || g.Err() != nil {
		return
	}
	m.done()
	g.leaveWhenDrained()
}

// hushMail has rounds end with the letters that are under way; those that take long are cut off.
func (g *tenantGrain) hushMail() {
	if g.mail.timer != nil {
		g.mail.timer.Stop()
	}
	if g.mail.under == 0 || g.mail.grace != nil {
		return
	}
	close(g.mail.hush)
	g.mail.grace = time.AfterFunc(mailGrace, g.mail.end)
}

// endMail ends all that runs beside the mailbox.
func (g *tenantGrain) endMail() {
	for _, t := range []*time.Timer{g.mail.timer, g.mail.grace} {
		if t != nil {
			t.Stop()
		}
	}
	if g.mail.end != nil {
		g.mail.end()
	}
	g.mail.under = 0
}

// sendsMail reports whether webhooks are told anything at all.
func (g *tenantGrain) sendsMail() bool {
	return g.tenant != nil && g.cfg.Courier != nil && g.tenant.State() == kb.TenantActive
}

// mailDue is when something is to be sent; zero: never.
func (g *tenantGrain) mailDue() time.Time {
	var at time.Time
	if !g.sendsMail() {
		return at
	}
	for _, w := range g.tenant.Webhooks() {
		if o := g.mail.boxes[w.ID]; o != nil && w.Disabled == "" {
			at = earliest(at, o.due())
		}
	}
	return at
}

// sendMail begins a round for each webhook that is to be told something now, and comes back for
// the others.
func (g *tenantGrain) sendMail() {
	if !g.CanDecide() || g.finishing || !g.sendsMail() {
		return
	}
	now := g.cfg.Now()
	var next time.Time
	for _, w := range g.tenant.Webhooks() {
		o := g.mail.boxes[w.ID]
		if o == nil || o.busy || w.Disabled != "" {
			continue
		}
		if at := o.due(); at.IsZero() || at.After(now) {
			next = earliest(next, at)
			continue
		}
		o.busy = true
		r := g.newRound(w, o)
		g.aside(r.run, func() {
			o.busy = false
			if now, err := g.tenant.Webhook(w.ID); err == nil {
				g.roundEnded(r, o, now.Disabled != "")
			}
		})
	}
	if g.mail.timer != nil {
		g.mail.timer.Stop()
	}
	if !next.IsZero() {
		g.mail.timer = time.AfterFunc(max(next.Sub(now), time.Millisecond), func() { g.Tell(&mailMsg{}) })
	}
}

// roundEnded stores what a round came to, and goes on. Somebody may have disabled the webhook
// meanwhile: then there is only to tell what was sent.
func (g *tenantGrain) roundEnded(r *round, o *outbox, disabled bool) {
	if disabled {
		g.logRound(r, o, true)
		return
	}
	set, clear, events := g.settleRound(r, o)
	g.logRound(r, o, len(events) > 0)
	if len(events) > 0 {
		g.decideDisabled(events)
		return
	}
	if len(set)+len(clear) == 0 {
		g.sendMail()
		return
	}
	if _, err := g.EnqueueCounters(set, clear...); err == nil {
		g.Flush()
	}
}

// decideDisabled has a webhook disabled that nobody switched off.
func (g *tenantGrain) decideDisabled(events []kb.Event) {
	w, err := g.Enqueue(tenantState{g.tenant}, grain.System, events)
	if err != nil {
		return
	}
	g.followWebhooks(w, events)
	s := g.settings()
	w.Done = func(err error) {
		if err == nil {
			g.publish(s, func() {})
		}
	}
	g.Flush()
}

// settleRound takes in what a round came to: counters to store and to remove, and what is
// decided of the webhook.
func (g *tenantGrain) settleRound(r *round, o *outbox) (set []journal.Counter, clear []string, events []kb.Event) {
	now, id := g.cfg.Now(), r.hook.ID
	taken, refused := r.taken.Load() > 0, 0
	for _, f := range r.feeds { // of single events each has a time of its own
		refused += len(f.refused)
	}
	worn := !taken && refused > 0 && !o.failing.IsZero() && now.Sub(o.failing) >= endpointPatience
	switch {
	case r.gone.Load():
		return nil, nil, g.disable(id, kb.WebhookGone)
	case worn && refused > 1:
		return nil, nil, g.disable(id, kb.WebhookFailing)
	case taken || worn: // who has refused a single event for so long may take others
		clear = append(clear, o.change(id, false)...)
	case refused > 0:
		o.next = now.Add(max(pause(endpointPauses, o.misses, g.cfg.Jitter()), r.wait))
		o.misses++
		if o.failing.IsZero() {
			o.failing = now
		}
		set = append(set, endpointCounter(id, o))
	}
	lateSet, lateClear := o.settleLate(r, id, now, g.cfg.Jitter)
	feedSet, feedClear := o.settleFeeds(r, id, taken, worn, now, g.cfg.Jitter)
	return append(append(set, lateSet...), feedSet...), append(append(clear, lateClear...), feedClear...), nil
}

func (g *tenantGrain) disable(id, why string) []kb.Event {
	events, err := g.tenant.UpdateWebhook(id, func(w *kb.Webhook) { w.Disable(why, g.cfg.Now()) })
	if err != nil {
		return nil
	}
	g.Log().Info("a webhook is disabled", "webhook", id, "reason", why)
	return events
}

// settleLate takes in what became of single events.
func (o *outbox) settleLate(r *round, id string, now time.Time, chance func() float64) (set []journal.Counter, clear []string) {
	for _, read := range r.late {
		l := o.late[read.at]
		switch {
		case l == nil: // its knowledge base is gone
		case read.taken, read.missing, read.refused && l.tries >= len(latePauses):
			delete(o.late, read.at)
			clear = append(clear, lateName(id, read.at))
		case read.failed:
			l.due = now.Add(feedAgain)
		case read.refused:
			l.due = now.Add(pause(latePauses, l.tries, chance()))
			l.tries++
			set = append(set, lateCounter(id, read.at, l))
		}
	}
	return set, clear
}

// settleFeeds takes in how far journals were told. If the address takes nothing they stay where
// they are; else what it refused is tried again by itself, and holds up nothing.
func (o *outbox) settleFeeds(r *round, id string, taken, worn bool, now time.Time, chance func() float64) (set []journal.Counter, clear []string) {
	for _, read := range r.feeds {
		f := o.feeds[read.name]
		if f == nil || f.moved {
			continue
		}
		end := read.end
		switch {
		case len(read.refused) == 0 || worn:
		case taken:
			for _, at := range read.refused {
				o.late[at] = &late{tries: 1, due: now.Add(pause(latePauses, 0, chance()))}
				set = append(set, lateCounter(id, at, o.late[at]))
			}
		default:
			read.after, end = read.sound, false
		}
		if read.missing {
			clear = append(clear, o.forget(id, read.name)...)
			continue
		}
		moved := f.after != read.after || !f.since.Equal(read.since)
		f.after, f.since, f.wait = read.after, read.since, time.Time{}
		if read.failed {
			f.wait = now.Add(feedAgain)
		}
		switch {
		case end && f.told <= f.after:
			f.open = false
			clear = append(clear, outboxPrefix+id+"/"+read.name)
		case moved:
			set = append(set, feedCounter(id, read.name, f))
		}
	}
	return set, clear
}

// reportEvents takes the word of a knowledge base that it has something for webhooks.
func (g *tenantGrain) reportEvents(c grain.Call, q *nodev1.ReportEvents) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	var set []journal.Counter
	for _, w := range g.tenant.Webhooks() {
		if w.Disabled == "" && w.Covers(q.GetKnowledgeBase()) {
			if o := g.box(w.ID); o.hear(q.GetKnowledgeBase(), q.GetFirstRevision(), q.GetRecalled()) {
				set = append(set, feedCounter(w.ID, q.GetKnowledgeBase(), o.feeds[q.GetKnowledgeBase()]))
			}
		}
	}
	if len(set) == 0 { // only the owner knows that they will hear of it
		g.WithReadLease(grain.OrReply(c, func() { g.answer(c, tenantDone()) }))
		return
	}
	g.store(set, func(err error) {
		if err != nil {
			c.Reply(nil, err)
			return
		}
		c.Reply(tenantDone(), nil)
	})
}

// store commits counters and then calls done.
func (g *tenantGrain) store(set []journal.Counter, done func(error)) {
	w, err := g.EnqueueCounters(set)
	if err != nil {
		done(err)
		return
	}
	w.Done = done
	g.Flush()
}

func (g *tenantGrain) box(id string) *outbox {
	o := g.mail.boxes[id]
	if o == nil {
		o = newOutbox()
		g.mail.boxes[id] = o
	}
	return o
}

// followWebhooks puts into the commit of events what they mean for webhooks: that one changes
// or ends, or that a knowledge base is gone.
func (g *tenantGrain) followWebhooks(w *grain.Write, events []kb.Event) {
	for i, e := range events {
		switch e := e.(type) {
		case *kb.WebhookSet:
			if o := g.mail.boxes[e.Webhook.ID]; o != nil {
				w.ClearCounters = append(w.ClearCounters, o.change(e.Webhook.ID, e.Webhook.Disabled != "")...)
			}
		case *kb.WebhookRemoved:
			if o := g.mail.boxes[e.ID]; o != nil {
				w.ClearCounters = append(w.ClearCounters, o.names(e.ID)...)
				delete(g.mail.boxes, e.ID)
			}
			g.aside(func(ctx context.Context) { g.dropLog(ctx, e.ID) }, func() {})
		case *kb.KBUnregistered:
			g.tellOfEnd(w, e.ID, w.Events[i].Seq)
		}
	}
}

// tellOfEnd ends what was to be told of a knowledge base, and has its end told.
func (g *tenantGrain) tellOfEnd(w *grain.Write, id string, seq int64) {
	for _, hook := range g.tenant.Webhooks() {
		o := g.box(hook.ID)
		w.ClearCounters = append(w.ClearCounters, o.forget(hook.ID, id)...)
		g.forgetLog(hook.ID, o, id)
		if hook.Disabled == "" && hook.Wants(kb.EventKBDeleted, id) && o.hear(ownFeed, seq, false) {
			w.SetCounters = append(w.SetCounters, feedCounter(hook.ID, ownFeed, o.feeds[ownFeed]))
		}
	}
}
