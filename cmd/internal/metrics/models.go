package metrics

import "github.com/prometheus/client_golang/prometheus"

// MissingModels registers the number of local models that the node lacks.
func (r *Registry) MissingModels(count func() int) error {
	return r.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "granary_models_missing",
		Help: "Local embedding models that the node lacks, although a knowledge base uses them or it tries to download them.",
	}, func() float64 { return float64(count()) }))
}
