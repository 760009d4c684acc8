package fair

import (
	"sync"
	"sync/atomic"
)

// Spread calls work for each of n items, and returns when all calls have ended. It borrows the slots that are free,
// and uses a goroutine for each, so it never waits for a slot. Their time is charged to the turn. A panic of work
// continues in the caller. A nil Turn does all the work itself.
func (t *Turn) Spread(n int, work func(item int)) {
	var (
		next     atomic.Int64
		helpers  sync.WaitGroup
		panicked atomic.Pointer[any]
	)
	workOnNext := func() bool {
		item := int(next.Add(1)) - 1
		if item < n {
			work(item)
		}
		return item < n
	}

	// Also if the caller panics: the helpers use its data.
	defer func() {
		helpers.Wait()
		if p := panicked.Load(); p != nil {
			panic(*p) //nolint:forbidigo // the caller's recovery must see it, or it would end the process
		}
	}()

	for range n - 1 {
		borrowed := t.borrow()
		if borrowed == nil {
			break
		}

		helpers.Go(func() {
			defer func() {
				t.AddUse(borrowed.End())
				if p := recover(); p != nil {
					panicked.Store(&p)
				}
			}()

			// A request that waits gets the slot after the current item.
			for t.queue.Stats().Waiting == 0 && workOnNext() {
			}
		})
	}

	for workOnNext() {
	}
}

// borrow returns a turn of the same tenant that holds a further slot, or nil if none is to spare.
func (t *Turn) borrow() *Turn {
	if t == nil {
		return nil
	}

	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()

	if t.state != holding || q.stats.Waiting > 0 || !q.mayTakeSlot(t) {
		return nil
	}

	borrowed := &Turn{Context: t.Context, queue: q, share: t.share}
	t.share.turns++
	q.grant(borrowed)
	return borrowed
}
