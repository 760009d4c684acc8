package metrics

import "github.com/prometheus/client_golang/prometheus"

// DatabaseWritable registers whether the node's heartbeats reach PostgreSQL.
func (r *Registry) DatabaseWritable(writable func() bool) error {
	return r.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "granary_postgres_writable",
		Help: "1 while PostgreSQL accepts this node's heartbeats. Unlike the circuit breakers, it needs no requests.",
	},
		func() float64 { return boolValue(writable()) }))
}

// Recovery registers whether the cluster is paused, and whether its database went back in time.
func (r *Registry) Recovery(paused func() bool, rewindReports func() int64) error {
	return r.register(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "granary_cluster_paused",
			Help: "1 while a restored or copied cluster sends no webhooks, runs no scheduled syncs, and uses neither Qdrant nor Redis.",
		},
			func() float64 { return boolValue(paused()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "granary_cluster_rewind_reports",
			Help: "Unacknowledged reports that the database went back in time, one for each node and rewind.",
		},
			func() float64 { return float64(rewindReports()) }))
}
