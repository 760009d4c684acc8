package embed

import (
	"context"
	"slices"
	"sync"

	"granary.dev/granary/internal/pipeline"
)

// Batches lets the document whose turn it is take along the texts of those that wait for theirs:
// a request to a service takes nearly as long for one text as for twenty. Nobody waits for a batch
// to fill. The zero value is ready.
type Batches struct {
	mu      sync.Mutex
	waiting map[any][]*waitingPart // by group, in the order of arrival
}

// Part is the texts of one document, and how it would embed them by itself.
type Part struct {
	Group any // comparable; texts of different groups never meet
	Texts []Input
	Most  int // texts of a batch that it makes

	Turn  func(context.Context) (release func(), err error)
	Embed func(context.Context, []Input) ([]pipeline.Embedding, error) // with an error, the first ones
}

type waitingPart struct {
	Part
	ctx  context.Context
	wake context.CancelFunc // ends its wait for a turn
	done chan struct{}      // closed when the batch that took it has ended
	got  []pipeline.Embedding
}

// Embed embeds the texts of p, in its own turn or in another's. What a batch leaves undone, each
// does by itself, so that an error is always its own. Once it has returned, nobody sends the texts.
func (b *Batches) Embed(ctx context.Context, p Part) ([]pipeline.Embedding, error) {
	waiting, wake := context.WithCancel(ctx)
	defer wake()
	w := &waitingPart{Part: p, ctx: ctx, wake: wake, done: make(chan struct{})}
	b.join(w)
	release, err := p.Turn(waiting)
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
		release, err = p.Turn(ctx)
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

// take ends the wait of w and, if it has its turn, of the others that fit. It returns them all, or
// nil when w was taken already.
func (b *Batches) take(w *waitingPart, turn bool) []*waitingPart {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !slices.Contains(b.waiting[w.Group], w) {
		return nil
	}
	batch, room := []*waitingPart{w}, w.Most-len(w.Texts)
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

// embedAll ends as soon as any of the batch does: its document may have been erased.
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
	got, _ := w.Embed(ctx, texts) // who lacks something tries again, and hears why
	for _, part := range batch {
		n := min(len(got), len(part.Texts))
		part.got, got = got[:n:n], got[n:]
	}
}

// finish embeds what is left, during a turn.
func (w *waitingPart) finish() ([]pipeline.Embedding, error) {
	if len(w.got) == len(w.Texts) {
		return w.got, nil
	}
	rest, err := w.Embed(w.ctx, w.Texts[len(w.got):])
	return append(w.got, rest...), err
}
