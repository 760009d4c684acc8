package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/cluster"
)

// preloadLog records where grains were preloaded. Those whose id starts with "slow" are slow to load.
type preloadLog struct {
	mu    sync.Mutex
	nodes map[cluster.Identity]string // that preloaded each grain last
	cold  []string                    // slow grains that were activated elsewhere
}

type slowGrain struct{ actor.Actor }

func (slowGrain) SlowToLoad() bool { return true }

// install gives a node's grains a preload that takes longer than a round of a hand-off.
func (l *preloadLog) install(cfg *cluster.Config) {
	newGrain := cfg.Kinds[0].New
	cfg.Kinds[0].New = func(kind, tenant, id string) actor.Actor {
		if !strings.HasPrefix(id, "slow") {
			return newGrain(kind, tenant, id)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.nodes[kb(id)] != cfg.Name {
			l.cold = append(l.cold, id+" on "+cfg.Name)
		}
		return slowGrain{newGrain(kind, tenant, id)}
	}

	cfg.Kinds[0].Preload = func(_ context.Context, _, id string) error {
		time.Sleep(50 * time.Millisecond)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.nodes[kb(id)] = cfg.Name
		return nil
	}
}

// take returns and forgets how many grains were preloaded, and those that were activated without that.
func (l *preloadLog) take() (preloaded int, cold []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	preloaded, cold = len(l.nodes), l.cold
	l.nodes, l.cold = make(map[cluster.Identity]string), nil
	return preloaded, cold
}

func TestNextOwnersPreloadSlowGrainsBeforeAPlannedHandOff_A4(t *testing.T) {
	a, log := newFakeStore(), new(preloadLog)
	log.take()
	n1 := join(t, a, "n1", log.install)

	// owners calls every grain, and returns where the slow ones are.
	owners := func() (names []string) {
		for i := range 12 {
			ask(t, n1.Node, kb(fmt.Sprint("quick", i)), "add")
			ask(t, n1.Node, kb(fmt.Sprint("slow", i)), "add")
			p, _ := n1.Placement(kb(fmt.Sprint("slow", i)))
			names = append(names, p.Owner)
		}
		return names
	}
	before := owners()
	log.take()

	check := func(change string, live ...*member) {
		t.Helper()
		awaitStableView(t, live...)
		after, moved := owners(), 0
		for i := range after {
			if after[i] != before[i] {
				moved++
			}
		}
		if preloaded, cold := log.take(); moved == 0 || preloaded != moved || len(cold) > 0 {
			t.Errorf("%s: %d slow grains moved, %d were preloaded, and not %v", change, moved, preloaded, cold)
		}
		before = after
	}

	n2 := join(t, a, "n2", log.install)
	check("first join", n1, n2)
	n3 := join(t, a, "n3", log.install)
	check("second join", n1, n2, n3)

	if err := n2.Leave(deadline(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	check("drain", n1, n3)

	if err := n1.Relocate(deadline(t, time.Minute), "acme", "n3"); err != nil {
		t.Fatal(err)
	}
	check("relocation", n1, n3)
}

func TestTheSuccessorOfAnUnreachableOwnerPreloadsBeforeItsLeaseExpires_A4(t *testing.T) {
	a, log := newFakeStore(), new(preloadLog)
	log.take()
	n1, n2 := join(t, a, "n1", log.install), join(t, a, "n2", log.install)
	awaitStableView(t, n1, n2)

	id := kb("slow")
	for i := 0; ; i++ {
		if p, _ := n1.Placement(id); p.Owner == "n2" {
			break
		}
		id = kb(fmt.Sprint("slow", i))
	}

	// Stop does not leave the cluster, and the lease lasts a minute.
	if err := n2.Stop(deadline(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	await(t, "a preload on n1", func() bool {
		_, _ = n1.Ask(deadline(t, 50*time.Millisecond), id, text("get"))
		log.mu.Lock()
		defer log.mu.Unlock()
		return log.nodes[id] == "n1"
	})
}
