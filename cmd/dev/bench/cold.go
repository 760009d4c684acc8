package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"time"
)

const (
	// webPageBytes is the size of a document, unless the knowledge base would then have too few of them.
	webPageBytes = 8 << 10

	// A small knowledge base is cut into about fewestDocuments, so that a thousand deletions leave most of it.
	// bytesPerChunk is low, because a document ends with a whole paragraph, and its last chunk is seldom full.
	fewestDocuments = 5000
	bytesPerChunk   = 400

	// coldGoal is the most that deletions may multiply the CPU time of the first search by.
	coldGoal = 1.5
)

// coldBench measures the first hybrid search of a knowledge base that is not in memory, before and after
// deletions (P25).
type coldBench struct {
	docs, python      string
	chunks, deletions []int
	stores            []string
	runs              int

	env      *env
	embedded embeddingLog
}

// coldCorpus is the input for one size. Both stores and LanceDB get the same.
type coldCorpus struct {
	chunks    int
	documents []string
	warmUp    string   // the query for the tiny knowledge base
	queries   []string // one for each run; every stage repeats them, so that only the deletions differ
}

// firstSearch is the cost of one first search, or the median of several.
type firstSearch struct {
	cpu, wait time.Duration
	database  time.Duration // CPU time of PostgreSQL
	before    time.Duration // CPU time of the process until the search, which shows work that moved into the start
	after     time.Duration // CPU time of the process from the response until it is idle
}

func coldMode(fs *flag.FlagSet) measurement {
	b := new(coldBench)
	fs.StringVar(&b.docs, "docs", "", "a folder of Markdown files, which are cut into documents")
	fs.StringVar(&b.python, "python", "", pythonUsage)
	intsVar(fs, &b.chunks, "chunks", []int{10_000, 100_000}, 1000, "sizes of the knowledge base")
	intsVar(fs, &b.deletions, "deletions", []int{1, 30, 1000}, 1, "documents that each stage deletes")
	choicesVar(fs, &b.stores, "stores", []string{"embedded", "postgres"}, "the stores")
	intVar(fs, &b.runs, "runs", 3, 1, "first searches in each stage, each in a new process")
	return b.run
}

func (b *coldBench) run(ctx context.Context, e *env) error {
	files, err := readMarkdown(b.docs, math.MaxInt)
	if err != nil {
		return err
	}
	b.env = e
	e.synthetic.onRequest = b.embedded.record

	for _, chunks := range b.chunks {
		documentBytes := min(webPageBytes, chunks*bytesPerChunk/fewestDocuments)
		documents := joinIntoDocuments(files, documentBytes)
		if len(documents) < tinyDocuments {
			return fmt.Errorf("%s has too little text", b.docs)
		}

		// Every size has these documents, so each query is an excerpt of one that was imported.
		queries := excerpts(documents[:tinyDocuments], b.runs+1)
		if len(queries) <= b.runs {
			return fmt.Errorf("%s has too little text for that many queries", b.docs)
		}

		c := coldCorpus{chunks: chunks, documents: documents, warmUp: queries[0], queries: queries[1:]}
		if err := b.measureSize(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (b *coldBench) measureSize(ctx context.Context, c coldCorpus) error {
	var peer firstSearch
	for i, name := range b.stores {
		store, err := b.env.newColdStore(ctx, name, c)
		if err != nil {
			return err
		}
		tiny, large, err := store.fill(ctx, &b.embedded)
		if err != nil {
			return err
		}

		// LanceDB gets the chunks that Granary has made, and these are the same in both stores.
		if i == 0 && b.python != "" {
			if peer, err = b.measureLanceDB(ctx, c, tiny, large); err != nil {
				return err
			}
		}

		if err := errors.Join(b.measureStages(ctx, store, peer), b.env.cleanUp()); err != nil {
			return err
		}
	}
	return nil
}

// measureStages measures the first search after the import, and again after each number of deletions.
func (b *coldBench) measureStages(ctx context.Context, store *coldStore, peer firstSearch) error {
	deleted := 0
	for _, n := range b.deletions {
		deleted += n
	}
	if 2*deleted > store.documents {
		return fmt.Errorf("%d deletions would leave less than half of the %d documents", deleted, store.documents)
	}

	baseline, err := store.measureFirstSearch(ctx)
	if err != nil {
		return err
	}
	b.reportSearch(store, "before deletions", baseline, peer, "–")

	// Random documents are in all parts of the index, which is the worst case for one that is stored in shards.
	victims := rand.New(rand.NewPCG(25, 1)).Perm(store.documents)
	for _, n := range b.deletions {
		erasure, stop, err := store.erase(ctx, victims[:n])
		if err != nil {
			return err
		}
		victims = victims[n:]
		row(fmt.Sprintf("P25: erasing %d while the index is not loaded", n),
			fmt.Sprintf("%s; then %.2f CPU s to stop", erasure, stop.Seconds()), "–", "–", store.setting())

		search, err := store.measureFirstSearch(ctx)
		if err != nil {
			return err
		}
		ratio := fmt.Sprintf("%s the CPU time before deletions (goal %.1f)", times(search.cpu, baseline.cpu), coldGoal)
		b.reportSearch(store, fmt.Sprintf("after erasing %d", n), search, peer, ratio)
	}
	return nil
}

func (b *coldBench) reportSearch(store *coldStore, stage string, ours, peer firstSearch, ratio string) {
	figure := wholeMillis(ours.cpu) + " CPU"
	if store.fleet != nil {
		figure += " and " + wholeMillis(ours.database) + " in PostgreSQL"
	}
	figure += fmt.Sprintf(", wait %s; %.2f CPU s before, %.2f afterwards",
		wholeMillis(ours.wait), ours.before.Seconds(), ours.after.Seconds())

	compared := "–"
	if peer.cpu > 0 {
		compared = fmt.Sprintf("LanceDB: %s CPU, wait %s; Granary takes %s its CPU time",
			wholeMillis(peer.cpu), wholeMillis(peer.wait), times(ours.cpu, peer.cpu))
	}

	row("P25: first search "+stage, figure, compared, ratio, fmt.Sprintf("median of %d; %s", b.runs, store.setting()))
}

// medianSearch takes the median of each figure. Only the first run has the CPU time afterwards.
func medianSearch(runs []firstSearch) firstSearch {
	var cpu, wait, database, before []time.Duration
	for _, run := range runs {
		cpu = append(cpu, run.cpu)
		wait = append(wait, run.wait)
		database = append(database, run.database)
		before = append(before, run.before)
	}
	note("CPU time of each first search: %v", cpu)

	return firstSearch{
		cpu:      quantile(cpu, 0.5),
		wait:     quantile(wait, 0.5),
		database: quantile(database, 0.5),
		before:   quantile(before, 0.5),
		after:    runs[0].after,
	}
}

func wholeMillis(d time.Duration) string { return fmt.Sprint(d.Milliseconds(), " ms") }
