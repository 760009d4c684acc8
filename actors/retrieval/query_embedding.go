package retrieval

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"time"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
)

// second embeds the question by the second model, if there is something that it can be
// compared with.
func (q *Query) second(ctx context.Context) []float32 {
	s, in := q.model.Rescorer, embed.Input{Text: q.request.GetQuery(), Language: q.language}
	if s == nil || q.mode() == search.ModeKeyword || !q.view().Second() {
		return nil
	}
	start := time.Now()
	v, err := q.searcher.secondQuestion(ctx, q.model, q.scope.Tenant, in)
	if v == nil && err == nil {
		return nil
	}
	q.step("embed", time.Since(start), s.Model())
	if err != nil && ctx.Err() == nil {
		q.searcher.Logger.Warn("query not embedded by the second model", "error", err)
	}
	return v
}

// question embeds a question of a tenant, unless the tenant asked it a moment ago. Equal
// questions that come together are embedded once. The vectors are shared: they are read only.
func (d *Searcher) question(ctx context.Context, m *models.Model, tenant string, in embed.Input) ([]pipeline.QueryVector, error) {
	key := cache.KeyOf(tenant, "question", m.Name(), in.Language, in.Text)
	return cache.GetShared(ctx, d.Cache, cache.Questions, key, questions, func(ctx context.Context) ([]pipeline.QueryVector, int, error) {
		vectors, err := m.Embedder.Query(ctx, in)
		return vectors, sizeOf(vectors), err
	})
}

// secondQuestion embeds a question by the second model, unless the tenant asked it a moment ago.
// One in a language that the model does not read has no vector.
func (d *Searcher) secondQuestion(ctx context.Context, m *models.Model, tenant string, in embed.Input) ([]float32, error) {
	key := cache.KeyOf(tenant, "question", m.Rescorer.Model(), in.Language, in.Text)
	return cache.Get(ctx, d.Cache, cache.Questions, key, func(ctx context.Context) ([]float32, int, error) {
		if !m.Rescorer.Answers(in) {
			return nil, vectorOverhead, nil
		}
		asked := cache.Ask(d.Cache, cache.Questions, key, questions)
		if v, bytes, ok := asked.Recall(ctx); ok && len(v) == 1 {
			return v[0].Vector, bytes, nil
		}
		v, err := m.Rescorer.Query(ctx, in.Text)
		if err == nil {
			asked.Remember([]pipeline.QueryVector{{Space: pipeline.SpaceSecond, Vector: v}})
		}
		return v, 4*len(v) + vectorOverhead, err
	})
}

// vectorOverhead is what a vector takes beside its numbers.
const vectorOverhead = 32

func sizeOf(vectors []pipeline.QueryVector) (bytes int) {
	for _, v := range vectors {
		bytes += 4*len(v.Vector) + vectorOverhead
	}
	return bytes
}

// questions are vectors as nodes share them, little endian: for each its space (u8), its
// length (u32) and its numbers (f32).
var questions = cache.Form[[]pipeline.QueryVector]{Write: writeVectors, Read: readVectors}

const vectorHead = 5

func writeVectors(vectors []pipeline.QueryVector) ([]byte, error) {
	b := make([]byte, 0, sizeOf(vectors))
	for _, v := range vectors {
		b = append(b, byte(v.Space))
		b = binary.LittleEndian.AppendUint32(b, uint32(len(v.Vector)))
		for _, x := range v.Vector {
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(x))
		}
	}
	return b, nil
}

func readVectors(b []byte) (vectors []pipeline.QueryVector, bytes int, err error) {
	for len(b) > 0 {
		if len(b) < vectorHead {
			return nil, 0, errVectors
		}
		n := binary.LittleEndian.Uint32(b[1:])
		v := pipeline.QueryVector{Space: pipeline.Space(b[0])}
		if b = b[vectorHead:]; uint64(len(b)) < 4*uint64(n) {
			return nil, 0, errVectors
		}
		v.Vector = make([]float32, n)
		for i := range v.Vector {
			v.Vector[i] = math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:]))
		}
		vectors, b = append(vectors, v), b[4*n:]
	}
	return vectors, sizeOf(vectors), nil
}

var errVectors = errors.New("these are no vectors of a question")
