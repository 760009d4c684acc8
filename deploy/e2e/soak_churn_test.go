//go:build unix

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// churnEvery is the time between two replacements of an item.
	churnEvery = 3 * time.Second
	// churnLive is how many items of each kind a tenant has between replacements.
	churnLive = 4
)

// churn keeps adding items and removing the oldest, and remembers them all. It takes one step at a time.
type churn struct {
	soak *soak

	serial int // makes ids unique
	series []*churnSeries
	items  []*churnItem
}

// churnSeries is a tenant's items of one kind.
type churnSeries struct {
	kind string
	add  func(ctx context.Context, id string) (*churnItem, error)
	live []*churnItem // the oldest first
}

// churnItem is something that can be erased or revoked.
type churnItem struct {
	isVisible func(context.Context, connectFunc) (bool, error)
	remove    func(context.Context) error

	id                       string
	added, removing, removed time.Time // when it was first seen, and when its removal was sent and acknowledged
}

func (s *soak) newChurn() *churn {
	c := &churn{soak: s}
	for i, tn := range s.chaos.tenants {
		c.series = append(c.series, s.newChurnTenant(tn, i).series()...)
	}

	for _, series := range c.series {
		for range churnLive {
			must(s.t, c.add(s.t.Context(), series))
		}
	}
	return c
}

func (c *churn) run(running context.Context) {
	ctx := c.soak.t.Context()
	repeat(running, churnEvery, func(n int) {
		if err := c.replace(ctx, c.series[n%len(c.series)]); err != nil {
			c.soak.t.Errorf("%s: %v", clockTime(time.Now()), err)
		}

		// A fault is most likely to undo a recent change, but any item may be hit.
		recent := c.items[max(0, len(c.items)-2*churnLive*len(c.series)):]
		for _, items := range [][]*churnItem{recent, c.items} {
			c.checkCurrent("the cluster", c.soak.connect, items[rand.IntN(len(items))])
		}
	})
}

func (c *churn) add(ctx context.Context, series *churnSeries) error {
	c.serial++
	id := fmt.Sprintf("%s-%d", series.kind, c.serial)
	item, err := series.add(ctx, id)
	if err == nil {
		err = awaitTrue(ctx, func() (bool, error) { return item.isVisible(ctx, c.soak.connect) })
	}
	if err != nil {
		return fmt.Errorf("add %s: %w", id, err)
	}

	item.id, item.added = id, time.Now()
	series.live = append(series.live, item)
	c.items = append(c.items, item)
	return nil
}

// replace adds an item to a series, and removes its oldest.
func (c *churn) replace(ctx context.Context, series *churnSeries) error {
	if err := c.add(ctx, series); err != nil {
		return err
	}

	oldest := series.live[0]
	series.live = series.live[1:]
	c.checkCurrent("the cluster", c.soak.connect, oldest)

	oldest.removing = time.Now()
	if err := oldest.remove(ctx); err != nil {
		c.items = slices.DeleteFunc(
			c.items,
			func(item *churnItem) bool { return item == oldest },
		) // its state is unknown
		return fmt.Errorf("remove %s: %w", oldest.id, err)
	}
	oldest.removed = time.Now()
	c.checkCurrent("the cluster", c.soak.connect, oldest)
	return nil
}

// checkCurrent checks that a server shows an item unless it has been removed by now.
func (c *churn) checkCurrent(where string, server connectFunc, item *churnItem) {
	c.check(where, server, item, item.removed.IsZero())
}

func (c *churn) check(where string, server connectFunc, item *churnItem, want bool) {
	t := c.soak.t
	visible, err := item.isVisible(t.Context(), server)

	switch now := clockTime(time.Now()); {
	case err != nil:
		t.Errorf("%s: look for %s in %s: %v", now, item.id, where, err)
	case want && !visible:
		t.Errorf("%s: %s has lost %s, which was added at %s", now, where, item.id, clockTime(item.added))
	case !want && visible:
		t.Errorf("%s: %s shows %s, which was removed at %s", now, where, item.id, clockTime(item.removed))
	}
}

// checkEveryNode looks for all items of the run through each node.
func (c *churn) checkEveryNode() {
	for _, m := range c.soak.cluster.members {
		for _, item := range c.items {
			c.checkCurrent(m.name, c.soak.connectTo(m.api), item)
		}
	}

	live := churnLive * len(c.series)
	c.soak.t.Logf("checked %d live items and %d erased or revoked ones through each node", live, len(c.items)-live)
}
