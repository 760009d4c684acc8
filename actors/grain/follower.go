package grain

import (
	"bytes"
	"context"
	"errors"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// FollowedState is a [State] that was read without owning its grain.
type FollowedState interface {
	State
	// Discard frees what was loaded with the state, because no activation continues from it.
	Discard()
}

// ErrOtherHistory means that the journal was erased, or that the database went back in time.
var ErrOtherHistory = errors.New("the journal does not continue the state in memory")

// Follower keeps the state of a grain that another node owns. It acquires and writes nothing. The next activation of the
// grain on this node takes the state over, so it may be used only under the follower's lock.
type Follower struct {
	core *Core
	lock *semaphore.Weighted // first come, first served, so a busy follower cannot keep an activation waiting

	state    FollowedState  // nil: there is none, or an activation has taken it
	chain    storeapi.Chain // of the events that the state includes
	snapshot int64          // from which it was read

	// What [Follower.Advance] has yet to do, also after a failure.
	target       int64
	sawRedaction bool
}

// Follow returns a follower of the grain. c must never be started. Call [Follower.Load] next, and [Follower.Close] in
// the end.
func (c *Core) Follow() *Follower {
	f := &Follower{core: c, lock: semaphore.NewWeighted(1)}

	// An activation that starts during the load waits for it, instead of repeating it.
	f.lock.TryAcquire(1)
	c.cfg.followers.Store(c.id, f)
	return f
}

// Close withdraws the state from later activations.
func (f *Follower) Close() { f.core.cfg.followers.CompareAndDelete(f.core.id, f) }

// Load reads the state. keep returns it as an activation should get it, or nil if it is not worth keeping. It is not
// called for a grain that was never written to.
func (f *Follower) Load(ctx context.Context, keep func(State) FollowedState) error {
	defer f.Unlock()

	// The owner may replace the snapshot during the read. It seldom does so twice.
	m, err := f.read(ctx)
	if errors.Is(err, storeapi.ErrCorrupt) {
		m, err = f.read(ctx)
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	f.chain = storeapi.Chain{Seq: m.head, Hash: m.hash}
	f.snapshot = m.snapshot
	f.state = keep(m.state)
	return nil
}

func (f *Follower) read(ctx context.Context) (*loadedMsg, error) {
	owner, err := f.core.cfg.Store.Owner(ctx, f.core.id)
	if err != nil {
		return nil, err
	}

	m := &loadedMsg{acquired: acquired{head: owner.Head}}
	return m, f.core.fold(ctx, m)
}

// TryLock locks the state, unless it is locked or an activation has taken it. Any goroutine may unlock it.
func (f *Follower) TryLock() bool {
	if !f.lock.TryAcquire(1) {
		return false
	}
	if f.state == nil {
		f.Unlock()
		return false
	}
	return true
}

// Unlock ends [Follower.TryLock].
func (f *Follower) Unlock() { f.lock.Release(1) }

// Position returns the last event that the state includes. The caller holds the lock.
func (f *Follower) Position() storeapi.Chain { return f.chain }

// Advance applies the committed events up to a revision at least, through a wrapper of the state. The caller holds the
// lock. After an error, the state is usable only if [IsTransient] holds.
func (f *Follower) Advance(ctx context.Context, through State, revision int64) error {
	f.target = max(f.target, revision)
	for {
		// A half applied event, also after a panic, must not reach an activation.
		state := f.state
		f.state = nil
		err := f.core.replay(ctx, redactionDetector{through, &f.sawRedaction}, &f.chain, f.target)
		if err == nil || IsTransient(err) {
			f.state = state
		}
		if err != nil || !f.sawRedaction {
			return err
		}

		// A redacted event describes its document wrongly, so the state must include the deletion that follows it.
		owner, err := f.core.cfg.Store.Owner(ctx, f.core.id)
		if err != nil {
			return err
		}
		f.target, f.sawRedaction = owner.Head, false
	}
}

// IsTransient reports whether a read of the store may succeed if it is repeated.
func IsTransient(err error) bool {
	return errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded)
}

// redactionDetector notes whether a state gets a redacted event.
type redactionDetector struct {
	State
	found *bool
}

// ApplyEvent implements [State].
func (d redactionDetector) ApplyEvent(e storeapi.Event, ev kb.Event) error {
	if storeapi.IsRedacted(e.Type, e.Data) {
		*d.found = true
	}
	return d.State.ApplyEvent(e, ev)
}

// continueFollower takes the state of this node's follower and brings it up to the acquired head. It reports whether it
// did.
func (c *Core) continueFollower(ctx context.Context, m *loadedMsg) bool {
	found, ok := c.cfg.followers.LoadAndDelete(c.id)
	if !ok {
		return false
	}

	f := found.(*Follower)
	if f.lock.Acquire(ctx, 1) != nil {
		return false
	}
	state, chain := f.state, f.chain
	f.state = nil
	f.Unlock()
	if state == nil {
		return false
	}

	if err := c.catchUp(ctx, state, &chain, m.head); err != nil {
		c.Log().Info("the replica's state is outdated; loading the grain again", "error", err)
		state.Discard()
		return false
	}

	m.state = state
	m.snapshot = f.snapshot
	m.hash = chain.Hash
	return true
}

// catchUp replays the events up to the acquired head, and checks that their hash chain ends there.
func (c *Core) catchUp(ctx context.Context, s State, chain *storeapi.Chain, head int64) error {
	if err := c.replay(ctx, s, chain, head); err != nil {
		return err
	}

	owner, err := c.cfg.Store.Owner(ctx, c.id)
	if err != nil {
		return err
	}
	if chain.Seq != head || !bytes.Equal(chain.Hash, owner.Hash) {
		return ErrOtherHistory
	}
	return nil
}
