package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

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
	call    func(ctx context.Context, m *member, t clusterTenant) error
}

type uploaded struct {
	owner clusterTenant
	id    string
}

func newMixedLoad(b *clusterBench) *mixedLoad {
	l := &mixedLoad{clusterBench: b, uploaded: make(chan uploaded, 1<<16)}
	l.serial.Store(time.Now().UnixMicro())
	l.operations = []loadOperation{
		{"hybrid search", 70, l.searchBy(byBoth)}, {"keyword search", 10, l.searchBy(byWords)},
		{"get a document", 7, l.get}, {"list documents", 3, l.list},
		{"upload", 5, l.upload}, {"delete", 5, l.delete},
	}
	return l
}

// searchBy asks new questions about the tenant's own passages, and expects hits.
func (l *mixedLoad) searchBy(mode granaryv1.SearchMode) func(context.Context, *member, clusterTenant) error {
	return func(ctx context.Context, m *member, t clusterTenant) error {
		query := l.corpus.questionIn(int(l.serial.Add(1)), t.first*clusterDocument, t.documents*clusterDocument)
		var out granaryv1.SearchResponse
		err := l.client.call(ctx, m, t.fleetKB, "SearchService/Search", "", &granaryv1.SearchRequest{KnowledgeBase: t.name, Query: query,
			Retrieval: &granaryv1.RetrievalConfig{Mode: &mode, TopN: new(int32(10))}}, &out)
		if err == nil && (len(out.GetHits()) == 0 || out.GetFallbackUsed() != "") {
			err = fmt.Errorf("%s: %d hits for %q: %s", t.tenant, len(out.GetHits()), query, out.GetMessage())
		}
		return err
	}
}

func (l *mixedLoad) get(ctx context.Context, m *member, t clusterTenant) error {
	name := fmt.Sprintf("knowledgeBases/%s/documents/d%d", t.name, rand.IntN(t.documents))
	return l.client.call(ctx, m, t.fleetKB, "DocumentService/GetDocument", "", &granaryv1.GetDocumentRequest{Name: name}, &granaryv1.GetDocumentResponse{})
}

func (l *mixedLoad) list(ctx context.Context, m *member, t clusterTenant) error {
	return l.client.call(ctx, m, t.fleetKB, "DocumentService/ListDocuments", "",
		&granaryv1.ListDocumentsRequest{Parent: t.name, PageSize: 20}, &granaryv1.ListDocumentsResponse{})
}

func (l *mixedLoad) upload(ctx context.Context, m *member, t clusterTenant) error {
	n := int(l.serial.Add(1))
	id := fmt.Sprintf("new-%d", n)
	if err := l.client.upload(ctx, m, t.fleetKB, id, l.corpus.document(n, n*clusterDocument+uploadChunks)); err != nil {
		return err
	}
	select {
	case l.uploaded <- uploaded{t, id}:
	default:
	}
	return nil
}

// delete removes the oldest uploaded document. It uploads one instead while few are waiting,
// so that a document is processed before it is deleted.
func (l *mixedLoad) delete(ctx context.Context, m *member, t clusterTenant) error {
	if len(l.uploaded) < 2*saturation {
		return l.upload(ctx, m, t)
	}
	doc := <-l.uploaded
	name := fmt.Sprintf("knowledgeBases/%s/documents/%s", doc.owner.name, doc.id)
	return l.client.call(ctx, m, doc.owner.fleetKB, "DocumentService/DeleteDocument", "",
		&granaryv1.DeleteDocumentRequest{Name: name}, &emptypb.Empty{})
}

// send makes one random request, and returns the index of its operation.
func (l *mixedLoad) send(ctx context.Context) (int, error) {
	i := 0
	for draw := rand.IntN(100); draw >= l.operations[i].percent; i++ {
		draw -= l.operations[i].percent
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return i, l.operations[i].call(ctx, l.fleet.members[rand.IntN(clusterNodes)], l.tenants[rand.IntN(len(l.tenants))])
}

// searchEach searches each tenant once, two at a time, and returns the latencies.
func (l *mixedLoad) searchEach(ctx context.Context) ([]time.Duration, error) {
	took := make([]time.Duration, len(l.tenants))
	return took, inParallel(2, len(took), func(i int) error {
		start := time.Now()
		err := retry(ctx, func() error { return l.searchBy(byBoth)(ctx, l.fleet.members[i%clusterNodes], l.tenants[i]) })
		took[i] = time.Since(start)
		return err
	})
}

// saturate runs a closed loop, and returns the successful requests per second after the warm-up.
// The time includes the processing of the documents that were still queued at the end.
func (l *mixedLoad) saturate(ctx context.Context, lasts time.Duration) (float64, error) {
	var done atomic.Int64
	var workers sync.WaitGroup
	start := time.Now().Add(warmUp)
	for range saturation {
		workers.Go(func() {
			for time.Since(start) < lasts && ctx.Err() == nil {
				if _, err := l.send(ctx); err == nil && time.Now().After(start) {
					done.Add(1)
				}
			}
		})
	}
	workers.Wait()
	for range len(l.uploaded) {
		doc := <-l.uploaded
		if err := l.client.awaitDocument(ctx, l.fleet.members[0], doc.owner.fleetKB, doc.id); err != nil {
			return 0, err
		}
		l.uploaded <- doc
	}
	return float64(done.Load()) / time.Since(start).Seconds(), ctx.Err()
}

// offer runs an open loop with Poisson arrivals, and returns the latencies of each operation.
// A latency starts when the request was due, so a stall of the client or the server counts in full.
func (l *mixedLoad) offer(ctx context.Context, rate float64, lasts time.Duration) (took [][]time.Duration, failed int) {
	took = make([][]time.Duration, len(l.operations))
	var mu sync.Mutex
	var requests sync.WaitGroup
	start := time.Now()
	for offset := time.Duration(0); offset < lasts; offset += time.Duration(rand.ExpFloat64() / rate * float64(time.Second)) {
		due := start.Add(offset)
		if pause(ctx, time.Until(due)) != nil {
			break
		}
		requests.Go(func() {
			op, err := l.send(ctx)
			latency := time.Since(due)
			mu.Lock()
			defer mu.Unlock()
			took[op] = append(took[op], latency)
			if err != nil {
				if failed++; failed == 1 {
					note("D5 %s failed: %v", l.operations[op].name, err)
				}
			}
		})
	}
	requests.Wait()
	return took, failed
}
