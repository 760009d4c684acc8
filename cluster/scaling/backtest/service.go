package backtest

import "time"

const (
	// answer is the latency of a request on an idle instance.
	answer = 100 * time.Millisecond
	// patience bounds the backlog, in time of all instances; beyond it callers time out.
	patience = 30 * time.Second
)

// service is a group of instances under load.
type service struct {
	ready    int
	starting []int   // steps at which they are ready, in order
	starts   int     // startup time in steps
	waiting  float64 // backlog, in steps of one instance
	step     int
	changed  int // step of the last change
}

// moment is the measurement of one step.
type moment struct {
	used    float64 // CPU utilization
	latency time.Duration
}

// scale sets the number of instances. Starting instances are removed first.
func (s *service) scale(to int) {
	s.changed = s.step
	for to < s.asked() && len(s.starting) > 0 {
		s.starting = s.starting[:len(s.starting)-1]
	}
	s.ready = min(s.ready, to)
	for s.asked() < to {
		s.starting = append(s.starting, s.step+s.starts)
	}
}

// asked returns the number of instances, including starting ones.
func (s *service) asked() int { return s.ready + len(s.starting) }

// unchanged returns the time since that number changed.
func (s *service) unchanged() time.Duration { return time.Duration(s.step-s.changed) * Step }

// serve simulates one step. Latency is that of processor sharing, plus the wait for the backlog.
func (s *service) serve(load float64) moment {
	for len(s.starting) > 0 && s.starting[0] <= s.step {
		s.starting, s.ready = s.starting[1:], s.ready+1
	}
	s.step++
	n := float64(s.ready)
	work := load + s.waiting
	done := min(work, n)
	s.waiting = min(work-done, n*float64(patience)/float64(Step))
	used := done / n
	return moment{used, time.Duration(float64(answer)/max(1-used, .02) + s.waiting/n*float64(Step))}
}
