package cluster_test

import (
	"sync/atomic"
	"testing"
	"time"

	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/testkit/porttest"
)

// modelHost is a host whose embedding model can arrive later.
type modelHost struct {
	*member
	hasModel atomic.Bool
}

// modelHosts returns a function that starts hosts of one cluster. The first one is the seed.
func modelHosts(t *testing.T) func(name string, hasModel bool) *modelHost {
	store, seed := newFakeStore(), porttest.Addr(t)
	bind := seed

	return func(name string, hasModel bool) *modelHost {
		h := &modelHost{}
		h.hasModel.Store(hasModel)
		h.member = join(t, store, name, func(c *cluster.Config) {
			c.Shared.Gossip = cluster.GossipConfig{Bind: bind, Join: []string{seed}}
			c.Shared.Settle, c.Shared.BalanceEvery = 500*time.Millisecond, 100*time.Millisecond
			c.Shared.HasModel = h.hasModel.Load
			c.Shared.LacksModel = func() bool { return !h.hasModel.Load() }
		})
		bind = "127.0.0.1:0"
		return h
	}
}

func TestHostWithoutTheModelJoinsWhenItHasIt_H4(t *testing.T) {
	start := modelHosts(t)
	holder, late := start("holder", true), start("late", false)
	await(t, "the host without the model stands by", late.StandsBy)

	if got := ask(t, late.Node, kb("handbook"), "add"); got != 1 || len(late.Activations()) > 0 {
		t.Errorf("a call through it counts %d, and it has %d grains", got, len(late.Activations()))
	}

	late.hasModel.Store(true)
	awaitStableView(t, holder.member, late.member)
}

func TestHostsWithoutTheModelServeOnlyWhileNoneHasIt_H4(t *testing.T) {
	start := modelHosts(t)
	first, second := start("first", false), start("second", false)
	awaitStableView(t, first.member, second.member)
	ask(t, first.Node, kb("handbook"), "add")

	first.hasModel.Store(true)
	await(t, "the host without the model has yielded", second.StandsBy)
	awaitStableView(t, first.member)

	if err := first.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := ask(t, second.Node, kb("handbook"), "add"); got != 2 {
		t.Errorf("after the only host with the model has left, the count is %d", got)
	}
}

func TestHostThatStandsByCanBeDrained_H3(t *testing.T) {
	start := modelHosts(t)
	start("holder", true)
	late := start("late", false)
	await(t, "the host without the model stands by", late.StandsBy)

	if err := late.Leave(t.Context()); err != nil || late.StandsBy() {
		t.Errorf("error %v, stands by: %v", err, late.StandsBy())
	}
}
