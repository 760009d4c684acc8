package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// documentsBench measures one knowledge base of many one-chunk documents (P15 to P17).
type documentsBench struct {
	documents, singles int
	python, store      string
	reindex            bool

	corpus *corpus
	env    *env
	fleet  *fleet // nil with the embedded store
	server *server
	slow   slowMessages
	asked  int // number of queries so far; none is repeated, because results are cached
}

func documentsMode(fs *flag.FlagSet) measurement {
	b := &documentsBench{corpus: newCorpus(1, 5, false)}
	fs.IntVar(&b.documents, "documents", 50_000, "records to import; a multiple of 10,000")
	fs.IntVar(&b.singles, "singles", 5000, "documents to add with one call each")
	fs.StringVar(&b.python, "python", "", pythonUsage)
	fs.StringVar(&b.store, "store", "embedded", "embedded or postgres")
	fs.BoolVar(&b.reindex, "reindex", false, "also measure a reindex with its promotion and rollback")
	return b.run
}

func (b *documentsBench) run(ctx context.Context, e *env) (err error) {
	if b.documents%(10*importBatch) != 0 {
		return errors.New("-documents must be a multiple of 10,000")
	}
	b.env, b.server = e, e.newServer("granary", e.embedding)
	if b.store == "postgres" {
		if b.fleet, err = e.newFleet(ctx, "documents", e.embedding, defaultWAL()...); err != nil {
			return err
		}
		b.server = b.fleet.add()
	}
	b.server.log = &b.slow
	create := func(ctx context.Context) error { return b.server.create(ctx) }
	steps := []func(context.Context) error{
		b.server.start,
		create,
		b.load,
		b.restart,
		b.search,
		b.erase,
		b.addSingles,
		b.changeAll,
		b.failOver,
		b.runPeer,
	}
	if b.server.hasData() {
		steps = steps[3:]
	}
	if b.documents == 0 {
		steps = append(steps[:2], b.addSingles)
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
		if slow := b.slow.take(); len(slow) > 0 {
			b.row("P16: mailbox during that step",
				"%d messages over 50 ms, the longest %s", len(slow), slices.Max(slow))
		}
	}
	return nil
}

func (b *documentsBench) row(workload, format string, args ...any) {
	row(workload, fmt.Sprintf(format, args...), "–", "–", fmt.Sprintf("%d documents, %s store; %s",
		b.documents, b.store, machine()))
}

// settled returns the cost of work, including the background work that it causes in the server.
func (b *documentsBench) settled(ctx context.Context, work func() error) (workCost, error) {
	before := costOfChildren()
	err := errors.Join(work(), b.server.awaitIdle(ctx))
	return costOfChildren().since(before), err
}

const importBatch = 1000

// recordMetadata has a key that 3 % of the records share, one for 50 %, a rare one and a number.
func recordMetadata(n int) map[string]string {
	r := rand.New(rand.NewPCG(uint64(n), 6))
	return map[string]string{"team": fmt.Sprint("t", r.IntN(33)), "status": []string{"open", "closed"}[r.IntN(2)],
		"customer": fmt.Sprint("c", r.IntN(5000)), "price": fmt.Sprint(r.IntN(100_000))}
}

func (b *documentsBench) load(ctx context.Context) error {
	const ahead = 3 * importBatch
	var uploads []time.Duration
	tenths := []workCost{costOfChildren()}
	total, err := b.settled(ctx, func() error {
		for from := 0; from < b.documents; from += importBatch {
			r := &granaryv1.BatchUpsertDocumentsRequest{Parent: "kb"}
			for n := from; n < from+importBatch; n++ {
				r.Records = append(r.Records, &granaryv1.Record{
					DocumentId: fmt.Sprint("d", n),
					Text:       b.corpus.passage(n),
					Metadata:   recordMetadata(n),
				})
			}
			if err := b.server.call(ctx, "DocumentService/BatchUpsertDocuments", r, nil); err != nil {
				return err
			}
			if from%(b.documents/10) == b.documents/20/importBatch*importBatch {
				took, err := b.uploadAndFind(ctx, len(uploads))
				if uploads = append(uploads, took); err != nil {
					return err
				}
			}
			ready, endsTenth := from+importBatch, (from+importBatch)%(b.documents/10) == 0
			if !endsTenth {
				ready -= ahead
			}
			if err := b.server.awaitReady(ctx, ready+len(uploads)); err != nil {
				return err
			}
			if endsTenth {
				tenths = append(tenths, costOfChildren())
				note("%d documents: %s", ready, tenths[len(tenths)-1].since(tenths[0]))
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	b.row("P15: an upload during the import",
		"found by keyword after %s, at most %s", ms(quantile(uploads, 0.5)), ms(slices.Max(uploads)))
	size, err := b.server.onDisk()
	if b.fleet != nil {
		size, _, err = b.fleet.size(ctx)
	}
	b.row(
		"P15: import",
		"%.0f documents per CPU second; the last tenth at %.2f of the first; %s; stored %s",
		float64(
			b.documents,
		)/total.cpu.Seconds(),
		float64(tenths[1].since(tenths[0]).cpu)/float64(tenths[10].since(tenths[9]).cpu),
		total,
		megabytes(size),
	)
	return err
}

func (b *documentsBench) addSingles(ctx context.Context) error {
	k, err := b.server.state(ctx)
	if err != nil || b.singles == 0 {
		return err
	}
	total, err := b.settled(ctx, func() error {
		err := inParallel(connections, b.singles, func(i int) error {
			n := b.documents + i
			return b.server.add(
				ctx,
				&granaryv1.DocumentSpec{
					DocumentId: fmt.Sprint("single", k.GetRevision(), "-", i),
					MediaType:  "text/plain",
					Metadata:   recordMetadata(n),
				},
				b.corpus.passage(n),
			)
		})
		if err != nil {
			return err
		}
		return b.server.awaitReady(ctx, int(k.GetDocumentCounts()["READY"])+b.singles)
	})
	b.row("P15: single calls on 16 connections",
		"%.0f documents per CPU second; %s", float64(b.singles)/total.cpu.Seconds(), total)
	return err
}

func (b *documentsBench) ask(ctx context.Context, filter string) error {
	b.asked++
	_, err := b.server.search(ctx, &granaryv1.SearchRequest{
		KnowledgeBase: "kb",
		Query:         b.corpus.question(b.asked, b.documents),
		Filter:        filter,
	})
	return err
}

// restart stops the server, unless it was killed, and measures its next start.
func (b *documentsBench) restart(ctx context.Context) error {
	s := b.server
	if err := s.restart(ctx); err != nil {
		return err
	}
	began := time.Now()
	err := b.ask(ctx, "")
	waited := time.Since(began)
	first, _ := s.cpu()
	err = errors.Join(err, s.awaitIdle(ctx))
	all, _ := s.cpu()
	b.row(
		"P16: start",
		"first hit after %.1f CPU s and %.1f s, idle after %.1f; %s resident; peak so far %s",
		first.Seconds(),
		waited.Seconds(),
		all.Seconds(),
		s.resident(),
		megabytes(s.peak),
	)
	return err
}

const searchRounds = 200

func (b *documentsBench) search(ctx context.Context) error {
	measure := func(name string, rounds int, call func() error) error {
		warmUp := call()
		load, err := underLoad(1, rounds, b.server.cpu, call)
		b.row("P16: "+name, "%s CPU", ms(load.cpu))
		return errors.Join(warmUp, err)
	}
	const rare, common = `metadata.team = "t7"`, `metadata.status = "open"`
	list := func(order string) error {
		return b.server.call(
			ctx,
			"DocumentService/ListDocuments",
			&granaryv1.ListDocumentsRequest{Parent: "kb", Filter: rare, OrderBy: order, PageSize: 20},
			nil,
		)
	}
	return errors.Join(b.recall(ctx),
		measure("hybrid search", searchRounds, func() error { return b.ask(ctx, "") }),
		measure("hybrid search, filter of 3 %", searchRounds, func() error { return b.ask(ctx, rare) }),
		measure("hybrid search, filter of 50 %", searchRounds, func() error { return b.ask(ctx, common) }),
		measure("filtered page", 10, func() error { return list("") }),
		measure("filtered and sorted page", 10, func() error { return list("metadata.price") }))
}

// recall compares semantic search with an exact search for the query as it was typed. Typo tolerance embeds
// another text if the records lack a word, so only the figure without it is that of the index.
func (b *documentsBench) recall(ctx context.Context) (err error) {
	exact := newGroundTruth(b.env.synthetic, b.corpus, b.documents, func(int) bool { return true })
	var recall [2]float64
	for i := 0; i < len(recall) && err == nil; i++ {
		config := &granaryv1.RetrievalConfig{
			Mode:          granaryv1.SearchMode_SEARCH_MODE_VECTOR.Enum(),
			TypoTolerance: new(i == 0),
		}
		recall[i], err = exact.recall(func(q string) ([]string, error) {
			return textsOf(b.server.search(ctx, &granaryv1.SearchRequest{Query: q, Retrieval: config}))
		})
	}
	b.row("P16: semantic search", "recall@10 %.3f; %.3f without typo tolerance", recall[0], recall[1])
	return err
}

func (b *documentsBench) erase(ctx context.Context) error {
	// Pick a random document, because a reused store lacks those that earlier runs deleted.
	remove := func(n int) error { return b.server.remove(ctx, n+rand.IntN(importBatch)) }
	for i, name := range []string{"the first erasure after a start", "a later erasure"} {
		total, err := b.settled(ctx, func() error {
			return errors.Join(remove(b.documents/(i+2)), ctxtime.Sleep(ctx, 3*time.Second))
		})
		b.row("P17: "+name, "%s", total)
		if err != nil {
			return err
		}
	}
	note("The next start follows a deletion and kill -9.")
	if err := errors.Join(remove(b.documents/4), ctxtime.Sleep(ctx, time.Second)); err != nil {
		return err
	}
	b.server.kill()
	return b.restart(ctx)
}

// runPeer gives LanceDB the same records, with the vectors in JSON as the embedding service sends them.
func (b *documentsBench) runPeer(ctx context.Context) error {
	b.server.stop()
	if b.python == "" {
		return nil
	}
	peer, err := b.env.startLanceDB(ctx, b.python)
	if err != nil {
		return err
	}
	var load time.Duration
	for from, step := 0, 10*importBatch; from < b.documents; from += step {
		texts, metadata := make([]string, step), make([]map[string]string, step)
		for i := range texts {
			texts[i], metadata[i] = b.corpus.passage(from+i), recordMetadata(from+i)
		}
		cpu, err := peer.ask("add", texts, metadata...)
		load += cpu
		if err != nil {
			return err
		}
	}
	questions := make([]string, 2*searchRounds)
	for i := range questions {
		questions[i] = b.corpus.question(i, b.documents)
	}
	indexing, err := peer.ask("index", nil)
	_, warmErr := peer.ask("search", questions[searchRounds:])
	searching, searchErr := peer.ask("search", questions[:searchRounds])
	b.row(
		"P15, P16: LanceDB",
		"%.0f documents per CPU second; hybrid search %s CPU",
		float64(b.documents)/(load+indexing).Seconds(),
		ms(searching/searchRounds),
	)
	return errors.Join(err, warmErr, searchErr)
}
