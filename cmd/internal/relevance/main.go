// Command relevance measures how well Granary finds what was asked for: it starts
// the real binary, adds the documents of public question sets through the API,
// asks their questions by words, by vectors and by both, and prints a Markdown
// table of nDCG@10, the figure that such sets are usually compared by.
//
//	go run ./cmd/internal/relevance -granary ./bin/granary FOLDER
//
// It fetches nothing: the folder holds the sets, in the form of BEIR or of SQuAD.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"

	"granary.dev/granary/cmd/internal/devserver"
)

// addWithin bounds how long the documents of one set take, however slow the machine.
const addWithin = 2 * time.Hour

type options struct {
	granary string
	data    string
	folder  string
	half    string
	doubt   bool
}

func main() {
	var o options
	flag.StringVar(&o.granary, "granary", "./bin/granary", "the granary binary to run")
	flag.StringVar(&o.data, "data", "", "data folder of the server, kept afterwards: the next run adds only what is new (default a temporary one)")
	flag.StringVar(&o.half, "half", "", "ask every other question: the half to tune on, or the half to report (tune, report; default both)")
	flag.BoolVar(&o.doubt, "doubt", false, "measure how often searches are doubtful, instead of nDCG@10")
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

func run(ctx context.Context, o options) (err error) {
	if o.folder == "" || flag.NArg() > 1 {
		return errors.New("usage: relevance [-granary BIN] [-data DIR] [-half tune|report] [-doubt] FOLDER, or make relevance SETS=FOLDER; docs/benchmarks.md says what the folder holds")
	}
	sets, err := readSets(o.folder)
	if err == nil {
		err = keepHalf(sets, o.half)
	}
	if err != nil {
		return err
	}
	if o.data == "" {
		if o.data, err = os.MkdirTemp("", "granary-relevance-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.data)) }()
	}
	s, err := devserver.Start(ctx, o.granary, o.data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Stop()) }()
	c, err := s.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	printHead(o.doubt)
	for _, set := range sets {
		if err := measure(ctx, c, set, sets, o.doubt); err != nil {
			return fmt.Errorf("%s: %w", set.name, err)
		}
	}
	return nil
}

func printHead(doubt bool) {
	if doubt {
		fmt.Println("| set | questions | answerable | answers filtered out | questions of other sets |\n|---|---|---|---|---|")
		return
	}
	fmt.Println("| set | documents | questions | words | vectors | score fusion | hybrid |\n|---|---|---|---|---|---|---|")
}

// measure adds a set's documents, asks its questions, and prints its row.
func measure(ctx context.Context, c *devserver.Client, s *set, all []*set, doubt bool) error {
	fmt.Fprintf(os.Stderr, "%s: ", s.name)
	adding, cancel := context.WithTimeout(ctx, addWithin)
	defer cancel()
	if err := c.Add(adding, os.Stderr, s.knowledgeBase(), s.files()); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "waiting for background embedding")
	if err := settle(adding, c, s); err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "asking %d questions\n", len(s.questions))
	if doubt {
		r, err := measureDoubt(ctx, c, s, all)
		if err == nil {
			fmt.Printf("| %s | %d | %.0f %% | %.0f %% | %.0f %% |\n", s.name, len(s.questions), 100*r.answerable, 100*r.filtered, 100*r.foreign)
		}
		return err
	}
	scores, err := ask(ctx, c, s)
	if err != nil {
		return err
	}
	fmt.Printf("| %s | %d | %d | %.3f | %.3f | %.3f | %.3f |\n", s.name, len(s.documents), len(s.questions),
		scores[byWords], scores[byVectors], scores[byScoreFusion], scores[byHybrid])
	return nil
}
