package ingest

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
)

// numberEmbedder takes a second for each text, whose number becomes its vector.
type numberEmbedder struct {
	models.Embedder
	failsAt int
}

func (e numberEmbedder) Passages(_ context.Context, in []embed.Input) (out []pipeline.Embedding, err error) {
	for _, input := range in {
		n, _ := strconv.Atoi(input.Text)
		if n == e.failsAt {
			return out, errors.New("broken")
		}
		time.Sleep(time.Second)
		out = append(out, pipeline.Embedding{Vectors: [][]float32{{float32(n)}}})
	}
	return out, nil
}

func TestOneDocumentIsEmbeddedOnAllFreeSlots_P24(t *testing.T) {
	for name, c := range map[string]struct{ busy, limit, failsAt, seconds, vectors int }{
		"idle":                  {limit: 9, seconds: 5, vectors: 20},
		"beside other work":     {busy: 2, limit: 9, seconds: 10, vectors: 20},
		"at the tenant's limit": {limit: 1, seconds: 20, vectors: 20},
		"with a failure":        {limit: 9, failsAt: 17, seconds: 5, vectors: 7},
	} {
		synctest.Test(t, func(t *testing.T) {
			slots := sched.NewSlots("", 4)
			for range c.busy {
				_ = slots.New(t.Context(), sched.Work{Tenant: "other", Limit: 9}).Take()
			}
			j := &Job{
				Pipeline: NewPipeline(Config{EmbedSlots: slots}),
				Model:    &models.Model{Embedder: numberEmbedder{failsAt: c.failsAt}},
				MaxSlots: c.limit,
			}

			var in []embed.Input
			for n := 10; n < 30; n++ {
				in = append(in, embed.Input{Text: strconv.Itoa(n)})
			}

			began := time.Now()
			out, err := j.embedOnFreeSlots(t.Context(), in)
			took := int(time.Since(began).Seconds())
			if took != c.seconds || len(out) != c.vectors || (err != nil) != (c.failsAt > 0) {
				t.Errorf("%s: %d vectors after %d s: %v", name, len(out), took, err)
			}
			for i, e := range out {
				if e.Vectors[0][0] != float32(10+i) {
					t.Errorf("%s: text %d has the vector %v", name, 10+i, e.Vectors)
				}
			}
		})
	}
}
