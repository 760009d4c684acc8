package gossip

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// leaveTimeout bounds Leave when its context has no deadline.
	leaveTimeout = 5 * time.Second
	// noWait makes memberlist's update return once it is queued.
	noWait = time.Nanosecond
)

// ErrStopped means that Stop was already called.
var ErrStopped = errors.New("gossip: stopped")

// Gossip is this node's gossip member. It is safe for concurrent use.
type Gossip struct {
	cfg       completed
	transport *transport
	members   *members
	announcer *announcer
	lib       *memberlist.Memberlist
	library   goroutines
	log       *libraryLog
	cancel    context.CancelFunc
	wg        sync.WaitGroup

	updates   sync.Mutex // serializes memberlist updates, which would race
	lifecycle sync.Mutex // serializes Leave and Stop
	left      bool
	stopped   bool
	stopErr   error
}

// Start listens and starts gossiping; ctx bounds only the start. Unreachable seeds are retried, and are not an error.
// Configuration errors wrap [ErrConfig]. The caller must call Stop.
func Start(ctx context.Context, cfg Config) (*Gossip, error) {
	c, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	g := &Gossip{cfg: c, members: newMembers(c.ID, c.Logger), log: &libraryLog{log: c.Logger, now: time.Now}}
	first := announcement{Meta: c.Meta, started: time.Now().Truncate(time.Microsecond)}
	if g.announcer, err = newAnnouncer(first, c.Announce); err != nil {
		return nil, err
	}
	g.announcer.update = func() { _ = g.update(noWait) } // it fails only because it did not wait
	if err := g.open(ctx); err != nil {
		return nil, err
	}
	g.library = goroutines{label: rand.Text()}
	g.library.do(ctx, func() {
		g.lib, err = memberlist.Create(c.memberlist(g.transport, g.members, g.announcer, g.log))
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("gossip: %w", err), g.transport.Shutdown())
	}
	if c.keyring == nil && !g.transport.advertise.Addr().IsLoopback() {
		c.Logger.Warn("gossip: no encryption key is set; anyone who can reach the port can impersonate a node",
			"addr", g.Addr())
	}
	g.run()
	return g, nil
}

// open creates the transport.
func (g *Gossip) open(ctx context.Context) error {
	tcp, udp, err := listen(ctx, g.cfg.Bind)
	if err != nil {
		return err
	}
	bound, err := netip.ParseAddrPort(tcp.Addr().String())
	if err == nil {
		bound, err = advertised(ctx, g.cfg.Advertise, netip.AddrPortFrom(bound.Addr().Unmap(), bound.Port()))
	}
	if err != nil {
		return errors.Join(err, tcp.Close(), udp.Close())
	}
	g.transport = &transport{advertise: bound, reach: g.cfg.Reach, unreachable: g.members.unreachable}
	g.transport.start(tcp, udp)
	return nil
}

func (g *Gossip) run() {
	ctx, cancel := context.WithCancel(context.Background())
	g.cancel = cancel
	s := &seeds{
		list:    g.cfg.seeds,
		self:    g.transport.advertise,
		members: g.members,
		log:     g.cfg.Logger,
		aliases: map[netip.AddrPort]time.Time{},
		failing: map[netip.AddrPort]bool{},
		join:    func(addr string) error { _, err := g.lib.Join([]string{addr}); return err },
	}
	g.wg.Go(func() { s.run(ctx, g.cfg.Retry) })
	g.wg.Go(func() { g.announcer.run(ctx) })
	if g.cfg.keyring != nil && g.cfg.KeysNow != nil {
		g.wg.Go(func() { g.changeKeys(ctx) })
	}
	g.wg.Go(func() {
		for {
			select {
			case <-g.members.noted:
				g.members.flush(ctx)
			case <-ctx.Done():
				g.members.flush(ctx)
				return
			}
		}
	})
}

// Addr returns the advertised gossip address, host:port.
func (g *Gossip) Addr() string { return g.transport.advertise.String() }

// Members returns a copy of the member list, sorted by id. It includes this node and recently lost members.
func (g *Gossip) Members() []Member { return g.members.list() }

// Changed is signaled when Members may have changed. It supports one reader.
func (g *Gossip) Changed() <-chan struct{} { return g.members.changed }

// SetMeta updates this node's metadata. It does not block, and may be called often: significant changes are announced
// within Config.Announce, small load changes within seconds. Metadata longer than [MaxMeta] is ignored with a warning;
// changes of Draining, Healthy, Load and View never lengthen it.
func (g *Gossip) SetMeta(m Meta) {
	m.Roles = slices.Clone(m.Roles)
	if err := g.announcer.set(func(a *announcement) { a.Meta = m }); err != nil {
		g.cfg.Logger.Warn("gossip: failed to announce metadata", "err", err)
	}
}

// update makes memberlist announce the metadata, and waits at most timeout for the broadcast.
func (g *Gossip) update(timeout time.Duration) error {
	g.updates.Lock()
	defer g.updates.Unlock()
	return g.lib.UpdateNode(timeout)
}

// Leave announces a graceful leave, and waits until it is broadcast or ctx ends. Call Stop afterwards. It is
// idempotent; after Stop it returns [ErrStopped].
func (g *Gossip) Leave(ctx context.Context) error {
	g.lifecycle.Lock()
	defer g.lifecycle.Unlock()
	if g.stopped {
		return ErrStopped
	}
	if g.left {
		return nil
	}
	end := time.Now().Add(leaveTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(end) {
		end = d
	}
	// Announce it in the metadata first, with half of the time: memberlist's own events do not distinguish a leave from
	// a failure.
	if err := g.announcer.set(func(a *announcement) { a.leaving = true }); err != nil {
		return err
	}
	err := g.update(max(time.Until(end)/2, noWait))
	if err = errors.Join(err, g.lib.Leave(max(time.Until(end), noWait))); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	g.left = true
	return nil
}

// Stop ends gossip without an announcement, so others report this node dead unless Leave was called. It frees the ports
// and waits for all goroutines, or returns an error. It is idempotent.
func (g *Gossip) Stop() error {
	g.lifecycle.Lock()
	defer g.lifecycle.Unlock()
	if g.stopped {
		return g.stopErr
	}
	g.stopped = true
	g.log.quiet()
	g.cancel()
	// Stop the transport first, because the joiner may be blocked on it.
	err := g.transport.Shutdown()
	g.wg.Wait()
	g.stopErr = errors.Join(err, g.lib.Shutdown(), g.library.wait(g.goroutineExitTimeout()))
	return g.stopErr
}

// goroutineExitTimeout is how long memberlist's goroutines may outlive its Shutdown: an unanswered probe ends only at
// its timeout.
func (g *Gossip) goroutineExitTimeout() time.Duration {
	return (awarenessMaxMult+1)*g.cfg.Probe + time.Second
}
