package embed

import (
	"context"
	"slices"
	"sync"

	"granary.dev/granary/internal/pipeline"
)

// Batches coalesces embedding requests: the document that holds the permit also sends the texts of
// waiting documents, because a request takes almost as long for one text as for twenty. No caller
// waits for a batch to fill. The zero value is ready to use.
type Batches struct {
	mu      sync.Mutex
	waiting map[any][]*waitingPart // by group, in the order of arrival
}

// Part is one document's texts, with the functions to embed them on their own.
type Part struct {
	Group    any // comparable; different groups are never batched together
	Texts    []Input
	MaxBatch int // maximum texts in a batch that this part leads

	Acquire func(context.Context) (release func(), err error)
	Embed   func(context.Context, []Input) ([]pipeline.Embedding, error) // on error, returns a prefix of the results
}

type waitingPart struct {
	Part
	ctx  context.Context
	wake context.CancelFunc // cancels its wait for a permit
	done chan struct{}      // closed when the batch that took it has ended
	got  []pipeline.Embedding
}

// Embed embeds the texts of p, in its own batch or in another part's. Each part retries what a
// shared batch left undone, so it only sees its own errors. The texts are not sent after Embed
// returns.
func (b *Batches) Embed(ctx context.Context, p Part) ([]pipeline.Embedding, error) {
	waiting, wake := context.WithCancel(ctx)
	defer wake()
	w := &waitingPart{Part: p, ctx: ctx, wake: wake, done: make(chan struct{})}
	b.join(w)
	release, err := p.Acquire(waiting)
	batch := b.take(w, err == nil)
	switch {
	case batch == nil:
		if err == nil {
			release()
		}
		<-w.done
		if len(w.got) == len(p.Texts) {
			return w.got, nil
		}
		release, err = p.Acquire(ctx)
	case len(batch) > 1:
		defer release()
		w.embedAll(batch)
		return w.finish()
	}
	if err != nil {
		return w.got, err
	}
	defer release()
	return w.finish()
}

func (b *Batches) join(w *waitingPart) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = make(map[any][]*waitingPart)
	}
	b.waiting[w.Group] = append(b.waiting[w.Group], w)
}

// take dequeues w and, if it holds the permit, the other parts that fit. It returns them, or nil
// if another batch already took w.
func (b *Batches) take(w *waitingPart, turn bool) []*waitingPart {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.waiting[w.Group], w) {
		return nil
	}
	batch, room := []*waitingPart{w}, w.MaxBatch-len(w.Texts)
	var left []*waitingPart
	for _, other := range b.waiting[w.Group] {
		switch {
		case other == w:
		case turn && len(other.Texts) <= room && other.ctx.Err() == nil:
			batch, room = append(batch, other), room-len(other.Texts)
			other.wake()
		default:
			left = append(left, other)
		}
	}
	if b.waiting[w.Group] = left; left == nil {
		delete(b.waiting, w.Group)
	}
	return batch
}

// embedAll embeds a batch. It is cancelled as soon as any part is, because that document may have
// been erased.
func (w *waitingPart) embedAll(batch []*waitingPart) {
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	var texts []Input
	for _, part := range batch {
		texts = append(texts, part.Texts...)
		stop := context.AfterFunc(part.ctx, cancel)
		defer stop()
		defer close(part.done)
	}
	got, _ := w.Embed(ctx, texts) // incomplete parts retry on their own and get the error then
	for _, part := range batch {
		n := min(len(got), len(part.Texts))
		part.got, got = got[:n:n], got[n:]
	}
}

// finish embeds the remaining texts. The caller holds a permit.
func (w *waitingPart) finish() ([]pipeline.Embedding, error) {
	if len(w.got) == len(w.Texts) {
		return w.got, nil
	}
	rest, err := w.Embed(w.ctx, w.Texts[len(w.got):])
	return append(w.got, rest...), err
}
