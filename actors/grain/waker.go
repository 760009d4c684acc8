package grain

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	scanInterval       = time.Second      // interval between scans
	wakeInterval       = 10 * time.Second // minimum time between wake-ups of one grain
	wakeOverdue        = 30 * time.Second // rows of other nodes that are this late are forwarded to their owners
	wakeLimit          = 500              // grains woken per scan
	maxConcurrentWakes = 16               // so that one slow grain does not block the others
	eagerHorizon       = 24 * time.Hour   // how far ahead an eager scan reads
	maxScanRows        = 1 << 17          // rows read per scan
)

// The Waker resumes unfinished work without a client's call. It scans for due wake-up rows and sends each
// to its grain, which activates the grain. Rows of grains placed on other nodes are left to those nodes,
// unless they are long overdue.
//
// The first scan is eager: it also takes this node's rows that are due later, because the process that
// wrote them may have died. The scan after [Waker.Kick] does the same for rows that have become this
// node's.
type Waker struct {
	cfg        *Config
	known      map[storeapi.Identity]wakeState // rows seen in the last scan
	catchingUp bool                            // an eager scan is unfinished
	kick       chan struct{}
	eager      atomic.Bool // the next scan starts an eager scan
}

// wakeState is the waker's record of a grain with a wake-up row.
type wakeState struct {
	woken time.Time // time of the last wake-up
	own   bool      // the grain was placed here at the last scan, and was handled
}

// NewWaker returns a waker whose first scan is eager.
func NewWaker(cfg *Config) *Waker {
	w := &Waker{cfg: cfg, known: make(map[storeapi.Identity]wakeState), kick: make(chan struct{}, 1)}
	w.eager.Store(true)
	return w
}

// Kick signals that the node may own new grains, so that their work resumes immediately. It is safe on any
// goroutine and never blocks.
func (w *Waker) Kick() {
	w.eager.Store(true)
	w.scanNow()
}

// scanNow triggers the next scan immediately.
func (w *Waker) scanNow() {
	select {
	case w.kick <- struct{}{}:
	default:
	}
}

// Run scans until ctx ends.
func (w *Waker) Run(ctx context.Context) {
	t := time.NewTicker(scanInterval)
	defer t.Stop()
	for {
		w.scan(ctx)
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		case <-w.kick:
		}
	}
}

// scan wakes the grains that are due.
func (w *Waker) scan(ctx context.Context) {
	now := w.cfg.Now()
	w.catchingUp = w.eager.Swap(false) || w.catchingUp
	until := now
	if w.catchingUp {
		until = now.Add(eagerHorizon)
	}
	rows, err := w.read(ctx, until)
	if err != nil {
		if ctx.Err() == nil {
			w.cfg.Logger.Warn("reading wake-ups failed", "error", err)
		}
		return
	}
	w.wakeAll(ctx, w.choose(rows, now))
}

// read returns all rows that are due by until. Rows of other nodes and of long-running work must not crowd
// out this node's.
func (w *Waker) read(ctx context.Context, until time.Time) ([]storeapi.DueWakeup, error) {
	for limit := wakeLimit + len(w.known); ; limit *= 2 {
		rows, err := w.cfg.Store.DueWakeups(ctx, until, limit)
		if err != nil || len(rows) < limit || limit >= maxScanRows {
			return rows, err
		}
	}
}

// choose selects the grains to wake, least recently woken first.
func (w *Waker) choose(rows []storeapi.DueWakeup, now time.Time) []storeapi.DueWakeup {
	var todo []storeapi.DueWakeup
	seen := make(map[storeapi.Identity]wakeState, len(rows))
	for _, r := range rows {
		if _, twice := seen[r.Identity]; twice {
			continue
		}
		k := w.known[r.Identity]
		_, own := w.cfg.Owner.Claim(r.Identity)
		gained := w.catchingUp && own && !k.own
		repeat := now.Sub(k.woken) >= wakeInterval && (own || now.Sub(r.Due) >= wakeOverdue)
		if gained || repeat {
			todo = append(todo, r)
		}
		seen[r.Identity] = wakeState{k.woken, own && !gained}
	}
	w.known = seen
	slices.SortStableFunc(todo, func(a, b storeapi.DueWakeup) int {
		return seen[a.Identity].woken.Compare(seen[b.Identity].woken)
	})
	if w.catchingUp = w.catchingUp && len(todo) > wakeLimit; w.catchingUp {
		w.scanNow()
	}
	todo = todo[:min(len(todo), wakeLimit)]
	for _, r := range todo {
		_, own := w.cfg.Owner.Claim(r.Identity)
		seen[r.Identity] = wakeState{now, own}
	}
	return todo
}

// wakeAll wakes grains with bounded concurrency and waits for their replies.
func (w *Waker) wakeAll(ctx context.Context, rows []storeapi.DueWakeup) {
	ForEach(rows, maxConcurrentWakes, func(r storeapi.DueWakeup) {
		if err := w.wake(ctx, r); err != nil && ctx.Err() == nil {
			w.cfg.Logger.Warn("wake-up failed; will retry", "grain", r.Identity.String(), "error", err)
		}
	})
}

func (w *Waker) wake(ctx context.Context, r storeapi.DueWakeup) error {
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	h := InternalHeader(r.Identity.Tenant)
	id := r.Identity
	if id.Kind == KindTenant {
		_, err := w.cfg.Asker.Ask(ctx, id.Kind, id.Tenant, id.ID, &nodev1.TenantCall{
			Header:    h,
			Operation: &nodev1.TenantCall_Wake{Wake: &nodev1.Wake{Keys: []string{r.Key}}},
		})
		return err
	}
	_, err := w.cfg.Asker.Ask(ctx, id.Kind, id.Tenant, id.ID, &nodev1.KnowledgeBaseCall{
		Header:    h,
		Operation: &nodev1.KnowledgeBaseCall_Wake{Wake: &nodev1.Wake{Keys: []string{r.Key}}},
	})
	return err
}
