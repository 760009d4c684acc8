package actors

import (
	"context"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// call is a request as the cluster hands it over.
type call interface {
	Request() proto.Message
	Context() context.Context
	Reply(proto.Message, error)
}

const (
	maxWaiting     = 1024            // calls kept while the grain loads, and reads while the store is asked
	maxBatchEvents = 256             // events of one commit
	commitTimeout  = 5 * time.Second // a commit that began runs this long, whoever gave up meanwhile
	loadTimeout    = 30 * time.Second
	eventPage      = 2000 // events read at a time in a replay
)

type phase uint8

const (
	phaseLoading phase = iota
	phaseActive
	phaseDoubting // finds out what became of a commit
	phaseLeaving
)

// state is what a grain's journal folds into.
type state interface {
	apply(e journal.Event, ev kb.Event) error
}

// grain is the half of a virtual actor that knows its rules. core calls it on the
// mailbox unless it says otherwise.
type grain interface {
	// restore makes the state of a snapshot, or that of a name nobody ever wrote to. It
	// runs on the loading goroutine.
	restore(snapshot []byte) (state, error)
	// adopt begins an activation with what was loaded.
	adopt(m *loadedMsg)
	// resume takes up what an earlier activation left.
	resume(ctx actor.Context)
	// handle carries out a call.
	handle(c call)
	// refusal is the answer to a call that the rules refuse.
	refusal(err error) proto.Message
	// afterCommit tells who waits for decisions, and does what they ask for.
	afterCommit(ctx actor.Context, done []*write)
	// receive takes a message that is not one of the life cycle.
	receive(ctx actor.Context)

	// owes reports whether there is work that must not be forgotten; dueLater is when a
	// grain that owes nothing will, the zero time: never.
	owes() bool
	dueLater() time.Time
	// freeze gives what encodes the state for a snapshot; nil: it needs none.
	freeze() func() ([]byte, error)

	// passivate leaves if the grain is idle.
	passivate()
	// windDown ends what is under way in an orderly way, and then leaves.
	windDown(ctx actor.Context)
	// abandon ends all at once that is outside the mailbox, and answers the calls whose
	// decision is not on its way.
	abandon(ctx actor.Context)
}

// core is the event-sourced half of a grain: it loads the state, appends
// decisions one commit at a time, and hands the grain over on leaving. All
// methods run on the grain's mailbox unless they say otherwise. Only the methods
// of core, in the files core*.go, write its fields.
type core struct {
	grain grain
	deps  *Deps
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
	queue     []*write
	inflight  []*write // of the commit under way, or of the one in doubt
	waiting   []call
	reads     *readers // nil when no read waits for the store
	keyed     map[journal.IdempotencyKey]*usedKey
	snapshot  int64     // sequence number of the stored snapshot
	wakeDue   time.Time // when it is due if it stands for work to come; zero: the work is there
	broken    error     // why this activation ended; nothing more is decided
	giveUp    func()    // ends what runs to load, to find out about a doubt, or to release
	overdue   *time.Timer
}

func (c *core) init(d *Deps, id journal.Identity, g grain) { c.deps, c.id, c.grain = d, id, g }

// Receive implements actor.Actor.
func (c *core) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		c.self, c.root = ctx.Self(), ctx.ActorSystem().Root
		c.load()
	case call:
		c.serveOrPark(m)
	case *loadedMsg:
		c.loaded(ctx, m)
	case *committedMsg:
		c.settled(ctx, m)
	case *verifiedMsg:
		if !c.verified(m) {
			c.lose(ctx)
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
func (c *core) serveOrPark(cl call) {
	switch {
	case c.phase == phaseActive || c.stopping:
		c.grain.handle(cl)
	case len(c.waiting) >= maxWaiting:
		cl.Reply(nil, busyError())
	default:
		c.waiting = append(c.waiting, cl)
	}
}

// loaded begins an activation with what load read.
func (c *core) loaded(ctx actor.Context, m *loadedMsg) {
	if m.err != nil {
		c.notLoaded(m.err)
		c.failWaiting(c.broken)
		ctx.Stop(c.self)
		return
	}
	c.fence, c.owned, c.proof, c.head, c.committed = m.fence, m.owned, m.proof, m.head, m.head
	c.hash, c.snapshot, c.giveUp = m.hash, m.snapshot, nil
	c.grain.adopt(m)
	// A row that is there stays until this activation knows better.
	c.wakeSet, c.wakeDue = c.wakeup(c.grain.owes())
	c.activate(ctx)
}

// activate goes on with what is left to do, and serves the calls that waited.
func (c *core) activate(ctx actor.Context) {
	c.phase = phaseActive
	c.grain.resume(ctx)
	waiting := c.waiting
	c.waiting = nil
	for _, cl := range waiting {
		// One that gave up may have asked again elsewhere meanwhile, and must not be
		// served behind it.
		if !expired(cl) {
			c.grain.handle(cl)
		}
	}
}

// settled continues after a commit.
func (c *core) settled(ctx actor.Context, m *committedMsg) {
	done := c.settle(m)
	switch {
	case m.err != nil && len(c.inflight) > 0:
		c.abandonWork(ctx)
		c.failUnsent()
		c.resolve()
	case m.err != nil:
		ctx.Stop(c.self)
	case c.broken != nil:
		// It came to its end while the commit was under way. What is committed is.
		c.refuseKeyed()
		for _, w := range done {
			w.end(nil, nil)
		}
		ctx.Stop(c.self)
	default:
		c.grain.afterCommit(ctx, done)
	}
}

// deciding reports whether this activation takes decisions.
func (c *core) deciding() bool { return c.phase == phaseActive && c.broken == nil && !c.stopping }

// idle reports whether no answer waits for the journal or the store.
func (c *core) idle() bool {
	return c.phase == phaseActive && c.broken == nil && c.reads == nil && len(c.keyed) == 0 && c.quiet()
}

// tell sends the grain a message from any goroutine. A timer may outlive the grain, and the node:
// its message is dropped, since protoactor would start a goroutine for the dead letter.
func (c *core) tell(msg any) {
	if _, alive := c.root.ActorSystem().ProcessRegistry.GetLocal(c.self.GetId()); alive {
		c.root.Send(c.self, msg)
	}
}

func (c *core) log() *slog.Logger {
	return c.deps.Logger.With("grain", c.id.String())
}

// expired answers a call that nobody waits for any more.
func expired(c call) bool {
	err := c.Context().Err()
	if err != nil {
		c.Reply(nil, err)
	}
	return err != nil
}
