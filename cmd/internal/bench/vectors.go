package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

// vectors compares the two places of vectors: the index in this process, and a real Qdrant
// server on this machine. The knowledge base has documents of ten chunks, a vector each, in
// clusters as texts are. Questions take turns.
func vectors(ctx context.Context, args []string) error {
	fs := flag.NewFlagSet("vectors", flag.ContinueOnError)
	server := fs.String("qdrant", os.Getenv(qdranttest.Variable), "Qdrant's program, or the address of the gRPC port of one that runs")
	sizes := fs.String("chunks", "10000,100000", "chunks in the knowledge base")
	dims := fs.Int("dims", 384, "dimensions")
	questions := fs.Int("questions", 200, "questions to time")
	quantization := fs.String("quantization", "none", "of Qdrant")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *server == "" {
		note("vectors: skipped, since there is no Qdrant: -qdrant or %s names its program or its address", qdranttest.Variable)
		return nil
	}
	addr, processor, end, err := openQdrant(*server)
	if err != nil {
		return err
	}
	defer end()
	for size := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(size)
		if err != nil || n < 10 || *dims < 2 || *questions < 1 {
			return fmt.Errorf("-chunks %q: numbers of at least 10, separated by commas", *sizes)
		}
		store, err := qdrant.Open(qdrant.Config{Address: addr, Timeout: time.Minute, Prefix: "bench", Quantization: qdrant.Quantization(*quantization)})
		if err != nil {
			return err
		}
		b := &vectorBench{store: store, model: uuid.NewString(), scope: journal.Scope{Tenant: "bench", UID: uuid.NewString()}, dims: *dims, processor: processor}
		err = errors.Join(b.run(ctx, n, *questions, *quantization), store.Close())
		if err != nil {
			return err
		}
	}
	return nil
}

// openQdrant starts the program, unless the address of one is given. processor tells the time
// that it has used, nil when that is not known.
func openQdrant(named string) (addr string, processor func() time.Duration, end func(), err error) {
	if !strings.ContainsRune(named, filepath.Separator) {
		return named, nil, func() {}, nil
	}
	dir, err := os.MkdirTemp("", "qdrant")
	if err != nil {
		return "", nil, nil, err
	}
	p, err := qdranttest.Run(named, dir, "")
	if err != nil {
		return "", nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	return p.Addr(), func() time.Duration {
			used, _ := cpuOfProcess(p.PID()) // 0 where that is unknown
			return used
		}, func() {
			p.Stop()
			_ = os.RemoveAll(dir) // in the temporary folder
		}, nil
}

type vectorBench struct {
	store     *qdrant.Store
	model     string
	scope     journal.Scope
	dims      int
	processor func() time.Duration
	centres   [][]float32
	random    *rand.Rand
}

const chunksADocument = 10

func (b *vectorBench) run(ctx context.Context, chunks, questions int, quantization string) error {
	b.random = rand.New(rand.NewPCG(1, uint64(chunks)))
	for range max(10, chunks/200) {
		b.centres = append(b.centres, b.near(make([]float32, b.dims), 1))
	}
	var inside, outside []search.SegmentDoc
	start, own := time.Now(), time.Duration(0)
	for i := range chunks / chunksADocument {
		d := search.SegmentDoc{ID: fmt.Sprint("d", i), Version: 1, Attempt: uuid.NewString()}
		points := make([]journal.Point, chunksADocument)
		for j := range points {
			v := [][]float32{b.vector()}
			points[j] = journal.Point{Ordinal: j, Vectors: v}
			d.Chunks = append(d.Chunks, pipeline.Chunk{Ordinal: j, Text: "grain"})
			d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: v})
		}
		began := time.Now()
		if err := b.store.PutPoints(ctx, journal.Attempt{Scope: b.scope, Document: d.ID, Version: 1, ID: d.Attempt}, b.model, points); err != nil {
			return err
		}
		own += time.Since(began)
		inside = append(inside, d)
		d.Embeddings = nil
		outside = append(outside, d)
	}
	note("vectors: %d chunks written to Qdrant in %v of %v", chunks, own.Round(time.Millisecond), time.Since(start).Round(time.Millisecond))
	defer func() { _ = b.store.DeleteTenantPoints(context.WithoutCancel(ctx), b.scope.Tenant) }() // what stays is in nobody's way
	with, err := viewOf(inside)
	if err != nil {
		return err
	}
	without, err := viewOf(outside)
	if err != nil {
		return err
	}
	return b.ask(ctx, with, without, chunks, questions, quantization)
}

func viewOf(docs []search.SegmentDoc) (*search.View, error) {
	s, err := search.BuildSegment(docs)
	if err != nil {
		return nil, err
	}
	x := search.New(search.Options{})
	defer x.Close()
	err = x.Apply(search.Batch{Revision: 1, Add: []*search.Segment{s}})
	return x.View(), err
}

// near is a vector of length 1 beside another one.
func (b *vectorBench) near(to []float32, apart float64) []float32 {
	out, sum := make([]float32, b.dims), 0.0
	for i := range out {
		out[i] = to[i] + float32(apart*b.random.NormFloat64()/math.Sqrt(float64(b.dims)))
		sum += float64(out[i]) * float64(out[i])
	}
	for i := range out {
		out[i] /= float32(math.Sqrt(sum))
	}
	return out
}

func (b *vectorBench) vector() []float32 { return b.near(b.centres[b.random.IntN(len(b.centres))], .8) }

// ask asks both places the same questions in turns.
func (b *vectorBench) ask(ctx context.Context, with, without *search.View, chunks, questions int, quantization string) error {
	var inside, outside []time.Duration
	found, all := 0, 0
	var cpuInside, cpuOutside, cpuServer time.Duration
	for i := range questions + questions/10 {
		v := b.vector()
		q := search.Query{Mode: search.ModeVector, TopN: 10, Vectors: []pipeline.QueryVector{{Vector: v}}}
		cpu, start := cpuTime(), time.Now()
		want, err := with.Search(ctx, q)
		if err != nil {
			return err
		}
		tookInside, usedInside := time.Since(start), cpuTime()-cpu
		q.Outside = b.outside
		server := b.serverTime()
		cpu, start = cpuTime(), time.Now()
		got, err := without.Search(ctx, q)
		if err != nil {
			return err
		}
		tookOutside, usedOutside := time.Since(start), cpuTime()-cpu
		if i < questions/10 {
			continue // both warm up
		}
		inside, outside = append(inside, tookInside), append(outside, tookOutside)
		cpuInside, cpuOutside, cpuServer = cpuInside+usedInside, cpuOutside+usedOutside, cpuServer+b.serverTime()-server
		for _, h := range want.Hits {
			all++
			if slices.ContainsFunc(got.Hits, func(g search.Hit) bool { return g.DocumentID == h.DocumentID && g.Ordinal == h.Ordinal }) {
				found++
			}
		}
	}
	each := time.Duration(questions)
	in, out := quantile(inside, .5), quantile(outside, .5)
	row(fmt.Sprintf("P4 10 nearest of %d chunks in one knowledge base", chunks), "embedded: median "+ms(in), "Qdrant: median "+ms(out),
		fmt.Sprintf("%.1f ×", out.Seconds()/in.Seconds()),
		fmt.Sprintf("%d dimensions, quantisation %s, recall@10 of Qdrant %.3f; processor time of a search %s embedded, %s here and %s in Qdrant; %s",
			b.dims, quantization, float64(found)/float64(max(all, 1)), ms(cpuInside/each), ms(cpuOutside/each), ms(cpuServer/each), machine()))
	return nil
}

func (b *vectorBench) serverTime() time.Duration {
	if b.processor == nil {
		return 0
	}
	return b.processor()
}

func (b *vectorBench) outside(ctx context.Context, ask search.Ask) (out search.Answer, err error) {
	near, _, err := b.store.NearestPoints(ctx, b.scope, journal.NearestQuery{Model: b.model, Limit: ask.Limit,
		Vectors: []journal.SpaceVector{{Vector: ask.Vectors[0].Vector}}})
	for _, n := range near {
		out.Near = append(out.Near, search.Near{Place: search.Place{DocumentID: n.Document, Attempt: n.Attempt, Ordinal: n.Ordinal}, Cosine: n.Cosine})
	}
	return out, err
}
