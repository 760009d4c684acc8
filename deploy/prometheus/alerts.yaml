# Prometheus alerting rules for Granary (F4). Each alert has a runbook in docs/runbooks.
#
# Rules on failure counters use a window of 15 minutes or more, so a single failure stays visible.
# `and on (…) granary_build_info` excludes other programs' processes.
# An outage of the database or the bucket raises one alert for the cluster. `unless` silences the alerts for its effects.
groups:
  - name: granary
    rules:
      - alert: GranaryAuditWriteFailed
        expr: increase(granary_audit_write_failures_total[15m]) > 0 or granary_audit_writable == 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log and has rejected requests."
          runbook_url: docs/runbooks/audit-write-failed.md

      - alert: GranaryDatabaseDown
        # Heartbeats fail even when the load balancer sends no requests. Two minutes allow for a failover.
        expr: count by (job) (count by (job, instance) (granary_postgres_writable == 0 or granary_breaker_open{service="database"} == 1))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "The database is unavailable or rejects writes. Affected nodes: {{ $value }}."
          runbook_url: docs/runbooks/database-down.md

      - alert: GranaryAuditBacklog
        expr: |
          (granary_audit_lag_seconds > 600 unless on (job, instance) granary_postgres_writable == 0)
            or granary_audit_backlog_bytes > 0.5 * granary_audit_backlog_limit_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Audit records on {{ $labels.instance }} are not reaching the database fast enough."
          runbook_url: docs/runbooks/audit-backlog.md

      - alert: GranaryDiskFull
        expr: granary_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: "The disk on {{ $labels.instance }} is full; writes are rejected."
          runbook_url: docs/runbooks/disk-full.md

      - alert: GranaryDatabaseRewound
        expr: max by (job) (granary_cluster_rewind_reports) > 0
        labels:
          severity: critical
        annotations:
          summary: "The database went back in time; acknowledged writes may be lost."
          runbook_url: docs/runbooks/database-rewound.md

      - alert: GranaryClusterPaused
        expr: max by (job) (granary_cluster_paused) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The cluster runs on restored or copied data, and sends no webhooks."
          runbook_url: docs/runbooks/cluster-paused.md

      - alert: GranaryEmbeddingAway
        expr: granary_embedding_away == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The embedding service is unavailable on {{ $labels.instance }}; searches fall back to keyword search."
          runbook_url: docs/runbooks/embedding-unavailable.md

      - alert: GranaryModelMissing
        expr: granary_models_missing > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "An embedding model is missing on {{ $labels.instance }}."
          runbook_url: docs/runbooks/model-missing.md

      - alert: GranaryServiceAway
        # The database, the bucket, the embedding service and the vector store have separate alerts.
        expr: granary_breaker_open{operation!="embedding", service!~"database|bucket|vector_store"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The circuit breaker for {{ $labels.service }} ({{ $labels.operation }}) is open on {{ $labels.instance }}."
          runbook_url: docs/runbooks/service-unavailable.md

      - alert: GranaryVectorStoreAway
        # The node checks once a second. One minute allows for a restart of the vector store.
        expr: granary_breaker_failed_checks{service="vector_store"} > 3
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot reach the vector store ({{ $labels.operation }}); searches fall back to keyword search."
          runbook_url: docs/runbooks/vector-store-unavailable.md

      - alert: GranaryVectorShardsUnavailable
        expr: max by (job) (granary_vector_store_faulty_collections{reason="VECTOR_SHARDS_UNAVAILABLE"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A shard of Qdrant has no active replica; searches fall back to keyword search."
          runbook_url: docs/runbooks/vector-shards.md

      - alert: GranaryVectorReplicasMissing
        # A rolling restart of Qdrant takes less time.
        expr: max by (job) (granary_vector_store_faulty_collections{reason=~"VECTOR_REPLICAS_DEAD|VECTOR_COPIES_MISSING"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A shard of Qdrant has a dead replica, or too few copies."
          runbook_url: docs/runbooks/vector-shards.md

      - alert: GranaryVectorsLost
        expr: max by (job) (granary_vector_store_lost_knowledge_bases) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Qdrant has lost vectors; run granary cluster repair-vectors."
          runbook_url: docs/runbooks/vector-shards.md

      - alert: GranaryAuditDamaged
        expr: increase(granary_audit_damages_total[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "An audit log segment on {{ $labels.instance }} is corrupt; records were lost."
          runbook_url: docs/runbooks/audit-damaged.md

      - alert: GranaryAuditContradicted
        expr: increase(granary_audit_contradictions_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "The audit log of a tenant contradicts its last signed checkpoint."
          runbook_url: docs/runbooks/chain-broken.md

      - alert: GranaryChainBroken
        expr: increase(granary_journal_broken_chains_total[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} found a broken hash chain in a journal; that tenant or knowledge base is unavailable."
          runbook_url: docs/runbooks/chain-broken.md

      - alert: GranaryEncryptionFailed
        expr: increase(granary_encryption_failures_total[15m]) > 0
        labels:
          severity: critical
        annotations:
          summary: "Encryption or decryption failed on {{ $labels.instance }}: {{ $labels.cause }}."
          runbook_url: docs/runbooks/encryption-failed.md

      - alert: GranaryBucketFailing
        expr: |
          count by (job) (count by (job, instance) (
            granary_bucket_available == 0 or granary_breaker_open{service="bucket"} == 1 or increase(granary_bucket_lost_objects_total[1h]) > 0))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The bucket is unavailable, or a source file is missing. Affected nodes: {{ $value }}."
          runbook_url: docs/runbooks/bucket-failing.md

      - alert: GranaryBackupStale
        # A node that is gone reports no age, and in a cluster it may be the only one that writes backups.
        expr: |
          (granary_backup_age_seconds > 2 * granary_backup_interval_seconds
            unless on (job, instance) (granary_bucket_available == 0 or granary_postgres_writable == 0))
          or (count by (job) (last_over_time(granary_backup_interval_seconds[3d]))
            unless on (job) granary_backup_interval_seconds)
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: '{{ with $labels.instance }}{{ . }} has no recent backup.{{ else }}No node schedules backups any more.{{ end }}'
          runbook_url: docs/runbooks/backup-stale.md

      - alert: GranaryConnectorFailing
        expr: increase(granary_connector_repeated_failures_total[6h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A connector on {{ $labels.instance }} has failed three runs in a row."
          runbook_url: docs/runbooks/connector-failing.md

      - alert: GranaryErasureFailing
        expr: |
          increase(granary_erasure_failures_total[15m]) > 5
            unless on (job, instance) (granary_bucket_available == 0 or granary_postgres_writable == 0)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Erasure ({{ $labels.target }}) keeps failing on {{ $labels.instance }}."
          runbook_url: docs/runbooks/erasure-failing.md

      - alert: GranaryErrorRateHigh
        expr: |
          sum by (job) (
            rate(granary_api_requests_total{code=~"internal|unknown|data_loss|deadline_exceeded"}[5m])
              or (rate(granary_api_requests_total{code="unavailable"}[5m]) unless on (job) min_over_time(granary_bucket_available[5m]) == 0)
          ) / sum by (job) (rate(granary_api_requests_total[5m])) > 0.05
            unless on (job) min_over_time(granary_postgres_writable[5m]) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests fail with a server error."
          runbook_url: docs/runbooks/error-rate-high.md

      - alert: GranaryAnswersSlow
        expr: histogram_quantile(0.95, sum by (job, le) (rate(granary_api_request_duration_seconds_bucket[5m]))) > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "p95 API latency is {{ $value | humanizeDuration }}."
          runbook_url: docs/runbooks/answers-slow.md

      - alert: GranaryCompletionLow
        # A knowledge base is incomplete while it loads, so the condition must persist.
        expr: max by (job) (granary_usage_knowledge_base_completion_ratio{window="30d"}) < 0.7
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the knowledge bases started in the last 30 days have completed ingestion."
          runbook_url: docs/runbooks/completion-low.md

      - alert: GranarySatisfactionLow
        # Fewer than ten ratings are not representative.
        expr: |
          max by (job) (granary_usage_satisfaction{window="30d"}) < 3.5
            and max by (job) (granary_usage_ratings{window="30d"}) >= 10
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'The average user rating is {{ $value | printf "%.1f" }} of 5.'
          runbook_url: docs/runbooks/satisfaction-low.md

      - alert: GranaryCPUHigh
        expr: |
          rate(process_cpu_seconds_total[5m]) / on (job, instance) go_sched_gomaxprocs_threads > 0.8
            and on (job, instance) granary_build_info
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its CPU."
          runbook_url: docs/runbooks/cpu-high.md

      - alert: GranaryMemoryHigh
        expr: process_resident_memory_bytes / on (job, instance) granary_memory_limit_bytes > 0.85
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit."
          runbook_url: docs/runbooks/memory-high.md

      - alert: GranaryIndexesThrashing
        expr: rate(granary_index_reloads_total[5m]) * 60 >= 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reloads {{ $value | humanize }} evicted indexes a minute."
          runbook_url: docs/runbooks/indexes-thrashing.md

      - alert: GranaryCertificateExpiring
        expr: min by (job, certificate) (granary_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A TLS certificate ({{ $labels.certificate }}) expires in less than 14 days, or has expired."
          runbook_url: docs/runbooks/certificate-expiring.md

      - alert: GranaryReloadRefused
        # A certificate and its key may be replaced one after the other.
        expr: count by (job, files) (granary_changed_files_refused == 1)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Changed certificate or key files ({{ $labels.files }}) are invalid. Affected nodes: {{ $value }}."
          runbook_url: docs/runbooks/reload-refused.md

      - alert: GranaryNotScraped
        expr: up{job="granary"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}; no other alert can fire for it."
          runbook_url: docs/runbooks/not-scraped.md
