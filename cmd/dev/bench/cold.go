package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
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
	docs, python, model string
	chunks, deletions   []int
	stores, searches    []string
	runs, compared      int
	copyEachRun         bool

	env      *env
	embedded embeddingLog
}

// coldCorpus is the input for one size. Both stores and LanceDB get the same.
type coldCorpus struct {
	chunks    int
	documents []string
	warmUp    string   // the query for the tiny knowledge base
	queries   []string // one for each run; every stage repeats them, so that only the deletions differ
	typos     []string // one for each run, with a misspelled word
}

func coldMode(fs *flag.FlagSet) measurement {
	b := new(coldBench)
	fs.StringVar(&b.docs, "docs", "", "a folder of Markdown files, which are cut into documents")
	fs.StringVar(&b.python, "python", "", pythonUsage)
	intsVar(fs, &b.chunks, "chunks", []int{10_000, 100_000}, 1000, "sizes of the knowledge base")
	optionalIntsVar(fs, &b.deletions, "deletions", []int{1, 30, 1000}, 1, "documents that each stage deletes")
	choicesVar(fs, &b.stores, "stores", []string{"embedded", "postgres"}, "the stores")
	choicesVar(fs, &b.searches, "searches", []string{plainSearch, typoSearch, filterSearch, restrictedSearch},
		"the kinds of first search, of which only plain is compared with LanceDB and repeated after deletions")
	fs.StringVar(&b.model, "model", serviceModel, modelUsage+"; only service is compared with LanceDB")
	intVar(fs, &b.runs, "runs", 3, 1, "first searches in each stage, each in a new process")
	intVar(fs, &b.compared, "compare", 50, 0,
		"queries whose keyword and semantic hits are compared between a cold index and the loaded one; 0 skips that")
	fs.BoolVar(&b.copyEachRun, "copy-each-run", true,
		"after deletions, give each first search its own copy of the store, in case a search repairs the stored index")
	return b.run
}

func (b *coldBench) run(ctx context.Context, e *env) error {
	files, err := readMarkdown(b.docs, math.MaxInt)
	if err != nil {
		return err
	}

	// Under root, PostgreSQL runs as another user. It could not enter a folder that the embedded store has created.
	if err := os.MkdirAll(e.dir, 0o711); err != nil { //nolint:gosec // others can neither list nor write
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
		typos := misspelledExcerpts(documents[:tinyDocuments], b.runs)
		if len(queries) <= b.runs || len(typos) < b.runs {
			return fmt.Errorf("%s has too little text for that many queries", b.docs)
		}

		c := coldCorpus{
			chunks:    chunks,
			documents: documents,
			warmUp:    queries[0],
			queries:   queries[1:],
			typos:     typos,
		}
		if err := b.measureSize(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (b *coldBench) measureSize(ctx context.Context, c coldCorpus) error {
	hasPeer := b.python != "" && b.model == serviceModel && slices.Contains(b.searches, plainSearch)

	var peer firstSearch
	for i, name := range b.stores {
		store, err := b.env.newColdStore(ctx, name, b.model, c)
		if err != nil {
			return err
		}
		if err := store.prepare(ctx, &b.embedded); err != nil {
			return err
		}

		// LanceDB gets the chunks that Granary has made, and these are the same in both stores.
		if i == 0 && hasPeer {
			if peer, err = b.measureLanceDB(ctx, store); err != nil {
				return err
			}
		}

		if err := errors.Join(b.measureStore(ctx, store, peer), b.env.cleanUp()); err != nil {
			return err
		}
	}
	return nil
}

// measureStore measures each kind of first search and the quality of cold searches on the imported store, and then the
// plain search after deletions.
func (b *coldBench) measureStore(ctx context.Context, store *coldStore, peer firstSearch) error {
	deleted := 0
	for _, n := range b.deletions {
		deleted += n
	}
	hasDeletions := deleted > 0 && slices.Contains(b.searches, plainSearch)
	if hasDeletions && 2*deleted > store.documents {
		return fmt.Errorf("%d deletions would leave less than half of the %d documents", deleted, store.documents)
	}

	if err := readIntoPageCache(store.dir); err != nil {
		return err
	}

	var baseline firstSearch
	for _, name := range b.searches {
		kind := store.corpus.search(name)
		search, err := store.measureFirstSearch(ctx, store.original, kind, false)
		if err != nil {
			return err
		}

		if name == plainSearch {
			baseline = search
			b.reportSearch(store, "before deletions", search, peer, "–")
		} else {
			b.reportSearch(store, kind.title, search, firstSearch{}, "–")
		}
	}

	if b.compared > 0 {
		if err := store.compareWithLoaded(ctx, b.compared); err != nil {
			return err
		}
	}

	if !hasDeletions {
		return nil
	}
	return b.measureDeletions(ctx, store, baseline, peer)
}

// measureDeletions measures the first search after each number of deletions. These leave the original store as it is.
func (b *coldBench) measureDeletions(ctx context.Context, store *coldStore, baseline, peer firstSearch) error {
	if err := store.makeCopy(ctx, store.original, store.erasing); err != nil {
		return err
	}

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

		search, err := store.measureFirstSearch(ctx, store.erasing, store.corpus.search(plainSearch), b.copyEachRun)
		if err != nil {
			return err
		}
		ratio := fmt.Sprintf("%s the CPU time before deletions (goal %.1f)", times(search.cpu, baseline.cpu), coldGoal)
		b.reportSearch(store, fmt.Sprintf("after erasing %d", n), search, peer, ratio)
	}
	return nil
}

func (b *coldBench) reportSearch(store *coldStore, stage string, ours, peer firstSearch, ratio string) {
	figure := fmt.Sprintf("%s CPU (activation %s, search %s)",
		wholeMillis(ours.cpu), wholeMillis(ours.activation), wholeMillis(ours.search))
	if store.fleet != nil {
		figure += " and " + wholeMillis(ours.database) + " in PostgreSQL"
	}
	figure += fmt.Sprintf(", wait %s; anonymous memory grows by %s (activation %s); %.2f CPU s before, %.2f afterwards",
		wholeMillis(ours.wait), megabytes(ours.growth), megabytes(ours.activationGrowth),
		ours.before.Seconds(), ours.after.Seconds())
	if ours.corrected > 0 {
		figure += fmt.Sprintf("; %d of %d queries corrected", ours.corrected, b.runs)
	}

	compared := "–"
	if peer.cpu > 0 {
		compared = fmt.Sprintf("LanceDB: %s CPU, wait %s; Granary takes %s its CPU time",
			wholeMillis(peer.cpu), wholeMillis(peer.wait), times(ours.cpu, peer.cpu))
	}

	row("P25: first search "+stage, figure, compared, ratio, fmt.Sprintf("median of %d; %s", b.runs, store.setting()))
}

func wholeMillis(d time.Duration) string { return fmt.Sprint(d.Milliseconds(), " ms") }
