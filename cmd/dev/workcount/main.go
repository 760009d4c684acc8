// Command workcount counts the work of whole requests, and compares it with a baseline. Unlike time, these counts do
// not depend on the machine's load. It must be built with coverage counters, as deploy/report.sh does.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"

	"granary.dev/granary/internal/pipeline/sandbox"
)

func main() {
	file := flag.String("baseline", "tools/report/baseline.txt", "the file with the accepted counts")
	update := flag.Bool("update", false, "replace the baseline")
	attempts := flag.Int("attempts", 3, "the most runs; the lowest count holds, since background work only adds")
	flag.Parse()

	var err error
	if flag.Arg(0) == "parse-worker" {
		err = sandbox.WorkerMain(context.Background(), os.Stdin, os.Stdout)
	} else {
		err = run(context.Background(), os.Stdout, *file, *attempts, *update)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "workcount:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, file string, attempts int, update bool) error {
	runtime.GOMAXPROCS(1) // or the number of cores would decide how work is split

	baseline, err := readCounts(file)
	if err != nil {
		return err
	}

	lowest := counts{}
	for range attempts {
		if err := measure(ctx, lowest); err != nil {
			return err
		}
		if !update && lowest.compare(io.Discard, baseline) {
			break
		}
	}

	isWithin := lowest.compare(out, baseline)
	switch {
	case update:
		return lowest.write(file)
	case !isWithin:
		return errors.New("the work has changed: find out why, or accept it with make report-baseline")
	}
	return nil
}

// measure runs all workloads on a new node.
func measure(ctx context.Context, lowest counts) (err error) {
	dir, err := os.MkdirTemp("", "workcount")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	s, err := startServer(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.stop(ctx)) }()

	if err := s.fill(ctx); err != nil {
		return err
	}
	for _, w := range s.workloads() {
		if err := w.count(ctx, dir, lowest); err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	return nil
}
