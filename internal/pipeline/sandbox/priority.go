package sandbox

import (
	"context"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/fair"
)

// yielder makes the process of a background job yield to requests, as the node's gate says. It belongs to the watchdog.
//
// It lowers the priority of the process, and pauses it when it exceeds the background share. A low priority alone is not
// enough: a CPU limit ignores it, and the kernel lets the server's threads queue on one core while the process has another.
type yielder struct {
	process *process
	limit   *workerLimit
	task    *fair.Task    // nil for a request
	job     *atomic.Int64 // also counts starved, for withTimeLimit; may be nil

	cpu        time.Duration // of the process, when it was last measured
	measuredAt time.Time
	resumeAt   time.Time // zero unless the process is paused
	// starved is for how long the process had work but no CPU. That counts towards no time limit.
	starved time.Duration
}

type starvationKey struct{}

// withTimeLimit is [context.WithTimeout] by a clock that stands still while a process under ctx starves. stop returns
// the time on that clock.
func withTimeLimit(ctx context.Context, limit time.Duration) (_ context.Context, stop func() time.Duration) {
	began, starved := time.Now(), new(atomic.Int64)
	elapsed := func() time.Duration { return time.Since(began) - time.Duration(starved.Load()) }

	ctx, cancel := context.WithCancel(context.WithValue(ctx, starvationKey{}, starved))
	go func() {
		defer cancel()
		for elapsed() < limit && ctxtime.Sleep(ctx, limit-elapsed()) == nil {
		}
	}()

	return ctx, func() time.Duration {
		cancel()
		return elapsed()
	}
}

func newYielder(ctx context.Context, p *process, limit *workerLimit, cpu time.Duration) *yielder {
	y := &yielder{process: p, limit: limit, task: fair.TaskOf(ctx), cpu: cpu, measuredAt: time.Now()}
	y.job, _ = ctx.Value(starvationKey{}).(*atomic.Int64)

	y.update(cpu, false)
	return y
}

// update takes the CPU time of the process so far. isWaiting says that it is known to have no work.
func (y *yielder) update(cpu time.Duration, isWaiting bool) {
	p, now := y.process, time.Now()
	used, elapsed := cpu-y.cpu, now.Sub(y.measuredAt)
	y.cpu, y.measuredAt = cpu, now

	// A process that hangs is asleep, so its time still runs out.
	isPaused := !y.resumeAt.IsZero()
	if p.hasLowPriority && !isWaiting && (isPaused || used > 0 || isRunnable(p.pid())) {
		starved := max(0, elapsed-used)
		y.starved += starved
		if y.job != nil {
			y.job.Add(int64(starved))
		}
	}

	// A pause would also delay a request that waits for this worker.
	if y.limit.isAwaitedByRequest() {
		y.resume()
		return
	}

	mustYield, resumeAt := y.task.ChargeProcess(used)
	if mustYield && lowerPriority(p.pid()) { // each time, because a thread that was just starting is missed
		p.hasLowPriority = true
	}

	switch {
	case resumeAt.Sub(now) > watchEvery && p.hasLowPriority: // a shorter pause is added to the next one
		y.resumeAt = resumeAt
		setPaused(p.cmd.Process, true)
	case !mustYield || !now.Before(y.resumeAt):
		y.resume()
	}
}

func (y *yielder) resume() {
	if !y.resumeAt.IsZero() {
		y.resumeAt = time.Time{}
		setPaused(y.process.cmd.Process, false)
	}
}
