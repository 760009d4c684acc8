package metrics

import "granary.dev/granary/storage/bucket"

// Bucket registers the metrics of the bucket that stores source files.
func (r *Registry) Bucket(stats func() bucket.Stats) error {
	type s = bucket.Stats
	return r.register(&statsCollector[s]{
		stats,
		[]field[s]{
			gauge(
				"granary_bucket_available",
				"1 if the bucket passed its last check, which runs every minute.",
				func(s s) float64 {
					if s.Available {
						return 1
					}
					return 0
				},
			),
			counter(
				"granary_bucket_uploaded_bytes_total",
				"Bytes of source files written to the bucket.",
				func(s s) int64 {
					return s.UploadedBytes
				},
			),
			counter("granary_bucket_downloaded_bytes_total", "Bytes of source files read from the bucket.",
				func(s s) int64 { return s.DownloadedBytes }),
			counter("granary_bucket_deleted_objects_total", "Objects deleted by erasures and sweeps.", func(s s) int64 {
				return s.RemovedObjects
			}),
			counter("granary_bucket_lost_objects_total",
				"Reads of source files whose object was missing or had the wrong size.",
				func(s s) int64 { return s.LostObjects }),
			counter(
				"granary_bucket_sweep_failures_total",
				"Scheduled sweeps of the bucket that failed.",
				func(s s) int64 {
					return s.SweepFailures
				},
			),
		},
	})
}
