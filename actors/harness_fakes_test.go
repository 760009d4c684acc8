package actors_test

import (
	"context"
	"hash/fnv"
	"io"
	"math"
	"slices"
	"strings"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
)

// faultyChunks is a chunk store with fault injection.
type faultyChunks struct {
	storeapi.ChunkStore
	f *faults
}

func (c *faultyChunks) PutChunks(
	ctx context.Context,
	f storeapi.Fence,
	a storeapi.Attempt,
	rows []storeapi.Chunk,
) error {
	return c.f.run(op{ctx: ctx, name: "PutChunks", grain: f.Identity}, func() error {
		return c.ChunkStore.PutChunks(ctx, f, a, rows)
	})
}

func (c *faultyChunks) AddAttempts(
	ctx context.Context,
	f storeapi.Fence,
	s storeapi.Scope,
	list []storeapi.AttemptChunks,
) error {
	return c.f.run(op{ctx: ctx, name: "AddAttempts", grain: f.Identity}, func() error {
		return c.ChunkStore.AddAttempts(ctx, f, s, list)
	})
}

func (c *faultyChunks) Chunks(
	ctx context.Context,
	s storeapi.Scope,
	attempt string,
	after, limit int,
) (out []storeapi.Chunk, err error) {
	err = c.f.run(op{ctx: ctx, name: "Chunks"}, func() (e error) {
		out, e = c.ChunkStore.Chunks(ctx, s, attempt, after, limit)
		return e
	})
	return out, err
}

func (c *faultyChunks) ChunksByRef(
	ctx context.Context,
	s storeapi.Scope,
	refs []storeapi.ChunkRef,
) (out map[storeapi.ChunkRef]storeapi.Chunk, err error) {
	err = c.f.run(op{ctx: ctx, name: "ChunksByRef"}, func() (e error) {
		out, e = c.ChunkStore.ChunksByRef(ctx, s, refs)
		return e
	})
	return out, err
}

func (c *faultyChunks) PutVectors(
	ctx context.Context,
	f storeapi.Fence,
	s storeapi.Scope,
	model string,
	v []storeapi.Vectors,
) error {
	c.f.mu.Lock()
	for _, x := range v {
		c.f.embedded[x.Hash] = true
	}
	c.f.mu.Unlock()
	return c.f.run(op{ctx: ctx, name: "PutVectors", grain: f.Identity}, func() error {
		return c.ChunkStore.PutVectors(ctx, f, s, model, v)
	})
}

func (c *faultyChunks) VectorsByHash(
	ctx context.Context,
	s storeapi.Scope,
	model string,
	hashes []string,
) (out map[string]storeapi.Vectors, err error) {
	err = c.f.run(op{ctx: ctx, name: "VectorsByHash"}, func() (e error) {
		out, e = c.ChunkStore.VectorsByHash(ctx, s, model, hashes)
		return e
	})
	return out, err
}

func (c *faultyChunks) ListVectors(
	ctx context.Context,
	s storeapi.Scope,
	model, after string,
	limit int,
) (page []storeapi.Vectors, next string, err error) {
	err = c.f.run(op{ctx: ctx, name: "ListVectors"}, func() (e error) {
		page, next, e = c.ChunkStore.ListVectors(ctx, s, model, after, limit)
		return e
	})
	return page, next, err
}

func (c *faultyChunks) DeleteAttempts(ctx context.Context, s storeapi.Scope, attempts []string) (n int, err error) {
	err = c.f.run(op{ctx: ctx, name: "DeleteAttempts"}, func() (e error) {
		n, e = c.ChunkStore.DeleteAttempts(ctx, s, attempts)
		return e
	})
	return n, err
}

func (c *faultyChunks) CountAttempts(
	ctx context.Context,
	s storeapi.Scope,
	attempts []string,
) (n []storeapi.RowCounts, err error) {
	err = c.f.run(op{ctx: ctx, name: "CountAttempts"}, func() (e error) {
		n, e = c.ChunkStore.CountAttempts(ctx, s, attempts)
		return e
	})
	return n, err
}

// CountScope has the faults of CountAttempts, so that one fault holds any erasure while it counts.
func (c *faultyChunks) CountScope(ctx context.Context, s storeapi.Scope) (n storeapi.RowCounts, err error) {
	err = c.f.run(op{ctx: ctx, name: "CountAttempts"}, func() (e error) {
		n, e = c.ChunkStore.CountScope(ctx, s)
		return e
	})
	return n, err
}

func (c *faultyChunks) DeleteScope(ctx context.Context, s storeapi.Scope) (n, v int, err error) {
	err = c.f.run(op{ctx: ctx, name: "DeleteScope"}, func() (e error) {
		n, v, e = c.ChunkStore.DeleteScope(ctx, s)
		return e
	})
	return n, v, err
}

func (c *faultyChunks) AttemptsOf(ctx context.Context, s storeapi.Scope) (out []storeapi.Attempt, err error) {
	err = c.f.run(op{ctx: ctx, name: "AttemptsOf"}, func() (e error) {
		out, e = c.ChunkStore.AttemptsOf(ctx, s)
		return e
	})
	return out, err
}

// faultyPoints is an external vector store with fault injection.
type faultyPoints struct {
	storeapi.VectorStore
	f *faults
}

func (p *faultyPoints) PutPoints(ctx context.Context, a storeapi.Attempt, model string, list []storeapi.Point) error {
	return p.f.run(op{ctx: ctx, name: "PutPoints", text: a.Document}, func() error {
		return p.VectorStore.PutPoints(ctx, a, model, list)
	})
}

func (p *faultyPoints) NearestPoints(
	ctx context.Context,
	s storeapi.Scope,
	q storeapi.NearestQuery,
) (near, scored []storeapi.NearPoint, err error) {
	err = p.f.run(op{ctx: ctx, name: "NearestPoints"}, func() (e error) {
		near, scored, e = p.VectorStore.NearestPoints(ctx, s, q)
		return e
	})
	return near, scored, err
}

func (p *faultyPoints) AttemptPoints(
	ctx context.Context,
	s storeapi.Scope,
	model string,
) (out map[string]int, err error) {
	err = p.f.run(op{ctx: ctx, name: "AttemptPoints"}, func() (e error) {
		out, e = p.VectorStore.AttemptPoints(ctx, s, model)
		return e
	})
	return out, err
}

func (p *faultyPoints) EraseDocumentPoints(ctx context.Context, s storeapi.Scope, documents []string) error {
	return p.f.run(op{ctx: ctx, name: "DeletePoints"}, func() error {
		return p.VectorStore.EraseDocumentPoints(ctx, s, documents)
	})
}

func (p *faultyPoints) EraseScopePoints(ctx context.Context, s storeapi.Scope) error {
	return p.f.run(op{ctx: ctx, name: "DeletePoints"}, func() error { return p.VectorStore.EraseScopePoints(ctx, s) })
}

func (p *faultyPoints) DeleteScopePoints(ctx context.Context, s storeapi.Scope, but ...string) error {
	return p.f.run(op{ctx: ctx, name: "DeletePoints"}, func() error {
		return p.VectorStore.DeleteScopePoints(ctx, s, but...)
	})
}

// fakeParser turns each paragraph into a block.
type fakeParser struct{ f *faults }

func (p fakeParser) Parse(ctx context.Context, r ingest.ParseRequest) (out *pipeline.Parsed, err error) {
	data, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	err = p.f.run(op{ctx: ctx, name: "Parse", text: string(data)}, func() error {
		out = &pipeline.Parsed{MediaType: "text/plain", Language: "en", Text: string(data)}
		for at := 0; at < len(data); {
			end := strings.Index(string(data[at:]), "\n\n")
			if end < 0 {
				end = len(data) - at
			}
			if end > 0 {
				out.Blocks = append(out.Blocks, pipeline.Block{Start: at, End: at + end})
			}
			at += end + 2
		}
		return nil
	})
	return out, err
}

// fakeFetcher returns the text set with setPage, or else the last segment of the URL. Pages below /tagged/
// have their text as their ETag.
type fakeFetcher struct{ f *faults }

func (f fakeFetcher) Fetch(ctx context.Context, from kb.Source, w io.Writer) (out ingest.Fetched, err error) {
	err = f.f.run(op{ctx: ctx, name: "Fetch"}, func() error {
		text := f.f.page(from.URL)
		out = ingest.Fetched{MediaType: "text/plain", FileName: "page.txt"}
		if strings.Contains(from.URL, "/tagged/") {
			out.ETag, out.Unchanged = text, text == from.ETag
		}
		if out.Unchanged {
			f.f.increment("unchanged", 1)
			return nil
		}
		_, e := io.WriteString(w, text)
		return e
	})
	return out, err
}

const (
	model = "fake/8"
	dims  = 8

	unembeddable = "unembeddable" // fakeEmbedder returns no vector for a text with this word
	manyWindows  = "manywindows"  // and 64 of them for this one
)

// fakeEmbedder derives a text's vector from its hash.
type fakeEmbedder struct {
	f    *faults
	next string // suffix of the model's name, which also changes the vectors
}

func (e fakeEmbedder) Model() string { return model + e.next }

func (e fakeEmbedder) Passages(ctx context.Context, in []embed.Input) (out []pipeline.Embedding, err error) {
	err = e.f.run(op{ctx: ctx, name: "Passages", texts: len(in)}, func() error {
		for _, i := range in {
			e.f.increment("passages", 1)
			if strings.Contains(i.Text, unembeddable) {
				out = append(out, pipeline.Embedding{})
				continue
			}
			windows := [][]float32{vectorOf(e.next + i.Text)}
			if strings.Contains(i.Text, manyWindows) {
				windows = slices.Repeat(windows, 64)
			}
			out = append(out, pipeline.Embedding{Vectors: windows})
		}
		return nil
	})
	return out, err
}

func (e fakeEmbedder) Query(ctx context.Context, in embed.Input) (out []pipeline.QueryVector, err error) {
	err = e.f.run(op{ctx: ctx, name: "Query"}, func() error {
		out = []pipeline.QueryVector{{Vector: vectorOf(e.next + in.Text)}}
		return nil
	})
	return out, err
}

// increment adds n to a counter other than that of an operation.
func (f *faults) increment(name string, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls[name] += n
}

func vectorOf(text string) []float32 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(text))
	x, v, sum := h.Sum64()|1, make([]float32, dims), 0.0
	for i := range v {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		v[i] = float32(int64(x%2001) - 1000)
		sum += float64(v[i]) * float64(v[i])
	}
	for i := range v {
		v[i] /= float32(math.Sqrt(sum))
	}
	return v
}

// faultyFiles is a file store with fault injection.
type faultyFiles struct {
	storeapi.FileStore
	f *faults
}

func (s *faultyFiles) UseFiles(
	ctx context.Context,
	kb storeapi.Identity,
	ids []string,
) (out []storeapi.File, err error) {
	err = s.f.run(op{ctx: ctx, name: "UseFiles", grain: kb}, func() (e error) {
		out, e = s.FileStore.UseFiles(ctx, kb, ids)
		return e
	})
	return out, err
}

func (s *faultyFiles) FileUsers(ctx context.Context, tenant, file, after string, limit int) (out []string, err error) {
	err = s.f.run(op{ctx: ctx, name: "FileUsers"}, func() (e error) {
		out, e = s.FileStore.FileUsers(ctx, tenant, file, after, limit)
		return e
	})
	return out, err
}

func (s *faultyFiles) EndFileUses(ctx context.Context, tenant, file string) error {
	return s.f.run(op{ctx: ctx, name: "EndFileUses"}, func() error {
		return s.FileStore.EndFileUses(ctx, tenant, file)
	})
}
