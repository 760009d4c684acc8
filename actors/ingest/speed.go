package ingest

import (
	"sync"
	"time"
)

// Speed measures how fast builds embed chunks. Unlike [costModel] it includes the waits for a CPU, because
// builds have a low priority. The zero value is ready, and it is safe for concurrent use.
type Speed struct {
	mu           sync.Mutex
	chunks, time float64 // sums in which older batches fade
}

func (s *Speed) record(chunks int, took time.Duration) {
	const fading = 0.95
	if s == nil || chunks == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.chunks, s.time = fading*s.chunks+float64(chunks), fading*s.time+float64(took)
}

// TimeFor estimates how long one build takes for some chunks, in whole seconds and at least one. It returns 0
// before the first measurement.
func (s *Speed) TimeFor(chunks int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.chunks == 0 {
		return 0
	}
	return max(time.Second, time.Duration(s.time/s.chunks*float64(chunks)).Round(time.Second))
}
