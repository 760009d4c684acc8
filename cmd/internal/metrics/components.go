package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/actors"
	"granary.dev/granary/cluster"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/sealed"
)

// Encryption registers the counters of encryption failures (F4, I2).
func (r *Registry) Encryption(stats func() sealed.Stats) error {
	fields := byLabel(
		"granary_encryption_failures_total",
		"Encryption and decryption failures: seal (encrypting), keys (loading keys), unknown_key, tampered (modified or moved), not_sealed "+
			"(unexpected plaintext).",
		"cause",
		prometheus.CounterValue,
		labelSeries[sealed.Stats]{"seal", func(s sealed.Stats) int64 { return s.Seal }},
		labelSeries[sealed.Stats]{"keys", func(s sealed.Stats) int64 { return s.Keys }},
		labelSeries[sealed.Stats]{"unknown_key", func(s sealed.Stats) int64 { return s.Unknown }},
		labelSeries[sealed.Stats]{"tampered", func(s sealed.Stats) int64 { return s.Tampered }},
		labelSeries[sealed.Stats]{"not_sealed", func(s sealed.Stats) int64 { return s.Unsealed }},
	)
	fields = append(fields, counter(
		"granary_encryption_destroyed_reads_total",
		"Reads of data whose tenant keys were destroyed. These are not failures.",
		func(s sealed.Stats) int64 { return s.Destroyed },
	))
	return r.register(&statsCollector[sealed.Stats]{stats, fields})
}

// auditState is the log's counters, and whether it can be written.
type auditState struct {
	audit.Stats
	writable bool
}

// Audit registers the metrics of the node's audit log (F4, I1). limit is the backlog above which requests are
// rejected.
func (r *Registry) Audit(log *audit.Log, limit int64) error {
	type s = auditState
	return r.register(&statsCollector[s]{func() s { return s{log.Stats(), log.Ready() == nil} }, []field[s]{
		counter("granary_audit_records_total", "Audit records written to this node's disk.", func(s s) int64 {
			return s.Records
		}),
		counter("granary_audit_write_failures_total", "Audit records that could not be written. Their requests failed.",
			func(s s) int64 { return s.Refused }),
		gauge("granary_audit_writable", "1 if the audit log is writable. At 0 the node rejects requests.",
			func(s s) float64 { return boolValue(s.writable) }),
		counter("granary_audit_summarised_calls_total",
			"Unauthenticated requests that were counted in a summary instead of recorded individually.",
			func(s s) int64 { return s.Summarised }),
		counter("granary_audit_shipped_records_total", "Audit records shipped to the store.", func(s s) int64 {
			return s.Shipped
		}),
		counter("granary_audit_ship_failures_total",
			"Batches of audit records that failed to ship and will be retried.",
			func(s s) int64 { return s.ShipErrors }),
		counter("granary_audit_damages_total", "Corrupt regions in this node's audit log. Their records are lost.",
			func(s s) int64 { return s.Lost }),
		gauge("granary_audit_backlog_bytes", "Size of the audit records waiting to be shipped to the store.",
			func(s s) int64 { return s.Backlog }),
		gauge("granary_audit_lag_seconds", "Age of the oldest audit record being shipped, or 0 if there is none.",
			func(s s) float64 { return s.Lag.Seconds() }),
		gauge("granary_audit_backlog_limit_bytes", "Audit backlog size above which requests are rejected.",
			func(s) int64 { return limit }),
	}})
}

// Trail registers the metrics of audit checkpoint signing (I1).
func (r *Registry) Trail(stats func() auditchain.Stats) error {
	type s = auditchain.Stats
	return r.register(&statsCollector[s]{stats, []field[s]{
		counter("granary_audit_checkpoints_total",
			"Checkpoint runs that signed a tenant's checkpoint or found it up to date.",
			func(s s) int64 { return s.Made }),
		counter("granary_audit_checkpoint_failures_total",
			"Checkpoint runs that failed because the store was unavailable.", func(s s) int64 { return s.Failed }),
		counter("granary_audit_contradictions_total",
			"Checkpoints not signed because the audit log contradicts the previous checkpoint.",
			func(s s) int64 { return s.Broken }),
	}})
}

// Grains registers the metrics of ingestion, indexes, webhooks, connectors and erasures.
func (r *Registry) Grains(stats func() actors.Stats) error {
	type s = actors.Stats
	fields := []field[s]{
		counter("granary_journal_broken_chains_total",
			"Journal loads that failed because the hash chain was modified externally.",
			func(s s) int64 { return s.BrokenChains }),
		counter("granary_processing_steps_sent_total",
			"Parsing and embedding steps that other nodes have completed for this one.",
			func(s s) int64 { return s.Steps.Sent }),
		counter("granary_processing_steps_retried_total",
			"Steps that failed or were lost on another node, and ran again elsewhere.",
			func(s s) int64 { return s.Steps.Retried }),
		counter("granary_processing_steps_served_total", "Steps that this node has completed for others.",
			func(s s) int64 { return s.Steps.Served }),
		gauge("granary_processing_places_granted", "Concurrency permits that tenants have granted to this node.",
			func(s s) int64 { return s.Permits.Granted }),
		gauge("granary_processing_places_in_use", "Concurrency permits held by documents being processed.",
			func(s s) int64 { return s.Permits.InUse }),
		gauge("granary_processing_places_waiting", "Knowledge bases waiting for a concurrency permit.",
			func(s s) int64 { return s.Permits.Waiting }),
		gauge("granary_processing_slots", "Ingestion worker slots on this node.", func(s s) int64 {
			return s.Slots.Total
		}),
		gauge("granary_processing_slots_in_use", "Ingestion worker slots in use.", func(s s) int64 {
			return s.Slots.InUse
		}),
		gauge("granary_processing_slots_waiting", "Ingestion tasks waiting for a worker slot.", func(s s) int64 {
			return s.Slots.Waiting
		}),
		gauge("granary_indexes", "Search indexes in memory.", func(s s) int64 { return s.Indexes.Indexes }),
		gauge("granary_index_backfills", "Search indexes that wait for the rescoring model to embed their new chunks.",
			func(s s) int64 { return s.Backfills }),
		gauge("granary_index_memory_bytes", "Memory used by search indexes, including merges and loads.",
			func(s s) int64 { return s.Indexes.Held }),
		gauge("granary_index_memory_limit_bytes", "Memory limit for search indexes (memory.indexes).", func(s s) int64 {
			return s.Indexes.Limit
		}),
		gauge("granary_index_disk_bytes", "Size of the vectors that spilled to disk for lack of memory.",
			func(s s) int64 { return s.Indexes.OnDisk }),
		gauge("granary_index_block_cache_bytes",
			"The part of granary_index_memory_bytes that caches blocks of the indexes that are read from the store.",
			func(s s) int64 { return s.Indexes.Blocks }),
		counter("granary_index_block_hits_total", "Index blocks that searches found in the cache.",
			func(s s) int64 { return s.Indexes.BlockHits }),
		counter("granary_index_block_misses_total", "Index blocks that searches read from the store.",
			func(s s) int64 { return s.Indexes.BlockMisses }),
		counter("granary_index_evictions_total", "Search indexes evicted from memory to make room for others.",
			func(s s) int64 { return s.Indexes.Evictions }),
		counter("granary_index_reloads_total",
			"Search indexes that were in use and had to be loaded again, or could not be loaded, for lack of memory.",
			func(s s) int64 { return s.Indexes.Reloads }),
		gauge(
			"granary_embedding_away",
			"1 while the embedding service is unavailable. Documents wait, and searches fall back to keyword search.",
			func(s s) float64 { return boolValue(s.EmbedderUnavailable) },
		),
	}
	fields = append(
		fields,
		byLabel(
			"granary_processing_documents",
			"Ingestion queue depth on this node: waiting, running, retry (in backoff).",
			"state",
			prometheus.GaugeValue,
			labelSeries[s]{"waiting", func(s s) int64 { return s.Queue.Waiting }},
			labelSeries[s]{"running", func(s s) int64 { return s.Queue.Running }},
			labelSeries[s]{"retry", func(s s) int64 { return s.Queue.Again }},
		)...)
	fields = append(
		fields,
		byLabel(
			"granary_processing_ended_total",
			"Finished ingestion attempts: ready, retried (will be retried), failed (permanently).",
			"outcome",
			prometheus.CounterValue,
			labelSeries[s]{"ready", func(s s) int64 { return s.Ready }},
			labelSeries[s]{"retried", func(s s) int64 { return s.Retried }},
			labelSeries[s]{"failed", func(s s) int64 { return s.Failed }},
		)...)
	fields = append(
		fields,
		byLabel(
			"granary_webhook_deliveries_total",
			"Webhook delivery attempts: delivered, retried (will be retried), given_up.",
			"outcome",
			prometheus.CounterValue,
			labelSeries[s]{"delivered", func(s s) int64 { return s.Delivered }},
			labelSeries[s]{"retried", func(s s) int64 { return s.Undelivered }},
			labelSeries[s]{"given_up", func(s s) int64 { return s.GivenUp }},
		)...)
	fields = append(
		fields,
		byLabel(
			"granary_connector_runs_total",
			"Finished runs of connectors and websites: complete, partial (some items failed), failed.",
			"outcome",
			prometheus.CounterValue,
			labelSeries[s]{"complete", func(s s) int64 { return s.Connectors.Complete }},
			labelSeries[s]{"partial", func(s s) int64 { return s.Connectors.Partial }},
			labelSeries[s]{"failed", func(s s) int64 { return s.Connectors.Failed }},
		)...)
	fields = append(fields,
		counter("granary_connector_repeated_failures_total",
			"Failed runs of connectors whose two previous runs failed too.",
			func(s s) int64 { return s.Connectors.Failing }),
		counter("granary_connector_item_failures_total", "Items that a connector could not sync.", func(s s) int64 {
			return s.Connectors.FailedItems
		}),
		counter("granary_connector_throttled_total",
			"Responses of sources other than websites with the status 429 or 503.",
			func(s s) int64 { return s.Connectors.Throttled }))
	fields = append(
		fields,
		byLabel(
			"granary_erasures_total",
			"Completed erasures: document, knowledge_base, tenant.",
			"target",
			prometheus.CounterValue,
			labelSeries[s]{"document", func(s s) int64 { return s.ErasedDocuments }},
			labelSeries[s]{"knowledge_base", func(s s) int64 { return s.ErasedKnowledgeBases }},
			labelSeries[s]{"tenant", func(s s) int64 { return s.ErasedTenants }},
		)...)
	fields = append(
		fields,
		byLabel(
			"granary_erasure_failures_total",
			"Erasure steps that failed and will be retried: knowledge_base, tenant.",
			"target",
			prometheus.CounterValue,
			labelSeries[s]{"knowledge_base", func(s s) int64 { return s.ErasureFailures }},
			labelSeries[s]{"tenant", func(s s) int64 { return s.PurgeFailures }},
		)...)
	fields = append(fields, replicaFields()...)
	return r.register(&statsCollector[s]{stats, fields})
}

// Cluster registers the metrics of the node's cluster membership. Unless shared is set, the node is standalone
// and only reports its activations.
func (r *Registry) Cluster(stats func() cluster.Stats, shared bool) error {
	type s = cluster.Stats
	fields := []field[s]{gauge("granary_activations", "Active grains: tenants and knowledge bases loaded in memory.",
		func(s s) int64 { return s.Activations })}
	if shared {
		fields = append(fields,
			gauge("granary_cluster_lease_valid", "1 while this node's lease is valid.", func(s s) float64 {
				return boolValue(s.LeaseValid)
			}),
			counter("granary_cluster_lease_lapses_total", "Times this node's lease expired before it was renewed.",
				func(s s) int64 { return s.Lapses }),
			counter("granary_cluster_evictions_total", "Times this node was evicted from the cluster and rejoined.",
				func(s s) int64 { return s.Evictions }),
			gauge("granary_cluster_handovers_pending", "Tenants and knowledge bases being handed off between nodes.",
				func(s s) int64 { return s.Handovers }),
			gauge("granary_cluster_view_version", "Version of the cluster membership view that this node uses.",
				func(s s) int64 { return s.View }),
			gauge("granary_cluster_load_ratio", "CPU utilization of this node, 0 to 1, averaged over a few seconds.",
				func(s s) float64 { return s.Load }))
	}
	return r.register(&statsCollector[s]{stats, fields})
}

// tokenStats is a snapshot of Tokens.
type tokenStats struct{ credited, held int64 }

// Tokens provides the counters of a node's rate limiters.
type Tokens interface {
	Credited() int64
	Tenants() int64
}

// Tokens registers the metrics of the node's rate limiters.
func (r *Registry) Tokens(t Tokens) error {
	type s = tokenStats
	return r.register(&statsCollector[s]{func() s { return s{t.Credited(), t.Tenants()} }, []field[s]{
		counter("granary_tokens_credited_total",
			"Requests admitted without a rate limit token because the tenant's owner node was unreachable.",
			func(s s) int64 { return s.credited }),
		gauge("granary_token_meters", "Tenant rate limiters tracked on this node.", func(s s) int64 { return s.held }),
	}})
}

// Gateway registers the number of requests in flight and of open connections.
func (r *Registry) Gateway(inFlight, connections func() int64) error {
	return r.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "granary_http_requests_in_flight",
		Help: "HTTP requests in flight, including open streams.",
	}, func() float64 { return float64(inFlight()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "granary_http_connections",
			Help: "Open client connections, including idle ones.",
		}, func() float64 { return float64(connections()) }))
}

// RequestMemory registers the memory that requests have reserved on a gateway, and its queue.
func (r *Registry) RequestMemory(usage func() (bytes int64, waiting int)) error {
	reserved := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "granary_http_memory_reserved_bytes",
		Help: "Memory that requests have reserved for their bodies and streams.",
	}, func() float64 {
		bytes, _ := usage()
		return float64(bytes)
	})

	queued := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "granary_http_memory_waiting",
		Help: "Requests that wait for memory.",
	}, func() float64 {
		_, waiting := usage()
		return float64(waiting)
	})
	return r.register(reserved, queued)
}

// Disk registers whether the embedded store's disk is full. full is nil if the store is remote.
func (r *Registry) Disk(full func() bool) error {
	return r.register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "granary_disk_full",
		Help: "1 while the embedded store's disk is full and new data is rejected.",
	},
		func() float64 { return boolValue(full != nil && full()) }))
}

// Database registers the metrics of the PostgreSQL connection pools (D4).
func (r *Registry) Database(stats func() postgres.Stats) error {
	return r.register(newPools(stats))
}
