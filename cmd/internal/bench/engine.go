package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// serviceModel stands for an external embedding service, which this program plays.
const serviceModel = "service"

// engineFlags are those of bench engine.
type engineFlags struct {
	granary, sizes, data, settings, model string
	perDoc, sentences, questions          int
	peerUpTo, recallTo                    int
	memory                                int64
	idle                                  time.Duration
}

// engineBench is what all sizes share.
type engineBench struct {
	engineFlags
	corpus *corpus
	given  *givenVectors
	asked  atomic.Int64 // questions so far: none is asked twice
}

// engine measures one large knowledge base through the API of the real program (P9).
func engine(ctx context.Context, args []string) (err error) {
	b := &engineBench{given: newGivenVectors()}
	if err := b.parse(args); err != nil {
		return err
	}
	if b.data == "" {
		if b.data, err = os.MkdirTemp("", "granary-engine-*"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(b.data)) }()
	}
	service := httptest.NewServer(b.given)
	defer service.Close()
	b.corpus = newCorpus(b.perDoc, b.sentences, b.model != serviceModel)
	embedding, ok := map[string]string{
		serviceModel: fmt.Sprintf("embedding: {provider: openai, url: %q, model: given, dims: %d, batch: 512}", service.URL, dims),
		"builtin":    "embedding: {provider: builtin}",
		"first":      "embedding: {second_model: none}",
	}[b.model]
	if !ok {
		return fmt.Errorf("-model: %q is not service, builtin or first", b.model)
	}
	comma := func(r rune) bool { return r == ',' }
	for size := range strings.FieldsFuncSeq(b.sizes, comma) {
		chunks, err := strconv.Atoi(size)
		if err != nil || chunks < 100 {
			return fmt.Errorf("-chunks: %q is no number from 100 on", size)
		}
		if err := b.on(embedding, chunks).measure(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (f *engineFlags) parse(args []string) error {
	fs := flag.NewFlagSet("engine", flag.ContinueOnError)
	fs.StringVar(&f.granary, "granary", "bin/granary", "the program")
	fs.StringVar(&f.sizes, "chunks", "1000,10000", "sizes of the knowledge base")
	fs.IntVar(&f.perDoc, "per-document", 5, "chunks of a document; with 1000 the ingest is quickest")
	fs.IntVar(&f.sentences, "sentences", 8, "of 14 words, in a chunk; fewer make the ingest quicker")
	fs.StringVar(&f.model, "model", serviceModel, "service (a simulated embedding service), builtin (both built-in models) or first (no rescoring model)")
	fs.IntVar(&f.questions, "questions", 1000, "for each figure; a quarter of them one at a time")
	fs.StringVar(&f.data, "data", "", "a folder that is kept: what is in it is not ingested again")
	fs.Int64Var(&f.memory, "memory", 0, "MB: sets GOMEMLIMIT as a container of that size would, and fails if more was ever resident")
	fs.StringVar(&f.settings, "settings", "", "more of the server's settings, in YAML")
	fs.DurationVar(&f.idle, "idle", 0, "to wait before memory is read")
	fs.IntVar(&f.recallTo, "recall-up-to", 100_000, "the largest size at which recall is measured")
	fs.IntVar(&f.peerUpTo, "peer-up-to", 0, "the largest size at which pgvector is measured, too")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if f.perDoc < 1 || f.perDoc > 4000 || f.sentences < 1 || f.sentences > 8 || f.questions < 4 {
		return errors.New("-per-document is 1 to 4000, -sentences 1 to 8, and -questions at least 4")
	}
	return nil
}

// engineRun is one knowledge base of a size.
type engineRun struct {
	*engineBench
	server *engineServer
	chunks int
}

func (b *engineBench) on(settings string, chunks int) engineRun {
	s := &engineServer{granary: b.granary, settings: settings + "\n" + b.settings + "\n", memory: b.memory * 1e6}
	s.dir = filepath.Join(b.data, fmt.Sprintf("%s-%d-%d-%d", b.model, chunks, b.perDoc, b.sentences))
	return engineRun{engineBench: b, server: s, chunks: chunks}
}

func (r engineRun) row(what, figure, peer, ratio string) {
	row(fmt.Sprintf("P9: %d chunks, %s", r.chunks, what), figure, peer, ratio,
		fmt.Sprintf("model: %s, %d chunks of %d words a document; %s", r.model, r.perDoc, r.sentences*sentenceWords, machine()))
}

func (r engineRun) kept() bool {
	_, err := os.Stat(r.server.dir)
	return err == nil
}

func times[T ~int64 | ~float64](a, b T) string { return fmt.Sprintf("%.2f ×", float64(a)/float64(b)) }

func (r engineRun) measure(ctx context.Context) (err error) {
	s := r.server
	defer s.stop()
	var ingested resident
	if !r.kept() {
		if ingested, err = r.ingest(ctx); err != nil {
			return err
		}
	}
	if err := r.firstAnswer(ctx); err != nil {
		return err
	}
	restarted, err := r.atRest(ctx)
	if err != nil {
		return err
	}
	if ingested.all > 0 {
		r.row("resident after the ingest", ingested.String(), "after a restart "+restarted.String(), times(ingested.all, restarted.all)+" (goal 1.2)")
	} else {
		r.row("resident after a restart", restarted.String(), "–", "–")
	}
	if err := errors.Join(r.searches(ctx, byWords), r.searches(ctx, byBoth), r.besidePeer(ctx)); err != nil {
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

// ingest is the first life of a server, and gives the memory that it kept in the end.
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
	if memory, err = r.atRest(ctx); err != nil {
		return memory, err
	}
	cpu := s.stop()
	r.row("ingest", fmt.Sprintf("%.0f chunks/s until READY, %.1f s; %.1f s CPU from start to stop, %s a chunk",
		float64(r.chunks)/used.wall.Seconds(), used.wall.Seconds(), cpu.Seconds(), ms(cpu/time.Duration(r.chunks))),
		fmt.Sprintf("client and embedding service %.1f s CPU", used.cpu.Seconds()), "–")
	size, err := s.onDisk()
	int8s := int64(r.chunks) * dims
	r.row("on disk, without the fixed reserve", megabytes(size), fmt.Sprintf("3 × %s of text + %s of int8 vectors", megabytes(text), megabytes(int8s)), times(size, 3*text+int8s)+" (goal 1)")
	return memory, err
}

// atRest reads the memory of a server that has the whole corpus, and has answered some searches.
func (r engineRun) atRest(ctx context.Context) (resident, error) {
	k, err := r.server.state(ctx)
	if err == nil && k.GetChunkCount() != int64(r.chunks) {
		err = fmt.Errorf("%s has %d chunks instead of %d", r.server.dir, k.GetChunkCount(), r.chunks)
	}
	for i := 0; i < 20 && err == nil; i++ {
		_, err = r.server.search(ctx, r.request(byBoth))
	}
	if err := errors.Join(err, r.server.calm(ctx), pause(ctx, r.idle)); err != nil {
		return resident{}, err
	}
	return r.server.resident()
}

// firstAnswer starts the server a few times, and asks it before anything else has woken the knowledge base.
func (r engineRun) firstAnswer(ctx context.Context) error {
	const goal, starts = 200 * time.Millisecond, 5
	var took, cpu []time.Duration
	for range starts {
		r.server.stop()
		if err := r.server.start(ctx); err != nil {
			return err
		}
		first, err := underLoad(1, 1, r.server.cpu, func() error {
			_, err := r.server.search(ctx, r.request(byBoth))
			return err
		})
		if err != nil {
			return err
		}
		took, cpu = append(took, first.p50), append(cpu, first.cpu)
	}
	r.row("first answer after a restart", fmt.Sprintf("median of %d: %s, %s CPU; slowest %s", starts, ms(quantile(took, 0.5)), quantile(cpu, 0.5), ms(slices.Max(took))),
		"goal at 100,000: "+goal.String(), times(quantile(took, 0.5), goal))
	return nil
}
