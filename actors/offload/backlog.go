package offload

import (
	"maps"

	"granary.dev/granary/actors/sched"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Waiting describes the documents of a knowledge base that wait for a run or a build.
type Waiting struct {
	Documents int
	Permits   sched.PermitKey
	IsBlocked bool // by an outage or the backoff after a failure, not by a lack of permits
}

// SetWaiting replaces the knowledge base's part of [Dispatcher.Backlog].
func (p *Profile) SetWaiting(w Waiting) {
	d := p.dispatcher
	d.mu.Lock()
	defer d.mu.Unlock()

	if w.Documents == 0 {
		delete(d.backlogs, p)
	} else {
		d.backlogs[p] = w
	}
}

// Backlog counts the waiting documents of this node by what limits them. Where any further node would help, a slow
// document counts as several. isAtLimit reports whether a tenant uses its whole concurrency limit.
func (d *Dispatcher) Backlog(isAtLimit func(sched.PermitKey) bool) *nodev1.NodeBacklog {
	d.mu.Lock()
	backlogs := maps.Clone(d.backlogs)
	isSaturated := d.saturation > 0.5
	nodesDiffer := d.mostHelpersDiffer()
	d.mu.Unlock()

	out := &nodev1.NodeBacklog{}
	for p, w := range backlogs {
		n := int64(w.Documents)
		switch activity, hasRun := p.mainActivity(); {
		case w.IsBlocked, activity == InService:
			out.Service += n
		case !hasRun, activity == RateLimited:
			out.Tenant += n
		case activity == Running:
			// More hosts would take over knowledge bases, but cannot divide the largest.
			out.Hosts += min(n, out.GetOwner())
			out.Owner = max(n, out.GetOwner())
		case nodesDiffer:
			out.Mismatch += n
		case !isSaturated && isAtLimit(w.Permits):
			out.Tenant += n
		default:
			out.Nodes += p.pace.weigh(n)
		}
	}
	return out
}

// mostHelpersDiffer reports whether most other nodes have lately lacked what a step needed, so that a new one probably
// would too. The caller holds d.mu.
func (d *Dispatcher) mostHelpersDiffer() bool {
	helpers, differing := d.listHelpers(), 0
	for _, h := range helpers {
		for n := range h.avoidUntil {
			if n.kind != needHealth && n.kind != needRoom {
				differing++
				break
			}
		}
	}
	return 2*differing > len(helpers)
}
