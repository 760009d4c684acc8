package compare

import (
	"context"
	"time"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/dev/internal/procstat"
	"granary.dev/granary/internal/ctxtime"
)

// onBoth runs a step on one server and then on the other, and adds their CPU time to a hot path. Steps are short and
// the servers take turns to go first, so that a machine whose speed drifts slows both alike.
//
// It reports false if a server fails. That is a loss if only the new one does.
func onBoth[T any](
	c *comparison,
	path hotPath,
	subject string,
	step func(*devserver.Client) (T, error),
) (older, newer T, ok bool) {
	var results [2]T
	var errs [2]error
	var used [2]time.Duration

	timing := &c.report.timings[path]
	for turn := range c.servers {
		i := (timing.steps + turn) % len(c.servers)
		before := procstat.TreeCPU(c.servers[i].PID)
		results[i], errs[i] = step(c.servers[i])
		used[i] = procstat.TreeCPU(c.servers[i].PID) - before
	}

	switch {
	case errs[0] != nil:
		c.report.add(notCompared, subject, "%s: %v", pathNames[path], errs[0])
	case errs[1] != nil:
		c.report.add(newFailures, subject, "%s: %v", pathNames[path], errs[1])
	default:
		timing.steps++
		timing.older += used[0]
		timing.newer += used[1]
	}
	return results[0], results[1], errs[0] == nil && errs[1] == nil
}

// awaitIdle waits for the work that follows a write, such as merges, so that it is not charged to the next step.
func awaitIdle(ctx context.Context, server *devserver.Client) error {
	const quiet = 200 * time.Millisecond
	for {
		before := procstat.TreeCPU(server.PID)
		if err := ctxtime.Sleep(ctx, quiet); err != nil || procstat.TreeCPU(server.PID)-before <= procstat.Tick {
			return err
		}
	}
}
