// Command bench measures whole nodes. Each mode measures one of the performance goals
// that CONTRIBUTING.md lists, and "bench MODE -h" prints its flags.
//
//	ingest     P3  throughput, fairness and latency of ingestion, with a fixed-cost embedder
//	idle       P5  memory and activation time of idle tenants
//	placement  P6  balance of knowledge bases on simulated clusters
//	scale      P6  throughput of 1 to 8 server processes
//	failover   P7  time to the first acknowledged write after a node is killed
//	quota      P8  cost of the rate limit check
//	engine     P9  ingest, memory, disk and searches of one knowledge base, through the API
//	lancedb    P11, P22: CPU time of searches over real documentation, compared with LanceDB and Tantivy
//	permissions P13 CPU time and recall of searches under document permissions, through the API
//	documents  P15 to P17: import, start, search and erasure with many small documents, compared with LanceDB
//	large      P23 start, search and erasure with millions of chunks in long, real documents; P25 with little memory
//	cold       P25 the first search of a knowledge base, before and after deletions, compared with LanceDB
//	replicas   P14 searches of one knowledge base on one node and with replicas, and its first hit after a kill
//	bulk       P18 CPU time and embedding requests of reindex, restore and mass deletion, compared with the import
//	workers    P21 ingestion of PDFs into one knowledge base, on one node and with workers
//	vectors    P24 wait for the recommended model's vectors of real documents, compared with another binary
//	shop       L7  CPU time of import, search as you type and results pages, compared with Meilisearch
//	neighbors  P20 latency of a quiet tenant beside each kind of costly call, compared with CPU load outside the server
//	memory     B7  indexes of three times a node's budget, and the time until more nodes end the reloads
//	cluster    D5  latency of a mixed load on three nodes with many tenants
//	bucket     O3  source files in a bucket: kills under load, and what stays in PostgreSQL and in memory
//	backup     O1  time of backups and restores, compared with pg_dump and psql
//	footprint  O3  bytes that a text takes in PostgreSQL and its write-ahead log
//	audit      O3  bytes of audit log that a search takes in PostgreSQL
//
// The modes ingest and idle build a node without its gateway in this process (rig.go). The others,
// except placement and quota, run the server binary.
//
// Standard output gets rows of a Markdown table: workload, figure, peer or limit, ratio,
// setting. Notes go to standard error. CPU times include parse workers. The exit code
// reports errors only, never a missed goal.
package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline/sandbox"
)

func main() {
	if len(os.Args) > 1 && os.Args[1] == "parse-worker" {
		// The parse pool runs this binary as its worker, as it does in the server.
		if err := sandbox.WorkerMain(context.Background(), os.Stdin, os.Stdout); err != nil {
			os.Exit(1)
		}
		return
	}
	if len(os.Args) == 3 && os.Args[1] == burnCommand {
		burn(os.Args[2])
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	modes := map[string]mode{
		"ingest":      ingestMode,
		"idle":        idleMode,
		"placement":   placementMode,
		"scale":       scaleMode,
		"failover":    failoverMode,
		"quota":       quotaMode,
		"engine":      engineMode,
		"lancedb":     lanceMode,
		"permissions": permissionsMode,
		"documents":   documentsMode,
		"large":       largeMode,
		"cold":        coldMode,
		"replicas":    replicasMode,
		"bulk":        bulkMode,
		"workers":     workersMode,
		"vectors":     vectorsMode,
		"shop":        shopMode,
		"neighbors":   neighborsMode,
		"memory":      memoryMode,
		"cluster":     clusterMode,
		"bucket":      bucketMode,
		"backup":      backupMode,
		"footprint":   footprintMode,
		"audit":       auditMode,
	}
	if len(args) == 0 || modes[args[0]] == nil {
		return fmt.Errorf("usage: bench %s [flags]", strings.Join(slices.Sorted(maps.Keys(modes)), "|"))
	}
	return runMode(ctx, args[0], modes[args[0]], args[1:])
}

// row prints one row of the result table.
func row(workload, figure, peer, ratio, setting string) {
	fmt.Println("| " + strings.Join([]string{workload, figure, peer, ratio, setting}, " | ") + " |")
}

// note prints a line to standard error.
func note(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

// machine describes the hardware, for the setting column.
func machine() string {
	return fmt.Sprintf("%d cores, GOMAXPROCS %d", runtime.NumCPU(), runtime.GOMAXPROCS(0))
}
