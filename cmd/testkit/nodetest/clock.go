package nodetest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Lease is the lease of every node. It is too long for a busy machine to let one expire: a test
// that needs an expiry advances the clock.
const Lease = time.Minute

const (
	renewEvery = 500 * time.Millisecond
	// clockStep is how far the clock jumps at a time. Nodes would treat a jump of a third of the lease as a
	// pause of their process.
	clockStep = Lease / 20
)

// clock is the lease clock of a cluster's nodes: real time plus the time that the test has skipped.
type clock struct {
	start   time.Time
	skipped atomic.Int64
	running sync.WaitGroup // goroutines that advance it
}

func (c *clock) now() time.Duration { return time.Since(c.start) + time.Duration(c.skipped.Load()) }

// Advance moves the lease clock forward by d. Nodes that can reach the database keep their leases.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	for ; d > 0; d -= clockStep {
		if err := c.step(c.t.Context(), c.Nodes); err != nil {
			c.t.Fatalf("advance the clock: %v", err)
		}
	}
}

// Expire advances the clock in the background until the other nodes have evicted this one, which
// must be cut off from the database. The test goes on meanwhile, as clients do during a failover.
func (m *Member) Expire() {
	c, id := m.cluster, m.ID().String()
	c.advanceUntil(func(ctx context.Context) (evicted bool, err error) {
		err = c.DB.QueryRow(ctx, `SELECT NOT $1 = ANY (active) FROM cluster_view`, id).Scan(&evicted)
		return evicted, err
	})
}

// StopCutOff stops a node that is cut off from the database, and advances the clock until it has
// stopped and has been evicted.
func (m *Member) StopCutOff() {
	c := m.cluster
	var stopped atomic.Bool
	c.advanceUntil(func(context.Context) (bool, error) { return stopped.Load(), nil })
	m.Stop()
	stopped.Store(true)
	c.clock.running.Wait()
	m.Expire()
	c.clock.running.Wait()
}

func (c *Cluster) advanceUntil(done func(context.Context) (bool, error)) {
	ctx, nodes := c.t.Context(), slices.Clone(c.Nodes)
	c.clock.running.Go(func() {
		for {
			over, err := done(ctx)
			if err == nil && !over {
				err = c.step(ctx, nodes)
			}
			if err != nil && ctx.Err() == nil {
				c.t.Errorf("advance the clock: %v", err)
			}
			if over || err != nil {
				return
			}
		}
	})
}

// step advances the nodes' clock and then the database's, so that no node trusts a lease that has
// expired there. It returns when each member that reaches the database has renewed its lease.
func (c *Cluster) step(ctx context.Context, nodes []*Member) error {
	ctx, cancel := context.WithTimeout(ctx, Lease)
	defer cancel()
	c.clock.skipped.Add(int64(clockStep))
	var now time.Time
	err := c.DB.QueryRow(ctx,
		`WITH aged AS (UPDATE node_lease SET expires = expires - $1::interval) SELECT clock_timestamp()`,
		clockStep).Scan(&now)
	for waiting := true; waiting && err == nil; {
		time.Sleep(20 * time.Millisecond) // polling the database
		var connected []string
		for _, m := range nodes {
			if m.Store.Passes() {
				connected = append(connected, m.Actors.Addr())
			}
		}
		err = c.DB.QueryRow(
			ctx,
			`SELECT EXISTS (SELECT FROM node_lease l, cluster_view v WHERE l.node = ANY (v.active) AND l.addr = ANY ($1) AND l.expires < $2)`,
			connected,
			now.Add(Lease-clockStep/2),
		).Scan(
			&waiting,
		)
	}
	return err
}
