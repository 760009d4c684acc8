package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/storage/sealed"
)

// stageRun measures each pipeline stage in isolation on the same documents. It uses all cores at once, because
// the limit derived from it assumes all cores, and two hyperthreads of one core slow each other down.
type stageRun struct {
	env      *env
	docs     [][]byte
	embedder *fixedEmbedder
	parsed   []*pipeline.Parsed
	chunks   [][]pipeline.Chunk
	vectors  [][]pipeline.Embedding
}

// measure prints the CPU time per document of each stage, and returns their sum.
func (s *stageRun) measure(ctx context.Context) (sum time.Duration, err error) {
	var parts []string
	for _, st := range []struct {
		name string
		run  func(context.Context) error
	}{{"parse", s.parse}, {"chunk", s.chunk}, {"embed", s.embed}, {"segment", s.segment}, {"store", s.store}} {
		m := newMeter()
		if err := st.run(ctx); err != nil {
			return 0, fmt.Errorf("stage %s: %w", st.name, err)
		}
		per := m.read().cpu / time.Duration(len(s.docs))
		parts = append(parts, st.name+" "+ms(per))
		sum += per
	}
	note("P3 stages alone, CPU per document of %d KB and %.1f chunks: %s; sum %s", documentSize>>10,
		float64(len(slices.Concat(s.chunks...)))/float64(len(s.docs)), strings.Join(parts, ", "), ms(sum))
	return sum, nil
}

// parse runs the documents through worker processes. Starting a worker, once per 200 documents, is part of the
// cost.
func (s *stageRun) parse(ctx context.Context) error {
	pool, err := sandbox.NewPool(sandbox.Config{Size: runtime.GOMAXPROCS(0)})
	if err != nil {
		return err
	}
	s.parsed = make([]*pipeline.Parsed, len(s.docs))
	err = s.each(func(i int) (err error) {
		d := s.docs[i]
		s.parsed[i], err = pool.Parse(ctx, sandbox.Request{
			Name: fmt.Sprintf("%d.md", i),
			Data: bytes.NewReader(d),
			Size: int64(len(d)),
		})
		return err
	})
	return errors.Join(err, pool.Close()) // the workers' CPU time is only counted after they exit
}

// each runs f for every document, one at a time on each core.
func (s *stageRun) each(f func(i int) error) error {
	return inParallel(runtime.GOMAXPROCS(0), len(s.docs), f)
}

func (s *stageRun) chunk(context.Context) error {
	s.chunks = make([][]pipeline.Chunk, len(s.docs))
	return s.each(func(i int) (err error) {
		s.chunks[i], err = chunk.Split(s.parsed[i], chunk.DefaultOptions())
		return err
	})
}

func (s *stageRun) embed(ctx context.Context) error {
	s.vectors = make([][]pipeline.Embedding, len(s.docs))
	return s.each(func(i int) (err error) {
		in := make([]embed.Input, len(s.chunks[i]))
		for j, c := range s.chunks[i] {
			in[j] = embed.Input{Text: chunk.EmbedText(c, s.parsed[i].Title), Language: c.Language}
		}
		s.vectors[i], err = s.embedder.Passages(ctx, in)
		return err
	})
}

// segment does the indexing work of a document: it builds the keyword segment, adds the vectors, and applies
// both versions to the index.
func (s *stageRun) segment(context.Context) error {
	idx := search.New(search.Options{})
	defer idx.Close()
	var mu sync.Mutex // an index allows only one writer at a time
	var revision uint64
	return s.each(func(i int) error {
		words, err := search.BuildSegment([]search.SegmentDoc{{
			ID:      fmt.Sprint(i),
			Version: 1,
			Attempt: "a",
			Chunks:  s.chunks[i],
		}})
		if err != nil {
			return err
		}
		whole, err := words.WithVectors(s.vectors[i])
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		for _, seg := range []*search.Segment{words, whole} {
			revision++
			if err := idx.Apply(search.Batch{Revision: revision, Add: []*search.Segment{seg}}); err != nil {
				return err
			}
		}
		return nil
	})
}

// storers is the number of documents stored concurrently. The store uses group commit, so sequential writes
// would pay for one commit each.
const storers = 32

// store makes the same store calls as the pipeline does for each document. Each worker has its own knowledge
// base.
func (s *stageRun) store(ctx context.Context) error {
	store, _, err := s.env.openStore(ctx)
	if err == nil {
		err = inParallel(storers, storers, func(w int) (err error) {
			j := &storedKB{store: store, scope: storeapi.Scope{Tenant: "t", UID: uuid.NewString()}}
			j.fence, _, err = store.Acquire(
				ctx,
				storeapi.Identity{Kind: "kb", Tenant: "t", ID: fmt.Sprint("k", w)},
				storeapi.Claim{Node: "bench"},
			)
			for i := w; i < len(s.docs) && err == nil; i += storers {
				err = j.document(ctx, s.docs[i], s.chunks[i], s.vectors[i])
			}
			return err
		})
	}
	return errors.Join(err, s.env.cleanUp())
}

// storedKB writes one knowledge base.
type storedKB struct {
	store *sealed.Store
	scope storeapi.Scope
	fence storeapi.Fence
	head  int64
}

func (j *storedKB) append(ctx context.Context, claim []string, e kb.Event) error {
	typ, data, err := event.Encode(e)
	if err != nil {
		return err
	}
	b := storeapi.Batch{
		Head:       j.head,
		ClaimBlobs: claim,
		Events:     []storeapi.Event{{Seq: j.head + 1, Time: time.Now().UTC(), Type: typ, Data: data}},
	}
	j.head++
	return j.store.Append(ctx, j.fence, b)
}

func (j *storedKB) document(
	ctx context.Context,
	data []byte,
	chunks []pipeline.Chunk,
	vectors []pipeline.Embedding,
) error {
	blob, err := putBlob(ctx, j.store, j.scope.Tenant, data)
	if err != nil {
		return err
	}
	id, attempt := uuid.NewString(), uuid.NewString()
	err = errors.Join(
		j.append(ctx, []string{blob.ID}, &kb.DocumentAdded{
			ID:      id,
			Version: 1,
			Name:    "report.md",
			Source:  kb.Source{Blob: blob.ID, Size: blob.Size, SHA256: blob.SHA256},
		}),
		j.append(ctx, nil, &kb.DocumentStarted{ID: id, Version: 1, Attempt: attempt, Stage: kb.StateParsing}))
	if err != nil {
		return err
	}
	body, _, err := j.store.OpenBlob(ctx, j.scope.Tenant, blob.ID)
	if err != nil {
		return err
	}
	if err := body.Close(); err != nil {
		return err
	}
	content := kb.Content{MediaType: "text/markdown", Language: "en", Title: "Report"}
	return errors.Join(
		j.putChunks(ctx, id, attempt, chunks),
		j.append(ctx, nil, &kb.DocumentChunked{
			ID:      id,
			Version: 1,
			Attempt: attempt,
			Chunks:  len(chunks),
			Model:   "fixed-cost",
			Content: content,
		}),
		j.putVectors(ctx, attempt, chunks, vectors),
		j.append(ctx, nil, &kb.DocumentIndexed{
			ID:      id,
			Version: 1,
			Attempt: attempt,
			Chunks:  len(chunks),
			Model:   "fixed-cost",
			Content: content,
		}))
}

func (j *storedKB) putChunks(ctx context.Context, id, attempt string, chunks []pipeline.Chunk) error {
	rows := make([]storeapi.Chunk, len(chunks))
	for i, c := range chunks {
		rows[i] = storeapi.Chunk{
			Ordinal:  c.Ordinal,
			Text:     c.Text,
			Start:    c.Start,
			End:      c.End,
			Headings: c.Headings,
			Language: c.Language,
			Hash:     chunk.Hash(c, ""),
			Model:    "fixed-cost",
		}
	}
	return j.store.PutChunks(
		ctx,
		j.fence,
		storeapi.Attempt{Scope: j.scope, Document: id, Version: 1, ID: attempt},
		rows,
	)
}

func (j *storedKB) putVectors(
	ctx context.Context,
	attempt string,
	chunks []pipeline.Chunk,
	vectors []pipeline.Embedding,
) error {
	hashes := make([]string, len(chunks))
	rows := make([]storeapi.Vectors, len(chunks))
	for i, c := range chunks {
		hashes[i] = chunk.Hash(c, "")
		rows[i] = storeapi.Vectors{Hash: hashes[i], Data: storeapi.Quantize(vectors[i].Vectors)}
	}
	if _, err := j.store.VectorsByHash(ctx, j.scope, "fixed-cost", hashes); err != nil {
		return err
	}
	if err := j.store.PutVectors(ctx, j.fence, j.scope, "fixed-cost", rows); err != nil {
		return err
	}
	_, _, err := j.store.CountChunks(ctx, j.scope, attempt, "fixed-cost")
	return err
}
