package fair

import (
	"context"
	"math"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const (
	// minShare is the part of the cores that background work always gets.
	minShare = 0.1
	// maxBurst is how much unused share can be saved up, which makes up for late timers.
	maxBurst = 5 * time.Millisecond

	// A probe sleeps for probeEvery. If it wakes more than maxDelay late, a request would have waited as long for a
	// thread, whether Go's scheduler or the kernel is the cause. Timers alone are up to a millisecond late.
	probeEvery = 5 * time.Millisecond
	maxDelay   = 3 * time.Millisecond
	// The share is adjusted after each probesPerStep, which is about the usual period of a CPU limit.
	probesPerStep = 20

	// Each late probe multiplies the share by decrease, and each step by increase. They balance when about one probe
	// in forty is late.
	decrease = 0.85
	increase = 1.08
	// throttlingPenalty counts a step in which the cgroup was throttled as so many late probes.
	throttlingPenalty = 3
)

// backgroundShare is the CPU time that background work gets beside requests. The gate's mutex guards it.
type backgroundShare struct {
	cores, least, most float64

	paidUntil time.Time // when the share will have covered all that was used
	resumeAt  time.Time // the earliest time of the next grant
	usedAt    time.Time
	sharedAt  time.Time // when it was last used beside another tenant's calls
}

func newBackgroundShare(cores int) backgroundShare {
	most := float64(max(1, cores-1))
	return backgroundShare{cores: most, least: minShare * float64(cores), most: most}
}

// noteUse records that a tenant's work is held to the share, which is regulated only then.
func (g *Gate) noteUse(tenant string) {
	g.share.usedAt = time.Now()
	if g.callers.hasNeighbor(tenant) {
		g.share.sharedAt = g.share.usedAt
	}
}

// charge accounts for CPU time that has just been used, and returns when its user may go on.
func (s *backgroundShare) charge(used time.Duration) time.Time {
	if earliest := time.Now().Add(-used - maxBurst); s.paidUntil.Before(earliest) {
		s.paidUntil = earliest
	}

	s.paidUntil = s.paidUntil.Add(time.Duration(float64(used) / s.cores))
	return s.paidUntil
}

// Regulate sizes the background share until ctx ends. throttledPeriods counts how often the kernel has paused the
// process for its CPU limit.
func (g *Gate) Regulate(ctx context.Context, throttledPeriods func() int64) {
	for ctxtime.Sleep(ctx, probesPerStep*probeEvery) == nil {
		for isInUse := g.adjust(0, 0, false); isInUse && ctx.Err() == nil; {
			before := throttledPeriods()
			late, queued := g.probe(ctx)
			isInUse = g.adjust(late, queued, throttledPeriods() > before)
		}
	}
}

// probe counts how often a goroutine wakes late, and how often it finds requests waiting at the gate.
func (g *Gate) probe(ctx context.Context) (late, queued int) {
	for range probesPerStep {
		due := time.Now().Add(probeEvery)
		if ctxtime.Sleep(ctx, probeEvery) != nil {
			break
		}
		if time.Since(due) > maxDelay {
			late++
		}

		g.mu.Lock()
		if g.countRequests().Waiting > 0 {
			queued++
		}
		g.mu.Unlock()
	}
	return late, queued
}

// adjust changes the share, and reports whether it is in use.
func (g *Gate) adjust(late, queued int, wasThrottled bool) (isInUse bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := &g.share

	if wasThrottled {
		late += throttlingPenalty
	}

	// A tenant that is alone gives up more than one core only for requests that wait at the gate.
	if time.Since(s.sharedAt) > callGap {
		late = 0
	}
	s.cores = min(max(s.cores*increase*math.Pow(decrease, float64(late+queued)), s.least), s.most)

	return time.Since(s.usedAt) < backlogGap
}

// BackgroundShare returns the part of the cores that background work may use now, from 0.1 to 1.
func (g *Gate) BackgroundShare() float64 {
	g.mu.Lock()
	defer g.mu.Unlock()

	if time.Since(g.share.usedAt) >= backlogGap {
		return 1
	}
	return g.share.cores / float64(g.cores)
}

// IsSaturated reports whether requests leave background work little more than its least share.
func (g *Gate) IsSaturated() bool { return g.BackgroundShare() < 2*minShare }
