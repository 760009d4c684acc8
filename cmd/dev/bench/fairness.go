package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

const (
	quietKBs    = 19
	quietDocs   = 60
	noisyFactor = 10
)

// fairness gives one knowledge base ten times as many documents as the others of its tenant, and adds them
// first. It counts the documents processed for each until the first of the others is finished, because until
// then all of them compete.
func fairness(ctx context.Context, e *env, embedder *fixedEmbedder) error {
	slots := sched.NewSlots(waits.ProcessingSlot, runtime.GOMAXPROCS(0))
	open := occupy(ctx, slots)
	f := &fairRun{served: make([]int, quietKBs+1), done: make(chan struct{})}
	at := kbRefs(len(f.served), 1)
	err := e.onNode(ctx, rigConfig{embedder: embedder, slots: slots, onEvent: f.event}, at, func(r *rig) error {
		defer open()
		if err := addUnevenly(ctx, r, at); err != nil {
			return err
		}
		open()
		select {
		case <-f.done:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if err != nil {
		return err
	}
	note("P3 fairness: documents served to the noisy KB and the %d others until the first of those was done: %v",
		quietKBs, f.atFirst)
	row("P3 fairness, one KB with 10 × the documents", fmt.Sprintf("Jain %.3f",
		jain(f.atFirst)), "goal ≥ 0.95", fmt.Sprintf("%.2f", jain(f.atFirst)/0.95),
		fmt.Sprintf("%d KBs of one tenant, %d documents each, the noisy one's first; %s",
			quietKBs+1, quietDocs, machine()))
	return nil
}

// fairRun counts the processed documents of each knowledge base. Index 0 is the noisy one.
type fairRun struct {
	mu      sync.Mutex
	served  []int
	atFirst []int         // the counts when the first of the others was done
	done    chan struct{} // closed at that moment
}

func (f *fairRun) event(id storeapi.Identity, e storeapi.Event) {
	var i int
	if _, err := fmt.Sscanf(id.ID, "kb-%d", &i); err != nil || e.Type != (*kb.DocumentIndexed)(nil).Type() {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.served[i]++
	if f.atFirst == nil && i > 0 && f.served[i] == quietDocs {
		f.atFirst = slices.Clone(f.served)
		close(f.done)
	}
}

// addUnevenly adds all documents, the noisy knowledge base's first.
func addUnevenly(ctx context.Context, r *rig, at []kbRef) error {
	d, n := newDocuments(7, documentSize), quietDocs*noisyFactor
	for _, p := range at {
		texts := d.many(n)
		if err := inParallel(connections, n, func(j int) error { return r.add(ctx, p, j, texts[j]) }); err != nil {
			return err
		}
		n = quietDocs
	}
	return nil
}

// occupy takes all processing slots, so that a queue builds up. It returns an idempotent function that frees
// them.
func occupy(ctx context.Context, s *sched.Slots) (free func()) {
	var turns []*fair.Turn
	for isFree := true; isFree; {
		// Use a different tenant for each slot, because one tenant never gets all of them.
		turn, _ := s.Enter(ctx, fmt.Sprint("occupier-", len(turns))) // the queue is never full
		turn.SetOrder(fair.Order{IsUrgent: true})
		turns, isFree = append(turns, turn), turn.TryAcquire()
	}

	return func() {
		for _, turn := range turns {
			turn.End()
		}
	}
}

// jain returns Jain's fairness index: 1 if all values are equal, and 1/n if only one is non-zero.
func jain(x []int) float64 {
	var sum, squares float64
	for _, v := range x {
		sum += float64(v)
		squares += float64(v) * float64(v)
	}
	if squares == 0 {
		return 0
	}
	return sum * sum / (float64(len(x)) * squares)
}
