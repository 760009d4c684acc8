package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/cluster"
	"granary.dev/granary/cmd/internal/bridge"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/doctor"
	"granary.dev/granary/cmd/internal/lifecycle"
	"granary.dev/granary/cmd/internal/ports"
	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/storage/postgres"
)

// A node whose database was replaced stops all its parts and builds new ones in the same process, so that no
// part can keep state that the database has lost. Only an inheritance is carried over.

// inheritance is what a node passes to the one that replaces it.
type inheritance struct {
	errors    *doctor.ErrorLog
	clusterID string
	handover  *postgres.Handover // nil: the process has just started
	member    cluster.Successor
	port      *os.File // keeps the API's port open, so that clients wait instead of being refused
	failovers []*rewind.Failover
}

// abandonTimeout is how long each part may take to stop after its database was replaced.
const abandonTimeout = 250 * time.Millisecond

// Replaced is closed when the database has failed over or was restored. The node serves no writes
// from then on; call [Node.Rejoin].
func (n *Node) Replaced() <-chan struct{} {
	if n.database == nil {
		return nil
	}
	return n.database.Replaced().Done()
}

// Rejoin stops a node whose database was replaced, and returns its successor. It retries until ctx ends.
func (n *Node) Rejoin(ctx context.Context) (*Node, error) {
	return start(ctx, n.cfg, n.logs, n.abandon(ctx))
}

// start starts a node. It tries again if the database is replaced meanwhile. A node that rejoins also tries
// again after any other error, because exiting would lose the revocations that it remembers.
func start(ctx context.Context, cfg Completed, logs io.Writer, from inheritance) (*Node, error) {
	// The inherited port is nil or a duplicate, so closing it does not affect the listener.
	defer func() { _ = from.port.Close() }()

	if from.errors == nil {
		from.errors = &doctor.ErrorLog{}
	}

	for {
		n := newNode(cfg, logs, from)
		err := n.startParts(ctx)
		if err == nil {
			return n, nil
		}

		replacedMeanwhile := n.database != nil && n.database.Replaced().Err() != nil
		if replacedMeanwhile && ctx.Err() == nil {
			next := n.abandon(ctx)
			_ = from.port.Close()
			from = next
			continue
		}

		err = explainDataAccess(ports.Explain(err, cfg.addressByFlag()), cfg.Data)

		// The parts that did start must stop even if ctx has ended.
		err = errors.Join(err, n.Stop(context.WithoutCancel(ctx)))

		isFirstStart := from.handover == nil
		if isFirstStart || ctx.Err() != nil {
			return nil, err
		}

		n.log.Error("failed to rejoin the cluster; retrying", "error", err)
		if err := ctxtime.Sleep(ctx, lifecycle.RetryInterval); err != nil {
			return nil, err
		}
	}
}

// newNode returns a node none of whose parts has started.
func newNode(cfg Completed, logs io.Writer, from inheritance) *Node {
	level, _ := logLevel(cfg.LogLevel) // Complete has validated it
	log := from.errors.Watch(newLogger(logs, cfg.LogFormat, level, cfg.tracing != nil))

	return &Node{
		cfg:       cfg,
		logs:      logs,
		log:       log,
		billing:   report.NewRecorder(cfg.Node+"#"+uuid.NewString(), log),
		format:    clusterops.Format{Shared: cfg.isCluster()},
		gate:      fair.NewGate(runtime.GOMAXPROCS(0)),
		asker:     &bridge.Bridge{},
		served:    make(chan error, 1),
		inherited: from,
	}
}

// abandon stops the node without waiting for its database, and returns its inheritance.
func (n *Node) abandon(ctx context.Context) inheritance {
	n.log.Warn("the database was replaced; dropping all state and rejoining",
		"cause", context.Cause(n.database.Replaced()))

	// The node may have been interrupted while it started, so each part may be missing. What it never
	// learned itself passes on unchanged from its predecessor.
	next := n.inherited
	next.handover = new(n.database.Handover())
	next.clusterID = cmp.Or(n.clusterID, next.clusterID)

	// Duplicate the port before the listener closes. If that fails, the successor opens it again.
	next.port = nil
	if n.port != nil {
		next.port, _ = n.port.File()
	}

	if n.probe.HasJoined() {
		next.member = n.cluster.Abandon()
		next.member.Drained = next.member.Drained || n.inherited.member.Drained
	}
	if n.gateway != nil {
		n.gateway.EndCalls()
	}
	n.parts.Abandon(ctx, abandonTimeout, n.log)

	// Recoveries have stopped too, so their state is safe to read now.
	next.failovers = slices.DeleteFunc(slices.Clone(next.failovers), (*rewind.Failover).IsDone)
	if n.ledger != nil {
		next.failovers = append(next.failovers, rewind.NewFailover(*next.handover, n.ledger))
	}
	return next
}

// openPort opens the API's port, or takes it over from the previous node.
func (n *Node) openPort(ctx context.Context) (l net.Listener, err error) {
	if n.inherited.port != nil {
		l, err = net.FileListener(n.inherited.port)
	} else {
		l, err = (&net.ListenConfig{}).Listen(ctx, "tcp", n.cfg.Listen)
	}
	n.port, _ = l.(*net.TCPListener)
	return l, err
}

// startRecoveries runs the inherited recoveries. To keep revoked credentials out, it holds the
// API back until all nodes have re-applied their revocations, but for one lease at most.
func (n *Node) startRecoveries(ctx context.Context) error {
	if len(n.inherited.failovers) == 0 {
		return nil
	}

	env := rewind.Env{Store: n.store, Tenants: n.asker, Logger: n.log}
	runner := rewind.NewRunner(env, n.cfg.Node, n.database, n.inherited.failovers)
	n.spawn("recovery", runner.Run)

	wait, cancel := context.WithTimeout(ctx, n.cfg.timing().TTL)
	defer cancel()
	runner.AwaitRevocations(wait)

	return ctx.Err()
}
