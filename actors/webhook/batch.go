package webhook

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline"
)

const (
	batchTime     = 2 * time.Second // after this long a batch starts no further event of a feed
	feedPage      = 200             // events per read
	maxRejections = 3               // rejections without any success that end a batch
	maxRetryAfter = time.Hour       // cap on an endpoint's Retry-After
)

// A batch is one background run of deliveries to one webhook. It sends the events of one journal in order,
// and different journals concurrently. The [Dispatcher] applies the result on the mailbox.
type batch struct {
	cfg         *Config
	tenant      string
	head        int64 // of the tenant's journal
	hook        tenant.Webhook
	salts       [][]byte
	concurrency int
	stop        <-chan struct{} // closed: start no further delivery
	until       time.Time

	feeds   []*feedProgress
	retries []*retryProgress

	accepted, rejected atomic.Int32
	gone               atomic.Bool // the endpoint answered 410 Gone
	mu                 sync.Mutex
	attempts           []attempt
	retryAfter         time.Duration // longest Retry-After received
}

// feedProgress is how far a batch advanced in one journal.
type feedProgress struct {
	name  string
	after int64
	since time.Time

	beforeRejection int64      // value of after before the first rejection
	rejected        []eventRef // in journal order
	end             bool       // after is the end of the journal
	missing         bool       // the journal does not exist
	failed          bool       // the journal could not be read
}

// retryProgress is the outcome of one retry in a batch.
type retryProgress struct {
	at                 eventRef
	accepted, rejected bool
	missing            bool // the event no longer exists
	failed             bool // the event could not be read
}

// An attempt is one HTTP request for a payload.
type attempt struct {
	*payload
	started    time.Time
	took       time.Duration
	status     int
	failure    *pipeline.Error // nil if there was a response
	retryAfter time.Duration   // the endpoint's Retry-After
}

func (a *attempt) accepted() bool { return a.status >= 200 && a.status < 300 }

// run sends until the backlog is empty, the time is up, or the endpoint rejects everything.
func (b *batch) run(ctx context.Context) {
	jobs := make([]func(), 0, len(b.retries)+len(b.feeds))
	for _, p := range b.retries {
		jobs = append(jobs, func() { b.sendRetry(ctx, p) })
	}
	for _, f := range b.feeds {
		jobs = append(jobs, func() { b.sendFeed(ctx, f) })
	}
	grain.ForEach(jobs, b.concurrency, func(job func()) { job() })
}

// shouldStop reports whether the batch must start no further delivery.
func (b *batch) shouldStop(ctx context.Context) bool {
	select {
	case <-b.stop:
		return true
	default:
	}
	return ctx.Err() != nil || b.gone.Load() || b.accepted.Load() == 0 && b.rejected.Load() >= maxRejections
}

func (b *batch) sendRetry(ctx context.Context, p *retryProgress) {
	if b.shouldStop(ctx) {
		return
	}
	page, err := b.read(ctx, &feedProgress{name: p.at.feed, after: p.at.seq - 1}, 1)
	switch {
	case err != nil:
		p.missing, p.failed = isGone(err), true
	case len(page.payloads) == 0 || page.payloads[0].at != p.at:
		p.missing = true
	default:
		p.accepted, p.rejected = b.send(ctx, page.payloads[0])
	}
}

func (b *batch) sendFeed(ctx context.Context, f *feedProgress) {
	sent := false // send at least one event, however long the read took
	for !b.shouldStop(ctx) && (!sent || !b.cfg.Now().After(b.until)) {
		page, err := b.read(ctx, f, feedPage)
		if err != nil {
			f.missing, f.failed = isGone(err), true
			return
		}
		if !f.since.IsZero() {
			f.since, f.after = time.Time{}, page.from
		}
		for _, p := range page.payloads {
			if b.hook.Matches(p.Type, wire.ResourceID(p.Data.KnowledgeBase)) {
				if b.shouldStop(ctx) || sent && b.cfg.Now().After(b.until) {
					return
				}
				sent = true
				accepted, rejected := b.send(ctx, p)
				switch {
				case rejected:
					if len(f.rejected) == 0 {
						f.beforeRejection = f.after
					}
					f.rejected = append(f.rejected, p.at)
				case !accepted:
					return
				}
			}
			f.after = p.at.seq
		}
		if f.after = page.to; page.end {
			f.end = true
			return
		}
	}
}

// send makes one attempt. A canceled attempt is neither accepted nor rejected.
func (b *batch) send(ctx context.Context, p *payload) (accepted, rejected bool) {
	a := deliver(ctx, b.cfg, b.tenant, &b.hook, b.salts, p)
	if a == nil {
		return false, false
	}
	b.mu.Lock()
	b.attempts = append(b.attempts, *a)
	b.retryAfter = max(b.retryAfter, a.retryAfter)
	b.mu.Unlock()
	if a.accepted() {
		b.accepted.Add(1)
		return true, false
	}
	b.rejected.Add(1)
	if a.status == http.StatusGone {
		b.gone.Store(true)
	}
	return false, true
}

// deliver sends a payload. It returns nil if ctx ended first.
func deliver(ctx context.Context, cfg *Config, tenant string, w *tenant.Webhook, salts [][]byte, p *payload) *attempt {
	started := cfg.Now()
	response, err := cfg.Sender.Send(ctx, Message{
		Tenant:  tenant,
		Webhook: w.ID,
		Salts:   salts,
		URL:     w.URL,
		ID:      p.id,
		Body:    p.encode(),
	})
	out := &attempt{
		payload:    p,
		started:    started,
		took:       cfg.Now().Sub(started),
		status:     response.Status,
		retryAfter: min(response.RetryAfter, maxRetryAfter),
	}
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		var ok bool
		if out.failure, ok = errors.AsType[*pipeline.Error](err); !ok {
			out.failure = &pipeline.Error{Reason: apierror.ReasonInternal, Message: "internal error"}
		}
	}
	return out
}

// newBatch plans the next batch of a webhook.
func (d *Dispatcher) newBatch(w tenant.Webhook, o *outbox) *batch {
	now := d.cfg.Now()
	b := &batch{
		cfg:         d.cfg,
		tenant:      d.host.ID().Tenant,
		head:        d.host.Committed(),
		hook:        w,
		salts:       w.Salts(now),
		concurrency: feedsPerBatch,
		stop:        d.stop,
		until:       now.Add(batchTime),
	}
	if !o.failingSince.IsZero() {
		b.concurrency = 1
	}
	for _, at := range o.dueRetries(now) {
		b.retries = append(b.retries, &retryProgress{at: at})
	}
	o.batches++
	for _, name := range o.dueFeeds(now) {
		f := o.feeds[name]
		if f.lastBatch, f.rewound = o.batches, false; name != tenantFeed { // the tenant reports before it commits
			f.reported = 0 // this batch sees all that was reported so far
		}
		b.feeds = append(b.feeds, &feedProgress{name: name, after: f.after, since: f.since})
	}
	return b
}
