package sim

import (
	"flag"
	"os"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
)

var (
	seedFlag  = flag.Uint64("sim.seed", 0, "play this one schedule")
	countFlag = flag.Uint64("sim.n", 0, "how many schedules to play, 0 for the usual number")
	fromFlag  = flag.Uint64("sim.from", 1, "the first of their seeds")
	traceFlag = flag.Bool("sim.trace", false, "print the steps of -sim.seed")
)

const (
	longSchedules  = 10_000
	usualSchedules = 1_000
)

func TestEveryScheduleKeepsTheInvariants_A3_E5(t *testing.T) {
	if *seedFlag != 0 {
		replay(t, *seedFlag)
		return
	}
	n := testsize.Of[uint64](longSchedules, usualSchedules)
	if *countFlag > 0 {
		n = *countFlag
	}
	began := time.Now()
	total, bad := play(*fromFlag, n)
	took := time.Since(began)
	t.Logf("%d schedules in %v, %.0f per second", n, took.Round(time.Millisecond), float64(n)/took.Seconds())
	t.Logf("%+v", total)
	if n >= usualSchedules {
		mustHaveHappened(t, total)
	}
	for i, r := range bad {
		if i == 0 {
			t.Logf("the end of seed %d:\n%s", r.Seed, strings.Join(lastSteps(r.Seed, 80), "\n"))
		}
		t.Errorf("seed %d at %v: %s\nreplay: go test ./cluster/protocol/sim -run Schedule -v -sim.trace -sim.seed=%d",
			r.Seed, r.At, r.Violation, r.Seed)
	}
}

func replay(t *testing.T, seed uint64) {
	var trace func(string)
	if *traceFlag {
		trace = func(line string) { t.Log(line) }
	}
	r := NewBench().Run(seed, Rules{}, trace)
	t.Logf("ended at %v: %+v", r.At, r.Stats)
	if r.Violation != "" {
		t.Errorf("seed %d: %s", seed, r.Violation)
	}
}

// lastSteps returns the end of a schedule's trace.
func lastSteps(seed uint64, n int) []string {
	var lines []string
	NewBench().Run(seed, Rules{}, func(line string) { lines = append(lines, line) })
	return lines[max(0, len(lines)-n):]
}

// A failing seed must be reproducible, regardless of earlier runs on the same bench and of tracing.
func TestAScheduleReplaysExactly(t *testing.T) {
	used := NewBench()
	for seed := uint64(1); seed <= 40; seed++ {
		var first, second []string
		a := used.Run(seed, Rules{}, func(l string) { first = append(first, l) })
		b := NewBench().Run(seed, Rules{}, func(l string) { second = append(second, l) })
		if a != b || !slices.Equal(first, second) || len(first) == 0 {
			t.Fatalf("seed %d: two traces of %d and %d lines differ", seed, len(first), len(second))
		}
		if c := used.Run(seed, Rules{}, nil); c != a {
			t.Fatalf("seed %d without trace: %+v, with trace %+v", seed, c, a)
		}
	}
}

// mustHaveHappened fails if a kind of event never occurred, since the simulation then proves nothing about
// it.
func mustHaveHappened(t *testing.T, s Stats) {
	t.Helper()
	v := reflect.ValueOf(s)
	for i := range v.NumField() {
		if v.Field(i).Int() == 0 {
			t.Errorf("no schedule had any of %s", v.Type().Field(i).Name)
		}
	}
}

// play runs n schedules in sequence, and returns their total statistics and the first failures.
func play(from, n uint64) (total Stats, bad []Result) {
	bench := NewBench()
	for seed := from; seed < from+n && len(bad) < 10; seed++ {
		r := bench.Run(seed, Rules{}, nil)
		total.Add(r.Stats)
		if r.Violation != "" {
			bad = append(bad, r)
		}
	}
	return total, bad
}

// TestMain lets garbage grow: a schedule leaves little alive, and collecting it
// at the usual 4 MB costs as much as the schedules.
func TestMain(m *testing.M) {
	debug.SetGCPercent(2000)
	os.Exit(m.Run())
}
