package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// lanceBench compares hybrid search over real documentation with LanceDB's (P11). Both get the same
// chunks, vectors and queries, and take turns.
type lanceBench struct {
	docs, python              string
	chunks, questions, rounds int

	server *server
	mu     sync.Mutex
	texts  []string // the texts that the server embedded
}

const pythonUsage = "a Python with tools/peers/requirements.txt; without it, only Granary is measured"

func lanceMode(fs *flag.FlagSet) measurement {
	b := new(lanceBench)
	fs.StringVar(&b.docs, "docs", "", "a folder of Markdown files")
	fs.StringVar(&b.python, "python", "", pythonUsage)
	fs.IntVar(&b.chunks, "chunks", 29_000, "files are added until there are this many chunks")
	intVar(fs, &b.questions, "questions", 250, 1, "in each round")
	intVar(fs, &b.rounds, "rounds", 5, 1, "after one that warms up")
	return func(ctx context.Context, e *env) error {
		b.server, e.synthetic.onRequest = e.newServer("granary", e.embedding), b.record
		if err := b.ingest(ctx); err != nil {
			return err
		}
		return b.compare(ctx, e)
	}
}

func (b *lanceBench) record(texts []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.texts = append(b.texts, texts...)
}

func (b *lanceBench) embedded() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.texts)
}

// ingest adds files in the order of their names until there are enough chunks.
func (b *lanceBench) ingest(ctx context.Context) error {
	s := b.server
	files, err := readMarkdown(b.docs, math.MaxInt)
	if err := errors.Join(err, s.start(ctx)); err != nil {
		return err
	}
	s.json = true
	err = s.create(ctx)
	for added := 0; err == nil && added < len(files) && len(b.embedded()) < b.chunks; {
		n := min(32, len(files)-added)
		err = inParallel(connections, n, func(i int) error { return s.addMarkdown(ctx, added+i, files[added+i]) })
		added += n
		if err == nil {
			err = s.awaitReady(ctx, added)
		}
	}
	return errors.Join(err, s.awaitIdle(ctx))
}

// excerpts returns n distinct queries of 6 to 12 consecutive words from texts, or fewer if the texts are too few.
func excerpts(texts []string, n int) (queries []string) {
	rng, seen := rand.New(rand.NewPCG(11, 1)), make(map[string]bool)
	for tries := 100 * n; tries > 0 && len(queries) < n; tries-- {
		words := strings.FieldsFunc(texts[rng.IntN(len(texts))], func(r rune) bool {
			return (r|0x20 < 'a' || r|0x20 > 'z') && (r < '0' || r > '9')
		})
		if length := 6 + rng.IntN(7); len(words) > length {
			if q := strings.Join(words[rng.IntN(len(words)-length):][:length], " "); !seen[q] {
				queries, seen[q] = append(queries, q), true
			}
		}
	}
	return queries
}

func (b *lanceBench) compare(ctx context.Context, e *env) (err error) {
	texts := slices.Sorted(slices.Values(b.embedded()))
	if len(texts) < 100 {
		return fmt.Errorf("%s has only %d chunks of Markdown", b.docs, len(texts))
	}
	var peer *lancePeer
	if b.python != "" {
		if peer, err = e.startLanceDB(ctx, b.python); err != nil {
			return err
		}
		for _, req := range []lanceRequest{
			{Action: "add", Texts: texts},
			{Action: "index_text"},
			{Action: "index_vectors", Index: indexHNSW},
		} {
			if _, err := peer.ask(req); err != nil {
				return err
			}
		}
	}
	var ours, theirs []time.Duration
	for queries := range slices.Chunk(excerpts(texts, (b.rounds+1)*b.questions), b.questions) {
		next := 0
		load, err := underLoad(1, len(queries), b.server.cpu, func() error {
			next++
			return b.server.find(ctx, queries[next-1])
		})
		if ours = append(ours, load.cpu); err == nil && b.python != "" {
			var searched lanceResponse
			searched, err = peer.ask(lanceRequest{Action: "hybrid", Texts: queries})
			theirs = append(theirs, searched.CPU/time.Duration(len(queries)))
		}
		if err != nil {
			return err
		}
	}
	note("CPU time of a search in each round: Granary %v, LanceDB %v", ours, theirs)
	report := func(what string, goal int, of func(rounds []time.Duration) time.Duration) {
		compared, ratio := "–", "–"
		if b.python != "" {
			compared = "LanceDB: " + ms(of(theirs)) + " CPU"
			ratio = fmt.Sprintf("%s its searches per CPU-second (goal %d)", times(of(theirs), of(ours)), goal)
		}
		row(fmt.Sprintf("P11: hybrid search of %d chunks of documentation, %s",
			len(texts), what), ms(of(ours))+" CPU", compared, ratio,
			fmt.Sprintf("JSON, one connection, ten hits with text, %d dimensions, rounds of %d queries; %s",
				dims, b.questions, machine()))
	}
	report(fmt.Sprint("the first ", 2*b.questions), 3, func(r []time.Duration) time.Duration {
		return (r[0] + r[1]) / 2
	})
	report(fmt.Sprintf("median of %d warm rounds", b.rounds), 4, func(r []time.Duration) time.Duration {
		return quantile(slices.Clone(r[1:]), 0.5)
	})
	return nil
}
