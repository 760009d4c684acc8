//go:build unix

package e2e

import (
	"testing"

	"granary.dev/granary/internal/testkit/testsize"
)

// A2, A4, E5; INV1–INV10, INV13, INV14: the guarantees of the process fault test also hold under all kinds
// of network partitions.
func TestClusterUnderPartitionsLosesNothing_A4_E5(t *testing.T) {
	testsize.Long(t)
	runInParallel(t)
	nodes, lanes := 3, 2
	if longForm() {
		nodes, lanes = 4, 3
	}
	c := newCluster(t, clusterOptions{nodes: nodes, seed: seedOf(t), spaces: true})
	faults := append(c.networkFaults(), fault{name: "kill -9", weight: 3, run: faultKill}, fault{
		name:   "SIGTERM",
		weight: 2,
		run:    faultStop,
	})
	newChaos(t, c, newNemesis(c, lanes, faults)).run(faultsOf(11, .4))
}
