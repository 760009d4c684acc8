package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/internal/domain/tenant"
)

type quotaFlags struct {
	tenants int
	checks  int
	rounds  int
	limit   int64
}

// quotaMode measures the gateway's rate limit check (P8). With many known tenants, it compares the cost of a
// check by cached account and by tenant name with that of a plain map of atomic counters. It also tests whether
// three nodes ever admit more than the limit when the owner of all tenants and one node crash.
func quotaMode(fs *flag.FlagSet) measurement {
	f := new(quotaFlags)
	intVar(fs, &f.tenants, "tenants", 100_000, 1, "tenants")
	intVar(fs, &f.checks, "checks", 3_000_000, 1, "checks a round")
	intVar(fs, &f.rounds, "rounds", 5, 1, "rounds of each side, in turns")
	fs.Int64Var(&f.limit, "limit", 10, "calls an hour of each tenant, where it is used up")
	return f.run
}

func (f *quotaFlags) run(ctx context.Context, _ *env) error {
	names := make([]string, f.tenants)
	for i := range names {
		names[i] = fmt.Sprintf("tenant-%06d", i)
	}
	if err := f.cost(ctx, names); err != nil {
		return err
	}
	return f.exact(ctx, names)
}

// cost compares the CPU time of a check, with a few active tenants and with all.
func (f *quotaFlags) cost(ctx context.Context, names []string) error {
	before := heap()
	h := ratelimit.New("n1", unlimitedLessor{})
	defer h.Close(ctx)
	for _, t := range names {
		if _, err := h.Take(ctx, t, tenant.MeterCalls); err != nil {
			return err
		}
	}
	bytes := float64(heap()-before) / float64(len(names))
	plain := make(map[string]*atomic.Int64, len(names))
	for _, t := range names {
		plain[t] = new(atomic.Int64)
	}
	for _, active := range []int{16, len(names)} {
		order := make([]string, 1<<16)
		callers := make([]*ratelimit.Account, len(order))
		for i := range order {
			order[i] = names[rand.IntN(min(active, len(names)))]
			callers[i] = h.Account(order[i], tenant.MeterCalls)
		}
		var kept, named, theirs, objects []int64
		for range f.rounds {
			start := mallocs()
			k, err := timeChecks(f.checks, callers, func(a *ratelimit.Account) error {
				_, err := a.Take(ctx)
				return err
			})
			if err != nil {
				return err
			}
			objects = append(objects, int64(mallocs()-start))
			n, err := timeChecks(f.checks, order, func(t string) error {
				_, err := h.Take(ctx, t, tenant.MeterCalls)
				return err
			})
			if err != nil {
				return err
			}
			t, err := timeChecks(f.checks, order, func(t string) error { plain[t].Add(1); return nil })
			if err != nil {
				return err
			}
			kept, named, theirs = append(kept, k), append(named, n), append(theirs, t)
		}
		a, b := quantile(kept, 0.5), quantile(theirs, 0.5)
		row(fmt.Sprintf("P8 quota check of a call, %d tenants known, %d of them calling", len(names), active),
			fmt.Sprintf("%d ns CPU, %.2f allocations; by name %d ns; %.0f bytes a tenant",
				a, float64(quantile(objects, 0.5))/float64(f.checks), quantile(named, 0.5), bytes),
			fmt.Sprintf("map with an atomic counter %d ns; goal 150 ns",
				b), fmt.Sprintf("%.1f", float64(a)/float64(max(b, 1))),
			fmt.Sprintf("medians of %d rounds in turns, %s", f.rounds, machine()))
	}
	return nil
}

// timeChecks returns the CPU time of one check, in nanoseconds.
func timeChecks[T any](n int, order []T, check func(T) error) (int64, error) {
	m := newMeter()
	for i := range n {
		if err := check(order[i&(len(order)-1)]); err != nil {
			return 0, err
		}
	}
	return m.read().cpu.Nanoseconds() / int64(n), nil
}

// exact exhausts the limits of all tenants through three nodes, and reports any overshoot.
func (f *quotaFlags) exact(ctx context.Context, names []string) error {
	owner := newLedger(f.limit)
	admitted := make([]atomic.Int64, len(names))
	var lost, boots atomic.Int64
	var wg sync.WaitGroup
	checks := int64(len(names)) * (f.limit + f.limit/2) / 3
	m := newMeter()
	for n := range 3 {
		wg.Go(func() {
			h := ratelimit.New(fmt.Sprint("n", n, "#", boots.Add(1)), owner)
			for i := range checks {
				if n == 0 && i == checks/2 { // crash the owner, and this node while it holds tokens
					lost.Store(owner.crash())
					h = ratelimit.New(fmt.Sprint("n", n, "#", boots.Add(1)), owner)
				}
				t := rand.IntN(len(names))
				if _, err := h.Take(ctx, names[t], tenant.MeterCalls); err == nil {
					admitted[t].Add(1)
				}
			}
		})
	}
	wg.Wait()
	over, sum := int64(0), int64(0)
	for i := range admitted {
		n := admitted[i].Load()
		sum += n
		over += max(0, n-f.limit)
	}
	row(fmt.Sprintf("P8 %d tenants of %d calls each through 3 nodes, their owner and one node crash in between",
		len(names), f.limit),
		fmt.Sprintf("%d of %d admitted, overshoot %d", sum, int64(len(names))*f.limit, over), "goal: overshoot 0",
		map[bool]string{true: "met", false: "**missed**"}[over == 0],
		fmt.Sprintf("%d checks in %v, %d tenants had a reservation, %s",
			3*checks, m.read().wall.Round(time.Millisecond), lost.Load(), machine()))
	return ctx.Err()
}

// unlimitedLessor grants practically unlimited tokens, so that the cost of leases is not counted as that of checks.
type unlimitedLessor struct{}

// Lease implements ratelimit.Lessor.
func (unlimitedLessor) Lease(
	_ context.Context,
	_ string,
	_ tenant.Meter,
	_ string,
	q tenant.TokenRequest,
) (tenant.TokenLease, string, error) {
	return tenant.TokenLease{
		Seq:       q.Seq,
		Window:    1,
		Left:      time.Hour,
		Held:      q.Held + 1<<30,
		Base:      1 << 30,
		Remaining: 1 << 30,
	}, "all", nil
}

// ledger simulates the owner of all tenants, with the domain rules but without grains.
type ledger struct {
	base  int64
	mu    sync.Mutex
	boot  int
	rates map[string]*tenant.Rate
	kept  map[string]tenant.RateRecord // the state that would be durable
}

func newLedger(base int64) *ledger {
	return &ledger{base: base, rates: make(map[string]*tenant.Rate), kept: make(map[string]tenant.RateRecord)}
}

// Lease implements ratelimit.Lessor.
func (l *ledger) Lease(
	_ context.Context,
	tenantID string,
	m tenant.Meter,
	lessor string,
	q tenant.TokenRequest,
) (tenant.TokenLease, string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.rates[tenantID]
	if r == nil {
		var rec *tenant.RateRecord
		if kept, ok := l.kept[tenantID]; ok {
			rec = &kept
		}
		r = tenant.NewRate(m, rec)
		l.rates[tenantID] = r
	}
	me, now := fmt.Sprint(l.boot), time.Now()
	r.Roll(now, l.base)
	q.Known = lessor == me
	for {
		a, rec := r.Lease(q, now, l.base)
		if rec == nil {
			return a, me, nil
		}
		l.kept[tenantID] = *rec
		r.Committed(*rec)
	}
}

// crash discards all state that is not durable, and returns the number of tenants with a durable record.
func (l *ledger) crash() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.boot++
	l.rates = make(map[string]*tenant.Rate)
	return int64(len(l.kept))
}

func mallocs() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.Mallocs
}
