package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// documentsBench measures one knowledge base of many one-chunk documents (P15 to P17).
type documentsBench struct {
	documents, singles int
	python, store      string
	reindex            bool
	steps              []string
	peerIndexes        []string

	corpus *corpus
	env    *env
	fleet  *fleet // nil with the embedded store
	server *server
	slow   slowMessages
	asked  int          // number of queries so far; none is repeated, because results are cached
	exact  *groundTruth // see groundTruth

	// Granary's results, for the comparison with LanceDB. They are zero if their step was left out.
	importCPU time.Duration
	searchCPU map[string]time.Duration // by name of the search
}

func documentsMode(fs *flag.FlagSet) measurement {
	b := &documentsBench{corpus: newCorpus(1, 5, false), searchCPU: make(map[string]time.Duration)}
	fs.IntVar(&b.documents, "documents", 50_000, "records to import; a multiple of 10,000")
	fs.IntVar(&b.singles, "singles", 5000, "documents to add with one call each")
	fs.StringVar(&b.python, "python", "", pythonUsage)
	fs.StringVar(&b.store, "store", "embedded", "embedded or postgres")
	fs.BoolVar(&b.reindex, "reindex", false, "also measure a reindex with its promotion and rollback")
	choicesVar(fs, &b.peerIndexes, "lancedb-indexes", []string{indexIVF, indexHNSW}, "LanceDB's vector indexes")

	var names []string
	for _, step := range b.allSteps() {
		names = append(names, step.name)
	}
	choicesVar(fs, &b.steps, "steps", names, "the steps to run")
	return b.run
}

// documentsStep is a part of the benchmark that -steps can select.
type documentsStep struct {
	name string
	run  func(context.Context) error
}

func (b *documentsBench) allSteps() []documentsStep {
	return []documentsStep{
		{"import", b.load},
		{"start", b.restart},
		{"search", b.search},
		{"erase", b.erase},
		{"singles", b.addSingles},
		{"reindex", b.changeAll},
		{"rolling", b.rollingRestart},
		{"failover", b.failOver},
		{"lancedb", b.runPeer},
	}
}

func (b *documentsBench) run(ctx context.Context, e *env) (err error) {
	if b.documents%(10*importBatch) != 0 {
		return errors.New("-documents must be a multiple of 10,000")
	}
	if b.documents == 0 {
		b.steps = []string{"singles"}
	}

	b.env = e
	if err := b.startServer(ctx); err != nil {
		return err
	}

	for _, step := range b.allSteps() {
		if !slices.Contains(b.steps, step.name) {
			continue
		}
		if err := step.run(ctx); err != nil {
			return err
		}
		if slow := b.slow.take(); len(slow) > 0 {
			b.row("P16: mailbox during that step",
				"%d messages over 50 ms, the longest %s", len(slow), slices.Max(slow))
		}
	}
	return nil
}

// startServer starts Granary with a new knowledge base, or with the one that an earlier run has imported.
func (b *documentsBench) startServer(ctx context.Context) (err error) {
	b.server = b.env.newServer("granary", b.env.embedding)
	if b.store == "postgres" {
		if b.fleet, err = b.env.newFleet(ctx, "documents", b.env.embedding, defaultWAL()...); err != nil {
			return err
		}
		b.server = b.fleet.add()
	}
	b.server.log = &b.slow

	if !b.server.hasData() {
		if err := b.server.start(ctx); err != nil {
			return err
		}
		return b.server.create(ctx)
	}

	b.steps = slices.DeleteFunc(b.steps, func(name string) bool { return name == "import" })
	if slices.Contains(b.steps, "start") {
		return nil
	}
	return b.server.start(ctx)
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

// recordDate is a day in the last four years. With equal dates, the recency boost could skip almost all candidates.
func recordDate(n int) time.Time {
	const days = 4 * 365
	age := rand.New(rand.NewPCG(uint64(n), 7)).IntN(days)
	return time.Now().AddDate(0, 0, -age).Truncate(24 * time.Hour)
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
					DocumentId:   fmt.Sprint("d", n),
					Text:         b.corpus.passage(n),
					Metadata:     recordMetadata(n),
					DocumentTime: timestamppb.New(recordDate(n)),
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

	k, stateErr := b.server.state(ctx)
	b.row("P15: journal", "%.2f events per document", float64(k.GetRevision())/float64(b.documents))

	b.importCPU = total.cpu
	first := tenths[1].since(tenths[0])
	last := tenths[10].since(tenths[9])
	b.row("P15: import", "%.0f documents per CPU second; the last tenth at %.2f of the first; %s; stored %s",
		float64(b.documents)/total.cpu.Seconds(), float64(first.cpu)/float64(last.cpu), total, megabytes(size))
	return errors.Join(err, stateErr)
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

// restart stops the server, unless it was killed, and measures its next start.
func (b *documentsBench) restart(ctx context.Context) error {
	s := b.server
	if err := b.stopAndWeigh(); err != nil {
		return err
	}
	if err := s.start(ctx); err != nil {
		return err
	}

	began := time.Now()
	err := b.ask(ctx, hybridSearch)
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

// stopAndWeigh stops the server, and reports the size of its embedded store. Unlike the size right after the import,
// that has all shards, and no write-ahead log.
func (b *documentsBench) stopAndWeigh() error {
	wasRunning := b.server.process != nil
	b.server.stop()
	if !wasRunning || b.fleet != nil {
		return nil
	}

	size, err := b.server.onDisk()
	b.row("P15: stored after a stop", "%s", megabytes(size))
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
