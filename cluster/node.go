package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/cluster/protocol"
)

// States of a node; the state only advances.
const (
	nodeNew int32 = iota
	nodeRunning
	nodeStopping
	nodeStopped
)

// hardStop is how long a grain has to return from Receive after a forced stop.
const hardStop = time.Second

// ErrStarted is returned by a second call of Start.
var ErrStarted = errors.New("cluster: the node is already started")

// Node hosts the grains of one process and routes calls to all grains of the cluster. It is safe for concurrent use.
type Node struct {
	cfg      completed
	log      *slog.Logger
	system   *actor.ActorSystem // set by Start before the state says running
	registry *registry
	budget   *retryBudget
	workers  workers
	waiters  sync.Pool // of *waiter; per node, so that none crosses a synctest bubble

	snapshot   atomic.Pointer[snapshot]
	membership *membership  // nil in single-node mode
	epoch      time.Time    // when Start was called; times below count from it and ignore clock steps
	clock      atomic.Int64 // nanoseconds since epoch at the last sweep
	alive      atomic.Int64 // activations in the registry
	state      atomic.Int32

	lifecycle sync.Mutex    // serializes Start and Stop
	stopSweep chan struct{} // closed by Stop
	sweepDone chan struct{} // closed when the sweep has ended
	empty     chan struct{} // signaled when the last activation has stopped
	finished  chan struct{} // closed at the end of Stop
	stopErr   error         // result of Stop, read after finished
}

// New validates cfg and creates a node, which hosts nothing until Start. The error wraps [ErrConfig].
func New(cfg Config) (*Node, error) {
	done, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	n := &Node{
		cfg:       done,
		log:       done.Logger.With(slog.String("node", done.Name)),
		budget:    newRetryBudget(),
		stopSweep: make(chan struct{}),
		sweepDone: make(chan struct{}),
		empty:     make(chan struct{}, 1),
		finished:  make(chan struct{}),
	}
	n.waiters.New = func() any { return newWaiter() }
	n.registry = newRegistry(n)
	n.snapshot.Store(singleNodeSnapshot(done.Name))
	if done.Shared != nil {
		s, err := newMembership(n)
		if err != nil {
			return nil, err
		}
		n.membership = s
		n.snapshot.Store(&snapshot{place: &protocol.Placement{}, replaced: make(chan struct{})})
	}
	return n, nil
}

// Start starts serving. It may be called once; after Stop it returns [ErrStopped]. In single-node mode it opens no
// port. In cluster mode it returns once the node is a member, which may take a lease after a crash under the same
// name. If it fails, call Stop.
func (n *Node) Start(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("cluster: start: %w", err)
	}
	n.lifecycle.Lock()
	defer n.lifecycle.Unlock()
	switch n.state.Load() {
	case nodeRunning:
		return ErrStarted
	case nodeStopping, nodeStopped:
		return ErrStopped
	}
	n.system = actor.NewActorSystem(
		actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return actorLogger(n.log) }),
		actor.WithMetricProviders(nil), // it would register a callback per spawn and never remove it
		actor.WithDeadLetterRequestLogging(false),
		// The throttle keeps a goroutine for this long after a dead letter.
		actor.WithDeadLetterThrottleInterval(10*time.Millisecond),
	)
	shrinkRegistry(n.system)
	n.epoch = time.Now()
	n.state.Store(nodeRunning)
	go n.sweepLoop()
	if n.membership != nil {
		return n.membership.start(ctx)
	}
	return nil
}

// Leave hands off this node's partitions and returns when it has left the cluster. Until Stop it still routes calls,
// so its gateway keeps serving. In single-node mode it does nothing.
func (n *Node) Leave(ctx context.Context) error {
	if n.membership == nil || !n.running() {
		return nil
	}
	return n.membership.leave(ctx)
}

// Stop stops accepting calls (Ask returns [ErrStopped]) and asks every grain to drain. It waits until they have
// stopped, ctx is done or Config.DrainTimeout has passed, and then stops the rest by force. Every call in flight is
// answered. Stop is idempotent and safe before Start; concurrent callers wait for the first. The error reports grains
// that never returned from Receive, whose goroutines leak.
func (n *Node) Stop(ctx context.Context) error {
	n.lifecycle.Lock()
	was := n.state.Load()
	switch was {
	case nodeNew:
		n.state.Store(nodeStopped)
		close(n.finished)
	case nodeRunning:
		n.state.Store(nodeStopping)
	}
	n.lifecycle.Unlock()
	if was == nodeRunning {
		if n.membership != nil {
			n.stopErr = n.membership.close(ctx)
		}
		n.stopErr = errors.Join(n.stopErr, n.shutdown(ctx))
		n.state.Store(nodeStopped)
		close(n.finished)
		return n.stopErr
	}
	select {
	case <-n.finished:
		return n.stopErr
	case <-ctx.Done():
		return fmt.Errorf("cluster: stop: %w", ctx.Err())
	}
}

func (n *Node) shutdown(ctx context.Context) error {
	// Stop the sweep first, so that it sends no passivation signal; then the grains; then the actor system and the
	// workers, which the grains need.
	close(n.stopSweep)
	<-n.sweepDone
	drain, cancel := context.WithTimeout(ctx, n.cfg.DrainTimeout)
	defer cancel()
	defer n.workers.close()
	defer n.system.Shutdown()
	n.registry.each(func(a *activation) { a.signal(signalDrain) })
	if n.waitEmpty(drain) {
		return nil
	}
	n.registry.each(func(a *activation) { a.PostSystemMessage(&actor.Stop{}) })
	// ctx may already be done, and a forced stop takes only microseconds.
	hard, cancelHard := context.WithTimeout(context.WithoutCancel(ctx), hardStop)
	defer cancelHard()
	if n.waitEmpty(hard) {
		return nil
	}
	return n.abandonGrains()
}

// abandonGrains answers the calls of grains that never returned.
func (n *Node) abandonGrains() error {
	var stuck int
	var first string
	n.registry.each(func(a *activation) {
		a.giveUp()
		stuck++
		if stuck == 1 {
			first = a.id.String()
		}
	})
	if stuck == 0 {
		return nil
	}
	return fmt.Errorf("cluster: stop: %d grains did not return from Receive, the first is %s", stuck, first)
}

// waitEmpty waits until no activation is left, or ctx is done.
func (n *Node) waitEmpty(ctx context.Context) bool {
	for n.alive.Load() > 0 {
		select {
		case <-n.empty:
		case <-ctx.Done():
			return n.alive.Load() == 0
		}
	}
	return true
}

// noteStopped records that an activation has stopped.
func (n *Node) noteStopped(a *activation) {
	if a.moving { // no longer written
		n.membership.pending.Add(-1)
		n.membership.wake()
	}
	if n.alive.Add(-1) == 0 {
		select {
		case n.empty <- struct{}{}:
		default: // Stop was already signaled and will check again
		}
	}
}

func (n *Node) running() bool { return n.state.Load() == nodeRunning }
