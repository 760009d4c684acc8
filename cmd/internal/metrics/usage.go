package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/gateway/report"
)

// Usage registers the product usage metrics (F2). They cover the whole cluster, so all nodes report the same
// values.
func (r *Registry) Usage(recent func() report.Recent) error {
	type s = report.Recent
	windows := []struct {
		name string
		of   func(s) report.Figures
	}{
		{"today", func(s s) report.Figures { return s.Today }},
		{"yesterday", func(s s) report.Figures { return s.Yesterday }},
		{"30d", func(s s) report.Figures { return s.Month }},
	}
	fields := []field[s]{gauge("granary_usage_age_seconds", "Age of the usage figures, normally up to about a minute.",
		func(s s) float64 { return s.Age(time.Now()) })}
	sum := func(of func(report.Figures) int64) func(report.Figures) float64 {
		return func(f report.Figures) float64 { return float64(of(f)) }
	}
	for _, m := range []struct {
		name, help string
		of         func(report.Figures) float64
	}{
		{"granary_usage_active_users", "Distinct token subjects and API keys whose requests were served.", func(f report.Figures) float64 {
			if f.From == f.To {
				return float64(f.Users)
			}
			return float64(f.MonthUsers)
		}},
		{"granary_usage_calls", "API requests by tenants.", sum(func(f report.Figures) int64 { return f.Calls })},
		{"granary_usage_searches", "Searches served.", sum(func(f report.Figures) int64 { return f.Searches })},
		{"granary_usage_search_relevance", "Mean score of the top hit, 0 to 1. A search without hits counts as 0.", func(f report.Figures) float64 { return f.Relevance }},
		{"granary_usage_knowledge_bases_created", "Knowledge bases created.", sum(func(f report.Figures) int64 { return f.KnowledgeBases })},
		{"granary_usage_knowledge_base_completion_ratio", "Share of the knowledge bases that got their first document in the window and have finished their initial load.",
			func(f report.Figures) float64 { return f.Completion }},
		{"granary_usage_knowledge_base_creation_seconds", "Mean initial load time of a knowledge base.", func(f report.Figures) float64 { return 60 * f.FillMinutes }},
		{"granary_usage_documents_processed", "Document versions that became ready.", sum(func(f report.Figures) int64 { return f.Documents })},
		{"granary_usage_document_processing_seconds", "Mean time from accepting a document until it is ready.", func(f report.Figures) float64 { return f.DocumentSeconds }},
		{"granary_usage_ratings", "Feedback ratings received.", sum(func(f report.Figures) int64 { return f.Ratings })},
		{"granary_usage_satisfaction", "Mean feedback rating, 1 to 5.", func(f report.Figures) float64 { return f.Satisfaction }},
		{"granary_usage_availability_percent", "Availability: the share of minutes in which a node served, times the share of requests without a server error.", func(f report.Figures) float64 { return f.Availability }},
	} {
		desc := prometheus.NewDesc(m.name, m.help, []string{"window"}, nil)
		for _, w := range windows {
			fields = append(
				fields,
				field[s]{desc, prometheus.GaugeValue, func(s s) float64 { return m.of(w.of(s)) }, []string{w.name}},
			)
		}
	}
	return r.register(&statsCollector[s]{recent, fields})
}
