package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/storage/qdrant"
)

// VectorStore registers the metrics of Qdrant's health.
func (r *Registry) VectorStore(status func() qdrant.Status) error {
	fields := []field[qdrant.Status]{
		gauge("granary_vector_store_lost_knowledge_bases",
			"Knowledge bases that this node has found in the last 15 minutes to have lost their vectors in Qdrant.",
			func(s qdrant.Status) float64 { return float64(s.LostScopes) }),
	}

	faulty := prometheus.NewDesc(
		"granary_vector_store_faulty_collections",
		"Collections in Qdrant by their worst problem: VECTOR_SHARDS_UNAVAILABLE, VECTOR_REPLICAS_DEAD, VECTOR_COPIES_MISSING.",
		[]string{"reason"},
		nil,
	)
	for _, kind := range qdrant.ProblemKinds() {
		count := func(s qdrant.Status) (n float64) {
			for _, p := range s.Problems {
				if p.Kind == kind {
					n++
				}
			}
			return n
		}
		fields = append(fields, field[qdrant.Status]{faulty, prometheus.GaugeValue, count, []string{string(kind)}})
	}
	return r.register(&statsCollector[qdrant.Status]{status, fields})
}
