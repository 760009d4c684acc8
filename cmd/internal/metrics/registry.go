package metrics

import (
	"fmt"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// MaxTenants is the maximum number of tenants that can have their own series.
const MaxTenants = 100

// Registry holds the metrics of one node. Create it with [New].
type Registry struct {
	reg *prometheus.Registry

	Calls   *Calls
	Appends *Appends
	Leases  *Leases
	Steps   *Steps

	Searches *Searches
	Answers  *Answers
}

// New creates a node's registry, with its build information and the metrics of the process and the Go runtime.
// tenants lists the tenants that get their own series.
func New(version, node string, tenants []string) (*Registry, error) {
	if len(tenants) > MaxTenants {
		return nil, fmt.Errorf("metrics: %d tenants are more than %d", len(tenants), MaxTenants)
	}
	r := &Registry{
		reg:      prometheus.NewRegistry(),
		Calls:    newCalls(tenants),
		Appends:  newAppends(),
		Leases:   newLeases(),
		Steps:    newSteps(),
		Searches: newSearches(),
		Answers:  newAnswers(),
	}
	build := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "granary_build_info",
		Help: "Always 1. The labels identify the node and its version.",
	},
		[]string{"version", "node", "go_version"})
	build.WithLabelValues(version, node, runtime.Version()).Set(1)
	all := []prometheus.Collector{
		build,
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	}
	if limit, ok := MemoryLimit(); ok {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "granary_memory_limit_bytes",
			Help: "Memory available to the process: the cgroup limit, or the machine's RAM.",
		},
			func() float64 { return limit }))
	}
	all = append(all, r.Calls.collectors()...)
	all = append(all, r.Appends.collectors()...)
	all = append(all, r.Leases.requests, r.Steps.seconds, r.Steps.filled)
	all = append(all, r.Searches.collectors()...)
	all = append(all, r.Answers.collectors()...)
	return r, r.register(all...)
}

func (r *Registry) register(all ...prometheus.Collector) error {
	for _, c := range all {
		if err := r.reg.Register(c); err != nil {
			return fmt.Errorf("metrics: %w", err)
		}
	}
	return nil
}

// statsCollector is a collector for a component's struct of counters. It reads the struct once per scrape.
type statsCollector[S any] struct {
	stats  func() S
	fields []field[S]
}

// field is one series, whose value is read from the struct.
type field[S any] struct {
	desc   *prometheus.Desc
	kind   prometheus.ValueType
	of     func(S) float64
	labels []string
}

// number is the set of types that counters and gauges can be read from.
type number interface{ ~int32 | ~int64 | ~float64 }

// counter returns a counter without labels.
func counter[S any, N number](name, help string, of func(S) N) field[S] {
	return field[S]{
		prometheus.NewDesc(name, help, nil, nil),
		prometheus.CounterValue,
		func(s S) float64 { return float64(of(s)) },
		nil,
	}
}

// gauge returns a gauge without labels.
func gauge[S any, N number](name, help string, of func(S) N) field[S] {
	return field[S]{
		prometheus.NewDesc(name, help, nil, nil),
		prometheus.GaugeValue,
		func(s S) float64 { return float64(of(s)) },
		nil,
	}
}

// labelSeries is the series for one value of a label.
type labelSeries[S any] struct {
	value string
	of    func(S) int64
}

func byLabel[S any](name, help, label string, kind prometheus.ValueType, parts ...labelSeries[S]) []field[S] {
	desc := prometheus.NewDesc(name, help, []string{label}, nil)
	out := make([]field[S], len(parts))
	for i, p := range parts {
		out[i] = field[S]{desc, kind, func(s S) float64 { return float64(p.of(s)) }, []string{p.value}}
	}
	return out
}

// Describe implements prometheus.Collector.
func (c *statsCollector[S]) Describe(ch chan<- *prometheus.Desc) {
	described := make(map[*prometheus.Desc]bool)
	for _, f := range c.fields {
		if !described[f.desc] {
			described[f.desc] = true
			ch <- f.desc
		}
	}
}

// Collect implements prometheus.Collector.
func (c *statsCollector[S]) Collect(ch chan<- prometheus.Metric) {
	s := c.stats()
	for _, f := range c.fields {
		ch <- prometheus.MustNewConstMetric(f.desc, f.kind, f.of(s), f.labels...)
	}
}

func boolValue(ok bool) float64 {
	if ok {
		return 1
	}
	return 0
}
