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
	"unicode"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// lanceBench compares hybrid search over real documentation with LanceDB's (P11), and keyword search with
// Tantivy's (P22). All get the same chunks, vectors and queries, and take turns.
type lanceBench struct {
	docs, python, index       string
	chunks, questions, rounds int

	server *server
	embeddingLog
}

// embeddingLog collects the texts that a server embeds, so that a peer can get the same chunks.
type embeddingLog struct {
	mu    sync.Mutex
	texts []string
}

const pythonUsage = "a Python with tools/peers/requirements.txt; without it, only Granary is measured"

func lanceMode(fs *flag.FlagSet) measurement {
	b := new(lanceBench)
	fs.StringVar(&b.docs, "docs", "", "a folder of Markdown files")
	fs.StringVar(&b.python, "python", "", pythonUsage)
	fs.StringVar(&b.index, "lancedb-index", indexHNSW, "LanceDB's vector index: "+indexHNSW+" or "+indexIVF)
	fs.IntVar(&b.chunks, "chunks", 29_000, "files are added until there are this many chunks")
	intVar(fs, &b.questions, "questions", 250, 1, "in each round")
	intVar(fs, &b.rounds, "rounds", 5, 1, "after one that warms up")
	return func(ctx context.Context, e *env) error {
		b.server, e.synthetic.onRequest = e.newServer("granary", e.embedding), b.record
		if err := b.ingest(ctx); err != nil {
			return err
		}
		note("%d chunks are imported.", len(b.embedded()))
		return b.compare(ctx, e)
	}
}

func (l *embeddingLog) record(texts []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.texts = append(l.texts, texts...)
}

func (l *embeddingLog) embedded() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.texts)
}

// take returns the texts so far, and forgets them.
func (l *embeddingLog) take() (texts []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	texts, l.texts = l.texts, nil
	return texts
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
			return !unicode.IsLetter(r) && !unicode.IsDigit(r)
		})
		if length := 6 + rng.IntN(7); len(words) > length {
			if q := strings.Join(words[rng.IntN(len(words)-length):][:length], " "); !seen[q] {
				queries, seen[q] = append(queries, q), true
			}
		}
	}
	return queries
}

// contest is one kind of search, and the peer that it is compared with.
type contest struct {
	goal, peer string
	mode       granaryv1.SearchMode
	load       []peerRequest
	wanted     int // times the peer's searches per CPU second
}

func (b *lanceBench) compare(ctx context.Context, e *env) error {
	texts := slices.Sorted(slices.Values(b.embedded()))
	if len(texts) < 100 {
		return fmt.Errorf("%s has only %d chunks of Markdown", b.docs, len(texts))
	}

	add := peerRequest{Action: "add", Texts: texts}
	contests := []contest{
		{
			goal:   "P11",
			peer:   "LanceDB",
			mode:   hybridMode,
			load:   []peerRequest{add, {Action: "index_text"}, {Action: "index_vectors", Index: b.index}},
			wanted: 4,
		},
		{goal: "P22", peer: "Tantivy", mode: keywordMode, load: []peerRequest{add}, wanted: 1},
	}

	// No query is used twice, because the texts of its hits would be cached.
	each := (b.rounds + 1) * b.questions
	queries := excerpts(texts, len(contests)*each)
	if len(queries) < len(contests)*each {
		return fmt.Errorf("%s has too little text for that many queries", b.docs)
	}

	for i, c := range contests {
		ours, theirs, err := b.takeTurns(ctx, e, c, queries[i*each:][:each])
		if err != nil {
			return err
		}
		b.report(c, len(texts), ours, theirs)
	}
	return nil
}

// takeTurns returns the CPU time of a search in each round. theirs is empty without a Python.
func (b *lanceBench) takeTurns(
	ctx context.Context,
	e *env,
	c contest,
	queries []string,
) (ours, theirs []time.Duration, err error) {
	var peer *pythonPeer
	if b.python != "" {
		if peer, err = e.startPeer(ctx, b.python, strings.ToLower(c.peer)); err != nil {
			return nil, nil, err
		}
		for _, req := range c.load {
			if _, err := peer.ask(req); err != nil {
				return nil, nil, err
			}
		}
	}

	for round := range slices.Chunk(queries, b.questions) {
		sent := 0
		load, err := underLoad(1, len(round), b.server.cpu, func() error {
			req := &granaryv1.SearchRequest{Query: round[sent], Retrieval: &granaryv1.RetrievalConfig{Mode: &c.mode}}
			sent++
			_, err := b.server.search(ctx, req)
			return err
		})
		if err != nil {
			return nil, nil, err
		}
		ours = append(ours, load.cpu)

		if peer != nil {
			searched, err := peer.ask(peerRequest{Action: modeNames[c.mode], Texts: round})
			if err != nil {
				return nil, nil, err
			}
			theirs = append(theirs, searched.CPU/time.Duration(len(round)))
		}
	}
	return ours, theirs, nil
}

func (b *lanceBench) report(c contest, chunks int, ours, theirs []time.Duration) {
	note("CPU time of a search in each round: Granary %v, %s %v", ours, c.peer, theirs)

	summarize := func(what string, of func(rounds []time.Duration) time.Duration) {
		compared, ratio := "–", "–"
		if len(theirs) > 0 {
			compared = c.peer + ": " + ms(of(theirs)) + " CPU"
			ratio = fmt.Sprintf(
				"%s its searches per CPU-second (goal %d when warm)",
				times(of(theirs), of(ours)),
				c.wanted,
			)
		}
		row(fmt.Sprintf("%s: %s search of %d chunks of documentation, %s", c.goal, modeNames[c.mode], chunks, what),
			ms(of(ours))+" CPU", compared, ratio,
			fmt.Sprintf("JSON, one connection, ten hits with text, %d dimensions, rounds of %d queries; %s",
				dims, b.questions, machine()))
	}

	summarize(fmt.Sprint("the first ", 2*b.questions), func(r []time.Duration) time.Duration {
		return (r[0] + r[1]) / 2
	})
	summarize(fmt.Sprintf("median of %d warm rounds", b.rounds), func(r []time.Duration) time.Duration {
		return quantile(slices.Clone(r[1:]), 0.5)
	})
}
