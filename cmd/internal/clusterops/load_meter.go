package clusterops

import (
	"context"
	"runtime"
	"runtime/debug"
	rtm "runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/scaling"
	"granary.dev/granary/cmd/internal/metrics"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// LoadMeter measures the node's load over the last minutes, for the autoscaler.
type LoadMeter struct {
	calls, searches latencyCounter
	memory          float64 // bytes that the process may use

	mu      sync.Mutex
	pulse   scaling.Pulse
	used    time.Duration   // CPU time at the last sample
	at      time.Time       // of the last sample
	minutes [2][]latencySum // the last minute's samples, of calls and of searches
}

// latencyCounter accumulates durations without a lock.
type latencyCounter struct{ n, nanos atomic.Int64 }

// latencySum is the count and total duration of some operations.
type latencySum struct {
	n    int64
	time time.Duration
}

func (t *latencyCounter) add(d time.Duration) {
	t.n.Add(1)
	t.nanos.Add(int64(d))
}

func (t *latencyCounter) take() latencySum {
	return latencySum{t.n.Swap(0), time.Duration(t.nanos.Swap(0))}
}

// NewLoadMeter returns a meter that starts measuring now.
func NewLoadMeter() *LoadMeter {
	w := &LoadMeter{used: cluster.CPUTime(), at: time.Now()}
	w.memory, _ = metrics.MemoryLimit()
	if limit := float64(debug.SetMemoryLimit(-1)); w.memory == 0 || limit < w.memory {
		w.memory = limit
	}
	return w
}

const samplesPerMinute = int(time.Minute / scaling.BeatEvery)

// sample closes the current measuring interval.
func (w *LoadMeter) sample(now time.Time) {
	used := cluster.CPUTime()
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := now.Sub(w.at); took > 0 {
		w.pulse = w.pulse.Beat(min(float64(used-w.used)/float64(took)/float64(runtime.GOMAXPROCS(0)), 1))
	}
	w.used, w.at = used, now
	for i, t := range []*latencyCounter{&w.calls, &w.searches} {
		w.minutes[i] = append([]latencySum{t.take()}, w.minutes[i][:min(len(w.minutes[i]), samplesPerMinute-1)]...)
	}
}

// report returns the node's load for its status.
func (w *LoadMeter) report(s actors.Stats) *nodev1.NodeWork {
	// Idle indexes give way when their memory is needed, so they must not keep a cluster from shrinking.
	needed := max(0, liveHeap()-float64(s.Indexes.Idle))
	out := &nodev1.NodeWork{Queue: s.Permits.Backlog + s.Slots.Waiting, Memory: needed / w.memory}

	// A scan that waits for the OCR service has no slot, but removing its worker would lose its pages.
	out.SlotUse = min(1, float64(max(s.Slots.InUse, s.Steps.Serving))/float64(runtime.GOMAXPROCS(0)))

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

// liveHeap returns the heap size after the last garbage collection, which excludes garbage.
func liveHeap() float64 {
	sample := []rtm.Sample{{Name: "/gc/heap/live:bytes"}}
	rtm.Read(sample)
	if sample[0].Value.Kind() != rtm.KindUint64 {
		return 0
	}
	return float64(sample[0].Value.Uint64())
}

// RecordCall adds the duration of a unary API call.
func (w *LoadMeter) RecordCall(d time.Duration) { w.calls.add(d) }

// RecordVectorSearch adds the time that a search spent on vectors.
func (w *LoadMeter) RecordVectorSearch(d time.Duration) { w.searches.add(d) }

// MeasureLoad samples the node's load until ctx ends. In a cluster, it also stores the load history.
func (s *Service) MeasureLoad(ctx context.Context) {
	ticker := time.NewTicker(scaling.BeatEvery)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			s.cfg.Load.sample(now)
			s.recordHistory(ctx, now)
		}
	}
}
