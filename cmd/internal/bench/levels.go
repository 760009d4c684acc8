package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/storage/redis"
	"granary.dev/granary/storage/redistest"
	"granary.dev/granary/storage/sealed"
)

// levels measures what it costs to make something, to have it from Redis, and to have it from
// memory: what is worth to be cached where.
func levels(ctx context.Context, args []string) (err error) {
	fs := flag.NewFlagSet("levels", flag.ContinueOnError)
	sizes := fs.String("chunks", "2000,20000", "chunks of the knowledge bases that are searched")
	rounds := fs.Int("rounds", 300, "of each measurement")
	if err := fs.Parse(args); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "granary-levels-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	store, err := openStore(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	server, err := redistest.Begin(ctx, redistest.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()
	client, err := redis.Open(redis.Config{Addresses: []string{server.Addr()}, Timeout: time.Second,
		Login: func() (string, string) { return "", server.Password }})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	l := &levelRun{store: store, shared: store.Cache(client), rounds: *rounds, texts: newDocuments(1, 800)}
	if err := l.questions(ctx); err != nil {
		return err
	}
	for size := range strings.SplitSeq(*sizes, ",") {
		var n int
		if _, err := fmt.Sscan(size, &n); err != nil {
			return err
		}
		if err := l.rankings(ctx, n); err != nil {
			return err
		}
	}
	return l.chunks(ctx)
}

type levelRun struct {
	store  *sealed.Store
	shared journal.SharedCache
	rounds int
	texts  *documents
}

// bytesForm is of values that are bytes already.
var bytesForm = cache.Form[[]byte]{
	Write: func(b []byte) ([]byte, error) { return b, nil },
	Read:  func(b []byte) ([]byte, int, error) { return b, len(b), nil },
}

// compare prints what a value costs on each level. made makes it for the i-th time.
func (l *levelRun) compare(ctx context.Context, what string, made func(i int) ([]byte, error)) error {
	value, err := made(0)
	if err != nil {
		return err
	}
	miss, err := l.time(func(i int) error {
		_, err := made(i + 1)
		return err
	})
	if err != nil {
		return err
	}
	var had [2]usage
	for level, size := range []int64{1, 1 << 20} { // a memory that keeps nothing, and one that does
		c, err := cache.New(cache.Config{MaxBytes: size, Keep: time.Hour})
		if err != nil {
			return err
		}
		end := c.Share(cache.Shared{Store: l.shared, Keep: time.Hour, Basis: what})
		get := func(context.Context) ([]byte, int, error) { return value, len(value), nil }
		ask := func(int) error {
			_, err := cache.GetShared(ctx, c, cache.Questions, cache.KeyOf("t", what), bytesForm, get)
			return err
		}
		for c.Stats().Shared.Questions.Hits == 0 && err == nil { // until it is there
			err = ask(0)
		}
		if err == nil {
			had[level], err = l.time(ask)
		}
		end()
		c.Close()
		if err != nil {
			return err
		}
	}
	show := func(u usage) string { return fmt.Sprintf("%s, %s CPU", nanos(float64(u.wall)), nanos(float64(u.cpu))) }
	row(fmt.Sprintf("%s, %.1f KB", what, float64(len(value))/1000), "from Redis "+show(had[0])+"; from memory "+show(had[1]), "made "+show(miss),
		fmt.Sprintf("%.1f ×", float64(miss.wall)/float64(had[0].wall)), "Redis on the same machine; "+machine())
	return nil
}

// time gives the mean of a call, after a few to warm up.
func (l *levelRun) time(call func(i int) error) (usage, error) {
	warm := l.rounds / 10
	var m meter
	for i := range warm + l.rounds {
		if i == warm {
			m = newMeter()
		}
		if err := call(i); err != nil {
			return usage{}, err
		}
	}
	u, n := m.read(), time.Duration(l.rounds)
	return usage{wall: u.wall / n, cpu: u.cpu / n}, nil
}

// questions embeds with the built-in model.
func (l *levelRun) questions(ctx context.Context) error {
	w, err := l.store.CreateBlob(ctx, "t") // the tenant gets its keys
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Commit(ctx); err != nil {
		return err
	}
	embedder := embed.NewBuiltin(0)
	return l.compare(ctx, "vectors of a question", func(int) ([]byte, error) {
		v, err := embedder.Query(ctx, embed.Input{Text: l.texts.sentence(11), Language: "en"})
		return make([]byte, 4*len(v[0].Vector)), err
	})
}

// rankings searches an index by words and vectors.
func (l *levelRun) rankings(ctx context.Context, n int) error {
	index := search.New(search.Options{})
	defer index.Close()
	random := rand.New(rand.NewPCG(1, 2))
	vector := func() []float32 {
		v := make([]float32, 512)
		for i := range v {
			v[i] = float32(random.NormFloat64()) / 22.6
		}
		return v
	}
	const each = 10
	for from := 0; from < n; from += 2000 {
		var docs []search.SegmentDoc
		for i := from; i < min(from+2000, n); i += each {
			d := search.SegmentDoc{ID: fmt.Sprint("doc-", i), Version: 1, Attempt: uuid.NewString(), Language: "en"}
			for range each {
				d.Chunks = append(d.Chunks, pipeline.Chunk{Text: l.texts.sentence(100), Language: "en"})
				d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{vector(), vector()}})
			}
			docs = append(docs, d)
		}
		s, err := search.BuildSegment(docs)
		if err == nil {
			err = index.Apply(search.Batch{Add: []*search.Segment{s}, Revision: uint64(from + 1)})
		}
		if err != nil {
			return err
		}
	}
	if err := index.Compact(ctx); err != nil {
		return err
	}
	return l.compare(ctx, fmt.Sprintf("what a hybrid search finds in %d chunks", n), func(int) ([]byte, error) {
		res, err := index.View().Search(ctx, search.Query{Text: l.texts.sentence(8), Language: "en", Mode: search.ModeHybrid, TopN: 10,
			Vectors: []pipeline.QueryVector{{Vector: vector()}}})
		if err != nil {
			return nil, err
		}
		return json.Marshal(res.Hits)
	})
}

// chunks reads the texts of ten hits from the embedded store.
func (l *levelRun) chunks(ctx context.Context) error {
	scope, attempt := journal.Scope{Tenant: "t", UID: uuid.NewString()}, uuid.NewString()
	fence, _, err := l.store.Acquire(ctx, journal.Identity{Kind: "kb", Tenant: "t", ID: "k"}, journal.Claim{Node: "bench"})
	if err != nil {
		return err
	}
	rows := make([]journal.Chunk, 1000)
	for i := range rows {
		rows[i] = journal.Chunk{Ordinal: i, Text: l.texts.sentence(130), Hash: fmt.Sprint(i), Language: "en"}
	}
	if err := l.store.PutChunks(ctx, fence, journal.Attempt{Scope: scope, Document: "d", Version: 1, ID: attempt}, rows); err != nil {
		return err
	}
	return l.compare(ctx, "texts of ten chunks", func(i int) ([]byte, error) {
		var refs []journal.ChunkRef
		for j := range 10 {
			refs = append(refs, journal.ChunkRef{Attempt: attempt, Ordinal: (i*10 + j*97) % len(rows)})
		}
		found, err := l.store.ChunksByRef(ctx, scope, refs)
		var all []byte
		for _, c := range found {
			all = append(all, c.Text...)
		}
		return all, err
	})
}
