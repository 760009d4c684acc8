package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	saturation     = 48 // requests in flight while the capacity is measured
	uploadChunks   = 5
	requestTimeout = 30 * time.Second
)

// mixedLoad sends searches, reads and writes for random tenants to random nodes.
type mixedLoad struct {
	*clusterBench
	operations []loadOperation
	uploaded   chan uploaded // documents that wait for their deletion
	serial     atomic.Int64  // makes queries and documents unique, also across runs
}

type loadOperation struct {
	name    string
	percent int
	call    func(ctx context.Context, t clusterTenant) error
}

type uploaded struct {
	owner api
	n     int
}

// await waits until the document is READY.
func (d uploaded) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	return poll(ctx, pollEvery, func() (bool, error) {
		var out granaryv1.GetDocumentResponse
		err := d.owner.call(
			ctx,
			"DocumentService/GetDocument",
			&granaryv1.GetDocumentRequest{Name: d.owner.documentName(d.n)},
			&out,
		)
		return out.GetDocument().GetState() == granaryv1.DocumentState_DOCUMENT_STATE_READY, err
	})
}

func newMixedLoad(b *clusterBench) *mixedLoad {
	l := &mixedLoad{clusterBench: b, uploaded: make(chan uploaded, 1<<16)}
	l.serial.Store(time.Now().UnixMicro())
	l.operations = []loadOperation{
		{"hybrid search", 70, l.searchBy(hybridMode)}, {"keyword search", 10, l.searchBy(keywordMode)},
		{"get a document", 7, l.get}, {"list documents", 3, l.list},
		{"upload", 5, l.upload}, {"delete", 5, l.delete},
	}
	return l
}

// searchBy asks new questions about the tenant's own passages, and expects hits.
func (l *mixedLoad) searchBy(mode granaryv1.SearchMode) func(context.Context, clusterTenant) error {
	return func(ctx context.Context, t clusterTenant) error {
		query := l.corpus.questionIn(int(l.serial.Add(1)), t.first*clusterDocument, t.documents*clusterDocument)
		_, err := t.search(ctx, &granaryv1.SearchRequest{
			Query:     query,
			Retrieval: &granaryv1.RetrievalConfig{Mode: &mode, TopN: new(int32(10))},
		})
		return err
	}
}

func (l *mixedLoad) get(ctx context.Context, t clusterTenant) error {
	return t.call(
		ctx,
		"DocumentService/GetDocument",
		&granaryv1.GetDocumentRequest{Name: t.documentName(rand.IntN(t.documents))},
		nil,
	)
}

func (l *mixedLoad) list(ctx context.Context, t clusterTenant) error {
	return t.call(
		ctx,
		"DocumentService/ListDocuments",
		&granaryv1.ListDocumentsRequest{Parent: t.kb, PageSize: 20},
		nil,
	)
}

func (l *mixedLoad) upload(ctx context.Context, t clusterTenant) error {
	n := int(l.serial.Add(1))
	if err := t.addMarkdown(ctx, n, l.corpus.document(n, n*clusterDocument+uploadChunks)); err != nil {
		return err
	}
	select {
	case l.uploaded <- uploaded{t.api, n}:
	default:
	}
	return nil
}

// delete removes the oldest uploaded document. It uploads one instead while few are waiting,
// so that a document is processed before it is deleted.
func (l *mixedLoad) delete(ctx context.Context, t clusterTenant) error {
	if len(l.uploaded) < 2*saturation {
		return l.upload(ctx, t)
	}
	doc := <-l.uploaded
	doc.owner.address = t.address
	return doc.owner.remove(ctx, doc.n)
}

// send makes one random request, and returns the index of its operation.
func (l *mixedLoad) send(ctx context.Context) (int, error) {
	i := 0
	for draw := rand.IntN(100); draw >= l.operations[i].percent; i++ {
		draw -= l.operations[i].percent
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	t := l.tenants[rand.IntN(len(l.tenants))]
	t.address, t.retryFor = l.fleet.members[rand.IntN(clusterNodes)].address, 0
	return i, l.operations[i].call(ctx, t)
}

// searchEach searches each tenant once, two at a time, and returns the latencies.
func (l *mixedLoad) searchEach(ctx context.Context) ([]time.Duration, error) {
	took := make([]time.Duration, len(l.tenants))
	return took, inParallel(2, len(took), func(i int) error {
		t, start := l.tenants[i], time.Now()
		t.api = t.at(l.fleet.members[i%clusterNodes])
		err := l.searchBy(hybridMode)(ctx, t)
		took[i] = time.Since(start)
		return err
	})
}

// saturate runs a closed loop, and returns the successful requests per second after the warm-up.
// The time includes the processing of the documents that were still queued at the end.
func (l *mixedLoad) saturate(ctx context.Context, duration time.Duration) (float64, error) {
	var done atomic.Int64
	var workers sync.WaitGroup
	start := time.Now().Add(warmUp)
	for range saturation {
		workers.Go(func() {
			for time.Since(start) < duration && ctx.Err() == nil {
				if _, err := l.send(ctx); err == nil && time.Now().After(start) {
					done.Add(1)
				}
			}
		})
	}
	workers.Wait()
	if err := l.awaitUploads(ctx); err != nil {
		return 0, err
	}
	return float64(done.Load()) / time.Since(start).Seconds(), ctx.Err()
}

// uploadAhead adds so many documents that [mixedLoad.delete] has some to delete from the start.
func (l *mixedLoad) uploadAhead(ctx context.Context) error {
	err := inParallel(clusterNodes, 3*saturation, func(i int) error {
		t := l.tenants[rand.IntN(len(l.tenants))]
		t.api = t.at(l.fleet.members[i%clusterNodes])
		return l.upload(ctx, t)
	})
	if err != nil {
		return err
	}
	return l.awaitUploads(ctx)
}

func (l *mixedLoad) awaitUploads(ctx context.Context) error {
	for range len(l.uploaded) {
		doc := <-l.uploaded
		if err := doc.await(ctx); err != nil {
			return err
		}
		l.uploaded <- doc
	}
	return nil
}

// offer runs an open loop with Poisson arrivals, and returns the latencies of each operation.
// A latency starts when the request was due, so a stall of the client or the server counts in full.
func (l *mixedLoad) offer(
	ctx context.Context,
	rate float64,
	duration time.Duration,
) (took [][]time.Duration, failed int) {
	took = make([][]time.Duration, len(l.operations))
	var mu sync.Mutex
	var requests sync.WaitGroup
	start := time.Now()
	for offset := time.Duration(0); offset < duration; offset += time.Duration(rand.ExpFloat64() / rate * float64(time.Second)) {
		due := start.Add(offset)
		if ctxtime.Sleep(ctx, time.Until(due)) != nil {
			break
		}
		requests.Go(func() {
			op, err := l.send(ctx)
			latency := time.Since(due)
			mu.Lock()
			defer mu.Unlock()
			took[op] = append(took[op], latency)
			if err != nil {
				failed++
				if failed == 1 {
					note("D5 %s failed: %v", l.operations[op].name, err)
				}
			}
		})
	}
	requests.Wait()
	return took, failed
}
