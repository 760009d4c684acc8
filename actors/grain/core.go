package grain

import (
	"context"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// Call is a request as the cluster hands it over.
type Call interface {
	Request() proto.Message
	Context() context.Context
	Reply(proto.Message, error)
}

const (
	MaxWaiting     = 1024            // calls kept while the grain loads, and reads while the store is asked
	MaxBatchEvents = 256             // events of one commit
	CommitTimeout  = 5 * time.Second // a commit that began runs this long, whoever gave up meanwhile
	loadTimeout    = 30 * time.Second
	EventPage      = 2000 // events read at a time in a replay
)

type phase uint8

const (
	phaseLoading phase = iota
	phaseActive
	phaseDoubting // finds out what became of a commit
	phaseLeaving
)

// State is what a grain's journal folds into.
type State interface {
	ApplyEvent(e journal.Event, ev kb.Event) error
	// NeedsCounters reports whether a load must also read the grain's counters.
	NeedsCounters() bool
}

// Behavior is the half of a virtual actor that knows its rules. core calls it on the
// mailbox unless it says otherwise.
type Behavior interface {
	// Restore makes the state of a snapshot, or that of a name nobody ever wrote to. It
	// runs on the loading goroutine.
	Restore(snapshot []byte) (State, error)
	// Adopt begins an activation with what was loaded.
	Adopt(s State, counters []journal.Counter)
	// Resume takes up what an earlier activation left.
	Resume(ctx actor.Context)
	// Handle carries out a call.
	Handle(c Call)
	// Refusal is the answer to a call that the rules refuse.
	Refusal(err error) proto.Message
	// AfterCommit tells who waits for decisions, and does what they ask for.
	AfterCommit(ctx actor.Context, done []*Write)
	// ReceiveOwn takes a message that is not one of the life cycle.
	ReceiveOwn(ctx actor.Context)

	// HasPendingWork reports whether there is work that must not be forgotten; NextDue is when a
	// grain that owes nothing will, the zero time: never.
	HasPendingWork() bool
	NextDue() time.Time
	// Freeze gives what encodes the state for a snapshot; nil: it needs none.
	Freeze() func() ([]byte, error)

	// Passivate leaves if the grain is idle.
	Passivate()
	// Drain ends what is under way in an orderly way, and then leaves.
	Drain(ctx actor.Context)
	// Abandon ends all at once that is outside the mailbox, and answers the calls whose
	// decision is not on its way.
	Abandon(ctx actor.Context)
}

// Core is the event-sourced half of a grain: it loads the state, appends
// decisions one commit at a time, and hands the grain over on leaving. All
// methods run on the grain's mailbox unless they say otherwise. Only the methods
// of core, in the files core*.go, write its fields.
type Core struct {
	grain Behavior
	cfg   *Config
	id    journal.Identity
	root  *actor.RootContext
	self  *actor.PID

	phase    phase
	owned    bool // fence is valid; a grain never written to owns nothing yet
	wakeSet  bool // a wake-up row exists
	wakeTold bool // only by the word of the waker
	stopping bool // drain asked for

	fence     journal.Fence
	proof     lease  // the term of the lease for which fence is known to be the current one
	head      int64  // last decided sequence number
	committed int64  // last committed one
	hash      []byte // of the event at head
	queue     []*Write
	inflight  []*Write // of the commit under way, or of the one in doubt
	waiting   []Call
	reads     *readers // nil when no read waits for the store
	keyed     map[journal.IdempotencyKey]*usedKey
	snapshot  int64     // sequence number of the stored snapshot
	wakeDue   time.Time // when it is due if it stands for work to come; zero: the work is there
	broken    error     // why this activation ended; nothing more is decided
	giveUp    func()    // ends what runs to load, to find out about a doubt, or to release
	overdue   *time.Timer
}

func (c *Core) Init(d *Config, id journal.Identity, g Behavior) { c.cfg, c.id, c.grain = d, id, g }

// Receive implements actor.Actor.
func (c *Core) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		c.self, c.root = ctx.Self(), ctx.ActorSystem().Root
		c.load()
	case Call:
		c.serveOrPark(m)
	case *loadedMsg:
		c.loaded(ctx, m)
	case *committedMsg:
		c.settled(ctx, m)
	case *verifiedMsg:
		if !c.verified(m) {
			c.LoseOwnership(ctx)
		}
	case *foundKeyMsg:
		c.foundKey(ctx, m)
	case *answeredKeyMsg:
		c.answeredKey(m)
	default:
		c.receiveEnd(ctx)
	}
}

// serveOrPark carries a call out, or keeps it until the grain is active.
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

// loaded begins an activation with what load read.
func (c *Core) loaded(ctx actor.Context, m *loadedMsg) {
	if m.err != nil {
		c.notLoaded(m.err)
		c.failWaiting(c.broken)
		ctx.Stop(c.self)
		return
	}
	c.fence, c.owned, c.proof, c.head, c.committed = m.fence, m.owned, m.proof, m.head, m.head
	c.hash, c.snapshot, c.giveUp = m.hash, m.snapshot, nil
	c.grain.Adopt(m.state, m.counters)
	// A row that is there stays until this activation knows better.
	c.wakeSet, c.wakeDue = c.wakeup(c.grain.HasPendingWork())
	c.activate(ctx)
}

// activate goes on with what is left to do, and serves the calls that waited.
func (c *Core) activate(ctx actor.Context) {
	c.phase = phaseActive
	c.grain.Resume(ctx)
	waiting := c.waiting
	c.waiting = nil
	for _, cl := range waiting {
		// One that gave up may have asked again elsewhere meanwhile, and must not be
		// served behind it.
		if !ReplyIfExpired(cl) {
			c.grain.Handle(cl)
		}
	}
}

// settled continues after a commit.
func (c *Core) settled(ctx actor.Context, m *committedMsg) {
	done := c.settle(m)
	switch {
	case m.err != nil && len(c.inflight) > 0:
		c.abandonWork(ctx)
		c.failUnsent()
		c.recoverCommit()
	case m.err != nil:
		ctx.Stop(c.self)
	case c.broken != nil:
		// It came to its end while the commit was under way. What is committed is.
		c.refuseKeyed()
		for _, w := range done {
			w.Finish(nil, nil)
		}
		ctx.Stop(c.self)
	default:
		c.grain.AfterCommit(ctx, done)
	}
}

// CanDecide reports whether this activation takes decisions.
func (c *Core) CanDecide() bool { return c.phase == phaseActive && c.broken == nil && !c.stopping }

// Idle reports whether no answer waits for the journal or the store.
func (c *Core) Idle() bool {
	return c.phase == phaseActive && c.broken == nil && c.reads == nil && len(c.keyed) == 0 && c.AllCommitted()
}

// Tell sends the grain a message from any goroutine. A timer may outlive the grain, and the node:
// its message is dropped, since protoactor would start a goroutine for the dead letter.
func (c *Core) Tell(msg any) {
	if _, alive := c.root.ActorSystem().ProcessRegistry.GetLocal(c.self.GetId()); alive {
		c.root.Send(c.self, msg)
	}
}

func (c *Core) Log() *slog.Logger {
	return c.cfg.Logger.With("grain", c.id.String())
}

// ReplyIfExpired answers a call that nobody waits for any more.
func ReplyIfExpired(c Call) bool {
	err := c.Context().Err()
	if err != nil {
		c.Reply(nil, err)
	}
	return err != nil
}

// OrReply passes an error on to the caller, and else goes on.
func OrReply(c Call, f func()) func(error) {
	return func(err error) {
		if err != nil {
			c.Reply(nil, err)
			return
		}
		f()
	}
}

// GrowStack gives a new goroutine the stack that a search or a run needs, while there is nothing on it. To
// move it from deep inside a call of the embedding service takes a fiftieth of a search.
//
//go:noinline
func GrowStack(at int) byte {
	var room [12 << 10]byte
	return room[at]
}

// StateHash names the state of a knowledge base as committed; "" while there is more to commit.
func (c *Core) StateHash() string {
	if c.head != c.committed {
		return ""
	}
	return string(c.hash)
}
