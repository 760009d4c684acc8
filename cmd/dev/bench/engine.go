package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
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
	server *server
	chunks int
	asked  *atomic.Int64 // number of queries so far; none is repeated
}

// engineMode measures one large knowledge base through the API of the real program (P9).
func engineMode(fs *flag.FlagSet) measurement {
	var r engineRun
	var sizes []int
	intsVar(fs, &sizes, "chunks", []int{1000, 10_000}, 100, "sizes of the knowledge base")
	intVar(fs, &r.perDoc, "per-document", 5, 1, "chunks of a document, up to 4000; with 1000 the ingest is quickest")
	intVar(fs, &r.sentences, "sentences", 8, 1, "of 14 words in a chunk, up to 8; fewer make the ingest quicker")
	fs.StringVar(&r.model, "model", serviceModel,
		"service (a simulated embedding service), builtin (both built-in models) or first (no rescoring model)")
	intVar(fs, &r.questions, "questions", 1000, 4, "for each figure; a quarter of them one at a time")
	memory := fs.Int64("memory", 0,
		"MB: sets GOMEMLIMIT as a container of that size would, and fails if more was ever resident")
	settings := fs.String("settings", "", "more of the server's settings, in YAML")
	fs.DurationVar(&r.idle, "idle", 0, "to wait before memory is read")
	fs.IntVar(&r.recallTo, "recall-up-to", 100_000, "the largest size at which recall is measured")
	fs.IntVar(&r.peerUpTo, "peer-up-to", 0, "the largest size at which pgvector is measured, too")
	return func(ctx context.Context, e *env) error {
		embedding := map[string]string{
			serviceModel: e.embedding,
			"builtin":    "embedding: {provider: builtin}\n",
			"first":      "embedding: {provider: builtin, second_model: none}\n",
		}[r.model]
		if embedding == "" {
			return fmt.Errorf("-model: %q is not service, builtin or first", r.model)
		}
		r.env, r.corpus, r.asked = e, newCorpus(r.perDoc, r.sentences, r.model != serviceModel), new(atomic.Int64)
		for _, r.chunks = range sizes {
			r.server = e.newServer(
				fmt.Sprintf("%s-%d-%d-%d", r.model, r.chunks, r.perDoc, r.sentences),
				embedding+*settings+"\n",
			)
			r.server.memory = *memory * 1e6
			if err := r.measure(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

func (r engineRun) row(what, figure, peer, ratio string) {
	row(fmt.Sprintf("P9: %d chunks, %s", r.chunks, what), figure, peer, ratio,
		fmt.Sprintf("model: %s, %d chunks of %d words a document; %s",
			r.model, r.perDoc, r.sentences*sentenceWords, machine()))
}

func (r engineRun) measure(ctx context.Context) (err error) {
	s := r.server
	var ingested resident
	if !s.hasData() {
		if ingested, err = r.ingest(ctx); err != nil {
			return err
		}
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

// ingest starts a new server, loads the corpus, and returns the server's resident memory afterwards.
func (r engineRun) ingest(ctx context.Context) (memory resident, err error) {
	s := r.server
	if err := s.start(ctx); err != nil {
		return memory, err
	}
	m := newMeter()
	text, err := s.fill(ctx, r.corpus, r.chunks)
	if err != nil {
		return memory, err
	}
	used := m.read()
	if memory, err = r.idleMemory(ctx); err != nil {
		return memory, err
	}
	cpu := s.stop()
	r.row("ingest", fmt.Sprintf("%.0f chunks/s until READY, %.1f s; %.1f s CPU from start to stop, %s a chunk",
		float64(r.chunks)/used.wall.Seconds(), used.wall.Seconds(), cpu.Seconds(), ms(cpu/time.Duration(r.chunks))),
		fmt.Sprintf("client and embedding service %.1f s CPU", used.cpu.Seconds()), "–")
	size, err := s.onDisk()
	int8s := int64(r.chunks) * dims
	r.row("on disk, without the fixed reserve", megabytes(size), fmt.Sprintf("3 × %s of text + %s of int8 vectors",
		megabytes(text), megabytes(int8s)), times(size, 3*text+int8s)+" (goal 1)")
	return memory, err
}

// idleMemory returns the memory of an idle server that has the whole corpus and has served some searches.
func (r engineRun) idleMemory(ctx context.Context) (resident, error) {
	k, err := r.server.state(ctx)
	if err == nil && k.GetChunkCount() != int64(r.chunks) {
		err = fmt.Errorf("%s has %d chunks instead of %d", r.server.dir, k.GetChunkCount(), r.chunks)
	}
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
