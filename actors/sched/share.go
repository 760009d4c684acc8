package sched

import (
	"slices"
	"time"
)

// share is the scheduling state of one tenant or one knowledge base.
type share struct {
	used    time.Duration // virtual time reached
	running int
	pending time.Duration // estimated cost of the running tasks
	granted time.Time     // tenants only: time of the last grant
	waiters []*waiter     // knowledge bases only
	queues  [3]slotQueue  // tenants only: keyword indexing, embedding, background work
}

// slotQueue shares a tenant's slots between its knowledge bases.
type slotQueue struct {
	kbs     map[string]*share
	waiting []*share      // the kbs that have waiters, in order of arrival
	clock   time.Duration // virtual time of the last grant
}

type waiter struct {
	ready    chan struct{}
	limit    int
	work     Work
	estimate time.Duration // set when the slot is granted
}

// queue returns the tenant's queue for a task.
func (h *share) queue(w Work) *slotQueue {
	switch {
	case w.LowPriority:
		return &h.queues[2]
	case w.Stage == StageEmbed:
		return &h.queues[1]
	}
	return &h.queues[0]
}

// next returns the tenant's knowledge base to serve next, and its queue.
func (h *share) next() (q *slotQueue, best *share) {
	for i := range h.queues {
		q = &h.queues[i]
		for _, k := range q.waiting {
			if best == nil || k.virtualTime() < best.virtualTime() {
				best = k
			}
		}
		if best != nil {
			return q, best
		}
	}
	return nil, nil
}

func (h *share) virtualTime() time.Duration { return h.used + h.pending }

func (h *share) hasWaiters() bool {
	return len(h.queues[0].waiting)+len(h.queues[1].waiting)+len(h.queues[2].waiting) > 0
}

// remove removes a waiter of a knowledge base from the queue.
func (q *slotQueue) remove(k *share, at int) {
	if k.waiters = slices.Delete(k.waiters, at, at+1); len(k.waiters) == 0 {
		q.waiting = slices.DeleteFunc(q.waiting, func(o *share) bool { return o == k })
	}
}
