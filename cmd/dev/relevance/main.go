// Command relevance measures search quality. It starts the real binary, adds the documents of public data
// sets through the API, asks their questions, and prints Markdown tables.
//
//	go run ./cmd/dev/relevance -granary ./bin/granary FOLDER
//
// With -old, it compares two binaries on those sets instead, see binaries.go.
//
// It downloads nothing: docs/relevance.md says what the folder holds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/signal"
	"regexp"
	"time"

	"granary.dev/granary/cmd/dev/internal/devserver"
)

// ingestTimeout bounds how long the documents of all sets take, however slow the machine.
const ingestTimeout = 6 * time.Hour

const usage = "usage: make relevance SETS=FOLDER, or relevance [flags] FOLDER; " +
	"docs/relevance.md says what the folder holds"

type options struct {
	granary     string
	data        string
	config      string
	folder      string
	measurement string
	selection   selection

	old      string
	maxFiles int

	interimModel string
}

// measurement asks the questions of the sets, and prints its tables.
type measurement func(ctx context.Context, out io.Writer, c *devserver.Client, sets []*set) error

const measurementNames = "ranking, prompt, verified, boost, reranker, typos, confidence or figures"

// measurements returns what each value of the flag -measure runs.
func measurements(llm *recordingLLM) map[string][]measurement {
	return map[string][]measurement{
		"ranking":    {measureRanking, llm.measurePrompts},
		"prompt":     {llm.measurePrompts},
		"verified":   {llm.measureVerified},
		"boost":      {measureBoost},
		"reranker":   {measureReranker},
		"typos":      {measureTypos},
		"confidence": {measureConfidence},
		"figures":    {measureFigures},
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, parseFlags())
	stop()

	if err != nil {
		fmt.Fprintln(os.Stderr, "relevance:", err)
		os.Exit(1)
	}
}

func parseFlags() (o options) {
	flag.StringVar(&o.granary, "granary", "./bin/granary", "the granary binary to run")
	flag.StringVar(
		&o.data,
		"data",
		"",
		"data folder of the server, which keeps the embeddings (default a temporary one)",
	)
	flag.StringVar(&o.config, "config", "", "configuration file of the server")
	flag.StringVar(&o.measurement, "measure", "ranking", measurementNames)
	flag.StringVar(&o.selection.half, "half", "", "use half of the suite's sets: tune or report (default both)")
	flag.IntVar(&o.selection.maxQuestions, "questions", 400, "maximum number of questions of a set, evenly spaced")
	flag.Func("sets", "use only the sets whose names match this regular expression", func(pattern string) (err error) {
		o.selection.names, err = regexp.Compile(pattern)
		return err
	})
	flag.StringVar(&o.old, "old", "", "an earlier binary: list what only it has, instead of measuring")
	flag.IntVar(&o.maxFiles, "files", 100, "with -old, maximum number of files of one type in a folder, evenly spaced")
	flag.StringVar(&o.interimModel, "interim", "", "folder of a local model: measure interim vectors beside its own")
	flag.Parse()

	o.folder = flag.Arg(0)
	return o
}

func run(ctx context.Context, o options) error {
	if o.folder == "" || flag.NArg() > 1 {
		return errors.New(usage)
	}
	if o.old != "" {
		return compareBinaries(ctx, o)
	}
	if o.interimModel != "" {
		return measureInterim(ctx, o)
	}

	llm := &recordingLLM{}
	measures, ok := measurements(llm)[o.measurement]
	if !ok {
		return fmt.Errorf("-measure must be %s, not %q", measurementNames, o.measurement)
	}

	o.selection.figures = o.measurement == "figures"
	var typed []*catalog
	if o.measurement == "ranking" {
		var err error
		if typed, err = readCatalogs(o.folder, o.selection, os.Stderr); err != nil {
			return err
		}
	}
	sets, err := readSets(o.folder, o.selection, os.Stderr)
	if onlyCatalogs := errors.Is(err, errNoSets) && len(typed) > 0; err != nil && !onlyCatalogs {
		return err
	}

	flags := []string{"--config", o.config, "--tier", "unlimited"}
	if !o.selection.figures { // a configured LLM may describe them
		server := httptest.NewServer(llm)
		defer server.Close()
		flags = append(flags, "--llm-provider", "openai", "--llm-model", "recorder", "--llm-url", server.URL)
	}

	return devserver.Run(ctx, o.granary, o.data, flags, func(c *devserver.Client) error {
		if err := ingest(ctx, c, sets); err != nil {
			return err
		}
		for _, measure := range measures {
			if err := measure(ctx, os.Stdout, c, sets); err != nil {
				return err
			}
		}
		return measureTyping(ctx, os.Stdout, c, typed, o.selection.maxQuestions)
	})
}

// ingest adds the documents of all sets, and waits for their final vectors.
func ingest(ctx context.Context, c *devserver.Client, sets []*set) error {
	ctx, cancel := context.WithTimeout(ctx, ingestTimeout)
	defer cancel()

	for _, s := range sets {
		fmt.Fprintf(os.Stderr, "%s: ", s.name)
		if err := c.Add(ctx, os.Stderr, s.knowledgeBase(), s.files()); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}

	fmt.Fprintln(os.Stderr, "waiting for background embedding")
	return settle(ctx, c, sets)
}
