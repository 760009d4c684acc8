package sim

import (
	"cmp"
	"strings"
	"testing"

	"granary.dev/granary/internal/testkit/testsize"
)

func TestEveryScheduleWithReplicasKeepsTheInvariants_A11_INV18(t *testing.T) {
	bench, reads, adoptions := NewBench(), 0, 0
	var total Stats
	for i := range cmp.Or(*countFlag, testsize.Of[uint64](longSchedules, usualSchedules/2)) {
		r := bench.RunReplicated(*fromFlag+i, Rules{}, nil)
		if r.Violation != "" {
			t.Fatalf("seed %d at %v: %s", r.Seed, r.At, r.Violation)
		}
		total.Add(r.Stats)
		reads, adoptions = reads+r.ReplicaReads, adoptions+r.Adoptions
	}

	t.Logf("%d reads on replicas, %d adoptions, %+v", reads, adoptions, total)
	if min(reads, adoptions, total.Crashes, total.Pauses, total.Cuts) == 0 {
		t.Error("the schedules did not exercise replicas under faults")
	}
}

func TestSimulationCatchesEveryBrokenRuleOfReplicas_A11(t *testing.T) {
	bench := NewBench()
	for name, m := range map[string]struct {
		rules Rules
		finds string
	}{
		"no revision check":         {Rules{SkipReadIndex: true}, "INV18:"},
		"an earlier revision check": {Rules{JoinReadIndex: true}, "INV18:"},
		"no catching up":            {Rules{SkipCatchUp: true}, "INV18:"},
		"ahead of the owner":        {Rules{ServeUnannounced: true}, "INV6:"},
		"adopted without a replay":  {Rules{AdoptWithoutReplay: true}, "INV12:"},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(mutationBudget) {
				if r := bench.RunReplicated(seed, m.rules, nil); strings.HasPrefix(r.Violation, m.finds) {
					t.Logf("seed %d at %v: %s", seed, r.At, r.Violation)
					return
				}
			}
			t.Errorf("%d schedules did not notice", mutationBudget)
		})
	}
}
