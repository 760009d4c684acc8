package metrics

import (
	"math"
	"time"

	"granary.dev/granary/storage/backup"
)

// Backups registers the metrics of scheduled backups.
func (r *Registry) Backups(every time.Duration, status func() backup.Status) error {
	type s = backup.Status
	return r.register(&statsCollector[s]{
		status,
		[]field[s]{
			gauge(
				"granary_backup_age_seconds",
				"Age of the newest verified backup in backup.directory; +Inf if there is none.",
				func(s s) float64 {
					if s.Newest.Created.IsZero() {
						return math.Inf(1)
					}
					return time.Since(s.Newest.Created).Seconds()
				},
			),
			gauge("granary_backup_size_bytes", "Size of the newest verified backup.", func(s s) float64 {
				return float64(s.Newest.Bytes)
			}),
			gauge("granary_backup_interval_seconds", "The setting backup.every.", func(s) float64 {
				return every.Seconds()
			}),
			counter("granary_backup_failures_total", "Scheduled backups that failed.", func(s s) int64 {
				return s.Failures
			}),
		},
	})
}
