package webhook

import (
	"context"
	"log/slog"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
)

// Host is the tenant grain as its dispatcher sees it. ID, Log and Tell are safe on any
// goroutine; the other methods are called on the mailbox.
type Host interface {
	ID() storeapi.Identity
	Log() *slog.Logger
	// Tell sends the grain a [Tick] or a [Completion].
	Tell(msg any)

	// Tenant returns the current state, including uncommitted events.
	Tenant() *tenant.Tenant
	// Committed returns the sequence number of the tenant's last committed event.
	Committed() int64
	// CanDeliver reports whether the activation may start a batch.
	CanDeliver() bool
	// CommitCounters commits changed cursors, and then calls [Dispatcher.Dispatch].
	CommitCounters(set []storeapi.Counter, clear []string)
	// CommitEvents commits the events that disable a webhook. Like all events, they must pass
	// through [Dispatcher.Observe].
	CommitEvents(events []kb.Event)
}

// A Tick asks the host to call [Dispatcher.Dispatch].
type Tick struct{}

// A Completion asks the host to call [Dispatcher.Complete].
type Completion struct {
	from *Dispatcher
	done func()
}

// A Dispatcher delivers the events of one tenant during one activation. Call its methods on
// the grain's mailbox.
//
// A nil Dispatcher stands for a tenant without webhooks. It supports every method that does
// not name a webhook.
type Dispatcher struct {
	cfg      *Config
	host     Host
	outboxes map[string]*outbox // by webhook ID
	timer    *time.Timer        // sends a Tick when the next batch is due

	running int             // background tasks
	ctx     context.Context // of the background tasks
	cancel  context.CancelFunc
	stop    chan struct{} // closed by Drain
	grace   *time.Timer   // cancels ctx after Drain
}

// drainGrace is how long a hand-off waits for a delivery in flight.
const drainGrace = 2 * time.Second

// pausePoll is how often a dispatcher with a backlog checks whether the cluster was resumed.
const pausePoll = 2 * time.Second

// NewDispatcher restores a dispatcher from the tenant's counters.
func NewDispatcher(cfg *Config, host Host, counters []storeapi.Counter) *Dispatcher {
	d := &Dispatcher{cfg: cfg, host: host, outboxes: loadOutboxes(counters), stop: make(chan struct{})}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

// Dispatch starts a batch for each webhook that is due, and sets a timer for the others.
func (d *Dispatcher) Dispatch() {
	if !d.isEnabled() || !d.host.CanDeliver() {
		return
	}
	now := d.cfg.Now()
	var next time.Time
	for _, w := range d.host.Tenant().Webhooks() {
		o := d.outboxes[w.ID]
		if o == nil || o.busy || w.Disabled != "" {
			continue
		}
		if at := o.due(); at.IsZero() || at.After(now) {
			next = kb.Earliest(next, at)
			continue
		}
		if d.cfg.IsPaused() {
			next = kb.Earliest(next, now.Add(pausePoll))
			continue
		}
		d.startBatch(w, o)
	}
	stopTimer(d.timer)
	if !next.IsZero() {
		d.timer = time.AfterFunc(max(next.Sub(now), time.Millisecond), func() { d.host.Tell(&Tick{}) })
	}
}

func (d *Dispatcher) startBatch(w tenant.Webhook, o *outbox) {
	o.busy = true
	b := d.newBatch(w, o)
	d.background(b.run, func() {
		o.busy = false
		if current, err := d.host.Tenant().Webhook(w.ID); err == nil {
			d.finishBatch(b, o, current.Disabled != "")
		}
	})
}

// NextDue returns when the next delivery is due, or the zero time if there is none.
func (d *Dispatcher) NextDue() (at time.Time) {
	if !d.isEnabled() {
		return at
	}
	for _, w := range d.host.Tenant().Webhooks() {
		if o := d.outboxes[w.ID]; o != nil && w.Disabled == "" {
			at = kb.Earliest(at, o.due())
		}
	}
	return at
}

// isEnabled reports whether anything is delivered. A suspended tenant keeps its backlog.
func (d *Dispatcher) isEnabled() bool {
	return d != nil && d.cfg.Sender != nil && d.host.Tenant().State() == tenant.StateActive
}

// background runs work on its own goroutine, and then done on the mailbox if the activation
// still exists.
func (d *Dispatcher) background(work func(context.Context), done func()) {
	d.running++
	go func() {
		work(d.ctx)
		d.host.Tell(&Completion{from: d, done: done})
	}()
}

// Complete applies the result of a background task. It reports false for a task of an earlier
// activation, which it ignores.
func (d *Dispatcher) Complete(m *Completion) bool {
	if m.from != d {
		return false
	}
	d.running--
	m.done()
	return true
}

// IsBusy reports whether a background task is running. The grain must not leave meanwhile.
func (d *Dispatcher) IsBusy() bool { return d != nil && d.running > 0 }

// Drain makes batches end after the deliveries in flight, which it cancels after drainGrace.
func (d *Dispatcher) Drain() {
	if d == nil {
		return
	}
	stopTimer(d.timer)
	if d.running == 0 || d.grace != nil {
		return
	}
	close(d.stop)
	d.grace = time.AfterFunc(drainGrace, d.cancel)
}

// Close cancels all background tasks. The host must not call Complete afterwards.
func (d *Dispatcher) Close() {
	if d == nil {
		return
	}
	stopTimer(d.timer)
	stopTimer(d.grace)
	d.cancel()
	d.running = 0
}

// Reset forgets all outboxes, after the tenant was erased.
func (d *Dispatcher) Reset() {
	if d != nil {
		d.outboxes = make(map[string]*outbox)
	}
}

func (d *Dispatcher) ensureOutbox(id string) *outbox {
	o := d.outboxes[id]
	if o == nil {
		o = newOutbox()
		d.outboxes[id] = o
	}
	return o
}

func stopTimer(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}
