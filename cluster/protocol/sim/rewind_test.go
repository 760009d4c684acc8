package sim

import (
	"cmp"
	"strings"
	"testing"
)

// rewindShare is how many ordinary schedules are played for each one with a rewind.
const rewindShare = 10

func TestEveryScheduleKeepsTheInvariantsAcrossARewind_O2(t *testing.T) {
	from, n := *fromFlag, cmp.Or(*countFlag, usualSchedules)/rewindShare
	if *seedFlag != 0 {
		from, n = *seedFlag, 1
	}
	bench := NewBench()
	var views, events int
	for seed := from; seed < from+n; seed++ {
		r := bench.RunRewind(seed, Rules{}, nil)
		views, events = views+r.LostViews, events+r.LostEvents
		if r.Violation != "" {
			var lines []string
			bench.RunRewind(seed, Rules{}, func(line string) { lines = append(lines, line) })
			t.Fatalf("seed %d at %v: %s\n%s",
				seed, r.At, r.Violation, strings.Join(lines[max(0, len(lines)-80):], "\n"))
		}
	}
	t.Logf("%d rewinds took back %d views and %d events", n, views, events)
	if n >= 100 && (views == 0 || events == 0) {
		t.Error("the rewinds lost too little to prove anything")
	}
}

func TestSimulationCatchesNodesThatIgnoreARewind_O2(t *testing.T) {
	bench := NewBench()
	found := make(map[string]bool)
	for seed := uint64(1); seed <= 200; seed++ {
		name, _, _ := strings.Cut(bench.RunRewind(seed, Rules{IgnoreRewind: true}, nil).Violation, ":")
		found[name] = true
	}
	if !found["INV14"] || !found["INV7"] {
		t.Errorf("found %v; want a cluster that stays stuck (INV14) and reads of lost events (INV7)", found)
	}
}
