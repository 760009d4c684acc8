package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	latencyKBs = 10
	// latencyLoad is the offered load as a share of the rate reached before.
	latencyLoad = 0.3
)

// latency uploads in an open loop at a fixed mean rate, and measures the time from the start of each upload
// until a keyword search finds the document.
func latency(ctx context.Context, e *env, docs int, embedder *fixedEmbedder, rate float64) error {
	at, took, chunked := kbRefs(latencyKBs, maxTenants), make([]time.Duration, docs), make(chunkedRevisions, docs)
	for i := range chunked {
		chunked[i] = make(chan int64, 1)
	}
	err := e.onNode(ctx, rigConfig{embedder: embedder, onEvent: chunked.record}, at, func(r *rig) error {
		g, ctx := errgroup.WithContext(ctx)
		texts, random := newDocuments(9, documentSize).many(docs), rand.New(rand.NewPCG(3, 3))
		next := time.Now()
		for i, text := range texts {
			next = next.Add(time.Duration(random.ExpFloat64() / (rate * latencyLoad) * float64(time.Second)))
			due := next // a late sender counts against the server
			if ctxtime.Sleep(ctx, time.Until(due)) != nil {
				break
			}
			g.Go(func() error {
				defer func() { took[i] = time.Since(due) }()
				return chunked.addAndFind(ctx, r, at[i%len(at)], i, text)
			})
		}
		return g.Wait()
	})
	if err := errors.Join(err, ctx.Err()); err != nil {
		return err
	}
	p50, p99 := quantile(took, 0.5), quantile(took, 0.99)
	row("P3 upload to searchable by words", fmt.Sprintf("p50 %s, p99 %s", ms(p50), ms(p99)), "goal p99 ≤ 1 s",
		fmt.Sprintf("%.2f", p99.Seconds()),
		fmt.Sprintf("%d documents into %d KBs, open loop at %.0f/s = %.0f %% of the rate above, %s", docs, latencyKBs,
			rate*latencyLoad, latencyLoad*100, machine()))
	return nil
}

// chunkedRevisions delivers, for each document, the revision from which keyword search finds it.
type chunkedRevisions []chan int64

func (c chunkedRevisions) record(_ storeapi.Identity, e storeapi.Event) {
	if e.Type != (*kb.DocumentChunked)(nil).Type() {
		return
	}
	var n int
	if decoded, err := event.Decode(e.Type, e.Data); err == nil { // on an error, addAndFind times out
		if _, err := fmt.Sscanf(decoded.(*kb.DocumentChunked).Content.Title, "Report %d", &n); err == nil {
			c[n] <- e.Seq
		}
	}
}

func (c chunkedRevisions) addAndFind(ctx context.Context, r *rig, p kbRef, n int, text []byte) error {
	if err := r.add(ctx, p, n, text); err != nil {
		return err
	}
	select {
	case revision := <-c[n]:
		return r.search(ctx, p, &granaryv1.SearchRequest{
			Query:       marker(n),
			MinRevision: revision,
			Retrieval:   &granaryv1.RetrievalConfig{Mode: new(keywordMode)},
		})
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Minute):
		return fmt.Errorf("document %d is not searchable after a minute", n)
	}
}
