package tenantgrain

import (
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// rateLimits makes the reservations of [tenant.Rate] durable, for API calls and vector operations.
//
// Token leases are answered from memory, without the read lease. That is safe because tokens come from a
// reservation committed under this activation's fence, which every later owner counts as used.
type rateLimits struct {
	*base
	lessor string // identifies this activation
	meters map[tenant.Meter]*rateMeter

	// transient holds the current window of the meters of credentials and end users, by period.
	transient map[time.Duration]*meterWindow
}

// meterWindow is the meters that are kept only in memory, for one window.
type meterWindow struct {
	start  time.Time
	meters map[tenant.Meter]*rateMeter
}

type rateMeter struct {
	rate       *tenant.Rate
	committing bool
	parked     []func(error) // requests that wait for the commit
}

// reservationsReleasedMsg says that unused reservations are released, so the grain may leave.
type reservationsReleasedMsg struct{}

func (g *tenantGrain) ensureRates() *rateLimits {
	if g.rates == nil {
		g.rates = &rateLimits{
			base:      &g.base,
			lessor:    uuid.NewString(),
			meters:    make(map[tenant.Meter]*rateMeter),
			transient: make(map[time.Duration]*meterWindow),
		}
	}
	return g.rates
}

// meter returns a meter, advanced to the current window.
func (l *rateLimits) meter(m tenant.Meter) *rateMeter {
	if !m.IsDurable() {
		return l.transientMeter(m, l.cfg.Now(), l.tenant.Limits())
	}
	r := l.meters[m]
	if r == nil {
		r = &rateMeter{rate: tenant.NewRate(m, rateRecord(m, l.counters))}
		l.meters[m] = r
	}
	r.rate.Roll(l.cfg.Now(), l.tenant.MeterLimit(m))
	return r
}

func (l *rateLimits) transientMeter(m tenant.Meter, now time.Time, limits settings.Limits) *rateMeter {
	w, start := l.transient[m.Period()], now.Truncate(m.Period())
	if w == nil || !start.Equal(w.start) {
		w = &meterWindow{start, make(map[tenant.Meter]*rateMeter)}
		l.transient[m.Period()] = w
	}
	r := w.meters[m]
	if r == nil {
		r = &rateMeter{rate: tenant.NewRate(m, nil)}
		r.rate.Roll(now, m.Base(limits))
		w.meters[m] = r
	}
	return r
}

// reservedName and bankName name the counters of a meter. Their epoch is the window.
func reservedName(m tenant.Meter) string { return "rate/" + string(m) }

func bankName(m tenant.Meter) string { return "rate/" + string(m) + "/bank" }

func rateRecord(m tenant.Meter, counters []storeapi.Counter) *tenant.RateRecord {
	var rec *tenant.RateRecord
	for _, c := range counters {
		if c.Name == reservedName(m) {
			rec = &tenant.RateRecord{Window: c.Epoch, Reserved: c.Value}
		}
	}
	for _, c := range counters {
		if rec != nil && c.Name == bankName(m) && c.Epoch == rec.Window {
			rec.Bank = c.Value
		}
	}
	return rec
}

func rateCounters(m tenant.Meter, rec tenant.RateRecord) []storeapi.Counter {
	return []storeapi.Counter{{Name: reservedName(m), Epoch: rec.Window, Value: rec.Reserved}, {
		Name:  bankName(m),
		Epoch: rec.Window,
		Value: rec.Bank,
	}}
}

func (g *tenantGrain) leaseTokens(c grain.Call, _ *nodev1.Header, op *nodev1.TenantCall_LeaseTokens) {
	if tenant.Meter(op.LeaseTokens.GetMeter()).Period() == 0 { // a meter of a later release
		g.answer(c, unknownOperationReply())
		return
	}
	g.grantTokens(c, op.LeaseTokens)
}

// grantTokens leases tokens from the current reservation, or commits a larger one and retries.
func (g *tenantGrain) grantTokens(c grain.Call, q *nodev1.LeaseTokens) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	m := tenant.Meter(q.GetMeter())
	r := g.ensureRates().meter(m)
	lease, rec := r.rate.Lease(tenant.TokenRequest{
		Holder:     q.GetHolder(),
		Known:      q.GetLessor() == g.rates.lessor,
		Seq:        q.GetSeq(),
		Window:     q.GetWindow(),
		Held:       q.GetHeld(),
		Used:       q.GetUsed(),
		Want:       q.GetWant(),
		Background: q.GetBackground(),
		Credit:     q.GetCredit(),
		Charged:    q.GetCharged(),
	}, g.cfg.Now(), g.tenant.MeterLimit(m))
	if rec != nil && !m.IsDurable() {
		r.rate.Committed(*rec)
		g.grantTokens(c, q)
		return
	}
	if rec != nil {
		g.rates.reserve(m, r, *rec, grain.OrReply(c, func() {
			if !grain.ReplyIfExpired(c) {
				g.grantTokens(c, q)
			}
		}))
		return
	}
	c.Reply(&nodev1.TenantReply{Result: &nodev1.TenantReply_TokenLease{TokenLease: &nodev1.TokenLease{
		Lessor:     g.rates.lessor,
		Seq:        lease.Seq,
		Window:     lease.Window,
		Left:       durationpb.New(lease.Left),
		Held:       lease.Held,
		Base:       lease.Base,
		Remaining:  lease.Remaining,
		Charged:    lease.Charged,
		RetryAfter: durationpb.New(lease.RetryAfter),
	}}}, nil)
}

// reserve commits a reservation and calls then. If a reservation is already in flight, then waits for that
// one instead.
func (l *rateLimits) reserve(m tenant.Meter, r *rateMeter, rec tenant.RateRecord, then func(error)) {
	if len(r.parked) >= grain.MaxWaiting {
		then(grain.BusyError())
		return
	}
	r.parked = append(r.parked, then)
	if r.committing {
		return
	}
	w, err := l.EnqueueCounters(rateCounters(m, rec))
	if err != nil {
		grain.NotifyAll(&r.parked, err)
		return
	}
	r.committing = true
	w.Done = func(err error) {
		r.committing = false
		if err == nil {
			r.rate.Committed(rec)
		}
		grain.NotifyAll(&r.parked, err)
	}
	l.Flush()
}

// release releases tokens that were reserved but not leased, which the next owner would count
// as used. It reports whether it started a commit. It accepts nil.
func (l *rateLimits) release() bool {
	if l == nil || !l.Owned() {
		return false
	}
	var counters []storeapi.Counter
	for m, r := range l.meters {
		if rec := r.rate.ReleaseUnused(l.cfg.Now()); rec != nil {
			counters = append(counters, rateCounters(m, *rec)...)
		}
	}
	if len(counters) == 0 {
		return false
	}
	w, err := l.EnqueueCounters(counters)
	if err != nil {
		return false
	}
	w.Done = func(err error) {
		if err == nil {
			l.Tell(&reservationsReleasedMsg{})
		}
	}
	l.Flush()
	return true
}

// quotas returns the usage of the rate limits.
func (l *rateLimits) quotas() []*granaryv1.Quota {
	out := make([]*granaryv1.Quota, 0, 2)
	for _, m := range []tenant.Meter{tenant.MeterCalls, tenant.MeterVectors} {
		u := l.meter(m).rate.Usage(m.Base(l.tenant.Limits()))
		out = append(out, &granaryv1.Quota{
			Metric:         metricOf(m),
			Limit:          u.Base + u.Bank,
			Base:           u.Base,
			BurstAvailable: u.BurstLeft,
			Used:           u.Used,
			GrantedUnused:  u.GrantedUnused,
			Remaining:      u.Remaining,
			WindowStart:    wire.Timestamp(u.Start),
			ResetTime:      wire.Timestamp(u.Reset),
		})
	}
	return slices.Clip(out)
}

func metricOf(m tenant.Meter) string {
	if m == tenant.MeterVectors {
		return "vector_operations_per_minute"
	}
	return "api_calls_per_hour"
}
