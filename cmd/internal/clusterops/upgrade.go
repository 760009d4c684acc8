package clusterops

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

// Nodes of two releases run side by side during an upgrade, and a rollback stays possible for some time
// afterwards. Until then, all nodes write the previous release's format. The database records the progress,
// see postgres.Format.

// formatPollInterval is how often a node checks an unfinished upgrade.
const formatPollInterval = 5 * time.Second

// FollowUpgrade advances an unfinished upgrade, and returns when it has finished or ctx ends.
func (s *Service) FollowUpgrade(ctx context.Context) {
	if s.cfg.Format.Version() < kb.FormatNewest {
		s.cfg.Logger.Info("rollback to the previous release is still possible, so new features are disabled; " +
			"run granary cluster upgrade to see the rollback window")
	}

	for s.cfg.Format.Version() < kb.FormatNewest {
		if ctxtime.Sleep(ctx, formatPollInterval) != nil {
			return
		}

		if _, err := s.advanceFormat(ctx, s.cfg.RollbackWindow); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Debug("failed to read the database format", "error", err)
		}
	}
}

// advanceFormat takes the upgrade's next step if it is due, and adopts the format that is then in force.
func (s *Service) advanceFormat(ctx context.Context, keep time.Duration) (postgres.Format, error) {
	f, err := s.cfg.Database.StepFormat(ctx, kb.FormatNewest, len(s.outdatedNodes()) == 0, keep)
	if err == nil && s.cfg.Format.adopt(f.Version) {
		s.cfg.Logger.Info(
			"upgrade finished: all features are enabled, and rollback to the previous release is no longer possible",
		)
	}
	return f, err
}

// outdatedNodes names the running nodes that do not know the newest format.
func (s *Service) outdatedNodes() (names []string) {
	for _, node := range s.knownPeers() {
		if !node.Self && node.mayBeRunning() && node.format < kb.FormatNewest {
			names = append(names, node.name)
		}
	}
	return names
}

// FinishUpgrade implements operator.Cluster.
func (s *Service) FinishUpgrade(ctx context.Context, dryRun bool) (*v1.FinishUpgradeResponse, error) {
	if dryRun {
		f, err := s.cfg.Database.Format(ctx)
		out := &v1.FinishUpgradeResponse{Finished: f.Version >= kb.FormatNewest}
		if !out.Finished {
			if out.OlderNodes = nodeNames(s.outdatedNodes()); len(out.OlderNodes) == 0 && !f.Ready.IsZero() {
				out.FinishTime = timestamppb.New(f.Ready.Add(s.cfg.RollbackWindow))
			}
		}
		return out, err
	}
	for {
		f, err := s.advanceFormat(ctx, 0)
		if err != nil || f.Version >= kb.FormatNewest {
			return &v1.FinishUpgradeResponse{Finished: err == nil}, err
		}
		if older := s.outdatedNodes(); len(older) > 0 {
			return nil, nodeStateError("Some nodes still run the previous release: %s. Upgrade them first.",
				strings.Join(older, ", "))
		}
		if err := ctxtime.Sleep(ctx, time.Second); err != nil {
			return nil, err
		}
	}
}
