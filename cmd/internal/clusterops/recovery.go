package clusterops

import (
	"context"
	"encoding/json"

	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/gateway/service/operator"
)

// rewindHealth adds the reports that no operator has acknowledged.
func (s *Service) rewindHealth(ctx context.Context, h healthReport) {
	if !s.isCluster() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	stored, _ := s.cfg.Database.RewindReports(ctx) // storeHealth reports an unavailable store
	for _, encoded := range stored {
		var r rewind.Report
		if json.Unmarshal(encoded, &r) == nil {
			h.add(operator.HealthRewound, degraded, r.Node, int64(r.Journals),
				"%s Clear this with granary cluster acknowledge-rewind.", r.String())
		}
	}
}

// AcknowledgeRewind implements operator.Cluster.
func (s *Service) AcknowledgeRewind(ctx context.Context) (int64, error) {
	return s.cfg.Database.DeleteRewindReports(ctx)
}

// Resume implements operator.Overview.
func (s *Service) Resume(ctx context.Context) (bool, error) { return s.cfg.Pause.Resume(ctx) }
