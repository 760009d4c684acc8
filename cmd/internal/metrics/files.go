package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Files registers a gauge that is 1 while changed certificate or key files cannot be loaded.
func (r *Registry) Files(name string, refused func() bool) error {
	return r.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "granary_changed_files_refused",
		Help:        "1 while changed certificate or key files are invalid and the previous ones stay in use: api, nodes, gossip, secrets.",
		ConstLabels: prometheus.Labels{"files": name},
	}, func() float64 { return boolValue(refused()) }))
}

// Certificate registers the expiry time of one of the node's certificates.
func (r *Registry) Certificate(name string, ends func() time.Time) error {
	return r.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "granary_certificate_expiry_timestamp_seconds",
		Help:        "Expiry time of the TLS certificate in use: api, nodes (node-to-node).",
		ConstLabels: prometheus.Labels{"certificate": name},
	}, func() float64 { return float64(ends().Unix()) }))
}
