package grain

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// A Call is a request that the cluster delivers to a grain.
type Call interface {
	Request() proto.Message
	Context() context.Context
	Reply(proto.Message, error)
}

// Limits of an activation.
const (
	MaxWaiting     = 1024            // calls queued during a load, and reads queued for verification
	MaxBatchEvents = 256             // events per commit
	CommitTimeout  = 5 * time.Second // a started commit runs this long, even if its callers give up
	loadTimeout    = 30 * time.Second
	EventPage      = 2000 // events per read during a replay
)

type phase uint8

const (
	phaseLoading phase = iota
	phaseActive
	phaseRecovering // resolving an in-doubt commit
	phaseLeaving
)

// State is the fold of a grain's journal.
type State interface {
	ApplyEvent(e storeapi.Event, ev kb.Event) error
	// NeedsCounters reports whether a load must also read the grain's counters.
	NeedsCounters() bool
}

// Behavior is the domain-specific half of a grain. [Core] calls it on the mailbox, except where noted.
type Behavior interface {
	// Restore decodes a snapshot, or returns the initial state if it is empty. It runs on the loading
	// goroutine.
	Restore(ctx context.Context, snapshot []byte) (State, error)
	// Adopt starts an activation with the loaded state.
	Adopt(s State, counters []storeapi.Counter)
	// Resume restarts the work that an earlier activation left unfinished.
	Resume(ctx actor.Context)
	// Handle serves a call.
	Handle(c Call)
	// Refusal wraps a domain error in the grain's reply message.
	Refusal(err error) proto.Message
	// AfterCommit finishes committed writes and runs their effects.
	AfterCommit(ctx actor.Context, done []*Write)
	// ReceiveOwn handles every message that is not part of the lifecycle.
	ReceiveOwn(ctx actor.Context)

	// HasPendingWork reports whether there is work that needs a wake-up row now. Otherwise NextDue returns
	// when there will be, or the zero time for never.
	HasPendingWork() bool
	NextDue() time.Time
	// Freeze returns a function that encodes the current state on any goroutine, or nil if no snapshot is
	// needed.
	Freeze() *Frozen

	// Passivate calls [Core.Leave] if the grain is idle.
	Passivate()
	// Drain stops work in progress gracefully and then calls [Core.Leave].
	Drain(ctx actor.Context)
	// Abandon cancels all background work immediately, and fails the calls that have no queued write.
	Abandon(ctx actor.Context)
}

// Core is the event-sourced half of a grain. It loads the state, appends decisions one commit at a time,
// and releases the grain when the activation ends. Its methods run on the grain's mailbox, except where
// noted.
type Core struct {
	grain Behavior
	cfg   *Config
	id    storeapi.Identity
	root  *actor.RootContext
	self  *actor.PID

	phase         phase
	owned         bool // fence is valid; false for a grain that was never written to
	wakeSet       bool // a wake-up row exists
	wakeUncertain bool // only the waker says so
	stopping      bool // a drain was requested

	fence       storeapi.Fence
	proof       lease  // the lease term for which fence is known to be current
	head        int64  // last decided sequence number
	committed   int64  // last committed sequence number
	hash        []byte // of the event at head
	queue       []*Write
	inflight    []*Write // writes of the commit in flight or in doubt
	waiting     []Call
	reads       *pendingReads // nil if no read waits for verification
	keyed       map[storeapi.IdempotencyKey]*usedKey
	snapshot    int64     // sequence number of the stored snapshot
	wakeDue     time.Time // due time of a row for future work; zero for pending work
	broken      error     // why this activation ended; no decision follows
	cancelPhase func()    // cancels the running load, recovery or release
	drainTimer  *time.Timer
	lastSave    chan struct{} // closed when the newest background save has ended
}

// Init binds the core to its grain. Call it once, before the actor starts.
func (c *Core) Init(cfg *Config, id storeapi.Identity, g Behavior) { c.cfg, c.id, c.grain = cfg, id, g }

// Receive implements actor.Actor.
func (c *Core) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		c.self, c.root = ctx.Self(), ctx.ActorSystem().Root
		c.load()
	case Call:
		c.serveOrPark(m)
	case *loadedMsg:
		c.onLoaded(ctx, m)
	case *committedMsg:
		c.onCommitted(ctx, m)
	case *verifiedMsg:
		if !c.onVerified(m) {
			c.LoseOwnership(ctx)
		}
	case *keyFoundMsg:
		c.onKeyFound(ctx, m)
	case *keyAnsweredMsg:
		c.onKeyAnswered(m)
	default:
		c.receiveEnd(ctx)
	}
}

// serveOrPark serves a call, or queues it until the grain is active.
func (c *Core) serveOrPark(cl Call) {
	switch {
	case c.phase == phaseActive || c.stopping:
		c.grain.Handle(cl)
	case len(c.waiting) >= MaxWaiting:
		cl.Reply(nil, BusyError())
	default:
		c.waiting = append(c.waiting, cl)
	}
}

// onLoaded starts the activation, or stops the actor if the load failed.
func (c *Core) onLoaded(ctx actor.Context, m *loadedMsg) {
	c.cfg.Failures.note(c.id, stepLoad, m.err, time.Now)
	if m.err != nil {
		c.failLoad(m.err)
		c.failWaiting(c.broken)
		ctx.Stop(c.self)
		return
	}
	c.fence, c.owned, c.proof, c.head, c.committed = m.fence, m.owned, m.proof, m.head, m.head
	c.hash, c.snapshot, c.cancelPhase = m.hash, m.snapshot, nil
	c.grain.Adopt(m.state, m.counters)
	// An existing wake-up row stays until a commit of this activation changes it.
	c.wakeSet, c.wakeDue = c.wantedWakeup(c.grain.HasPendingWork())
	c.activate(ctx)
}

// activate resumes pending work and serves the queued calls.
func (c *Core) activate(ctx actor.Context) {
	c.phase = phaseActive
	c.grain.Resume(ctx)
	waiting := c.waiting
	c.waiting = nil
	for _, cl := range waiting {
		// A caller that gave up may have retried elsewhere. Its old call must not be applied after the
		// retry.
		if !ReplyIfExpired(cl) {
			c.grain.Handle(cl)
		}
	}
}

// onCommitted continues after a commit.
func (c *Core) onCommitted(ctx actor.Context, m *committedMsg) {
	done := c.settle(m)
	inDoubt := m.err != nil && len(c.inflight) > 0

	switch {
	case inDoubt:
		c.abandonWork(ctx)
		c.failUnsent()
		c.recoverCommit()
	case m.err != nil:
		ctx.Stop(c.self)
	case c.broken != nil:
		// The activation ended while the commit was in flight. The commit still counts.
		c.failKeyed()
		for _, w := range done {
			w.Finish(nil, nil)
		}
		ctx.Stop(c.self)
	default:
		c.grain.AfterCommit(ctx, done)
	}
}

// CanDecide reports whether this activation accepts new decisions.
func (c *Core) CanDecide() bool { return c.phase == phaseActive && c.broken == nil && !c.stopping }

// Idle reports whether the grain is active and no reply waits for the store.
func (c *Core) Idle() bool {
	return c.phase == phaseActive && c.broken == nil && c.reads == nil && len(c.keyed) == 0 && c.AllCommitted()
}

// Tell sends the grain a message from any goroutine.
func (c *Core) Tell(msg any) { Tell(c.root, c.self, msg) }

// Tell sends an actor a message. It drops messages to a stopped actor, such as those of a late timer, because
// protoactor would start a goroutine for the dead letter.
func Tell(root *actor.RootContext, to *actor.PID, msg any) {
	if _, alive := root.ActorSystem().ProcessRegistry.GetLocal(to.GetId()); alive {
		root.Send(to, msg)
	}
}

// Log returns a logger with the grain's identity.
func (c *Core) Log() *slog.Logger {
	return c.cfg.Logger.With("grain", c.id.String())
}

// ReplyIfExpired fails a call whose context has ended, and reports whether it did.
func ReplyIfExpired(c Call) bool {
	err := c.Context().Err()
	if err != nil {
		c.Reply(nil, err)
	}
	return err != nil
}

// OrReply returns a callback that fails c on an error, and otherwise calls f.
func OrReply(c Call, f func()) func(error) {
	return func(err error) {
		if err != nil {
			c.Reply(nil, err)
			return
		}
		f()
	}
}

// GrowStack grows a new goroutine's stack to the size that a search or a run needs, while the stack is
// still empty. Growing it deep inside a call to the embedding service costs 2% of a search.
//
//go:noinline
func GrowStack(at int) byte {
	var frame [12 << 10]byte
	return frame[at]
}

// StateHash returns a hash that identifies the committed state, or "" while events are uncommitted.
func (c *Core) StateHash() string {
	if c.head != c.committed {
		return ""
	}
	return string(c.hash)
}

// NotifyAll empties a list of callbacks and then calls each. A callback may add to the list.
func NotifyAll(list *[]func(error), err error) {
	waiting := *list
	*list = nil
	for _, f := range waiting {
		f(err)
	}
}

// ForEach calls do for each item, on up to limit goroutines at a time, and waits for all calls.
func ForEach[T any](items []T, limit int, do func(T)) {
	turns := make(chan struct{}, limit)
	var all sync.WaitGroup
	for _, item := range items {
		turns <- struct{}{}
		all.Go(func() {
			defer func() { <-turns }()
			do(item)
		})
	}
	all.Wait()
}
