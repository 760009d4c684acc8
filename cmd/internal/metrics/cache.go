package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/storage/redis"
)

// Cache registers the cache metrics (D1). reads returns the number of conditional reads that were not modified,
// and the number that returned a body.
func (r *Registry) Cache(stats func() cache.Stats, reads func() (notModified, got int64)) error {
	type s struct {
		cache.Stats
		reads cache.Counts
	}
	both := func() s {
		notModified, got := reads()
		return s{stats(), cache.Counts{Hits: notModified, Misses: got}}
	}
	uses := []struct {
		level, kind string
		of          func(s) cache.Counts
	}{
		{"memory", "questions", func(s s) cache.Counts { return s.Questions }},
		{"memory", "answers", func(s s) cache.Counts { return s.Answers }},
		{"redis", "questions", func(s s) cache.Counts { return s.Shared.Questions }},
		{"redis", "answers", func(s s) cache.Counts { return s.Shared.Answers }},
		{"http", "reads", func(s s) cache.Counts { return s.reads }},
	}
	labels := []string{"level", "kind"}
	hits := prometheus.NewDesc(
		"granary_cache_hits_total",
		"Cache hits by level (memory, redis, http) and kind: answers (search results), questions (query embeddings), reads (conditional GETs).",
		labels,
		nil,
	)
	misses := prometheus.NewDesc("granary_cache_misses_total",
		"Cache misses, by the same levels and kinds as the hits.", labels, nil)
	var fields []field[s]
	for _, u := range uses {
		at := []string{u.level, u.kind}
		fields = append(fields,
			field[s]{hits, prometheus.CounterValue, func(s s) float64 { return float64(u.of(s).Hits) }, at},
			field[s]{misses, prometheus.CounterValue, func(s s) float64 { return float64(u.of(s).Misses) }, at})
	}
	fields = append(
		fields,
		gauge("granary_cache_bytes", "Size of the in-memory cache.", func(s s) int64 { return s.Bytes }),
		gauge("granary_cache_max_bytes", "Size limit of the in-memory cache.", func(s s) int64 { return s.MaxBytes }),
		counter(
			"granary_redis_failures_total",
			"Redis calls that timed out, were skipped during an outage or returned unusable data.",
			func(s s) int64 { return s.Shared.Failures },
		),
	)
	return r.register(&statsCollector[s]{both, fields})
}

// Redis registers the metrics of the Redis connection pool (D4).
func (r *Registry) Redis(stats func() redis.Stats) error {
	type s = redis.Stats
	return r.register(&statsCollector[s]{stats, []field[s]{
		gauge("granary_redis_connections", "Open connections to Redis.", func(s s) int64 { return s.Connections }),
		gauge("granary_redis_connections_idle", "Idle connections to Redis.", func(s s) int64 { return s.Idle }),
		counter("granary_redis_connections_reused_total", "Redis calls that reused a pooled connection.",
			func(s s) int64 { return s.Reused }),
		counter("granary_redis_connections_missed_total", "Redis calls that had to open a new connection.",
			func(s s) int64 { return s.Opened }),
		counter("granary_redis_connection_timeouts_total", "Redis calls that timed out waiting for a connection.",
			func(s s) int64 { return s.Timeouts }),
	}})
}
