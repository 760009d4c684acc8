package clusterops

import (
	"context"
	"encoding/json"

	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/gateway/service/operator"
	v1 "granary.dev/granary/proto/gen/granary/v1"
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

// Resume implements operator.Overview. An undecided revival does not prevent it, because the API is served anyway.
func (s *Service) Resume(ctx context.Context, keepRestored bool) (*v1.ResumeClusterResponse, error) {
	store := s.cfg.Pause.Store
	if keepRestored {
		if err := store.ClearRevival(ctx); err != nil {
			return nil, err
		}
	}
	revival, err := store.Revival(ctx)
	if err != nil {
		return nil, err
	}

	res := &v1.ResumeClusterResponse{}
	if revival.IsPending() {
		res.Warnings = []string{revival.Problem() + ". " + revival.Fix()}
	}
	res.Resumed, err = s.cfg.Pause.Resume(ctx)
	return res, err
}
