package embed

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"granary.dev/granary/internal/pipeline"
)

// queue is a fake service with one request slot. Each letter is a text and also its vector; "!" fails and
// "?" hangs.
type queue struct {
	Batches
	turn     chan struct{}
	requests []string
}

func (q *queue) wait(ctx context.Context) (func(), error) {
	if ctx.Err() == nil {
		select {
		case <-q.turn:
			return func() { q.turn <- struct{}{} }, nil
		case <-ctx.Done():
		}
	}
	return nil, ctx.Err()
}

func (q *queue) serve(ctx context.Context, in []Input) (out []pipeline.Embedding, err error) {
	q.requests = append(q.requests, "")
	for _, text := range in {
		q.requests[len(q.requests)-1] += text.Text
		switch text.Text {
		case "!":
			return out, errors.New("refused")
		case "?":
			<-ctx.Done()
			return out, ctx.Err()
		}
		out = append(out, pipeline.Embedding{Vectors: [][]float32{{float32(text.Text[0])}}})
	}
	return out, nil
}

// document embeds letters, and returns the vectors as letters, with any error. Capitals form a separate
// group.
func (q *queue) document(ctx context.Context, letters string) (out string) {
	p := Part{Group: letters == strings.ToLower(letters), MaxBatch: 4, Acquire: q.wait, Embed: q.serve}
	for _, r := range letters {
		p.Texts = append(p.Texts, Input{Text: string(r)})
	}
	got, err := q.Embed(ctx, p)
	for _, e := range got {
		out += string(rune(e.Vectors[0][0]))
	}
	if err != nil {
		out += ": " + err.Error()
	}
	return out
}

func TestWaitingDocumentsShareRequests_P3(t *testing.T) {
	for name, c := range map[string]struct{ documents, requests, results string }{
		"as many as fit":   {"a,bc,de,f,g", "abcf,deg", "a,bc,de,f,g"},
		"groups are apart": {"a,B,c,D", "BD,ac", "a,B,c,D"},
		"one fails":        {"a,b!,c", "!,ab!,c", "a,b: refused,c"},
		"one is erased":    {"a,?,c", "a?,c", "a,: context canceled,c"},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, documents := &queue{turn: make(chan struct{}, 1)}, strings.Split(c.documents, ",")
			results := make([]string, len(documents))
			erased, erase := context.WithCancel(t.Context())
			for i, letters := range documents {
				ctx := t.Context()
				if letters == "?" {
					ctx = erased
				}
				go func() { results[i] = q.document(ctx, letters) }()
				synctest.Wait()
			}
			q.turn <- struct{}{}
			synctest.Wait()
			erase()
			synctest.Wait()
			slices.Sort(q.requests)
			if strings.Join(q.requests, ",") != c.requests || strings.Join(results, ",") != c.results {
				t.Errorf("%s: requests %q, results %q", name, q.requests, results)
			}
			if len(q.waiting) != 0 || len(q.turn) != 1 {
				t.Errorf("%s: %d groups are left, and %d turns", name, len(q.waiting), len(q.turn))
			}
		})
	}
}
