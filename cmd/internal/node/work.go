package node

import (
	"context"
	"runtime"
	"runtime/debug"
	rtm "runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/scaling"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/gateway"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// work measures how busy the node was in the last minutes, for whoever decides how many
// nodes there should be.
type work struct {
	calls, searches timed
	memory          float64 // that the process may use; 0: nobody knows

	mu      sync.Mutex
	pulse   scaling.Pulse
	used    time.Duration // processor time at the last beat
	at      time.Time     // of the last beat
	minutes [2][]spent    // of calls and searches: what each beat of the last minute had
}

// timed sums times up.
type timed struct{ n, nanos atomic.Int64 }

// spent is what was summed up.
type spent struct {
	n    int64
	time time.Duration
}

func (t *timed) add(d time.Duration) {
	t.n.Add(1)
	t.nanos.Add(int64(d))
}

func (t *timed) take() spent { return spent{t.n.Swap(0), time.Duration(t.nanos.Swap(0))} }

func newWork() *work {
	w := &work{used: cluster.CPUTime(), at: time.Now()}
	w.memory, _ = metrics.MemoryLimit()
	if limit := float64(debug.SetMemoryLimit(-1)); w.memory == 0 || limit < w.memory {
		w.memory = limit
	}
	return w
}

// observers are those of the gateway.
type observers struct {
	*metrics.Calls
	work *work
}

// Called implements gateway.Observer.
func (o observers) Called(c gateway.Outcome) {
	o.Calls.Called(c)
	if !c.Stream {
		o.work.calls.add(c.Took)
	}
}

// searched counts a search on the node that has the knowledge base.
func (n *Node) searched(t *retrieval.SearchStats) {
	n.metrics.Searches.Searched(t)
	n.usage.Searched(t.Relevance)
	if t.Vectors > 0 {
		n.work.searches.add(t.Vectors)
	}
}

const beatsAMinute = int(time.Minute / scaling.BeatEvery)

// beat takes in what happened since the last one.
func (w *work) beat(now time.Time) {
	used := cluster.CPUTime()
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := now.Sub(w.at); took > 0 {
		w.pulse = w.pulse.Beat(min(float64(used-w.used)/float64(took)/float64(runtime.GOMAXPROCS(0)), 1))
	}
	w.used, w.at = used, now
	for i, t := range []*timed{&w.calls, &w.searches} {
		w.minutes[i] = append([]spent{t.take()}, w.minutes[i][:min(len(w.minutes[i]), beatsAMinute-1)]...)
	}
}

// tell is what other nodes are told.
func (w *work) tell(s actors.Stats) *nodev1.NodeWork {
	out := &nodev1.NodeWork{Queue: s.Permits.Backlog + s.Slots.Waiting, Memory: liveHeap() / w.memory}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, v := range w.pulse {
		out.Used = append(out.Used, float32(v))
	}
	for _, s := range w.minutes[0] {
		out.Calls, out.CallSeconds = out.GetCalls()+s.n, out.GetCallSeconds()+s.time.Seconds()
	}
	for _, s := range w.minutes[1] {
		out.Searches, out.SearchSeconds = out.GetSearches()+s.n, out.GetSearchSeconds()+s.time.Seconds()
	}
	return out
}

// liveHeap is what the last collection left: what lies about since then is no need.
func liveHeap() float64 {
	sample := []rtm.Sample{{Name: "/gc/heap/live:bytes"}}
	rtm.Read(sample)
	if sample[0].Value.Kind() != rtm.KindUint64 {
		return 0
	}
	return float64(sample[0].Value.Uint64())
}

// startWork keeps measuring, and in a cluster the history of its load.
func (n *Node) startWork() {
	if n.cfg.shared() {
		n.loads = newLoads(n.database)
	}
	n.beside("work", func(ctx context.Context) {
		t := time.NewTicker(scaling.BeatEvery)
		defer t.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-t.C:
				n.work.beat(now)
				n.keepHistory(ctx, now)
			}
		}
	})
}
