package backtest

import (
	"math"
	"time"
)

// hpa models the Kubernetes HorizontalPodAutoscaler on CPU utilization, with its defaults: a sync every 15 s, a
// tolerance of 0.1, scale-up by 100 % or 4 pods per 15 s, and a scale-down stabilization window of 300 s. Unready pods
// count as idle for a scale-up. (pkg/controller/podautoscaler of Kubernetes, replica_calculator.go and horizontal.go.)
type hpa struct {
	target      float64
	least, most int
	wanted      []int // in the last 300 s
}

const (
	hpaTolerance = .1
	hpaWindow    = int(300 * time.Second / Step)
)

// decide returns the number of pods, from the previous step's measurement.
func (h *hpa) decide(s *service, before moment) int {
	now := s.asked()
	want := min(max(h.calculate(now, s.ready, before.used), h.least), h.most)
	h.wanted = append(h.wanted, want)
	if len(h.wanted) > hpaWindow {
		h.wanted = h.wanted[1:]
	}
	if want > now {
		return min(want, max(2*now, now+4))
	}
	for _, w := range h.wanted {
		want = max(want, w)
	}
	return min(want, now)
}

func (h *hpa) calculate(now, ready int, used float64) int {
	ratio := used / h.target
	if now == ready || ratio <= 1 {
		if math.Abs(ratio-1) <= hpaTolerance {
			return now
		}
		return int(math.Ceil(ratio*float64(ready) - 1e-9))
	}
	// Starting pods count as idle.
	again := ratio * float64(ready) / float64(now)
	if math.Abs(again-1) <= hpaTolerance || again < 1 {
		return now
	}
	return max(now, int(math.Ceil(again*float64(now)-1e-9)))
}
