package offload

import (
	"sync"
	"time"
)

const (
	// queueUnit is the work that counts as one waiting document. The scaling plan's threshold of 100 is then a minute,
	// which is about what a node takes to start.
	queueUnit = 600 * time.Millisecond
	// maxWeight keeps a few very long documents from asking for more nodes than they could use.
	maxWeight = 20
	// paceSamples is about how many runs make up the average.
	paceSamples = 4
)

// pace measures how long a knowledge base's queue takes to advance by one document. Sizes cannot tell, because a small
// scan is more work than a large text. The zero value is ready, and it is safe for concurrent use.
type pace struct {
	mu      sync.Mutex
	running map[*timedRun]struct{}
	average time.Duration // of the runs that have ended
	lastEnd time.Time
}

type timedRun struct {
	began     time.Time
	documents int
}

// begin times a run of some documents. Call end once.
func (p *pace) begin(documents int) (end func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	// An earlier import says nothing about this one.
	if len(p.running) == 0 && time.Since(p.lastEnd) > profileWindow {
		p.running, p.average = make(map[*timedRun]struct{}), 0
	}

	r := &timedRun{began: time.Now(), documents: max(1, documents)}
	p.running[r] = struct{}{}

	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()

		p.average += (p.perDocument(r) - p.average) / paceSamples
		p.lastEnd = time.Now()
		delete(p.running, r)
	}
}

// perDocument divides a run's time so far among its documents and the concurrent runs. The caller holds p.mu.
func (p *pace) perDocument(r *timedRun) time.Duration {
	return time.Since(r.began) / time.Duration(r.documents*len(p.running))
}

// weigh returns the length of a queue in which a slow document counts as several.
func (p *pace) weigh(documents int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()

	// Long runs must count before the first one ends.
	var soFar time.Duration
	for r := range p.running {
		soFar += p.perDocument(r) / time.Duration(len(p.running))
	}

	each := min(max(p.average, soFar, queueUnit), maxWeight*queueUnit)
	return documents * int64(each) / int64(queueUnit)
}
