package kbgrain

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/fair"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// queueKind names the fair queue in which the part of an operation that runs off the mailbox waits for other tenants.
type queueKind uint8

const (
	// queueStore is for operations that mostly read or write the store, which shares its connections or its writer.
	// Reads count in [sched.Queues.Read], and take a slot there if the store runs in this process.
	queueStore queueKind = iota
	// queueSearch is [sched.Queues.Search].
	queueSearch
	// queueScan is [sched.Queues.Scan].
	queueScan
)

// runQueued runs work in the queue of a call's operation, and charges its time to the knowledge base. It blocks, so it
// must run off the mailbox.
func (b *base) runQueued(ctx context.Context, c grain.Call, work func(context.Context) error) error {
	m, _ := c.Request().(*nodev1.KnowledgeBaseCall)
	return b.runInQueue(ctx, b.operations.lookUp(m), work)
}

// runInQueue is runQueued for work that is like that of another operation than its call's.
func (b *base) runInQueue(ctx context.Context, op *operation, work func(context.Context) error) error {
	queue, needsSlot := b.cfg.queueOf(op)

	id := b.ID()
	turn, err := sched.Enter(ctx, queue, id.Tenant)
	if err != nil {
		return err
	}
	defer func() {
		used := turn.End()
		b.cfg.Queues.Usage.Add(id.Tenant, id.ID, used)
		if op.kind == kindSearch {
			b.cfg.Queues.SearchUsage.Add(id.Tenant, id.ID, used)
		}
	}()

	if needsSlot {
		if err := turn.Acquire(ctx); err != nil {
			return err
		}
	}
	return work(turn)
}

// queueOf returns an operation's queue, and whether the operation starts with a slot.
func (c *Config) queueOf(op *operation) (queue *fair.Queue, needsSlot bool) {
	switch op.queue {
	case queueStore:
		queue, needsSlot = c.Queues.Read, c.SingleNode
	case queueSearch:
		queue, needsSlot = c.Queues.Search, op.kind != kindSearch // a search takes its slot if it misses the caches
	case queueScan:
		queue, needsSlot = c.Queues.Scan, true
	}
	return queue, needsSlot
}
