// Command relevance measures search quality. It starts the real binary, adds the documents of public data
// sets through the API, asks their questions, and prints Markdown tables.
//
//	go run ./cmd/dev/relevance -granary ./bin/granary FOLDER
//
// It downloads nothing: docs/relevance.md says what the folder holds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"time"

	"granary.dev/granary/cmd/dev/internal/devserver"
)

// addWithin bounds how long the documents of all sets take, however slow the machine.
const addWithin = 6 * time.Hour

type options struct {
	granary string
	data    string
	config  string
	folder  string
	half    string
	doubt   bool
}

func main() {
	var o options
	flag.StringVar(&o.granary, "granary", "./bin/granary", "the granary binary to run")
	flag.StringVar(&o.data, "data", "",
		"data folder of the server, kept afterwards: the next run adds only what is new (default a temporary one)")
	flag.StringVar(&o.config, "config", "", "configuration file of the server")
	flag.StringVar(&o.half, "half", "",
		"ask half of the questions: the half to tune on, or the half to report (tune, report; default both)")
	flag.BoolVar(&o.doubt, "doubt", false, "measure how often searches are doubtful, instead of their ranking")
	flag.Parse()
	o.folder = flag.Arg(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "relevance:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if o.folder == "" || flag.NArg() > 1 {
		return errors.New(
			"usage: relevance [-granary BIN] [-data DIR] [-config FILE] [-half tune|report] [-doubt] FOLDER, or make relevance SETS=FOLDER; docs/relevance.md says what the folder holds",
		)
	}
	sets, err := readSets(o.folder)
	if err == nil {
		err = keepHalf(sets, o.half)
	}
	if err != nil {
		return err
	}
	return devserver.Run(
		ctx,
		o.granary,
		o.data,
		[]string{"--config", o.config, "--tier", "unlimited"},
		func(c *devserver.Client) error {
			return measure(ctx, c, sets, o.doubt)
		},
	)
}

func measure(ctx context.Context, c *devserver.Client, sets []*set, doubt bool) error {
	if err := ingest(ctx, c, sets); err != nil {
		return err
	}
	tables := []table{rankingTable(), lookAlikeTable(), wordListTable()}
	if doubt {
		tables = []table{doubtTable(sets)}
	}
	for _, t := range tables {
		if err := t.print(ctx, c, sets); err != nil {
			return err
		}
	}
	return nil
}

// ingest adds the documents of all sets, and waits for their final vectors.
func ingest(ctx context.Context, c *devserver.Client, sets []*set) error {
	ctx, cancel := context.WithTimeout(ctx, addWithin)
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

// table is one measurement, with a row for each set that it applies to. Cells are separated by " | ".
type table struct {
	head    string
	applies func(*set) bool
	row     func(context.Context, *devserver.Client, *set) (string, error)
}

func (t table) print(ctx context.Context, c *devserver.Client, sets []*set) error {
	head := fmt.Sprintf("\n| set | documents | %s |\n|%s\n",
		t.head, strings.Repeat("---|", 3+strings.Count(t.head, "|")))
	for _, s := range sets {
		if !t.applies(s) {
			continue
		}
		row, err := t.row(ctx, c, s)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Printf("%s| %s | %d | %s |\n", head, s.name, len(s.documents), row)
		head = ""
	}
	return nil
}

// rate counts how often something was true.
type rate struct{ yes, all int }

func (r *rate) add(yes bool) {
	r.all++
	if yes {
		r.yes++
	}
}

// String implements [fmt.Stringer].
func (r *rate) String() string {
	return fmt.Sprintf("%.3g %% (%d of %d)", 100*float64(r.yes)/float64(max(1, r.all)), r.yes, r.all)
}
