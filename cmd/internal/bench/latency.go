package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	latencyKBs = 10
	// latencyLoad is the offered load as a share of the rate reached before.
	latencyLoad = 0.3
)

// upload is a document on its way to be found.
type upload struct {
	place  place
	start  time.Time
	number int
}

// latency uploads at a fixed mean rate, whatever the server does, and
// measures from the beginning of an upload until a search by words finds the
// document.
func latency(ctx context.Context, f ingestFlags, embedder *fixedEmbedder, rate float64) error {
	l := &latencyRun{chunked: make(chan journal.Event, f.latencyDocs), pending: make(map[string]*upload)}
	err := onNode(ctx, rigConfig{embedder: embedder, onEvent: l.event}, func(r *rig) error { return l.run(ctx, r, f.latencyDocs, rate*latencyLoad) })
	if err != nil {
		return err
	}
	p50, p99 := quantile(l.took, 0.5), quantile(l.took, 0.99)
	row("P3 upload to searchable by words", fmt.Sprintf("p50 %s, p99 %s", ms(p50), ms(p99)), "goal p99 ≤ 1 s",
		fmt.Sprintf("%.2f", p99.Seconds()),
		fmt.Sprintf("%d documents into %d KBs, open loop at %.0f/s = %.0f %% of the rate above, %s", f.latencyDocs, latencyKBs,
			rate*latencyLoad, latencyLoad*100, machine()))
	return nil
}

// latencyRun is one measurement of latency.
type latencyRun struct {
	chunked chan journal.Event

	mu      sync.Mutex
	pending map[string]*upload // by document name
	took    []time.Duration
	errs    []error
}

// event passes on when a document can be found by its words.
func (l *latencyRun) event(_ journal.Identity, e journal.Event) {
	if e.Type == (*kb.DocumentChunked)(nil).Type() {
		l.chunked <- e
	}
}

func (l *latencyRun) run(ctx context.Context, r *rig, docs int, perSecond float64) error {
	at := places(latencyKBs)
	if err := r.createAll(ctx, at); err != nil {
		return err
	}
	d := newDocuments(9, documentSize)
	random := rand.New(rand.NewPCG(3, 3))
	var wg sync.WaitGroup
	wg.Go(func() { l.findAll(ctx, r, docs) })
	due := time.Now()
	for i := range docs {
		due = due.Add(time.Duration(random.ExpFloat64() / perSecond * float64(time.Second)))
		text := d.document(i)
		if err := ctxtime.Sleep(ctx, time.Until(due)); err != nil {
			return err
		}
		u := &upload{place: at[i%len(at)], start: due, number: i} // late senders count against the server
		wg.Go(func() { l.send(ctx, r, u, text) })
	}
	wg.Wait()
	return errors.Join(append(l.errs, ctx.Err())...)
}

func (l *latencyRun) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errs = append(l.errs, err)
}

func (l *latencyRun) send(ctx context.Context, r *rig, u *upload, text []byte) {
	name := fmt.Sprintf("report-%d.md", u.number)
	l.mu.Lock()
	l.pending[name] = u
	l.mu.Unlock()
	if err := r.add(ctx, u.place.tenant, u.place.id, name, text); err != nil {
		l.fail(err)
	}
}

// findAll searches for each document once it is committed.
func (l *latencyRun) findAll(ctx context.Context, r *rig, docs int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for range docs {
		select {
		case e := <-l.chunked:
			wg.Go(func() { l.find(ctx, r, e) })
		case <-ctx.Done():
			return
		case <-time.After(time.Minute):
			l.fail(errors.New("no document became searchable for a minute"))
			return
		}
	}
}

func (l *latencyRun) find(ctx context.Context, r *rig, e journal.Event) {
	ev, err := event.Decode(e.Type, e.Data)
	if err != nil {
		l.fail(err)
		return
	}
	var number int
	if _, err := fmt.Sscanf(ev.(*kb.DocumentChunked).Content.Title, "Report %d", &number); err != nil {
		l.fail(fmt.Errorf("title %q: %w", ev.(*kb.DocumentChunked).Content.Title, err))
		return
	}
	l.mu.Lock()
	u := l.pending[fmt.Sprintf("report-%d.md", number)]
	l.mu.Unlock()
	mode := granaryv1.SearchMode_SEARCH_MODE_KEYWORD
	res, err := r.search(ctx, u.place.tenant, u.place.id, &granaryv1.SearchRequest{KnowledgeBase: u.place.id, Query: marker(number),
		MinRevision: e.Seq, Retrieval: &granaryv1.RetrievalConfig{Mode: &mode}})
	if err == nil && len(res.GetHits()) == 0 {
		err = fmt.Errorf("document %d is not found at revision %d", number, e.Seq)
	}
	if err != nil {
		l.fail(err)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.took = append(l.took, time.Since(u.start))
}
