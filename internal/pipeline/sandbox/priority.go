package sandbox

import (
	"context"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/waits"
)

// yielder makes the process of a background job yield to requests, as the node's gate says. It belongs to the watchdog.
//
// It lowers the priority of the process, and pauses it when it exceeds the background share. A low priority alone is not
// enough: a CPU limit ignores it, and the kernel lets the server's threads queue on one core while the process has another.
type yielder struct {
	process *process
	limit   *workerLimit
	task    *fair.Task // nil for a request

	cpu        time.Duration // of the process, when it was last measured
	measuredAt time.Time
	resumeAt   time.Time // zero unless the process is paused
	// starved is for how long the process had work but no CPU. That counts towards no time limit.
	starved time.Duration
}

// withTimeLimit is [context.WithTimeout] by a clock that stands still while the task of ctx waits for the CPU.
// stop returns the time on that clock.
func withTimeLimit(ctx context.Context, limit time.Duration) (_ context.Context, stop func() time.Duration) {
	task := fair.TaskOf(ctx)
	began, waited := time.Now(), task.Waited()
	elapsed := func() time.Duration { return time.Since(began) - (task.Waited() - waited) }

	ctx, cancel := context.WithCancel(ctx)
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
		y.task.AddWait(starved)
	}

	// A pause would also delay a request that waits for this process to end.
	if y.limit.waitingRequests.Load() > 0 {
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

// end lets the process run, and records what it has waited.
func (y *yielder) end() {
	y.resume()
	if y.starved > 0 && y.task != nil {
		waits.Background.Count(y.starved)
		waits.Background.Trace(y.task, y.starved)
	}
}

func (y *yielder) resume() {
	if !y.resumeAt.IsZero() {
		y.resumeAt = time.Time{}
		setPaused(y.process.cmd.Process, false)
	}
}
