package fair

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Order places a turn among those of its tenant, which are otherwise served in order of arrival.
type Order struct {
	Rank  int    // the lowest goes first
	Group string // the groups of one rank share the tenant's time equally
	Limit int    // the turn waits while its tenant holds so many slots; 0 means no limit
	// IsUrgent lets the turn take one of the slots of [Config.Urgent].
	IsUrgent bool
}

// group is the state of an [Order.Group].
type group struct {
	used           time.Duration // its virtual time
	turns, holding int
}

// groups are those of one tenant.
type groups struct {
	byName  map[string]*group
	clock   time.Duration // virtual time of the last grant
	pruneAt int
}

// SetOrder must precede the turn's first wait. Either all turns of a queue have an order, or none has.
func (t *Turn) SetOrder(o Order) {
	t.queue.mu.Lock()
	defer t.queue.mu.Unlock()
	t.order, t.group = o, t.share.groups.join(o.Group)
}

func (all *groups) join(name string) *group {
	if all.byName == nil {
		all.byName = make(map[string]*group)
	}
	if len(all.byName) >= all.pruneAt {
		maps.DeleteFunc(all.byName, func(_ string, g *group) bool { return g.turns == 0 })
		all.pruneAt = max(minShares, 2*len(all.byName))
	}

	g := cmp.Or(all.byName[name], new(group))
	all.byName[name] = g

	// Like a tenant, a group saves nothing up while it is idle.
	if g.turns == 0 {
		g.used = max(g.used, all.clock)
	}
	g.turns++
	return g
}

// next returns the tenant's waiter to serve next.
func (s *share) next() *Turn {
	if s.waiters[0].group == nil {
		return s.waiters[0]
	}

	// The cost of running work is not known yet, so the groups without any go first.
	return slices.MinFunc(s.waiters, func(a, b *Turn) int {
		return cmp.Or(
			cmp.Compare(a.order.Rank, b.order.Rank),
			cmp.Compare(a.group.holding, b.group.holding),
			cmp.Compare(a.group.used, b.group.used),
		)
	})
}
