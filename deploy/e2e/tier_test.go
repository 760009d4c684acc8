package e2e

import (
	"flag"
	"os"
	"testing"
	"time"
)

// `make chaos` sets these flags to run the long form of the tests.
var (
	chaosFaults = flag.Int("chaos.faults", 0, "faults of the long form, the cuts included; 0: the short form")
	chaosSeed   = flag.Uint64("chaos.seed", 0, "seed of the faults and the load; 0: from the clock")
	chaosLogs   = flag.String("chaos.logs", "",
		"folder in which the nodes' logs are kept also after a test that passed")
	chaosPerRun = flag.Int("chaos.round", 40, "faults between two checks of everything")
)

// `make soak` sets this flag.
var soakDuration = flag.Duration("soak.duration", 0, "how long the soak runs; 0: it is skipped")

func longForm() bool { return *chaosFaults > 0 }

// runInParallel marks a test as parallel, since it mostly waits for leases and restarts. In the long form,
// tests run alone because they report measurements.
func runInParallel(t *testing.T) {
	if !longForm() {
		t.Parallel()
	}
}

// pace returns the pause of a load generator. The short form pauses longer: most of its time goes
// to waiting for leases and restarts, and more requests meanwhile would only repeat each other.
func pace(long time.Duration) time.Duration {
	if longForm() {
		return long
	}
	return 4 * long
}

// allowance returns how long to wait for a node to join or stop, which takes several rounds among all
// members. Only the long form has the machine to itself, and holds the node to the limit.
func allowance(limit time.Duration) time.Duration {
	if longForm() {
		return limit
	}
	return 6 * limit
}

// serverEnv is the environment of servers whose memory is not measured. They collect garbage less often.
func serverEnv() []string {
	if longForm() || *soakDuration > 0 {
		return os.Environ()
	}
	return append(os.Environ(), "GOGC=400")
}
