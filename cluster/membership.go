package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
)

// membership is the part of a node that exists only in cluster mode: its connections to other nodes, and its
// incarnations. One goroutine (run) drives the state machine of package protocol; all others post to it.
type membership struct {
	node        *Node
	cfg         *Shared
	log         *slog.Logger
	fingerprint string
	tables      *protocol.Tables // used only by run
	client      *transport.Client
	server      *transport.Server
	addr        string // advertised address

	lease       atomic.Pointer[protocol.Lease]
	incarnation atomic.Pointer[incarnation] // the current one; nil while the node only routes
	gossip      atomic.Pointer[gossipSession]
	newer       atomic.Int64  // highest view version seen on any node
	poke        chan struct{} // wakes run
	pending     atomic.Int64  // grains that await hand-off
	stats       *processStats
	latencies   latencies
	dim         dialFailures
	preloads    preloader
	workingSet  atomic.Int64 // of the active grains, in bytes, as last measured
	lastView    atomic.Int64 // when the view changed last, Unix nanoseconds

	lapses, evictions atomic.Int64
	relayed           atomic.Int64 // calls relayed between other nodes

	abandoned atomic.Bool // a successor will take this node's place, see Abandon
	standsBy  atomic.Bool // the node waits for its model before it joins
	hasRun    bool        // an incarnation has started; used only by run

	ctx      context.Context // ends with Stop
	stop     context.CancelFunc
	drain    chan struct{} // closed when the node is to leave
	draining sync.Once
	left     chan struct{} // closed when the node has left, or is routing-only
	started  chan error    // receives one value: nil once the node is a member
	answer   sync.Once
	done     chan struct{} // closed when run has ended
	wg       sync.WaitGroup
}

// cachedTables is how many partition tables are kept: two for each of the last
// few changes of the members.
const cachedTables = 8

func newMembership(n *Node) (*membership, error) {
	cfg := n.cfg.Shared
	f, err := cfg.fingerprint()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	s := &membership{
		node:        n,
		cfg:         cfg,
		log:         n.log,
		fingerprint: f,
		tables:      protocol.NewTables(cfg.Table, cachedTables),
		poke:        make(chan struct{}, 1),
		drain:       make(chan struct{}),
		left:        make(chan struct{}),
		started:     make(chan error, 1),
		done:        make(chan struct{}),
		stats:       new(processStats),
	}
	s.preloads.s = s
	s.lease.Store(&protocol.Lease{})
	return s, nil
}

// start opens the port for other nodes. It returns once this node is a member or, if it is routing-only, knows the
// view.
func (s *membership) start(ctx context.Context) error {
	s.client = transport.NewClient(transport.Config{
		Self:        s.node.cfg.Name,
		TLS:         s.cfg.ClientTLS,
		Database:    s.cfg.Database,
		Logger:      s.log,
		DialTimeout: s.cfg.PeerTimeout,
		KeepAlive:   s.cfg.PeerTimeout,
		OnView:      func(_ string, version int64) { s.observeVersion(version) },
	})
	var err error
	s.server, err = transport.Listen(ctx, s.cfg.Listen, transport.ServerConfig{
		TLS:      s.cfg.ServerTLS,
		Database: s.cfg.Database,
		Logger:   s.log,
		Handler:  (*server)(s),
		Memory:   s.cfg.RequestMemory,
	})
	if err != nil {
		s.client.Close()
		return fmt.Errorf("cluster: listen for other nodes: %w", err)
	}
	s.addr = s.cfg.Advertise
	if s.addr == "" {
		s.addr = s.server.Addr().String()
	}
	s.ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	s.wg.Go(func() {
		if err := s.server.Serve(); err != nil {
			s.log.Error("stopped serving requests from other nodes", slog.Any("error", err))
		}
	})
	s.wg.Go(func() { s.stats.run(s.ctx) })
	s.wg.Go(s.balance)
	go s.run()
	select {
	case err := <-s.started:
		return err
	case <-ctx.Done():
		return fmt.Errorf("cluster: timed out joining the cluster: %w", ctx.Err())
	}
}

// leave hands off the node's partitions and returns when it has left. The node still routes calls. It stops waiting
// after two lease periods without a lease, because it has then lost its partitions anyway.
func (s *membership) leave(ctx context.Context) error {
	s.draining.Do(func() { close(s.drain) })
	t := time.NewTicker(s.cfg.Timing.RenewEvery)
	defer t.Stop()
	for held := s.cfg.Clock(); ; {
		select {
		case <-s.left:
			return nil
		case <-s.done:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("cluster: failed to leave the cluster: %w", ctx.Err())
		case <-t.C:
		}
		switch {
		case s.lease.Load().Valid(s.cfg.Clock(), s.cfg.Timing), s.incarnation.Load() == nil, s.phase() == "parting":
			held = s.cfg.Clock()
		case s.cfg.Clock()-held > 2*s.cfg.Timing.TTL:
			return fmt.Errorf("cluster: failed to leave the cluster: no lease for %v", 2*s.cfg.Timing.TTL)
		}
	}
}

// close closes the node's ports and connections.
func (s *membership) close(ctx context.Context) error {
	if s.stop == nil {
		return nil // it never started
	}
	s.stop()
	<-s.done
	err := s.server.Stop(ctx)
	s.client.Close()
	s.preloads.awaitSpawns()
	s.wg.Wait()
	return err
}

// run runs incarnations in sequence. An eviction starts a new one, and so does yielding to hosts that have the
// model. After any other graceful leave the node only routes.
func (s *membership) run() {
	defer close(s.done)
	if !s.cfg.Routes {
		s.preloads.beforeJoin()
	}
	for !s.cfg.Routes && s.ctx.Err() == nil {
		why := s.runIncarnation()
		if why == nil {
			break
		}
		if s.ctx.Err() == nil && !errors.Is(why, errYielded) {
			s.evictions.Add(1)
			s.log.Warn("this node was evicted from the cluster; rejoining with a new id", slog.Any("error", why))
		}
	}
	close(s.left)
	s.route()
}

// ready reports the result to start, once.
func (s *membership) ready(err error) { s.answer.Do(func() { s.started <- err }) }

// observeVersion records that another node acts on a version of the view.
func (s *membership) observeVersion(version int64) {
	for {
		known := s.newer.Load()
		if version <= known {
			return
		}
		if s.newer.CompareAndSwap(known, version) {
			s.wake()
			return
		}
	}
}

// wake makes run check for changes.
func (s *membership) wake() {
	select {
	case s.poke <- struct{}{}:
	default:
	}
}

// publish replaces the snapshot.
func (s *membership) publish(next *snapshot) {
	next.replaced = make(chan struct{})
	s.lastView.Store(time.Now().UnixNano())
	before := s.node.snapshot.Swap(next)
	close(before.replaced)
}

// changedAt returns when the snapshot was last replaced.
func (s *membership) changedAt() time.Time { return time.Unix(0, s.lastView.Load()) }

// route keeps the view current on a node that owns no partitions.
func (s *membership) route() {
	id := s.newID()
	g := s.startGossip(id)
	defer s.stopGossip(g)
	t := time.NewTicker(s.cfg.Timing.RenewEvery)
	defer t.Stop()
	first := true
	for s.ctx.Err() == nil {
		s.refreshView(id, first)
		first = false
		g.announce(s.node.snapshot.Load().view.Version, false)
		select {
		case <-t.C:
		case <-s.poke:
		case <-g.changed():
		case <-s.ctx.Done():
		}
	}
}

// refreshView reads the view, and publishes it if it is new or first is set. It reports whether the store answered.
func (s *membership) refreshView(id protocol.NodeID, first bool) (isStoreUp bool) {
	ctx, cancel := context.WithTimeout(s.ctx, s.cfg.Timing.CallTimeout)
	defer cancel()
	v, err := s.cfg.Store.View(ctx)
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			s.log.Warn("failed to read the cluster view", slog.Any("error", err))
		}
		return false
	}
	if v.Version < 1 || !first && v.Version <= s.node.snapshot.Load().view.Version {
		return true
	}
	if v.Fingerprint != s.fingerprint {
		s.ready(fmt.Errorf("cluster: %w: this node %q, cluster %q",
			protocol.ErrFingerprint, s.fingerprint, v.Fingerprint))
		return true
	}
	place, err := protocol.NewPlacement(v, s.tables)
	if err != nil {
		s.log.Error("failed to compute placement for the cluster view",
			slog.Int64("view", v.Version), slog.Any("error", err))
		return true
	}
	s.publish(&snapshot{view: v, place: place, self: id, id: id.String()})
	s.cfg.Changed()
	s.ready(nil)
	return true
}
