package tenantgrain

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// permitLedger divides the tenant's concurrency permits among nodes. Grants are durable, so the limit
// holds across moves and crashes. A grant ends when its node returns it, when the cluster view says that
// the node is gone, or when its lease expires. By then the node has stopped its runs.
type permitLedger struct {
	grants  *tenant.Allotments
	renewed map[string]time.Time
	loaded  time.Time
}

const permitPrefix = "places/"

// reclaim takes back the grants of nodes other than except that are dead or whose lease has
// expired. It returns the counters to delete.
func (l *permitLedger) reclaim(except string, now time.Time, isDead func(node string) bool) (clear []string) {
	for _, h := range l.grants.Holders() {
		renewed, ok := l.renewed[h]
		if !ok {
			renewed = l.loaded
		}
		if h != except && (now.Sub(renewed) > sched.PermitTTL || isDead(h)) {
			clear = append(clear, l.drop(h))
		}
	}
	return clear
}

// drop ends the grant of a node and returns the counter to delete.
func (l *permitLedger) drop(holder string) string {
	l.grants.Drop(holder)
	delete(l.renewed, holder)
	return permitPrefix + holder
}

// fairShare returns how many permits a node may hold, given the demand of all nodes.
func (l *permitLedger) fairShare(holder string, limit int64) int64 {
	holders := l.grants.Holders()
	demands, at := make([]int64, len(holders)), 0
	for i, h := range holders {
		a, _ := l.grants.Of(h)
		demands[i] = max(a.Wish, a.Used)
		if !a.Told {
			demands[i] = a.Value
		}
		if h == holder {
			at = i
		}
	}
	return tenant.FairShares(limit, demands)[at]
}

// inUse returns the permits in use, as last reported by the nodes.
func (l *permitLedger) inUse() (n int64) {
	for _, h := range l.grants.Holders() {
		a, _ := l.grants.Of(h)
		n += a.Used
	}
	return n
}

func (g *tenantGrain) ensurePermits() *permitLedger {
	if g.permits == nil {
		g.permits = &permitLedger{grants: tenant.NewAllotments(), renewed: make(map[string]time.Time), loaded: g.cfg.Now()}
		for _, c := range g.counters {
			if holder, ok := strings.CutPrefix(c.Name, permitPrefix); ok {
				g.permits.grants.Load(holder, c.Epoch, c.Value)
			}
		}
	}
	return g.permits
}

// isReplaced reports whether a node other than the caller can no longer run anything. On a
// single node, any other holder is an earlier process.
func (g *tenantGrain) isReplaced(node string) bool {
	return g.cfg.SingleNode || g.cfg.Gone != nil && g.cfg.Gone(node)
}

// leasePermits grants, renews or takes back the permits of a node.
func (g *tenantGrain) leasePermits(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_LeasePlaces) {
	q := op.LeasePlaces
	if g.cfg.Gone != nil && g.cfg.Gone(q.GetHolder()) { // the node was declared dead and does not know it yet
		c.Reply(nil, grain.MovedError())
		return
	}
	s, limit := g.ensurePermits(), g.tenant.Limits().ConcurrentProcessing
	clear := s.reclaim(q.GetHolder(), g.cfg.Now(), g.isReplaced)
	had, exists := s.grants.Of(q.GetHolder())
	used := q.GetUsed()
	if !exists {
		used = 0 // the grant has ended, and other nodes may hold its permits
	}
	if !s.grants.ApplyReport(tenant.AllotmentRequest{Holder: q.GetHolder(), Version: q.GetVersion(), Held: q.GetHeld(), Used: used, Wish: q.GetWant()}) {
		g.answer(c, permitReply(had, had.Value, limit))
		return
	}
	s.renewed[q.GetHolder()] = g.cfg.Now()
	share := s.fairShare(q.GetHolder(), limit)
	held, _ := s.grants.Of(q.GetHolder())
	// Grant what is free, up to the fair share.
	if more := min(share-held.Value, limit-s.grants.Sum()); more > 0 {
		s.grants.Grow(q.GetHolder(), held.Value+more, 0, limit, 0)
	}
	now, _ := s.grants.Of(q.GetHolder())
	reply := permitReply(now, share, limit)
	var set []journal.Counter
	switch {
	case now.Value == 0 && q.GetWant() == 0:
		clear = append(clear, s.drop(q.GetHolder()))
	case !exists || now.Value != had.Value || q.GetHeld() != had.Value:
		set = append(set, journal.Counter{Name: permitPrefix + q.GetHolder(), Epoch: now.Version, Value: now.Value})
	}
	if len(set) == 0 && len(clear) == 0 {
		g.answer(c, reply)
		return
	}
	g.commitCounters(c, reply, set, clear...)
}

func permitReply(a tenant.Allotment, share, limit int64) *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_PlaceLease{PlaceLease: &nodev1.PlaceLease{
		Version: a.Version, Granted: a.Value, Share: share, Limit: limit, Ttl: durationpb.New(sched.PermitTTL)}}}
}

func (g *tenantGrain) permitQuota() *granaryv1.Quota {
	limit, sum, used := g.tenant.Limits().ConcurrentProcessing, g.ensurePermits().grants.Sum(), g.ensurePermits().inUse()
	return &granaryv1.Quota{Metric: metricProcessing, Limit: limit, Base: limit, Used: used,
		GrantedUnused: max(0, sum-used), Remaining: max(0, limit-max(sum, used))}
}
