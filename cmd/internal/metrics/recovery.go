package metrics

import "github.com/prometheus/client_golang/prometheus"

// Paused shows whether the cluster is paused.
func (r *Registry) Paused(paused func() bool) error {
	return r.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "granary_cluster_paused",
		Help: "1 while a restored or copied cluster sends no webhooks, runs no scheduled syncs, and uses neither Qdrant nor Redis."},
		func() float64 { return truth(paused()) }))
}
