package tenantgrain

import (
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// permitLedger divides the tenant's concurrency permits among nodes. Grants are durable, so the limit
// holds across moves and crashes. A grant ends when its node returns it, when the cluster view says that
// the node is gone, or when its lease expires. By then the node has stopped its runs.
type permitLedger struct {
	*base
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
		g.permits = &permitLedger{
			base:    &g.base,
			grants:  tenant.NewAllotments(),
			renewed: make(map[string]time.Time),
			loaded:  g.cfg.Now(),
		}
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
func (l *permitLedger) isReplaced(node string) bool {
	return l.cfg.SingleNode || l.cfg.Gone != nil && l.cfg.Gone(node)
}

// lease grants, renews or takes back the permits of a node.
func (l *permitLedger) lease(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_LeasePlaces) {
	q := op.LeasePlaces
	if l.cfg.Gone != nil && l.cfg.Gone(q.GetHolder()) { // the node was declared dead and does not know it yet
		c.Reply(nil, grain.MovedError())
		return
	}
	limit := l.tenant.Limits().ConcurrentProcessing
	clear := l.reclaim(q.GetHolder(), l.cfg.Now(), l.isReplaced)
	had, exists := l.grants.Of(q.GetHolder())
	used := q.GetUsed()
	if !exists {
		used = 0 // the grant has ended, and other nodes may hold its permits
	}
	if !l.grants.ApplyReport(
		tenant.AllotmentRequest{
			Holder:  q.GetHolder(),
			Version: q.GetVersion(),
			Held:    q.GetHeld(),
			Used:    used,
			Wish:    q.GetWant(),
		},
	) {
		l.answer(c, permitReply(had, had.Value, limit))
		return
	}
	l.renewed[q.GetHolder()] = l.cfg.Now()
	share := l.fairShare(q.GetHolder(), limit)
	held, _ := l.grants.Of(q.GetHolder())
	// Grant what is free, up to the fair share.
	if more := min(share-held.Value, limit-l.grants.Sum()); more > 0 {
		l.grants.Grow(q.GetHolder(), held.Value+more, 0, limit, 0)
	}
	now, _ := l.grants.Of(q.GetHolder())
	reply := permitReply(now, share, limit)
	var set []storeapi.Counter
	switch {
	case now.Value == 0 && q.GetWant() == 0:
		clear = append(clear, l.drop(q.GetHolder()))
	case !exists || now.Value != had.Value || q.GetHeld() != had.Value:
		set = append(set, storeapi.Counter{Name: permitPrefix + q.GetHolder(), Epoch: now.Version, Value: now.Value})
	}
	if len(set) == 0 && len(clear) == 0 {
		l.answer(c, reply)
		return
	}
	l.commitCounters(c, reply, set, clear...)
}

func permitReply(a tenant.Allotment, share, limit int64) *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_PlaceLease{PlaceLease: &nodev1.PlaceLease{
		Version: a.Version,
		Granted: a.Value,
		Share:   share,
		Limit:   limit,
		Ttl:     durationpb.New(sched.PermitTTL),
	}}}
}

func (l *permitLedger) quota() *granaryv1.Quota {
	limit, sum, used := l.tenant.Limits().ConcurrentProcessing, l.grants.Sum(), l.inUse()
	return &granaryv1.Quota{
		Metric:        metricProcessing,
		Limit:         limit,
		Base:          limit,
		Used:          used,
		GrantedUnused: max(0, sum-used),
		Remaining:     max(0, limit-max(sum, used)),
	}
}
