package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

// serviceModel selects the external embedding service that this program simulates.
const serviceModel = "service"

// engineRun measures one knowledge base of a given size.
type engineRun struct {
	*env
	model                        string
	perDoc, sentences, questions int
	peerUpTo, recallTo           int
	idle                         time.Duration

	corpus *corpus
	docs   *realDocs // nil: the text is that of corpus
	server *server
	chunks int
	asked  *atomic.Int64 // number of queries so far; none is repeated
}

// engineMode measures one large knowledge base through the API of the real program (P9).
func engineMode(fs *flag.FlagSet) measurement {
	var r engineRun
	var sizes []int
	intsVar(fs, &sizes, "chunks", []int{1000, 10_000}, 100, "sizes of the knowledge base")
	docs := fs.String("docs", "", "a folder of Markdown files; without it, the text is generated")
	intVar(fs, &r.perDoc, "per-document", 5, 1, "chunks of a document, up to 4000; with 1000 the ingest is quickest")
	intVar(fs, &r.sentences, "sentences", 8, 1, "of 14 words in a chunk, up to 8; fewer make the ingest quicker")
	fs.StringVar(&r.model, "model", serviceModel, modelUsage)
	intVar(fs, &r.questions, "questions", 1000, 4, "for each figure; a quarter of them one at a time")
	memory := fs.Int64("memory", 0,
		"MB: sets GOMEMLIMIT as a container of that size would, and fails if more was ever resident")
	settings := fs.String("settings", "", "more of the server's settings, in YAML")
	fs.DurationVar(&r.idle, "idle", 0, "to wait before memory is read")
	fs.IntVar(&r.recallTo, "recall-up-to", 100_000, "the largest size at which recall is measured")
	fs.IntVar(&r.peerUpTo, "peer-up-to", 0, "the largest size at which pgvector is measured, too")

	return func(ctx context.Context, e *env) (err error) {
		embedding, err := e.modelSettings(r.model)
		if err != nil {
			return err
		}

		r.env, r.corpus, r.asked = e, newCorpus(r.perDoc, r.sentences, r.model != serviceModel), new(atomic.Int64)
		textName := fmt.Sprintf("%d-%d", r.perDoc, r.sentences) // keeps the data of different texts apart
		if *docs != "" {
			if r.docs, err = listRealDocs(*docs); err != nil {
				return err
			}
			textName = filepath.Base(*docs)
		}

		for _, r.chunks = range sizes {
			r.server = e.newServer(fmt.Sprintf("%s-%d-%s", r.model, r.chunks, textName), embedding+*settings+"\n")
			r.server.memory = *memory * 1e6
			if err := r.measure(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

func (r engineRun) row(what, figure, peer, ratio string) {
	text := fmt.Sprintf("%d chunks of %d words a document", r.perDoc, r.sentences*sentenceWords)
	if r.docs != nil {
		text = "real documents"
	}
	row(fmt.Sprintf("P9: %d chunks, %s", r.chunks, what), figure, peer, ratio,
		fmt.Sprintf("model: %s, %s; %s", r.model, text, machine()))
}

func (r engineRun) measure(ctx context.Context) (err error) {
	s := r.server
	kept := s.hasData()
	if err := s.start(ctx); err != nil {
		return err
	}

	var ingested resident
	if kept {
		_, err = r.prepareSearches(ctx)
	} else {
		ingested, err = r.ingest(ctx)
	}
	if err != nil {
		return err
	}

	if err := r.firstAnswer(ctx); err != nil {
		return err
	}
	restarted, err := r.idleMemory(ctx)
	if err != nil {
		return err
	}
	if ingested.all > 0 {
		r.row("resident after the ingest",
			ingested.String(), "after a restart "+restarted.String(), times(ingested.all, restarted.all)+" (goal 1.2)")
	} else {
		r.row("resident after a restart", restarted.String(), "–", "–")
	}

	if err := errors.Join(
		r.searches(ctx, keywordMode),
		r.searches(ctx, hybridMode),
		r.compareWithPgvector(ctx),
	); err != nil {
		return err
	}

	s.stop()
	if s.memory == 0 {
		r.row("most ever resident", megabytes(s.peak), "–", "–")
		return nil
	}
	r.row("most ever resident", megabytes(s.peak), "the limit "+megabytes(s.memory), times(s.peak, s.memory))
	if s.peak > s.memory {
		return errors.New("the server did not keep within -memory")
	}
	return nil
}

// ingest loads the text into a new server, and returns the server's resident memory afterwards.
func (r engineRun) ingest(ctx context.Context) (memory resident, err error) {
	s := r.server
	m := newMeter()
	text, err := r.fill(ctx)
	if err != nil {
		return memory, err
	}
	used := m.read()

	chunks, err := r.prepareSearches(ctx)
	if err != nil {
		return memory, err
	}
	if memory, err = r.idleMemory(ctx); err != nil {
		return memory, err
	}

	cpu := s.stop()
	r.row("ingest", fmt.Sprintf("%d chunks, %.0f/s until READY, %.1f s; %.1f s CPU from start to stop, %s a chunk",
		chunks, float64(chunks)/used.wall.Seconds(), used.wall.Seconds(), cpu.Seconds(), ms(cpu/time.Duration(chunks))),
		fmt.Sprintf("client and embedding service %.1f s CPU", used.cpu.Seconds()), "–")

	size, err := s.onDisk()
	int8s := chunks * dims
	r.row("on disk, without the fixed reserve", megabytes(size), fmt.Sprintf("3 × %s of text + %s of int8 vectors",
		megabytes(text), megabytes(int8s)), times(size, 3*text+int8s)+" (goal 1)")
	return memory, err
}

func (r engineRun) fill(ctx context.Context) (bytes int64, err error) {
	if r.docs != nil {
		return r.docs.fill(ctx, r.server, r.chunks)
	}
	return r.server.fill(ctx, r.corpus, r.chunks)
}

// prepareSearches checks the size of the knowledge base, and picks the queries for real documents. It returns the
// number of chunks, which for those is a little more than was asked for.
func (r engineRun) prepareSearches(ctx context.Context) (chunks int64, err error) {
	k, err := r.server.state(ctx)
	if err != nil {
		return 0, err
	}

	chunks = k.GetChunkCount()
	if chunks < int64(r.chunks) || (r.docs == nil && chunks > int64(r.chunks)) {
		return 0, fmt.Errorf("%s has %d chunks instead of %d", r.server.dir, chunks, r.chunks)
	}
	if r.docs == nil {
		return chunks, nil
	}

	// Each mode has its rounds, and part of another on one connection. The rest are for restarts, memory and explain.
	const modes, others = 2, 200
	r.asked.Store(0)
	return chunks, r.docs.pickQueries(ctx, r.server, readyDocuments(k), modes*(loadRounds+1)*r.questions+others)
}

// idleMemory returns the memory of an idle server that has the whole corpus and has served some searches.
func (r engineRun) idleMemory(ctx context.Context) (resident, error) {
	var err error
	for i := 0; i < 20 && err == nil; i++ {
		_, err = r.server.search(ctx, r.request(hybridMode))
	}
	err = errors.Join(err, r.server.awaitIdle(ctx), ctxtime.Sleep(ctx, r.idle))
	return r.server.resident(), err
}

// firstAnswer restarts the server several times, and measures the first search, which activates the knowledge
// base.
func (r engineRun) firstAnswer(ctx context.Context) error {
	const goal, starts = 200 * time.Millisecond, 5
	var took, cpu []time.Duration
	for range starts {
		if err := r.server.restart(ctx); err != nil {
			return err
		}
		first, err := underLoad(1, 1, r.server.cpu, func() error {
			_, err := r.server.search(ctx, r.request(hybridMode))
			return err
		})
		if err != nil {
			return err
		}
		took, cpu = append(took, first.p50), append(cpu, first.cpu)
	}
	r.row("first answer after a restart", fmt.Sprintf("median of %d: %s, %s CPU; slowest %s",
		starts, ms(quantile(took, 0.5)), quantile(cpu, 0.5), ms(slices.Max(took))),
		"goal at 100,000: "+goal.String(), times(quantile(took, 0.5), goal))
	return nil
}
