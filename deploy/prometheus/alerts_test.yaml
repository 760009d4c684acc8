# Unit tests of alerts.yaml, for `promtool test rules`: when each alert fires, and when it does not.
rule_files: [alerts.yaml]
evaluation_interval: 1m

tests:
  - name: a model stays missing
    interval: 1m
    input_series:
      - {series: 'granary_models_missing{job="granary", instance="n1"}', values: '1x20'}
      - {series: 'granary_models_missing{job="granary", instance="n2"}', values: '1x2 0x18'}
    alert_rule_test:
      - eval_time: 10m
        alertname: GranaryModelMissing
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: warning}
            exp_annotations: {summary: 'An embedding model is missing on n1.', runbook_url: docs/runbooks/model-missing.md}

  - name: a healthy node fires no alert
    interval: 1m
    input_series:
      - {series: 'up{job="granary", instance="n1"}', values: '1x60'}
      - {series: 'granary_build_info{job="granary", instance="n1"}', values: '1x60'}
      - {series: 'granary_audit_write_failures_total{job="granary", instance="n1"}', values: '3x60'}
      - {series: 'granary_audit_writable{job="granary", instance="n1"}', values: '1x60'}
      - {series: 'granary_audit_backlog_bytes{job="granary", instance="n1"}', values: '5000x60'}
      - {series: 'granary_audit_backlog_limit_bytes{job="granary", instance="n1"}', values: '1000000x60'}
      - {series: 'granary_audit_lag_seconds{job="granary", instance="n1"}', values: '0 0 20 700 0x60'}
      - {series: 'granary_disk_full{job="granary", instance="n1"}', values: '0x60'}
      - {series: 'granary_cluster_rewind_reports{job="granary", instance="n1"}', values: '0x60'}
      - {series: 'granary_cluster_paused{job="granary", instance="n1"}', values: '0x60'}
      - {series: 'granary_breaker_open{job="granary", instance="n1", service="database", operation="commits"}', values: '0 0 1 0x60'}
      - {series: 'granary_breaker_failed_checks{job="granary", instance="n1", service="vector_store", operation="search"}', values: '0 3 9 0x10 3x50'}
      - {series: 'granary_audit_damages_total{job="granary", instance="n1"}', values: '0x60'}
      - {series: 'granary_audit_contradictions_total{job="granary", instance="n1"}', values: '0x60'}
      - {series: 'granary_journal_broken_chains_total{job="granary", instance="n1"}', values: '1x60'}
      - {series: 'granary_encryption_failures_total{job="granary", instance="n1", cause="keys"}', values: '2x60'}
      - {series: 'granary_erasure_failures_total{job="granary", instance="n1", target="tenant"}', values: '0+0.2x60'}
      - {series: 'granary_connector_repeated_failures_total{job="granary", instance="n1"}', values: '2x60'}
      - {series: 'granary_api_requests_total{job="granary", instance="n1", method="m", code="ok"}', values: '0+97x60'}
      - {series: 'granary_api_requests_total{job="granary", instance="n1", method="m", code="unauthenticated"}', values: '0+500x60'}
      - {series: 'granary_api_requests_total{job="granary", instance="n1", method="m", code="unavailable"}', values: '0+3x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n1", method="m", le="1"}', values: '0+96x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n1", method="m", le="+Inf"}', values: '0+100x60'}
      - {series: 'process_cpu_seconds_total{job="granary", instance="n1"}', values: '0+90x60'}
      - {series: 'go_sched_gomaxprocs_threads{job="granary", instance="n1"}', values: '2x60'}
      - {series: 'process_resident_memory_bytes{job="granary", instance="n1"}', values: '800x60'}
      - {series: 'granary_memory_limit_bytes{job="granary", instance="n1"}', values: '1000x60'}
      - {series: 'granary_usage_knowledge_base_completion_ratio{job="granary", instance="n1", window="today"}', values: '0.1x200'}
      - {series: 'granary_usage_knowledge_base_completion_ratio{job="granary", instance="n1", window="30d"}', values: '0.6x40 0.8x160'}
      - {series: 'granary_usage_satisfaction{job="granary", instance="n1", window="30d"}', values: '2x200'}
      - {series: 'granary_usage_ratings{job="granary", instance="n1", window="30d"}', values: '9x200'}
      # Another program's process, at its limits.
      - {series: 'up{job="other", instance="o1"}', values: '0x60'}
      - {series: 'process_cpu_seconds_total{job="other", instance="o1"}', values: '0+120x60'}
      - {series: 'go_sched_gomaxprocs_threads{job="other", instance="o1"}', values: '2x60'}
    alert_rule_test:
      - {eval_time: 30m, alertname: GranaryAuditWriteFailed, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryAuditBacklog, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryDiskFull, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryDatabaseRewound, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryClusterPaused, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryEmbeddingAway, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryModelMissing, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryServiceAway, exp_alerts: []}
      - {eval_time: 2m, alertname: GranaryVectorStoreAway, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryVectorStoreAway, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryAuditDamaged, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryAuditContradicted, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryChainBroken, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryEncryptionFailed, exp_alerts: []}
      - {eval_time: 50m, alertname: GranaryConnectorFailing, exp_alerts: []}
      - {eval_time: 50m, alertname: GranaryErasureFailing, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryErrorRateHigh, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryAnswersSlow, exp_alerts: []}
      - {eval_time: 90m, alertname: GranaryCompletionLow, exp_alerts: []}
      - {eval_time: 90m, alertname: GranarySatisfactionLow, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryCPUHigh, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryMemoryHigh, exp_alerts: []}
      - {eval_time: 30m, alertname: GranaryNotScraped, exp_alerts: []}

  - name: the problems of Qdrant fire one alert each, whichever nodes see them
    interval: 1m
    input_series:
      - {series: 'granary_vector_store_faulty_collections{job="granary", instance="n1", reason="VECTOR_SHARDS_UNAVAILABLE"}', values: '0x10 2x5 0x45'}
      - {series: 'granary_vector_store_faulty_collections{job="granary", instance="n2", reason="VECTOR_SHARDS_UNAVAILABLE"}', values: '0x10 2x5 0x45'}
      - {series: 'granary_vector_store_faulty_collections{job="granary", instance="n1", reason="VECTOR_REPLICAS_DEAD"}', values: '0x20 1x9 0x30'}
      - {series: 'granary_vector_store_faulty_collections{job="granary", instance="n1", reason="VECTOR_COPIES_MISSING"}', values: '0x30 1x30'}
      - {series: 'granary_vector_store_lost_knowledge_bases{job="granary", instance="n2"}', values: '0x40 3x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GranaryVectorShardsUnavailable, exp_alerts: []}
      - eval_time: 13m
        alertname: GranaryVectorShardsUnavailable
        exp_alerts:
          - exp_labels: {job: granary, severity: critical}
            exp_annotations: {summary: 'A shard of Qdrant has no active replica; searches fall back to keyword search.', runbook_url: docs/runbooks/vector-shards.md}
      - {eval_time: 30m, alertname: GranaryVectorReplicasMissing, exp_alerts: []}
      - eval_time: 37m
        alertname: GranaryVectorReplicasMissing
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'A shard of Qdrant has a dead replica, or too few copies.', runbook_url: docs/runbooks/vector-shards.md}
      - {eval_time: 40m, alertname: GranaryVectorsLost, exp_alerts: []}
      - eval_time: 43m
        alertname: GranaryVectorsLost
        exp_alerts:
          - exp_labels: {job: granary, severity: critical}
            exp_annotations: {summary: 'Qdrant has lost vectors; run granary cluster repair-vectors.', runbook_url: docs/runbooks/vector-shards.md}

  - name: a single failure fires an alert for 15 minutes
    interval: 1m
    input_series:
      - {series: 'granary_audit_write_failures_total{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_audit_writable{job="granary", instance="n2"}', values: '1x10 0x5 1x45'}
      - {series: 'granary_audit_damages_total{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_audit_contradictions_total{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_journal_broken_chains_total{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_encryption_failures_total{job="granary", instance="n1", cause="tampered"}', values: '0x10 1x50'}
      - {series: 'granary_encryption_failures_total{job="granary", instance="n1", cause="seal"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 10m, alertname: GranaryAuditWriteFailed, exp_alerts: []}
      - eval_time: 12m
        alertname: GranaryAuditWriteFailed
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: critical}
            exp_annotations: {summary: 'n1 cannot write its audit log and has rejected requests.', runbook_url: docs/runbooks/audit-write-failed.md}
          - exp_labels: {job: granary, instance: n2, severity: critical}
            exp_annotations: {summary: 'n2 cannot write its audit log and has rejected requests.', runbook_url: docs/runbooks/audit-write-failed.md}
      - {eval_time: 30m, alertname: GranaryAuditWriteFailed, exp_alerts: []}
      - eval_time: 12m
        alertname: GranaryAuditDamaged
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: critical}
            exp_annotations: {summary: 'An audit log segment on n1 is corrupt; records were lost.', runbook_url: docs/runbooks/audit-damaged.md}
      - eval_time: 12m
        alertname: GranaryAuditContradicted
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: critical}
            exp_annotations: {summary: 'The audit log of a tenant contradicts its last signed checkpoint.', runbook_url: docs/runbooks/chain-broken.md}
      - eval_time: 12m
        alertname: GranaryChainBroken
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: critical}
            exp_annotations: {summary: 'n1 found a broken hash chain in a journal; that tenant or knowledge base is unavailable.', runbook_url: docs/runbooks/chain-broken.md}
      - eval_time: 12m
        alertname: GranaryEncryptionFailed
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, cause: tampered, severity: critical}
            exp_annotations: {summary: 'Encryption or decryption failed on n1: tampered.', runbook_url: docs/runbooks/encryption-failed.md}

  - name: sustained conditions
    interval: 1m
    input_series:
      - {series: 'granary_audit_backlog_bytes{job="granary", instance="n1"}', values: '0+32x60'}
      - {series: 'granary_audit_backlog_limit_bytes{job="granary", instance="n1"}', values: '1024x60'}
      - {series: 'granary_audit_lag_seconds{job="granary", instance="n2"}', values: '0+60x60'}
      - {series: 'granary_erasure_failures_total{job="granary", instance="n1", target="tenant"}', values: '0+12x60'}
      - {series: 'granary_connector_repeated_failures_total{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'up{job="granary", instance="n1"}', values: '1x10 0x50'}
      - {series: 'granary_disk_full{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_cluster_rewind_reports{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_cluster_paused{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_embedding_away{job="granary", instance="n1"}', values: '0x10 1x50'}
      - {series: 'granary_breaker_open{job="granary", instance="n1", service="external_api", operation="embedding"}', values: '0x10 1x50'}
      - {series: 'granary_breaker_open{job="granary", instance="n1", service="cache", operation="get"}', values: '0x10 1x50'}
      - {series: 'granary_breaker_open{job="granary", instance="n1", service="vector_store", operation="search"}', values: '0x10 1x50'}
      - {series: 'granary_breaker_failed_checks{job="granary", instance="n1", service="vector_store", operation="search"}', values: '0x10 4+55x50'}
    alert_rule_test:
      - {eval_time: 11m, alertname: GranaryVectorStoreAway, exp_alerts: []}
      - eval_time: 13m
        alertname: GranaryVectorStoreAway
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, service: vector_store, operation: search, severity: critical}
            exp_annotations: {summary: 'n1 cannot reach the vector store (search); searches fall back to keyword search.', runbook_url: docs/runbooks/vector-store-unavailable.md}
      - {eval_time: 14m, alertname: GranaryServiceAway, exp_alerts: []}
      - eval_time: 32m
        alertname: GranaryServiceAway
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, service: cache, operation: get, severity: warning}
            exp_annotations: {summary: 'The circuit breaker for cache (get) is open on n1.', runbook_url: docs/runbooks/service-unavailable.md}
      - {eval_time: 14m, alertname: GranaryEmbeddingAway, exp_alerts: []}
      - eval_time: 32m
        alertname: GranaryEmbeddingAway
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: warning}
            exp_annotations: {summary: 'The embedding service is unavailable on n1; searches fall back to keyword search.', runbook_url: docs/runbooks/embedding-unavailable.md}
      - eval_time: 32m
        alertname: GranaryDiskFull
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: critical}
            exp_annotations: {summary: 'The disk on n1 is full; writes are rejected.', runbook_url: docs/runbooks/disk-full.md}
      - eval_time: 12m
        alertname: GranaryDatabaseRewound
        exp_alerts:
          - exp_labels: {job: granary, severity: critical}
            exp_annotations: {summary: 'The database went back in time; acknowledged writes may be lost.', runbook_url: docs/runbooks/database-rewound.md}
      - {eval_time: 14m, alertname: GranaryClusterPaused, exp_alerts: []}
      - eval_time: 32m
        alertname: GranaryClusterPaused
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'The cluster runs on restored or copied data, and sends no webhooks.', runbook_url: docs/runbooks/cluster-paused.md}
      - {eval_time: 10m, alertname: GranaryAuditBacklog, exp_alerts: []}
      - eval_time: 32m
        alertname: GranaryAuditBacklog
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: warning}
            exp_annotations: {summary: 'Audit records on n1 are not reaching the database fast enough.', runbook_url: docs/runbooks/audit-backlog.md}
          - exp_labels: {job: granary, instance: n2, severity: warning}
            exp_annotations: {summary: 'Audit records on n2 are not reaching the database fast enough.', runbook_url: docs/runbooks/audit-backlog.md}
      - {eval_time: 10m, alertname: GranaryConnectorFailing, exp_alerts: []}
      - eval_time: 32m
        alertname: GranaryConnectorFailing
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: warning}
            exp_annotations: {summary: 'A connector on n1 has failed three runs in a row.', runbook_url: docs/runbooks/connector-failing.md}
      - {eval_time: 10m, alertname: GranaryErasureFailing, exp_alerts: []}
      - eval_time: 32m
        alertname: GranaryErasureFailing
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, target: tenant, severity: warning}
            exp_annotations: {summary: 'Erasure (tenant) keeps failing on n1.', runbook_url: docs/runbooks/erasure-failing.md}
      - {eval_time: 12m, alertname: GranaryNotScraped, exp_alerts: []}
      - eval_time: 14m
        alertname: GranaryNotScraped
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: critical}
            exp_annotations: {summary: 'Prometheus cannot scrape n1; no other alert can fire for it.', runbook_url: docs/runbooks/not-scraped.md}

  - name: a bucket that is unavailable, has lost a file, or only restarts
    interval: 1m
    input_series:
      - {series: 'granary_bucket_available{job="granary", instance="n1"}', values: '1x10 0x20'}
      - {series: 'granary_bucket_lost_objects_total{job="granary", instance="n2"}', values: '0x10 1x20'}
      - {series: 'granary_bucket_available{job="granary", instance="n3"}', values: '1x17 0x2 1x10'}
    alert_rule_test:
      - {eval_time: 14m, alertname: GranaryBucketFailing, exp_alerts: []}
      - eval_time: 20m
        alertname: GranaryBucketFailing
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'The bucket is unavailable, or a source file is missing. Affected nodes: 3.', runbook_url: docs/runbooks/bucket-failing.md}

  - name: a backup that is late by a whole interval
    interval: 1m
    input_series:
      - {series: 'granary_backup_age_seconds{job="granary", instance="n1"}', values: '0+60x200'}
      - {series: 'granary_backup_age_seconds{job="granary", instance="n2"}', values: '0+60x70 0+60x70 0+60x70'}
      - {series: 'granary_backup_interval_seconds{job="granary", instance="n1"}', values: '3600x200'}
      - {series: 'granary_backup_interval_seconds{job="granary", instance="n2"}', values: '3600x200'}
    alert_rule_test:
      - {eval_time: 145m, alertname: GranaryBackupStale, exp_alerts: []}
      - eval_time: 155m
        alertname: GranaryBackupStale
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: warning}
            exp_annotations: {summary: 'n1 has no recent backup.', runbook_url: docs/runbooks/backup-stale.md}

  - name: the only node that writes backups is replaced, and later stays away
    interval: 1m
    input_series:
      - {series: 'granary_backup_interval_seconds{job="granary", instance="n1"}', values: '3600x10 stale'}
      - {series: 'granary_backup_interval_seconds{job="granary", instance="n2"}', values: '_x20 3600x60 stale'}
    alert_rule_test:
      - {eval_time: 19m, alertname: GranaryBackupStale, exp_alerts: []}
      - {eval_time: 75m, alertname: GranaryBackupStale, exp_alerts: []}
      - eval_time: 120m
        alertname: GranaryBackupStale
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'No node schedules backups any more.', runbook_url: docs/runbooks/backup-stale.md}

  - name: cluster-wide error rate and latency
    interval: 1m
    input_series:
      - {series: 'granary_api_requests_total{job="granary", instance="n1", method="m", code="ok"}', values: '0+90x60'}
      - {series: 'granary_api_requests_total{job="granary", instance="n2", method="m", code="internal"}', values: '0+4x60'}
      - {series: 'granary_api_requests_total{job="granary", instance="n2", method="m", code="unavailable"}', values: '0+6x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n1", method="m", le="2"}', values: '0+90x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n2", method="m", le="2"}', values: '0+0x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n1", method="m", le="5"}', values: '0+90x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n2", method="m", le="5"}', values: '0+10x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n1", method="m", le="+Inf"}', values: '0+90x60'}
      - {series: 'granary_api_request_duration_seconds_bucket{job="granary", instance="n2", method="m", le="+Inf"}', values: '0+10x60'}
    alert_rule_test:
      - {eval_time: 2m, alertname: GranaryErrorRateHigh, exp_alerts: []}
      - eval_time: 10m
        alertname: GranaryErrorRateHigh
        exp_alerts:
          - exp_labels: {job: granary, severity: critical}
            exp_annotations: {summary: '10% of requests fail with a server error.', runbook_url: docs/runbooks/error-rate-high.md}
      - eval_time: 10m
        alertname: GranaryAnswersSlow
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'p95 API latency is 3.5s.', runbook_url: docs/runbooks/answers-slow.md}

  - name: CPU and memory
    interval: 1m
    input_series:
      - {series: 'granary_build_info{job="granary", instance="n1"}', values: '1x60'}
      - {series: 'process_cpu_seconds_total{job="granary", instance="n1"}', values: '0+108x60'}
      - {series: 'go_sched_gomaxprocs_threads{job="granary", instance="n1"}', values: '2x60'}
      - {series: 'process_resident_memory_bytes{job="granary", instance="n1"}', values: '900x60'}
      - {series: 'granary_memory_limit_bytes{job="granary", instance="n1"}', values: '1000x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: GranaryCPUHigh, exp_alerts: []}
      - eval_time: 15m
        alertname: GranaryCPUHigh
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: warning}
            exp_annotations: {summary: 'n1 uses 90% of its CPU.', runbook_url: docs/runbooks/cpu-high.md}
      - eval_time: 5m
        alertname: GranaryMemoryHigh
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: critical}
            exp_annotations: {summary: 'n1 uses 90% of its memory limit.', runbook_url: docs/runbooks/memory-high.md}

  - name: lasting reloads are thrashing, and a burst is not
    interval: 1m
    input_series:
      - {series: 'granary_index_reloads_total{job="granary", instance="n1"}', values: '0+30x30'}
      - {series: 'granary_index_reloads_total{job="granary", instance="n2"}', values: '0x17 100x12'}
    alert_rule_test:
      - {eval_time: 5m, alertname: GranaryIndexesThrashing, exp_alerts: []}
      - eval_time: 20m
        alertname: GranaryIndexesThrashing
        exp_alerts:
          - exp_labels: {job: granary, instance: n1, severity: warning}
            exp_annotations: {summary: 'n1 reloads 30 evicted indexes a minute.', runbook_url: docs/runbooks/indexes-thrashing.md}

  - name: completion rate and satisfaction
    interval: 1m
    input_series:
      - {series: 'granary_usage_knowledge_base_completion_ratio{job="granary", instance="n1", window="30d"}', values: '0.65x100'}
      - {series: 'granary_usage_knowledge_base_completion_ratio{job="granary", instance="n2", window="30d"}', values: '0.65x100'}
      - {series: 'granary_usage_satisfaction{job="granary", instance="n1", window="30d"}', values: '3.4x100'}
      - {series: 'granary_usage_ratings{job="granary", instance="n1", window="30d"}', values: '12x100'}
    alert_rule_test:
      - {eval_time: 30m, alertname: GranaryCompletionLow, exp_alerts: []}
      - eval_time: 90m
        alertname: GranaryCompletionLow
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'Only 65% of the knowledge bases started in the last 30 days have completed ingestion.', runbook_url: docs/runbooks/completion-low.md}
      - eval_time: 90m
        alertname: GranarySatisfactionLow
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'The average user rating is 3.4 of 5.', runbook_url: docs/runbooks/satisfaction-low.md}

  - name: a bucket outage raises one alert
    interval: 1m
    input_series:
      - {series: 'granary_bucket_available{job="granary", instance="n1"}', values: '1x10 0x59 1x20'}
      - {series: 'granary_bucket_available{job="granary", instance="n2"}', values: '1x10 0x59 1x20'}
      - {series: 'granary_breaker_open{job="granary", instance="n1", service="bucket", operation="sources"}', values: '0x10 1x59 0x20'}
      - {series: 'granary_erasure_failures_total{job="granary", instance="n1", target="tenant"}', values: '0x10 1+1x59 60x20'}
      - {series: 'granary_backup_age_seconds{job="granary", instance="n1"}', values: '0+60x72 0x18'}
      - {series: 'granary_backup_interval_seconds{job="granary", instance="n1"}', values: '600x90'}
      - {series: 'granary_api_requests_total{job="granary", instance="n1", method="m", code="unavailable"}', values: '0x10 9+9x59 540x20'}
    alert_rule_test:
      - eval_time: 65m
        alertname: GranaryBucketFailing
        exp_alerts:
          - exp_labels: {job: granary, severity: warning}
            exp_annotations: {summary: 'The bucket is unavailable, or a source file is missing. Affected nodes: 2.', runbook_url: docs/runbooks/bucket-failing.md}
      - {eval_time: 65m, alertname: GranaryServiceAway, exp_alerts: []}
      - {eval_time: 65m, alertname: GranaryErasureFailing, exp_alerts: []}
      - {eval_time: 65m, alertname: GranaryBackupStale, exp_alerts: []}
      - {eval_time: 65m, alertname: GranaryErrorRateHigh, exp_alerts: []}
      - {eval_time: 74m, alertname: GranaryErrorRateHigh, exp_alerts: []}

  - name: a database outage raises one alert, also for a node without requests
    interval: 1m
    input_series:
      - {series: 'granary_postgres_writable{job="granary", instance="n1"}', values: '1x10 0x59 1x20'}
      - {series: 'granary_postgres_writable{job="granary", instance="n2"}', values: '1x3 0 1x5 0x59 1x20'}
      - {series: 'granary_audit_lag_seconds{job="granary", instance="n1"}', values: '0x10 60+60x59 0x20'}
      - {series: 'granary_breaker_open{job="granary", instance="n1", service="database", operation="commits"}', values: '0x10 1x59 0x20'}
      - {series: 'granary_erasure_failures_total{job="granary", instance="n1", target="tenant"}', values: '0x10 1+1x59 60x20'}
      - {series: 'granary_backup_age_seconds{job="granary", instance="n1"}', values: '0+60x72 0x18'}
      - {series: 'granary_backup_interval_seconds{job="granary", instance="n1"}', values: '600x90'}
      - {series: 'granary_api_requests_total{job="granary", instance="n1", method="m", code="unavailable"}', values: '0x10 9+9x59 540x20'}
    alert_rule_test:
      - {eval_time: 6m, alertname: GranaryDatabaseDown, exp_alerts: []}
      - eval_time: 14m
        alertname: GranaryDatabaseDown
        exp_alerts:
          - exp_labels: {job: granary, severity: critical}
            exp_annotations: {summary: 'The database is unavailable or rejects writes. Affected nodes: 2.', runbook_url: docs/runbooks/database-down.md}
      - {eval_time: 65m, alertname: GranaryAuditBacklog, exp_alerts: []}
      - {eval_time: 65m, alertname: GranaryServiceAway, exp_alerts: []}
      - {eval_time: 65m, alertname: GranaryErasureFailing, exp_alerts: []}
      - {eval_time: 65m, alertname: GranaryBackupStale, exp_alerts: []}
      - {eval_time: 65m, alertname: GranaryErrorRateHigh, exp_alerts: []}
      - {eval_time: 74m, alertname: GranaryErrorRateHigh, exp_alerts: []}

  - name: certificates that expire, and files that are refused
    interval: 1m
    input_series:
      - {series: 'granary_certificate_expiry_timestamp_seconds{job="granary", instance="n1", certificate="nodes"}', values: '1000000x90'}
      - {series: 'granary_certificate_expiry_timestamp_seconds{job="granary", instance="n2", certificate="nodes"}', values: '1000000x90'}
      - {series: 'granary_certificate_expiry_timestamp_seconds{job="granary", instance="n1", certificate="api"}', values: '1300000x90'}
      - {series: 'granary_changed_files_refused{job="granary", instance="n1", files="api"}', values: '0 1x2 0x10 1x30'}
    alert_rule_test:
      - {eval_time: 30m, alertname: GranaryCertificateExpiring, exp_alerts: []}
      - eval_time: 70m
        alertname: GranaryCertificateExpiring
        exp_alerts:
          - exp_labels: {job: granary, certificate: nodes, severity: warning}
            exp_annotations: {summary: 'A TLS certificate (nodes) expires in less than 14 days, or has expired.', runbook_url: docs/runbooks/certificate-expiring.md}
      - {eval_time: 12m, alertname: GranaryReloadRefused, exp_alerts: []}
      - eval_time: 30m
        alertname: GranaryReloadRefused
        exp_alerts:
          - exp_labels: {job: granary, files: api, severity: warning}
            exp_annotations: {summary: 'Changed certificate or key files (api) are invalid. Affected nodes: 1.', runbook_url: docs/runbooks/reload-refused.md}
