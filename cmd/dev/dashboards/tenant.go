package main

// tenant returns the dashboard of one tenant's service level.
func tenant() board {
	return board{
		file:    "tenant",
		title:   "Granary: tenant",
		since:   "24h",
		tenants: true,
		about:   "Service level of one tenant. Only tenants listed in the metrics.tenants setting can be selected. Latency, quality and usage cover all tenants.",
		rows: []row{
			{
				"$tenant",
				4,
				[]panel{
					{
						title: "Requests",
						as:    tile,
						unit:  number,
						about: "Requests in the last 24 hours.",
						queries: []query{
							{
								`round(sum(increase(granary_tenant_requests_total{job="$job", tenant="$tenant"}[24h])))`,
								"",
							},
						},
					},
					{
						title:   "Success rate",
						as:      tile,
						unit:    share,
						limits:  below(.99, .999),
						runbook: "error-rate-high",
						about:   "Share of requests in the last 24 hours that did not fail with a server error.",
						queries: []query{
							{
								`1 - sum(increase(granary_tenant_requests_total{job="$job", tenant="$tenant", outcome="failed"}[24h])) / sum(increase(granary_tenant_requests_total{job="$job", tenant="$tenant"}[24h]))`,
								"",
							},
						},
					},
					{
						title:  "Client error rate",
						as:     tile,
						unit:   share,
						limits: above(.05, .2),
						about:  "Share of requests in the last 24 hours that were invalid, unauthorized or over a limit. See `granary tenant show NAME` for limits and `granary audit list --tenant NAME` for requests.",
						queries: []query{
							{
								`sum(increase(granary_tenant_requests_total{job="$job", tenant="$tenant", outcome="refused"}[24h])) / sum(increase(granary_tenant_requests_total{job="$job", tenant="$tenant"}[24h]))`,
								"",
							},
						},
					},
				},
			},
			{"", 8, []panel{
				{
					title: "Request rate",
					as:    stacked,
					unit:  calls,
					about: "By outcome. rejected: client errors, including rate limits; failed: server errors.",
					queries: []query{
						{
							`sum(rate(granary_tenant_requests_total{job="$job", tenant="$tenant", outcome="ok"}[$__rate_interval]))`,
							"ok",
						},
						{
							`sum(rate(granary_tenant_requests_total{job="$job", tenant="$tenant", outcome="refused"}[$__rate_interval]))`,
							"rejected",
						},
						{
							`sum(rate(granary_tenant_requests_total{job="$job", tenant="$tenant", outcome="failed"}[$__rate_interval]))`,
							"failed",
						},
					},
				},
			}},
			{
				"Latency (all tenants)",
				8,
				[]panel{
					{
						title:   "p95 latency by method",
						unit:    seconds,
						limits:  bad(2),
						runbook: "answers-slow",
						about:   "The five slowest methods.",
						queries: []query{{`
topk(5, label_replace(histogram_quantile(0.95, sum by (method, le) (rate(granary_api_request_duration_seconds_bucket{job="$job"}[$__rate_interval]))) >= 0,
  "method", "$1", "method", ".*/(.*)"))`, "{{method}}"}},
					},
					{
						title: "Search latency by step",
						as:    stacked,
						unit:  seconds,
						about: "Mean duration, excluding cached responses. wait: queue time; embed: query embedding; words: keyword search; vectors: semantic search; rerank: the reranker; texts: loading hit texts.",
						queries: []query{{`
sum by (step) (rate(granary_search_duration_seconds_sum{job="$job", step!="all"}[$__rate_interval]))
  / on () group_left () (sum(rate(granary_search_duration_seconds_count{job="$job", step="all"}[$__rate_interval])) > 0)`, "{{step}}"}},
					},
					{
						title: "Document processing time",
						unit:  seconds,
						about: "From the start of processing until ready. The ingestion dashboard shows queue time.",
						queries: []query{
							{
								`histogram_quantile(0.5, sum by (le) (rate(granary_processing_duration_seconds_bucket{job="$job", step="document"}[$__rate_interval])))`,
								"p50",
							},
							{
								`histogram_quantile(0.95, sum by (le) (rate(granary_processing_duration_seconds_bucket{job="$job", step="document"}[$__rate_interval])))`,
								"p95",
							},
						},
					},
				},
			},
			{
				"Quality (all tenants, last 30 days)",
				4,
				[]panel{
					{
						title:   "User satisfaction",
						as:      tile,
						unit:    number,
						limits:  below(3.5, 4),
						runbook: "satisfaction-low",
						about:   "Average rating, from 1 to 5. Alerts below 3.5.",
						queries: []query{{`max(granary_usage_satisfaction{job="$job", window="30d"})`, ""}},
					},
					{
						title:   "Mean top score",
						as:      tile,
						unit:    share,
						about:   "Average score of a search's top hit. Watch the trend: the normal level depends on documents and queries.",
						queries: []query{{`max(granary_usage_search_relevance{job="$job", window="30d"})`, ""}},
					},
					{
						title:   "Completion rate",
						as:      tile,
						unit:    share,
						limits:  below(.7, .9),
						runbook: "completion-low",
						about:   "Share of new knowledge bases that completed ingestion: at least one document ready and none pending. Alerts below 70 %.",
						queries: []query{
							{`max(granary_usage_knowledge_base_completion_ratio{job="$job", window="30d"})`, ""},
						},
					},
					{
						title:   "Availability",
						as:      tile,
						unit:    percent,
						limits:  below(99, 99.9),
						about:   "Probability that a request at a random moment was served.",
						queries: []query{{`max(granary_usage_availability_percent{job="$job", window="30d"})`, ""}},
					},
				},
			},
			{
				"Usage (all tenants)",
				8,
				[]panel{
					{
						title: "Searches by confidence",
						as:    stacked,
						unit:  calls,
						about: "good: the top hit probably answers the query; low confidence (`doubtful`): no hit seems to.",
						queries: []query{
							{`sum(rate(granary_searches_total{job="$job", answer="good"}[$__rate_interval]))`, "good"},
							{
								`sum(rate(granary_searches_total{job="$job", answer="doubtful"}[$__rate_interval]))`,
								"low confidence",
							},
							{
								`sum(rate(granary_searches_total{job="$job", answer="none"}[$__rate_interval]))`,
								"no hits",
							},
						},
					},
					{
						title: "Usage today",
						unit:  number,
						about: "Counts since midnight UTC.",
						queries: []query{
							{`max(granary_usage_active_users{job="$job", window="today"})`, "users"},
							{
								`max(granary_usage_knowledge_bases_created{job="$job", window="today"})`,
								"new knowledge bases",
							},
							{`max(granary_usage_documents_processed{job="$job", window="today"})`, "documents"},
							{`max(granary_usage_searches{job="$job", window="today"})`, "searches"},
						},
					},
				},
			},
		},
	}
}
