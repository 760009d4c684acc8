package sim

import (
	"slices"
	"strings"
	"testing"
)

// mutationBudget is how many schedules a mutation may survive. Five mutations need a coincidence that only
// one schedule in hundreds or thousands has, so their search starts near a known seed. If the random draws
// or the placement change, those seeds must be found again.
const mutationBudget = 1_000

var mutations = []struct {
	name   string
	breaks func(*Rules)
	from   uint64 // the first seed to try, 0 for 1; near the one that is known to show it
	finds  string // invariants of which one must be the first to break
}{
	{"no fence at all", func(r *Rules) { r.NoFence = true }, 0, "INV1"},
	{"fence checked by EXISTS under read committed", func(r *Rules) { r.ExistsFence = true }, 0, "INV1"},
	{
		"epoch reused by the node that had it, no activation id",
		func(r *Rules) { r.SameEpoch = true },
		2_501,
		"INV1 INV5 INV7",
	},
	{"reads without lease", func(r *Rules) { r.ReadAnyway = true }, 0, "INV6"},
	{"lease measured from the receipt", func(r *Rules) { r.LeaseFromReceipt = true }, 0, "INV6"},
	{"placement from gossip alone", func(r *Rules) { r.GossipPlacement = true }, 0, "INV6 INV14"},
	{"no wait of one TTL after an unclean change", func(r *Rules) { r.NoWait = true }, 0, "INV6"},
	{"searches without post-filter", func(r *Rules) { r.NoPostFilter = true }, 0, "INV8"},
	{"idempotency record outside the transaction", func(r *Rules) { r.IdempotencyApart = true }, 0, "INV5 INV7"},
	{"wake-up outside the transaction", func(r *Rules) { r.WakeupApart = true }, 0, "INV10"},
	{"in doubt answered as failed", func(r *Rules) { r.DoubtAsFailed = true }, 0, "INV7"},
	{"view swapped whatever its version", func(r *Rules) { r.SwapAnyVersion = true }, 0, "INV11"},
	{"clock that stops in suspend", func(r *Rules) { r.ClockStops = true }, 0, "INV6"},
	{"old proofs trusted after a lapse", func(r *Rules) { r.TrustAfterLapse = true }, 2_501, "INV6"},
	{"view not locked while acquiring", func(r *Rules) { r.AcquireUnlocked = true }, 16_001, "INV6 INV3 INV2"},
	{"attempt committed without counting", func(r *Rules) { r.CommitUncounted = true }, 0, "INV9"},
	{"eviction on suspicion", func(r *Rules) { r.EvictOnSuspicion = true }, 0, "INV11 INV6"},
	{"reads answered after the release", func(r *Rules) { r.ReleaseAndServe = true }, 0, "INV6"},
	{"doubt forgotten", func(r *Rules) { r.ForgetDoubt = true }, 0, "INV5 INV6 INV7 INV10 INV14"},
	{"tenure kept over views that were missed", func(r *Rules) { r.TenureOverGaps = true }, 70_001, "INV6"},
	{"view reported before it is acted on", func(r *Rules) { r.SeenBeforeActing = true }, 0, "INV6"},
	{"idempotency records read without the fence", func(r *Rules) { r.LoadUnfenced = true }, 41_001, "INV6"},
	{"live points collected before the next are committed", func(r *Rules) { r.CollectBeforeIndex = true }, 0, "INV9"},
}

func TestSimulationCatchesEveryBrokenRule(t *testing.T) {
	bench := NewBench()
	for _, m := range mutations {
		t.Run(strings.ReplaceAll(m.name, " ", "_"), func(t *testing.T) {
			var rules Rules
			m.breaks(&rules)
			from := max(1, m.from)
			for seed := from; seed < from+mutationBudget; seed++ {
				r := bench.Run(seed, rules, nil)
				if r.Violation == "" {
					continue
				}
				t.Logf("seed %d at %v: %s", seed, r.At, r.Violation)
				if name, _, _ := strings.Cut(r.Violation, ":"); !slices.Contains(strings.Fields(m.finds), name) {
					t.Errorf("broke %s, expected one of %s", name, m.finds)
				}
				return
			}
			t.Errorf("%d schedules did not notice", mutationBudget)
		})
	}
}
