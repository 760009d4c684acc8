package node

import (
	"errors"
	"runtime"
	"testing"

	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/memory"
)

// H1: a small container on a large machine is not filled by parsers.
func TestTheMemoryOfAContainerIsDivided_H1(t *testing.T) {
	const mib = 1 << 20
	host := ClusterConfig{
		Roles: []string{clusterops.RoleHost},
	}
	gateway := ClusterConfig{
		Roles: []string{clusterops.RoleGateway},
	}
	for name, c := range map[string]struct {
		cfg     Config
		memory  int64
		parsers int // 0: by the processors
		each    int64
		server  int64
	}{
		"1 GiB":                      {Config{}, 1024 * mib, 1, 384 * mib, 576 * mib},
		"2 GiB":                      {Config{}, 2048 * mib, 1, 512 * mib, 1382 * mib},
		"4 GiB":                      {Config{Cluster: host}, 4096 * mib, 2, 512 * mib, 2764 * mib},
		"too little":                 {Config{}, 512 * mib, 1, 384 * mib, 230 * mib},
		"a gateway reads imports":    {Config{Store: "postgres://db/granary", Cluster: gateway}, 1024 * mib, 1, 384 * mib, 576 * mib},
		"a large gateway":            {Config{Store: "postgres://db/granary", Cluster: gateway}, 8192 * mib, 2, 512 * mib, 6451 * mib},
		"what an operator has set":   {Config{Parse: ParseConfig{Workers: 3, MemoryBytes: 400 * mib}}, 4096 * mib, 3, 400 * mib, 2606 * mib},
		"more than there is, is set": {Config{Parse: ParseConfig{Workers: 8}}, 2048 * mib, 8, 512 * mib, 921 * mib},
	} {
		cfg := Completed{Config: c.cfg}
		p, server := cfg.memoryDemand().Divide(c.memory)
		if p.Count != c.parsers || p.Bytes != c.each || server/mib != c.server/mib {
			t.Errorf("%s: %d parsers of %d MiB, %d MiB for the server", name, p.Count, p.Bytes/mib, server/mib)
		}
	}
}

func TestTheCapOnIndexesIsChecked_N2(t *testing.T) {
	for bytes, good := range map[int64]bool{0: true, memory.MinForIndexes: true, 512: false, -1: false} {
		_, err := (Config{Dev: true, Memory: MemoryConfig{Indexes: bytes}}).Complete()
		if errors.Is(err, ErrConfig) == good {
			t.Errorf("%d bytes: %v", bytes, err)
		}
	}
}

func TestOneTenantCanParseOnEveryCPUOfAWorker_A10(t *testing.T) {
	roles := ClusterConfig{Roles: []string{clusterops.RoleWorker}}
	worker := Completed{Config: Config{Store: "postgres://db/granary", Cluster: roles}}

	cpus := runtime.GOMAXPROCS(0)
	for gib, want := range map[int]int{1: 1, 2 * cpus: cpus + 1, 100 * cpus: cpus + 1} {
		if got, _ := worker.memoryDemand().Divide(int64(gib) << 30); got.Count != want {
			t.Errorf("%d parsers with %d CPUs and %d GiB, want %d", got.Count, cpus, gib, want)
		}
	}
}
