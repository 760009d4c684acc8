package tenant

import (
	"cmp"
	"maps"
	"slices"
)

// Allotments divides one tenant limit among its holders: storage bytes among knowledge bases, or
// concurrency permits among nodes. The owner commits changes in order, and before it announces an
// increase. A holder releases capacity before it reports a decrease. So at all times, even after a
// crash:
//
//	used by a holder ≤ granted to it (durable),  Σ granted ≤ limit
//
// The exceptions are a limit lowered below current usage, and bytes stored before allotments
// existed. Then the usage counts, and nothing is granted until there is room. Allotments is not
// safe for concurrent use.
type Allotments struct {
	holders map[string]*Allotment
	sum     int64
}

// Allotment is what one holder may use.
type Allotment struct {
	// Version is the version of the holder's last request. Requests with an older version are ignored.
	Version int64
	Value   int64
	// Used and Wish are the holder's last reported usage and demand. After the owner moves, they
	// are unknown and Told is false until the holder reports again.
	Used, Wish int64
	Told       bool
}

// Slack returns the amount that the holder might be able to release.
func (g Allotment) Slack() int64 {
	if !g.Told {
		return g.Value
	}
	return max(0, g.Value-g.Used)
}

// AllotmentRequest is a holder's report. Its values are absolute, so a lost, duplicated or delayed
// request neither leaks nor doubles capacity.
type AllotmentRequest struct {
	Holder  string
	Version int64 // increases with each request, across restarts of the holder
	// Held is the most that the holder uses until it receives the reply. A negative value means
	// that the holder does not know its allotment, and uses no more than Used until it does.
	Held int64
	Used int64
	Wish int64 // total demand
}

// NewAllotments returns an empty set; restore stored allotments with Load.
func NewAllotments() *Allotments { return &Allotments{holders: make(map[string]*Allotment)} }

// Load restores a stored allotment.
func (g *Allotments) Load(holder string, version, value int64) {
	g.put(holder, Allotment{Version: version, Value: value})
}

func (g *Allotments) put(holder string, n Allotment) {
	old := g.holders[holder]
	if old != nil {
		g.sum -= old.Value
	}
	g.holders[holder] = &n
	g.sum += n.Value
}

// Sum is what is granted to all.
func (g *Allotments) Sum() int64 { return g.sum }

// Of returns a holder's grant.
func (g *Allotments) Of(holder string) (Allotment, bool) {
	if n := g.holders[holder]; n != nil {
		return *n, true
	}
	return Allotment{}, false
}

// Holders lists those with a grant, by name.
func (g *Allotments) Holders() []string {
	return slices.Sorted(maps.Keys(g.holders))
}

// ApplyReport applies a holder's report and frees what it releases. It returns false if the report is stale.
func (g *Allotments) ApplyReport(q AllotmentRequest) bool {
	old, _ := g.Of(q.Holder)
	if q.Version < old.Version {
		return false
	}
	value := old.Value
	// A duplicate request must not revoke what the original was granted.
	if q.Held >= 0 && q.Version > old.Version {
		value = min(value, q.Held)
	}
	g.put(q.Holder, Allotment{Version: q.Version, Value: max(value, q.Used), Used: q.Used, Wish: q.Wish, Told: true})
	return true
}

// Grow raises a holder's allotment to at least need, and up to wish as long as reserve remains for
// others. If need is unavailable, it grants nothing and returns false.
func (g *Allotments) Grow(holder string, need, wish, limit, reserve int64) bool {
	n := g.holders[holder]
	if n == nil {
		return false
	}
	if need <= n.Value {
		return true
	}
	room := limit - g.sum
	if need-n.Value > room {
		return false
	}
	more := need - n.Value
	if wish > need {
		more += max(0, min(wish-need, room-more-reserve))
	}
	n.Value += more
	g.sum += more
	return true
}

// Drop forgets a holder that uses nothing any more.
func (g *Allotments) Drop(holder string) {
	if n := g.holders[holder]; n != nil {
		g.sum -= n.Value
		delete(g.holders, holder)
	}
}

// Slack returns the holders other than but that might be able to release capacity, and the total
// upper bound.
func (g *Allotments) Slack(but string) (holders []string, most int64) {
	for _, h := range g.Holders() {
		if s := g.holders[h].Slack(); h != but && s > 0 {
			holders = append(holders, h)
			most += s
		}
	}
	return holders, most
}

const (
	storageBlock      = 64 << 20
	storageBlockShare = 100
)

// StorageBlock returns the headroom granted to a knowledge base, so that further documents need no
// request to the tenant.
func StorageBlock(limit int64) int64 { return min(storageBlock, limit/storageBlockShare) }

// FairShares divides limit by max-min fairness: no one gets more than it wishes, and the surplus is
// split equally among the others. The remainder goes to the first.
func FairShares(limit int64, wishes []int64) []int64 {
	out := make([]int64, len(wishes))
	order := make([]int, len(wishes))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(wishes[a], wishes[b]) })
	left := max(0, limit)
	for i, at := range order {
		n := int64(len(order) - i)
		out[at] = min(max(0, wishes[at]), (left+n-1)/n)
		left -= out[at]
	}
	return out
}
