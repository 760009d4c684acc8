package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/ctxtime"
)

// A mode defines its flags, and returns the measurement to run once they are parsed.
type (
	mode        func(*flag.FlagSet) measurement
	measurement func(context.Context, *env) error
)

// env is what every measurement gets: the server binary, a folder and a simulated embedding service.
type env struct {
	granary, dir string
	kept         bool // dir outlives the run
	synthetic    *syntheticEmbedder
	embedding    string // the setting that selects the simulated service
	cleanups     []func() error
}

func runMode(ctx context.Context, name string, m mode, args []string) (err error) {
	e, fs := &env{synthetic: newSyntheticEmbedder()}, flag.NewFlagSet(name, flag.ContinueOnError)
	fs.StringVar(&e.granary, "granary", "bin/granary", "the server binary")
	fs.StringVar(
		&e.dir,
		"data",
		"",
		"a folder that is kept; engine, permissions, documents, large, cold, replicas, cluster and backup reuse the data in it",
	)
	measure := m(fs)
	if err := fs.Parse(args); err != nil {
		return err
	}
	if e.kept = e.dir != ""; !e.kept {
		if e.dir, err = os.MkdirTemp("", "granary-bench-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(e.dir)) }()
	}
	service := httptest.NewServer(e.synthetic)
	defer service.Close()
	e.embedding = fmt.Sprintf("embedding: {provider: openai, url: %q, model: given, dims: %d, batch: 512}\n",
		service.URL, dims)
	return errors.Join(measure(ctx, e), e.cleanUp())
}

const modelUsage = "service (a simulated embedding service), builtin (both built-in models), " +
	"first (no rescoring model) or local (the recommended model, which must have been pulled)"

// modelSettings returns the server's settings for a value of -model.
func (e *env) modelSettings(model string) (string, error) {
	settings := map[string]string{
		serviceModel: e.embedding,
		"builtin":    "embedding: {provider: builtin}\n",
		"first":      "embedding: {provider: builtin, second_model: none}\n",
		"local":      "embedding: {provider: local}\n",
	}[model]
	if settings == "" {
		return "", fmt.Errorf("-model: %q is not service, builtin, first or local", model)
	}
	return settings, nil
}

// onExit registers a cleanup. Cleanups run in reverse order.
func (e *env) onExit(cleanup func() error) { e.cleanups = append(e.cleanups, cleanup) }

func (e *env) cleanUp() (err error) {
	for _, cleanup := range slices.Backward(e.cleanups) {
		err = errors.Join(err, cleanup())
	}
	e.cleanups = nil
	return err
}

// intVar defines a flag for a number with a lower bound.
func intVar(fs *flag.FlagSet, p *int, name string, value, lowest int, usage string) {
	*p = value
	fs.Func(name, fmt.Sprintf("%s (default %d)", usage, value), func(text string) (err error) {
		*p, err = parseAtLeast(text, lowest)
		return err
	})
}

// intsVar defines a flag for a comma-separated list of such numbers.
func intsVar(fs *flag.FlagSet, p *[]int, name string, value []int, lowest int, usage string) {
	*p = value
	fs.Func(name, fmt.Sprintf("%s, comma-separated (default %v)", usage, value), func(list string) (err error) {
		*p, err = parseAllAtLeast(list, lowest)
		return err
	})
}

// optionalIntsVar is like intsVar, but also accepts "" and "none" for an empty list.
func optionalIntsVar(fs *flag.FlagSet, p *[]int, name string, value []int, lowest int, usage string) {
	*p = value
	fs.Func(
		name,
		fmt.Sprintf("%s, comma-separated, or none (default %v)", usage, value),
		func(list string) (err error) {
			if *p = nil; list != "" && list != "none" {
				*p, err = parseAllAtLeast(list, lowest)
			}
			return err
		},
	)
}

// choicesVar defines a flag for a comma-separated list of some of the choices. The default is all of them.
func choicesVar(fs *flag.FlagSet, p *[]string, name string, choices []string, usage string) {
	*p = slices.Clone(choices)
	all := strings.Join(choices, ",")
	fs.Func(name, fmt.Sprintf("%s, comma-separated (default %s)", usage, all), func(list string) error {
		*p = strings.Split(list, ",")
		for _, choice := range *p {
			if !slices.Contains(choices, choice) {
				return fmt.Errorf("%q is not one of %s", choice, all)
			}
		}
		return nil
	})
}

func parseAllAtLeast(list string, lowest int) (numbers []int, err error) {
	for text := range strings.SplitSeq(list, ",") {
		n, parseErr := parseAtLeast(text, lowest)
		numbers, err = append(numbers, n), errors.Join(err, parseErr)
	}
	return numbers, err
}

func parseAtLeast(text string, lowest int) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < lowest {
		return 0, fmt.Errorf("%q is not a number of at least %d", text, lowest)
	}
	return n, nil
}

const (
	startTime = 60 * time.Second // timeout for a node to become ready, and for a view to settle
	pollEvery = 20 * time.Millisecond
)

// poll calls done until it returns true or an error.
func poll(ctx context.Context, every time.Duration, done func() (bool, error)) error {
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if err := ctxtime.Sleep(ctx, every); err != nil {
			return err
		}
	}
}

// inParallel runs f for 0 … n-1 on some workers. The first error stops it.
func inParallel(workers, n int, f func(i int) error) error {
	g, running := errgroup.WithContext(context.Background())
	g.SetLimit(workers)
	for i := 0; i < n && running.Err() == nil; i++ {
		g.Go(func() error { return f(i) })
	}
	return g.Wait()
}
