package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/ctxtime"
)

// searchPause is the time between two searches during a rolling restart.
const searchPause = 100 * time.Millisecond

// twoNodes grows the cluster to two nodes, and returns the one that has the knowledge base and the other one.
func (b *documentsBench) twoNodes(ctx context.Context) (owner, other *server, err error) {
	if err := errors.Join(b.fleet.grow(ctx, 2), b.ask(ctx, hybridSearch)); err != nil {
		return nil, nil, err
	}

	view, err := b.fleet.settle(ctx)
	if err != nil {
		return nil, nil, err
	}
	place, err := protocol.NewPlacement(view, protocol.NewTables(protocol.DefaultTableConfig(), 0))
	if err != nil {
		return nil, nil, err
	}

	node, _ := place.Owner(protocol.Identity{Kind: "kb", Tenant: b.server.tenant, ID: b.server.kb})
	owner, other = b.fleet.members[0], b.fleet.members[1]
	if owner.name() != node.Name {
		owner, other = other, owner
	}
	return owner, other, owner.awaitIdle(ctx)
}

// rollingRestart restarts the node that has the knowledge base, which therefore moves away and back. It searches
// through the other node meanwhile.
func (b *documentsBench) rollingRestart(ctx context.Context) error {
	if b.fleet == nil {
		return nil
	}
	owner, other, err := b.twoNodes(ctx)
	if err != nil {
		return err
	}
	b.server = other

	restarted := make(chan error, 1)
	go func() {
		err := owner.restart(ctx)
		if err == nil {
			_, err = b.fleet.settle(ctx)
		}
		restarted <- errors.Join(err, ctxtime.Sleep(ctx, time.Second))
	}()

	var took []time.Duration
	for len(restarted) == 0 && err == nil {
		began := time.Now()
		err = b.ask(ctx, hybridSearch)
		took = append(took, time.Since(began))
		err = errors.Join(err, ctxtime.Sleep(ctx, searchPause))
	}

	b.row("P16: rolling restart", "%d searches: median %s, slowest %s",
		len(took), ms(quantile(took, 0.5)), ms(slices.Max(took)))
	return errors.Join(err, <-restarted)
}

// failOver kills the node that has the knowledge base, and searches through the other.
func (b *documentsBench) failOver(ctx context.Context) error {
	if b.fleet == nil {
		return nil
	}
	owner, other, err := b.twoNodes(ctx)
	if err != nil {
		return err
	}
	b.server = other

	began := time.Now()
	owner.kill()
	err = b.ask(ctx, hybridSearch)
	b.row("P16: failover", "first hit %.1f s after kill -9 of its node", time.Since(began).Seconds())
	return err
}
