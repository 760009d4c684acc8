package node

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/postgres"
)

// Nodes of two releases work side by side during an upgrade, and there is a way back for some
// time after it. Until that is over, all write what the earlier release can read. How far it is
// stands in the database; see postgres.Format.

// formatLook is how often a node looks at it while an upgrade is unfinished.
const formatLook = 5 * time.Second

// writes is the format of what this node may write.
func (n *Node) writes() int { return int(n.format.Load()) }

// mayWrite reports whether every release that has to read the store knows this format.
func (n *Node) mayWrite(format int) bool { return !n.cfg.shared() || n.writes() >= format }

// openFormat reads it.
func (n *Node) openFormat(ctx context.Context) error {
	return n.whenReached(ctx, func() error {
		f, err := n.database.Format(ctx)
		n.format.Store(int64(f.Version))
		return err
	})
}

// followFormat goes on with an unfinished upgrade beside everything else.
func (n *Node) followFormat() {
	if n.mayWrite(kb.FormatNewest) {
		return
	}
	n.log.Info(
		"rollback to the previous release is still possible, so new features are disabled; run granary cluster upgrade to see the rollback window",
	)
	n.beside("format", func(ctx context.Context) {
		for n.writes() < kb.FormatNewest {
			if ctxtime.Sleep(ctx, formatLook) != nil {
				return
			}
			if _, err := n.stepFormat(ctx, n.cfg.Cluster.RollbackWindow); err != nil && ctx.Err() == nil {
				n.log.Debug("failed to read the database format", "error", err)
			}
		}
	})
}

// stepFormat takes the next step that is due, and writes the format that is in force.
func (n *Node) stepFormat(ctx context.Context, keep time.Duration) (postgres.Format, error) {
	f, err := n.database.StepFormat(ctx, kb.FormatNewest, len(n.older()) == 0, keep)
	if err == nil && n.format.Swap(int64(f.Version)) < int64(f.Version) {
		n.log.Info(
			"upgrade finished: all features are enabled, and rollback to the previous release is no longer possible",
		)
	}
	return f, err
}

// older names the nodes that may run and do not know the newest format.
func (n *Node) older() (names []string) {
	for _, node := range (&operators{n}).known() {
		if !node.Self && node.mayServe() && node.format < kb.FormatNewest {
			names = append(names, node.name)
		}
	}
	return names
}

// FinishUpgrade implements operator.Cluster.
func (o *operators) FinishUpgrade(ctx context.Context, dryRun bool) (*v1.FinishUpgradeResponse, error) {
	if dryRun {
		f, err := o.n.database.Format(ctx)
		out := &v1.FinishUpgradeResponse{Finished: f.Version >= kb.FormatNewest}
		if !out.Finished {
			if out.OlderNodes = nodeNames(o.n.older()); len(out.OlderNodes) == 0 && !f.Ready.IsZero() {
				out.FinishTime = timestamppb.New(f.Ready.Add(o.n.cfg.Cluster.RollbackWindow))
			}
		}
		return out, err
	}
	for {
		f, err := o.n.stepFormat(ctx, 0)
		if err != nil || f.Version >= kb.FormatNewest {
			return &v1.FinishUpgradeResponse{Finished: err == nil}, err
		}
		if older := o.n.older(); len(older) > 0 {
			return nil, nodeState("Some nodes still run the previous release: %s. Upgrade them first.",
				strings.Join(older, ", "))
		}
		if err := ctxtime.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
	}
}
