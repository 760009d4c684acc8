package main

// ingestion returns the dashboard that shows why documents are not searchable yet.
func ingestion() board {
	return board{
		file:  "ingestion",
		title: "Granary: ingestion",
		since: "3h",
		about: "Ingestion throughput, queues, step durations and failures.",
		rows: []row{
			{
				"Overview",
				4,
				[]panel{
					{
						title:   "Queued documents",
						as:      tile,
						unit:    number,
						about:   "Documents that were accepted and have not started processing.",
						queries: []query{{`sum(granary_processing_documents{job="$job", state="waiting"})`, ""}},
					},
					{
						title:   "Retrying documents",
						as:      tile,
						unit:    number,
						limits:  above(1, 100),
						runbook: "embedding-unavailable",
						about:   "Documents in backoff after a failed attempt. A common cause is an unavailable service.",
						queries: []query{{`sum(granary_processing_documents{job="$job", state="retry"})`, ""}},
					},
					{
						title: "Throughput",
						as:    tile,
						unit:  perMinute,
						about: "Documents that became ready per minute, averaged over 5 minutes.",
						queries: []query{
							{`sum(rate(granary_processing_ended_total{job="$job", outcome="ready"}[5m])) * 60`, ""},
						},
					},
					{
						title:  "Failed in the last hour",
						as:     tile,
						unit:   number,
						limits: above(1, 100),
						about:  "Documents that failed permanently. Search the node logs for `processing failed`. Users can list them with `granary doc list KB --state failed`.",
						queries: []query{
							{
								`round(sum(increase(granary_processing_ended_total{job="$job", outcome="failed"}[1h])))`,
								"",
							},
						},
					},
					{
						title:       "Embedding service",
						as:          tile,
						unit:        number,
						limits:      bad(1),
						valueLabels: []string{"available", "unavailable"},
						runbook:     "embedding-unavailable",
						about:       "While the service is unavailable, documents are keyword-searchable and wait for their vectors. The built-in model is always available.",
						queries:     []query{{`max(granary_embedding_away{job="$job"})`, ""}},
					},
				},
			},
			{
				"Queues",
				8,
				[]panel{
					{
						title: "Pending documents",
						as:    stacked,
						unit:  number,
						about: "Documents that are not ready, by state. A large backlog is normal as long as it shrinks.",
						queries: []query{
							{`sum(granary_processing_documents{job="$job", state="running"})`, "running"},
							{`sum(granary_processing_documents{job="$job", state="waiting"})`, "waiting"},
							{`sum(granary_processing_documents{job="$job", state="retry"})`, "retrying"},
						},
					},
					{
						title:   "Processing slots",
						unit:    number,
						runbook: "cpu-high",
						about:   "Slots of all nodes. Waiting tasks mean that all CPU available for ingestion is busy; add nodes to increase throughput.",
						queries: []query{
							{`sum(granary_processing_slots_in_use{job="$job"})`, "in use"},
							{`sum(granary_processing_slots_waiting{job="$job"})`, "waiting"},
							{`sum(granary_processing_slots{job="$job"})`, "capacity"},
						},
					},
					{
						title: "Tenant concurrency permits",
						unit:  number,
						about: "Each document being processed holds one of its tenant's permits (`places`). If knowledge bases wait here, raise the tenant's concurrency limit; adding nodes does not help.",
						queries: []query{
							{`sum(granary_processing_places_in_use{job="$job"})`, "in use"},
							{`sum(granary_processing_places_waiting{job="$job"})`, "waiting"},
						},
					},
				},
			},
			{
				"Latency",
				8,
				[]panel{
					{
						title: "Mean duration by step",
						unit:  seconds,
						about: "Excludes queue time. fetch: download a URL; parse: extract and chunk text; words: keyword indexing; chunks: write to the store; vectors: embed up to 20 chunks; index: write to the vector store.",
						queries: []query{{`
sum by (step) (rate(granary_processing_duration_seconds_sum{job="$job", step!~"document|wait"}[$__rate_interval]))
  / (sum by (step) (rate(granary_processing_duration_seconds_count{job="$job", step!~"document|wait"}[$__rate_interval])) > 0)`, "{{step}}"}},
					},
					{
						title: "Queue time and processing time",
						unit:  seconds,
						about: "Time until a document starts processing, and from then until it is ready.",
						queries: []query{
							{
								`histogram_quantile(0.5, sum by (le) (rate(granary_processing_duration_seconds_bucket{job="$job", step="wait"}[$__rate_interval])))`,
								"p50 queue time",
							},
							{
								`histogram_quantile(0.95, sum by (le) (rate(granary_processing_duration_seconds_bucket{job="$job", step="wait"}[$__rate_interval])))`,
								"p95 queue time",
							},
							{
								`histogram_quantile(0.5, sum by (le) (rate(granary_processing_duration_seconds_bucket{job="$job", step="document"}[$__rate_interval])))`,
								"p50 processing time",
							},
							{
								`histogram_quantile(0.95, sum by (le) (rate(granary_processing_duration_seconds_bucket{job="$job", step="document"}[$__rate_interval])))`,
								"p95 processing time",
							},
						},
					},
				},
			},
			{
				"Failures",
				8,
				[]panel{
					{
						title: "Attempts by outcome",
						as:    stacked,
						unit:  perMinute,
						about: "Processing attempts that succeeded, will be retried, or failed permanently.",
						queries: []query{
							{
								`sum(rate(granary_processing_ended_total{job="$job", outcome="ready"}[$__rate_interval])) * 60`,
								"ready",
							},
							{
								`sum(rate(granary_processing_ended_total{job="$job", outcome="retried"}[$__rate_interval])) * 60`,
								"retrying",
							},
							{
								`sum(rate(granary_processing_ended_total{job="$job", outcome="failed"}[$__rate_interval])) * 60`,
								"failed",
							},
						},
					},
					{
						title:   "Requests to models and vector stores",
						unit:    calls,
						runbook: "service-unavailable",
						about:   "By outcome. refused: the circuit breaker was open; crowded: the concurrency limit was reached. Empty if only the built-in model is used.",
						queries: []query{
							{
								`sum by (operation, outcome) (rate(granary_breaker_calls_total{job="$job", service=~"external_api|vector_store"}[$__rate_interval]))`,
								"{{operation}} {{outcome}}",
							},
						},
					},
				},
			},
		},
	}
}
