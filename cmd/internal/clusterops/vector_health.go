package clusterops

import (
	"context"

	"granary.dev/granary/gateway/service/operator"
)

func (s *Service) lostVectorScopes() int64 {
	if s.cfg.Qdrant == nil {
		return 0
	}
	return int64(s.cfg.Qdrant.LostScopes())
}

// vectorHealth adds the problems of Qdrant. All of them leave keyword search working.
func (s *Service) vectorHealth(ctx context.Context, h healthReport, peers []*peer) {
	const lost = "Qdrant has lost the vectors of knowledge bases on node %s. Run granary cluster repair-vectors."
	for _, p := range peers {
		if p.lostVectorScopes > 0 {
			h.add(operator.HealthVectorsLost, degraded, p.name, p.lostVectorScopes, lost, p.name)
		}
	}
	if s.cfg.Qdrant == nil || s.cfg.Pause.IsPaused() {
		return
	}

	problems, err := s.cfg.Qdrant.Inspect(ctx)
	if err != nil {
		h.add(operator.HealthDependencyAway, degraded, "", 0, "%s", describeVectorError(err))
	}
	for _, p := range problems {
		h.add(string(p.Kind), degraded, "", 0, "%s. %s", p, p.Remedy())
	}
}
