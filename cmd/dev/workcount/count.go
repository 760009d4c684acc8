package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/coverage"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// count adds the work of one request. Only the round with the fewest allocations counts, which leaves out cold caches
// and background work.
func (w workload) count(ctx context.Context, dir string, lowest counts) error {
	// A collection would empty the pools at an arbitrary moment.
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))

	best := round{disturbance: math.MaxUint64}
	for range w.rounds {
		r, err := w.runRound(ctx)
		if err != nil {
			return err
		}
		if r.disturbance < best.disturbance {
			best = r
		}
	}

	dir = filepath.Join(dir, w.name)
	if err := saveCounters(dir, best.counters); err != nil {
		return err
	}
	executed, sql, err := sumCounters(ctx, dir)
	totals := map[string]uint64{statements: executed, allocations: best.allocated, sqlStatements: sql}
	for metric, total := range totals {
		if !slices.Contains(w.unstable, metric) {
			lowest.lower(w.name+"/"+metric, float64(total)/float64(w.requests))
		}
	}
	return err
}

type round struct {
	counters  []byte
	allocated uint64
	// disturbance also has the allocations during the copying of the counters, in which background work can run too.
	disturbance uint64
}

func (w workload) runRound(ctx context.Context) (round, error) {
	before := readMallocs()
	err := coverage.ClearCounters()
	for i := 0; i < w.requests && err == nil; i++ {
		err = w.send(ctx, i)
	}
	allocated := readMallocs() - before

	var counters bytes.Buffer
	err = errors.Join(err, coverage.WriteCounters(&counters))
	return round{counters: counters.Bytes(), allocated: allocated, disturbance: readMallocs() - before}, err
}

func readMallocs() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.Mallocs
}

// saveCounters lets the runtime name the file, and then replaces its content.
func saveCounters(dir string, counters []byte) error {
	if err := errors.Join(os.Mkdir(dir, 0o700), coverage.WriteCountersDir(dir)); err != nil {
		return err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(dir, files[0].Name()), counters, 0o600), coverage.WriteMetaDir(dir))
}

// sumCounters returns how many of Granary's statements were executed, and how many SQL statements. The latter are the
// calls of two functions of the driver, so that the store needs no hook.
func sumCounters(ctx context.Context, dir string) (executed, sql uint64, err error) {
	dump, err := exec.CommandContext(ctx, "go", "tool", "covdata", "debugdump", "-live", "-i", dir).Output()
	if err != nil {
		return 0, 0, fmt.Errorf("go tool covdata: %w", err)
	}

	var function, file string
	for line := range strings.Lines(string(dump)) {
		switch fields := strings.Fields(line); {
		case len(fields) == 2 && fields[0] == "Func:":
			function = fields[1]
		case len(fields) == 2 && fields[0] == "Srcfile:":
			file = fields[1]
		case len(fields) == 7 && strings.HasPrefix(fields[4], "NS="): // a block: "0: L9:C2 -- L12:C3 NS=2 = 40"
			size, sizeErr := strconv.ParseUint(strings.TrimPrefix(fields[4], "NS="), 10, 64)
			runs, runsErr := strconv.ParseUint(fields[6], 10, 64)
			err = errors.Join(err, sizeErr, runsErr)

			if strings.HasPrefix(file, "granary.dev/") {
				executed += size * runs
			} else if fields[0] == "0:" && (function == "*stmt.exec" || function == "*stmt.query") {
				sql += runs
			}
		}
	}
	if executed == 0 {
		return 0, 0, errors.New("go tool covdata has printed no counters; has its format changed?")
	}
	return executed, sql, err
}
