package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// vectorsBench measures the wait for the recommended model's final vectors on an idle node (P24).
type vectorsBench struct {
	docs, peer string
	rounds     int

	files []string
}

// vectorsResult is the sum of one binary's rounds.
type vectorsResult struct {
	binary    string
	wait, cpu time.Duration
	chunks    int64 // of one round
}

func (r vectorsResult) busyCores() float64 { return r.cpu.Seconds() / r.wait.Seconds() }

func vectorsMode(flags *flag.FlagSet) measurement {
	b := &vectorsBench{}
	flags.StringVar(&b.docs, "docs", "", "a folder of real documents; the recommended model must have been pulled")
	flags.StringVar(&b.peer, "peer", "", "another server binary to compare with")
	intVar(flags, &b.rounds, "rounds", 1, 1, "measurements of each binary, taken in turns")
	return b.run
}

func (b *vectorsBench) run(ctx context.Context, e *env) error {
	err := filepath.WalkDir(b.docs, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			b.files = append(b.files, path)
		}
		return err
	})
	if err != nil || len(b.files) == 0 {
		return errors.Join(errors.New("-docs must name a folder with documents"), err)
	}

	results := []*vectorsResult{{binary: e.granary}}
	if b.peer != "" {
		results = append(results, &vectorsResult{binary: b.peer})
	}
	for range b.rounds {
		for _, r := range results {
			if err := b.measure(ctx, e, r); err != nil {
				return fmt.Errorf("%s: %w", r.binary, err)
			}
		}
	}

	b.report(results)
	return nil
}

// measure adds one round on a new server to r.
func (b *vectorsBench) measure(ctx context.Context, e *env, r *vectorsResult) error {
	// With this provider, a server that lacks the model does not start, instead of using the built-in one.
	e.granary = r.binary
	s := e.newServer("vectors", "embedding: {provider: local}\n")
	defer s.stop()

	if err := startWarm(ctx, s); err != nil {
		return err
	}

	before, began := costOfChildren(), time.Now()
	chunks, err := ingestFiles(ctx, s.api, b.files)
	if err != nil {
		return err
	}
	wait, cpu := time.Since(began), costOfChildren().since(before).cpu

	note("%s: %d chunks in %.1f s and %.1f CPU s", r.binary, chunks, wait.Seconds(), cpu.Seconds())
	r.chunks = chunks
	r.wait += wait
	r.cpu += cpu
	return nil
}

// startWarm starts a server without data, and lets it do what a node does only once: compile the PDF module, and load
// the models.
func startWarm(ctx context.Context, s *server) error {
	if err := errors.Join(os.RemoveAll(s.dir), s.sharePDFModule()); err != nil {
		return err
	}
	if err := s.start(ctx); err != nil {
		return err
	}

	sample := filepath.Join(s.env.dir, "sample.pdf")
	if err := os.WriteFile(sample, parsetest.SamplePDF(), 0o600); err != nil {
		return err
	}

	warmUp := s.api
	warmUp.kb = "warm-up"
	if _, err := ingestFiles(ctx, warmUp, []string{sample}); err != nil {
		return err
	}
	return s.awaitIdle(ctx)
}

func (b *vectorsBench) report(results []*vectorsResult) {
	compare := func(workload, format string, figure func(vectorsResult) float64) {
		own, peer, ratio := figure(*results[0]), "–", "–"
		if len(results) > 1 {
			theirs := figure(*results[1])
			peer = filepath.Base(b.peer) + ": " + fmt.Sprintf(format, theirs)
			ratio = times(own, theirs)
		}

		setting := fmt.Sprintf("%d documents, %d chunks; %s", len(b.files), results[0].chunks, machine())
		row(workload, fmt.Sprintf(format, own), peer, ratio, setting)
	}

	meanWait := func(r vectorsResult) float64 { return r.wait.Seconds() / float64(b.rounds) }
	compare("P24 wait for final vectors", "%.1f s", meanWait)
	compare("P24 busy cores", "%.2f of "+strconv.Itoa(runtime.GOMAXPROCS(0)), vectorsResult.busyCores)
}
