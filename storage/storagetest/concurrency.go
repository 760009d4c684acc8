package storagetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
)

func concurrencyTests() []testCase {
	return []testCase{
		{"INV1_INV3_INV4_GaplessUnderWritersAndTakeovers", takeovers},
		{"INV2_ConcurrentAcquisitionsGetEpochsOfTheirOwn", concurrentAcquire},
		{"INV1_OneOfManyAppendsAtOneHeadWins", oneWinnerPerHead},
		{"OneFencedBatchDoesNotFailItsNeighbours", fencedNeighbours},
		{"BulkWritesDoNotStopCommits", commitsDuringBulkWrites},
	}
}

// acked is an event whose commit was acknowledged.
type acked struct {
	id  storeapi.Identity
	seq int64
	tag string
}

// takeovers lets many writers compete for a few grains. Each appends until it is fenced, and then takes over.
// The journals must contain exactly the acknowledged events, at their positions.
func takeovers(t *testing.T, s *suite) {
	const grains = 4
	results := make([][]acked, s.opts.Writers)
	errs := make([]error, s.opts.Writers)
	var wg sync.WaitGroup
	for w := range s.opts.Writers {
		wg.Go(func() { results[w], errs[w] = s.contend(w, grain("acme", fmt.Sprint("k", w%grains))) })
	}
	wg.Wait()
	for w := range results { // writers in lockstep can fence each other every time, so retry those alone
		if len(results[w]) == 0 && errs[w] == nil {
			results[w], errs[w] = s.contend(w, grain("acme", fmt.Sprint("k", w%grains)))
		}
	}
	must(t, errors.Join(errs...))
	total, acknowledged := 0, 0
	journals := map[storeapi.Identity][]storeapi.Event{}
	for g := range grains {
		id := grain("acme", fmt.Sprint("k", g))
		journals[id] = checkGapless(s.ctx, t, s.Journal, id)
		total += len(journals[id])
	}
	for _, list := range results {
		acknowledged += len(list)
		for _, a := range list {
			if got := string(journals[a.id][a.seq-1].Data); got != a.tag {
				t.Fatalf("INV4: %s event %d is of %q, acknowledged to %q", a.id, a.seq, got, a.tag)
			}
		}
	}
	if total != acknowledged || total == 0 {
		t.Fatalf("%d events, %d were acknowledged", total, acknowledged)
	}
}

// contend runs one writer. It appends, and acquires the grain again when it is fenced and at random times.
func (s *suite) contend(w int, id storeapi.Identity) ([]acked, error) {
	var out []acked
	rng := rand.New(rand.NewPCG(uint64(w), 42))
	f, head, err := s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: fmt.Sprint("node-", w)})
	for n := 0; n < testsize.Of(50, 20) && err == nil; n++ {
		if rng.IntN(8) == 0 {
			f, head, err = s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: f.Node})
			continue
		}
		batch := events(head, 1+rng.IntN(3))
		tag := fmt.Sprintf("writer %d commit %d", w, n)
		for i := range batch {
			batch[i].Data = []byte(tag)
		}
		err = s.Journal.Append(s.ctx, f, storeapi.Batch{Head: head, Events: batch})
		switch {
		case err == nil:
			for _, e := range batch {
				out = append(out, acked{id, e.Seq, tag})
			}
			head += int64(len(batch))
		case errors.Is(err, storeapi.ErrFenced):
			f, head, err = s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: f.Node})
		}
	}
	return out, err
}

func concurrentAcquire(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	fences := make([]storeapi.Fence, s.opts.Writers)
	var wg sync.WaitGroup
	for w := range fences {
		wg.Go(func() { fences[w], _, _ = s.Journal.Acquire(s.ctx, id, storeapi.Claim{Node: "node"}) })
	}
	wg.Wait()
	seen := map[int64]bool{}
	for _, f := range fences {
		if f.Epoch < 1 || f.Epoch > int64(len(fences)) || seen[f.Epoch] {
			t.Fatalf("epoch %d was given twice or is out of range", f.Epoch)
		}
		seen[f.Epoch] = true
	}
}

func oneWinnerPerHead(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	for head := range int64(10) {
		var wg sync.WaitGroup
		errs := make([]error, s.opts.Writers)
		for w := range errs {
			wg.Go(func() {
				errs[w] = s.Journal.Append(s.ctx, f, storeapi.Batch{Head: head, Events: events(head, 1)})
			})
		}
		wg.Wait()
		won := 0
		for _, err := range errs {
			switch {
			case err == nil:
				won++
			case !errors.Is(err, storeapi.ErrFenced):
				t.Fatal(err)
			}
		}
		if won != 1 {
			t.Fatalf("%d appends at head %d were acknowledged", won, head)
		}
	}
	checkGapless(s.ctx, t, s.Journal, id)
}

// fencedNeighbours sends valid and fenced batches concurrently. A store that commits them as a group must fail
// only the fenced ones.
func fencedNeighbours(t *testing.T, s *suite) {
	stale := make([]storeapi.Fence, s.opts.Writers)
	live := make([]storeapi.Fence, s.opts.Writers)
	for w := range stale {
		id := grain("acme", fmt.Sprint("k", w))
		stale[w], _ = s.acquire(t, id)
		live[w], _ = s.acquire(t, id)
	}
	var wg sync.WaitGroup
	errs := make([]error, 2*len(live))
	for w := range live {
		wg.Go(func() {
			for head := range int64(10) {
				err := s.Journal.Append(s.ctx, live[w], storeapi.Batch{Head: head, Events: events(head, 1)})
				errs[w] = errors.Join(errs[w], err)
			}
		})
		wg.Go(func() {
			for head := range int64(10) {
				err := s.Journal.Append(s.ctx, stale[w], storeapi.Batch{Head: head, Events: events(head, 1)})
				if !errors.Is(err, storeapi.ErrFenced) {
					errs[len(live)+w] = fmt.Errorf("stale append: %w", err)
				}
			}
		})
	}
	wg.Wait()
	must(t, errors.Join(errs...))
	for w := range live {
		if n := len(checkGapless(s.ctx, t, s.Journal, live[w].Identity)); n != 10 {
			t.Fatalf("%d events, want 10", n)
		}
	}
}

// commitsDuringBulkWrites runs every kind of bulk write concurrently with a stream of small commits.
func commitsDuringBulkWrites(t *testing.T, s *suite) {
	id := grain("acme", "k1")
	f, _ := s.acquire(t, id)
	big := grain("acme", "big")
	g, _ := s.acquire(t, big)
	chunks := chunksOf(2000)
	var wg sync.WaitGroup
	var errs [2]error
	bulk := make(chan struct{})
	wg.Go(func() {
		for i := range 3 {
			sc := scope("acme", fmt.Sprint("u", i))
			errs[0] = errors.Join(errs[0],
				s.Chunks.PutChunks(s.ctx, f, attemptOf(sc, "d", "a"), chunks),
				s.Chunks.PutVectors(s.ctx, f, sc, "m", vectorsOf(chunks, 64)))
			if _, _, err := s.Chunks.DeleteScope(s.ctx, sc); err != nil {
				errs[0] = errors.Join(errs[0], err)
			}
		}
	})
	wg.Go(func() {
		for range 3 {
			errs[1] = errors.Join(errs[1], s.Journal.SaveIndex(s.ctx, g, noise(2, 8<<20)))
		}
	})
	go func() { wg.Wait(); close(bulk) }()
	head, slowest := int64(0), time.Duration(0)
	for busy := true; busy; {
		select {
		case <-bulk:
			busy = false
		default:
		}
		start := time.Now()
		head = s.append(t, f, head, 1)
		slowest = max(slowest, time.Since(start))
	}
	must(t, errors.Join(errs[:]...))
	checkGapless(s.ctx, t, s.Journal, id)
	s.wantIndex(t, big, noise(2, 8<<20))
	if head < 10 {
		t.Fatalf("only %d commits got through beside bulk writes", head)
	}
	t.Logf("%d commits beside bulk writes, the slowest took %v", head, slowest)
}
