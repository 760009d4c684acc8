package embedded

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/waits"
)

const (
	// smallCost is the size in bytes above which an operation counts as bulk.
	smallCost = 64 << 10
	// groupOps and groupCost bound one transaction.
	groupOps  = 256
	groupCost = 4 << 20
	// bulkCost bounds what bulk operations add to one transaction, and with it
	// how long a small commit waits for them.
	bulkCost = 1 << 20
	// stepCost is the cost of one batch of a deletion. A transaction takes at most one.
	stepCost = bulkCost
	// minRecordedWait exceeds the time that an idle writer takes to wake up.
	minRecordedWait = time.Millisecond
)

// The states of an operation. The submitter and the writer race to move it out of opWaiting. If the submitter
// wins, its context has ended and nothing is written. If the writer wins, the operation runs to its end
// regardless of the context.
const (
	opWaiting int32 = iota
	opTaken
	opCancelled
)

// op is one atomic unit of work for the writer.
type op struct {
	tenant string // the tenant that is charged; "" is the store itself
	run    func(*txn) error
	cost   int       // bytes it writes, roughly
	due    time.Time // how long it may linger for batching; zero means urgent
	taken  time.Time // when its transaction began
	state  atomic.Int32
	done   chan error // capacity 1
	err    error      // the result of run; only the writer accesses it
}

// writer owns the only write connection, and implements group commit. It runs the queued operations in one
// transaction, each in its own savepoint, commits with one fsync, and then sends each its result.
//
//	waiting ──take──▶ run in savepoint ──▶ COMMIT ──▶ done
//	   └──context ended──▶ cancelled, nothing written
type writer struct {
	path     string
	log      *slog.Logger
	queue    *queue
	quit     chan struct{} // closed by stop
	done     chan struct{} // closed when the loop has ended
	stopOnce sync.Once
	groupOps int // changed only by a benchmark

	checkpointer *checkpointer
	sinceRequest int // bytes written since the last checkpoint request

	reserve     *reserve
	claimed     bool // claimFreeSpace has run since the reserve was released
	hitDiskFull bool // a write failed because the disk is full

	db    *sql.DB
	conn  *sql.Conn // nil after a failed commit, until it is opened again
	stmts map[string]*sql.Stmt

	chunkHashes, vectorHashes hashIndex

	groups  atomic.Int64
	ops     atomic.Int64
	largest atomic.Int64
}

func newWriter(path string, db *sql.DB, r *reserve, log *slog.Logger) *writer {
	return &writer{
		path:         path,
		log:          log,
		db:           db,
		reserve:      r,
		queue:        newQueue(),
		quit:         make(chan struct{}),
		done:         make(chan struct{}),
		groupOps:     groupOps,
		stmts:        map[string]*sql.Stmt{},
		chunkHashes:  hashIndex{table: "chunk_hashes", insert: indexChunks, capacity: recentHashes},
		vectorHashes: hashIndex{table: "vector_hashes", insert: indexVectors, capacity: recentHashes},
	}
}

// submit queues one operation and waits for its result. If ctx ends before the writer takes the operation, it
// returns ctx's error and nothing is written.
func (w *writer) submit(ctx context.Context, tenant string, cost int, run func(*txn) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	o := &op{tenant: tenant, run: run, cost: cost, done: make(chan error, 1)}
	if storeapi.IsBatchable(ctx) {
		o.due = time.Now().Add(lingerTime)
	}

	queued := time.Now()
	if !w.queue.put(o) {
		return errClosed()
	}
	err := w.await(ctx, o)

	if waited := o.taken.Sub(queued); waited >= minRecordedWait {
		waits.Database.Count(waited)
		waits.Database.Trace(ctx, waited)
	}
	return err
}

func (w *writer) await(ctx context.Context, o *op) error {
	var cancelErr error
	select {
	case err := <-o.done:
		return err
	case <-ctx.Done():
		cancelErr = ctx.Err()
	case <-w.done:
		cancelErr = errClosed()
	}
	if o.state.CompareAndSwap(opWaiting, opCancelled) {
		return cancelErr
	}
	return <-o.done
}

func errClosed() error { return fmt.Errorf("%w: the store is closed", storeapi.ErrUnavailable) }

// start runs the loop until stop.
func (w *writer) start() { go w.loop() }

// stop ends the loop after the current transaction. Queued operations fail with ErrUnavailable. It is
// idempotent.
func (w *writer) stop() {
	w.stopOnce.Do(func() { close(w.quit) })
	<-w.done
}

func (w *writer) loop() {
	defer close(w.done)
	defer w.dropConn()
	for {
		group := w.nextGroup()
		if group == nil {
			w.rejectQueued()
			return
		}
		if len(group) > 0 {
			w.commitGroup(group)
		}
	}
}

// nextGroup waits for operations, and takes those of one transaction. The group is empty if they were all
// canceled, and nil if the writer must stop.
func (w *writer) nextGroup() []*op {
	for {
		select {
		case <-w.quit:
			return nil
		default:
		}
		group, wait := w.queue.next(w.groupOps)
		if group != nil {
			return group
		}
		if !w.pause(wait) {
			return nil
		}
	}
}

// pause waits for a new operation, for at most wait unless that is 0. It returns false if the writer must stop.
func (w *writer) pause(wait time.Duration) bool {
	var late <-chan time.Time
	if wait > 0 {
		t := time.NewTimer(wait)
		defer t.Stop()
		late = t.C
	}
	select {
	case <-w.quit:
		return false
	case <-w.queue.arrived:
	case <-late:
	}
	return true
}

// rejectQueued closes the queue, and fails the operations in it.
func (w *writer) rejectQueued() {
	for _, o := range w.queue.close() {
		if o.state.CompareAndSwap(opWaiting, opTaken) {
			o.done <- errClosed()
		}
	}
}
