package fair

import (
	"context"
	"math"
	"sync/atomic"
	"time"
)

// quantum is for how long a task keeps its core across checkpoints.
const quantum = 2 * time.Millisecond

// Task is work that takes short grants from a [Gate]. It is also the work's context, so that the code which computes
// can call [Checkpoint], and that which waits can call [Pause]. One goroutine at a time may do so.
type Task struct {
	context.Context
	gate      *Gate
	tenant    string
	turn      atomic.Pointer[Turn]
	allowance atomic.Int64 // the nanoseconds of CPU time for which it still counts as a request
	waited    atomic.Int64 // nanoseconds

	grantedAt time.Time
	charged   time.Duration // to the allowance
	waitUntil time.Time     // zero if there is no deadline
}

type taskKey struct{}

// Begin returns a task that holds no core yet. It counts as a request until it has used allowance of CPU time. The
// caller must call [Task.End].
func (g *Gate) Begin(ctx context.Context, tenant string, allowance time.Duration) *Task {
	t := &Task{Context: ctx, gate: g, tenant: tenant}
	t.allowance.Store(int64(allowance))

	// Waiting must not make work fail, because it would be repeated.
	if deadline, ok := ctx.Deadline(); ok {
		t.waitUntil = time.Now().Add(time.Until(deadline) / 4)
	}
	return t
}

// Run runs background work, which should call [Checkpoint] between its steps. A nil Gate just calls it.
func (g *Gate) Run(ctx context.Context, tenant string, work func(context.Context) error) error {
	if g == nil {
		return work(ctx)
	}

	task := g.Begin(ctx, tenant, 0)
	defer task.End()
	return work(task)
}

// Hold waits for one grant of background work, or until ctx ends.
func (g *Gate) Hold(ctx context.Context, tenant string) (release func()) {
	task := g.Begin(ctx, tenant, 0)
	_ = Checkpoint(task) // the work checks its context itself
	return task.End
}

// Spend waits for a tenant's turn, and charges it an estimate of background work that cannot hold a core.
func (g *Gate) Spend(ctx context.Context, tenant string, cost time.Duration) {
	task := g.Begin(ctx, tenant, 0)
	defer task.End()
	_ = Checkpoint(task) // the work checks its context itself

	g.mu.Lock()
	defer g.mu.Unlock()
	turn := task.turn.Load()
	turn.since = turn.since.Add(-cost)
}

// Value implements [context.Context].
func (t *Task) Value(key any) any {
	switch key.(type) {
	case taskKey:
		return t
	case turnKey:
		return t.turn.Load()
	}
	return t.Context.Value(key)
}

// TaskOf returns the task that a context is derived from, or nil.
func TaskOf(ctx context.Context) *Task {
	t, _ := ctx.Value(taskKey{}).(*Task)
	return t
}

// Checkpoint waits until the task of ctx may compute for the next few milliseconds. It is cheap, and its only error is
// that of ctx, which need not have a task. The caller must hold no lock that a request may need.
func Checkpoint(ctx context.Context) error {
	t := TaskOf(ctx)
	if t == nil || time.Since(t.grantedAt) < quantum {
		return ctx.Err()
	}
	t.Release()

	wait := ctx
	if !t.waitUntil.IsZero() {
		var cancel context.CancelFunc
		wait, cancel = context.WithDeadline(ctx, t.waitUntil)
		defer cancel()
	}

	began := time.Now()
	_ = t.nextTurn().Acquire(wait) // after waitUntil, the task goes on without a grant
	t.grantedAt = time.Now()
	t.AddWait(t.grantedAt.Sub(began))
	return ctx.Err()
}

// nextTurn returns the task's turn in the queue of its class.
func (t *Task) nextTurn() *Turn {
	queue := t.gate.upload
	if t.IsBackground() {
		queue = t.gate.background
	}

	turn := t.turn.Load()
	if turn == nil || turn.queue != queue {
		t.End()
		turn, _ = queue.Enter(t.Context, t.tenant) // these queues are never full
		t.turn.Store(turn)
	}
	return turn
}

// Release gives up the task's core until its next checkpoint.
func (t *Task) Release() {
	if turn := t.turn.Load(); turn != nil {
		turn.Release()
		used := turn.usedSoFar()
		t.allowance.Add(int64(t.charged - used))
		t.charged = used
	}
	t.grantedAt = time.Time{}
}

// End leaves the gate until the next checkpoint, if there is one.
func (t *Task) End() {
	t.Release()
	if turn := t.turn.Swap(nil); turn != nil {
		turn.End()
	}
	t.charged = 0
}

// Hurry makes the task count as a request from now on, because one waits for it. Any goroutine may call it.
func (t *Task) Hurry() {
	t.allowance.Store(math.MaxInt64)
	t.turn.Load().Release() // ends a wait for the background share
}

// AddWait records that the task or its child process could not compute. Any goroutine may call it, also on a nil Task.
func (t *Task) AddWait(d time.Duration) {
	if t != nil {
		t.waited.Add(int64(d))
	}
}

// Waited returns the sum of those times, and of the waits at checkpoints.
func (t *Task) Waited() time.Duration {
	if t == nil {
		return 0
	}
	return time.Duration(t.waited.Load())
}

// IsBackground reports whether the task no longer counts as a request. It is false for a nil Task.
func (t *Task) IsBackground() bool { return t != nil && t.allowance.Load() <= 0 }

// ChargeProcess accounts for CPU time that a child process has used for the task, on any goroutine. It reports whether
// the process must yield to requests. It then counts towards the background share, and must pause until resumeAt.
func (t *Task) ChargeProcess(used time.Duration) (mustYield bool, resumeAt time.Time) {
	if t == nil || t.allowance.Add(-int64(used)) > 0 {
		return false, resumeAt
	}

	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.mustYield(t.tenant) {
		return false, resumeAt
	}

	g.noteUse(t.tenant)
	if used > 0 {
		resumeAt = g.share.charge(used)
	}
	return true, resumeAt
}
