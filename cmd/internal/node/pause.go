package node

import (
	"context"
)

// openPause reads the pause before anything that it holds back starts, and follows it to its end.
func (n *Node) openPause(ctx context.Context) error {
	if err := n.retryWhileUnreachable(ctx, func() error { return n.pause.Refresh(ctx) }); err != nil {
		return err
	}
	if n.pause.IsPaused() {
		n.log.Warn("the cluster is paused", "detail", n.pause.Message())
		n.spawn("pause", func(ctx context.Context) { n.pause.AwaitResume(ctx, n.log) })
	}

	// doctor reports it too, so a failed read need not end the start.
	if revival, _ := n.pause.Store.Revival(ctx); revival.IsPending() {
		n.log.Warn("a restore awaits a decision", "detail", revival.Problem(), "fix", revival.Fix())
	}
	return n.metrics.Recovery(n.pause.IsPaused, n.heartbeat.RewindReports)
}
