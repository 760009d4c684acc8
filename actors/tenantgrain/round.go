package tenantgrain

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Courier brings letters to webhooks.
type Courier interface {
	// Check refuses an address that can never be posted to. Errors are *pipeline.Error.
	Check(url string) error
	// Send posts a letter. Errors are *pipeline.Error, or wrap the context's.
	Send(ctx context.Context, l webhook.Letter) (webhook.Answer, error)
}

const (
	roundTime   = 2 * time.Second // after which a round begins no further letter of a journal
	feedPage    = 200             // events read at a time
	badInARow   = 3               // letters of a round that are refused, none being taken, before it gives up
	mostRetryIn = time.Hour       // of what an address may ask for
)

// round is what one webhook is sent in one go, beside the mailbox: letters of one journal one
// after the other, those of several side by side. The grain makes of it what it comes to.
type round struct {
	cfg    *Config
	tenant string
	head   int64 // of the tenant's journal
	hook   kb.Webhook
	salts  [][]byte
	width  int
	hush   <-chan struct{} // closed: begin no further letter
	until  time.Time

	feeds []*feedRead
	late  []*lateRead

	taken, refused atomic.Int32
	gone           atomic.Bool // the address says so
	mu             sync.Mutex
	tries          []attempt
	wait           time.Duration // the address asks for
}

// feedRead is how far a journal was told in a round.
type feedRead struct {
	name  string
	after int64
	since time.Time

	sound   int64      // after, before the first letter that was refused
	refused []letterAt // in order
	end     bool       // there is nothing behind after
	missing bool       // there is no such journal
	failed  bool       // it could not be read
}

type lateRead struct {
	at             letterAt
	taken, refused bool
	missing        bool // its event is not there any more
	failed         bool // it could not be read
}

// attempt is a try to deliver a letter.
type attempt struct {
	*letter
	begun   time.Time
	took    time.Duration
	status  int
	failure *pipeline.Error // nil: it was answered
}

func (a *attempt) taken() bool { return a.status >= 200 && a.status < 300 }

// run sends what there is until that is all, time is over, or nobody takes it.
func (r *round) run(ctx context.Context) {
	jobs := make([]func(), 0, len(r.late)+len(r.feeds))
	for _, l := range r.late {
		jobs = append(jobs, func() { r.sendLate(ctx, l) })
	}
	for _, f := range r.feeds {
		jobs = append(jobs, func() { r.sendFeed(ctx, f) })
	}
	room := make(chan struct{}, r.width)
	var all sync.WaitGroup
	for _, job := range jobs {
		room <- struct{}{}
		all.Go(func() {
			defer func() { <-room }()
			job()
		})
	}
	all.Wait()
}

// over reports whether no further letter is to be begun.
func (r *round) over(ctx context.Context) bool {
	select {
	case <-r.hush:
		return true
	default:
	}
	return ctx.Err() != nil || r.gone.Load() || r.taken.Load() == 0 && r.refused.Load() >= badInARow
}

func (r *round) sendLate(ctx context.Context, l *lateRead) {
	if r.over(ctx) {
		return
	}
	page, err := r.read(ctx, &feedRead{name: l.at.feed, after: l.at.seq - 1}, 1)
	switch {
	case err != nil:
		l.missing, l.failed = isGone(err), true
	case len(page.letters) == 0 || page.letters[0].at != l.at:
		l.missing = true
	default:
		l.taken, l.refused = r.send(ctx, page.letters[0])
	}
}

func (r *round) sendFeed(ctx context.Context, f *feedRead) {
	sent := false // one at least, however long it took to read it
	for !r.over(ctx) && (!sent || !r.cfg.Now().After(r.until)) {
		page, err := r.read(ctx, f, feedPage)
		if err != nil {
			f.missing, f.failed = isGone(err), true
			return
		}
		if !f.since.IsZero() {
			f.since, f.after = time.Time{}, page.from
		}
		for _, l := range page.letters {
			if r.hook.Wants(l.Type, docOwner(l.Data.KnowledgeBase)) {
				if r.over(ctx) || sent && r.cfg.Now().After(r.until) {
					return
				}
				sent = true
				taken, refused := r.send(ctx, l)
				switch {
				case refused:
					if len(f.refused) == 0 {
						f.sound = f.after
					}
					f.refused = append(f.refused, l.at)
				case !taken:
					return
				}
			}
			f.after = l.at.seq
		}
		if f.after = page.to; page.end {
			f.end = true
			return
		}
	}
}

// docOwner takes the id out of a knowledge base's name.
func docOwner(name string) string { return wire.ResourceID(name) }

// send tries to deliver a letter once. One that was cut short is neither taken nor refused.
func (r *round) send(ctx context.Context, l *letter) (taken, refused bool) {
	a := deliver(ctx, r.cfg, r.tenant, &r.hook, r.salts, l)
	if a == nil {
		return false, false
	}
	r.mu.Lock()
	r.tries = append(r.tries, a.attempt)
	r.wait = max(r.wait, a.wait)
	r.mu.Unlock()
	if a.taken() {
		r.taken.Add(1)
		return true, false
	}
	r.refused.Add(1)
	if a.status == http.StatusGone {
		r.gone.Store(true)
	}
	return false, true
}

// delivered is an attempt, and how long the address asks to be left alone.
type delivered struct {
	attempt
	wait time.Duration
}

// deliver sends a letter; nil when ctx ended meanwhile.
func deliver(ctx context.Context, d *Config, tenant string, w *kb.Webhook, salts [][]byte, l *letter) *delivered {
	begun := d.Now()
	answer, err := d.Courier.Send(ctx, webhook.Letter{Tenant: tenant, Webhook: w.ID, Salts: salts, URL: w.URL, ID: l.id, Body: l.encode()})
	out := &delivered{attempt: attempt{letter: l, begun: begun, took: d.Now().Sub(begun), status: answer.Status}, wait: min(answer.RetryAfter, mostRetryIn)}
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		var ok bool
		if out.failure, ok = errors.AsType[*pipeline.Error](err); !ok {
			out.failure = &pipeline.Error{Reason: kb.ReasonInternal, Message: "internal error"}
		}
	}
	return out
}

// isGone tells that a journal is not there, or not that far: the knowledge base was deleted.
func isGone(err error) bool {
	return kb.Is(err, kb.ReasonKnowledgeBaseNotFound) || kb.Is(err, kb.ReasonResumeTokenInvalid)
}

// lettersPage is what a part of a journal tells webhooks.
type lettersPage struct {
	letters  []*letter
	from, to int64 // it has all events after from, up to to
	end      bool  // there are none behind
}

// read reads the next events of a journal.
func (r *round) read(ctx context.Context, f *feedRead, limit int) (*lettersPage, error) {
	if f.name == ownFeed {
		return r.readOwn(ctx, f, limit)
	}
	ctx, cancel := context.WithTimeout(ctx, grain.AskTimeout)
	defer cancel()
	q := &nodev1.ReadEvents{AfterRevision: f.after, Limit: int32(limit), IncludeDocuments: true}
	if !f.since.IsZero() {
		q.Since = timestamppb.New(f.since)
	}
	answer, err := r.cfg.Asker.Ask(ctx, grain.KindKB, r.tenant, f.name, &nodev1.KnowledgeBaseCall{
		Header:    grain.InternalHeader(r.tenant),
		Operation: &nodev1.KnowledgeBaseCall_ReadEvents{ReadEvents: q}})
	if err != nil {
		return nil, err
	}
	reply, ok := answer.(*nodev1.KnowledgeBaseReply)
	if !ok {
		return nil, grain.InternalError()
	}
	if e := reply.GetError(); e != nil {
		return nil, wire.ErrorOf(e)
	}
	got := reply.GetEvents()
	page := &lettersPage{from: got.GetRevision(), to: got.GetRevision(), end: true}
	for i, e := range got.GetEvents() {
		if i == 0 {
			page.from = e.GetRevision() - 1
		}
		page.to = e.GetRevision()
		if l := newLetter(r.tenant, f.name, got.GetUid(), e, got.GetDocuments()[e.GetDocument()]); l != nil {
			page.letters = append(page.letters, l)
		}
	}
	page.end = page.to >= got.GetRevision()
	return page, nil
}

// readOwn reads the tenant's own journal, which tells of knowledge bases that are gone.
func (r *round) readOwn(ctx context.Context, f *feedRead, limit int) (*lettersPage, error) {
	id := journal.Identity{Kind: grain.KindTenant, Tenant: r.tenant, ID: r.tenant}
	after := f.after
	if !f.since.IsZero() {
		first, err := storeio.RevisionBefore(ctx, r.cfg.Store, id, f.since, r.head)
		if err != nil {
			return nil, err
		}
		after = min(after, first)
	}
	list, err := r.cfg.Store.Events(ctx, id, after, limit)
	if err != nil {
		return nil, err
	}
	page := &lettersPage{from: after, to: after}
	for _, e := range list {
		page.to = e.Seq
		if l := newOwnLetter(r.tenant, e); l != nil {
			page.letters = append(page.letters, l)
		}
	}
	page.end = len(list) < limit
	return page, nil
}

// newRound plans what a webhook is sent now.
func (g *tenantGrain) newRound(w kb.Webhook, o *outbox) *round {
	now := g.cfg.Now()
	r := &round{cfg: g.cfg, tenant: g.ID().Tenant, head: g.Committed(), hook: w, salts: w.Salts(now), width: feedsPerRound, hush: g.mail.hush, until: now.Add(roundTime)}
	if !o.failing.IsZero() {
		r.width = 1
	}
	for _, at := range o.dueLate(now) {
		r.late = append(r.late, &lateRead{at: at})
	}
	o.turn++
	for _, name := range o.dueFeeds(now) {
		f := o.feeds[name]
		f.turn, f.moved = o.turn, false
		r.feeds = append(r.feeds, &feedRead{name: name, after: f.after, since: f.since})
	}
	return r
}
