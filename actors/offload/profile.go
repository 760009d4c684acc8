package offload

import (
	"math"
	"slices"
	"sync"
	"time"
)

// Activity is what a run spends time on.
type Activity uint8

// The activities.
const (
	// Running spans a whole run. Its time outside of the other activities is the owner's own work.
	Running     Activity = iota
	InStep               // a step that any node could run, with its wait for a slot
	InService            // a call to an external service
	RateLimited          // a wait for the tenant's rate limit

	// A parse may be mostly a wait for an OCR service. The owner's own parses are a sample of those on all nodes.
	InParseStep  // the part of InStep that is for parsing
	InOwnParser  // a parse on the owner, without its wait for a slot
	InOCRService // the part of InOwnParser that waits for the service
	activities
)

const (
	// profileWindow is the time in which the weight of a measurement falls to a third.
	profileWindow = 20 * time.Second
	// minStepShare is the share of their time that runs must spend in steps to get more company.
	minStepShare = 0.1
	// runsPerSlot keeps a helper's slot busy while the owner stores the previous result.
	runsPerSlot = 2
	// maxExtraRuns bounds the documents that an owner holds in memory for one knowledge base.
	maxExtraRuns = 256
)

// Profile measures what the runs of one knowledge base spend their time on, which decides whether more nodes would
// help it. It is safe for concurrent use. A nil *Profile, that of a single server, measures nothing.
type Profile struct {
	dispatcher *Dispatcher
	pace       pace

	mu     sync.Mutex
	active [activities]int
	spent  [activities]float64 // shares of the runs' time, in which older ones fade
	at     time.Time
}

// NewProfile returns an empty profile, or nil if d is nil.
func (d *Dispatcher) NewProfile() *Profile {
	if d == nil {
		return nil
	}
	return &Profile{dispatcher: d}
}

// BeginRun notes that a run of some documents has begun. Call end once.
func (p *Profile) BeginRun(documents int) (end func()) {
	if p == nil {
		return func() {}
	}

	endActivity, endTiming := p.Begin(Running), p.pace.begin(documents)
	return func() {
		endTiming()
		endActivity()
	}
}

// Begin notes that a run has begun an activity. Call end once.
func (p *Profile) Begin(a Activity) (end func()) {
	if p == nil {
		return func() {}
	}

	p.update(a, 1)
	return func() { p.update(a, -1) }
}

// Pause interrupts an activity that a run has begun. Call resume once.
func (p *Profile) Pause(a Activity) (resume func()) {
	if p == nil {
		return func() {}
	}

	p.update(a, -1)
	return func() { p.update(a, 1) }
}

// update accounts for the time since the last update, changes the number of runs in an activity, and returns the
// time spent.
func (p *Profile) update(changed Activity, by int) [activities]float64 {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := time.Now()
	if runs := p.active[Running]; runs > 0 {
		weight := -math.Expm1(-now.Sub(p.at).Seconds() / profileWindow.Seconds())
		for a, n := range p.active {
			p.spent[a] += weight * (float64(min(n, runs))/float64(runs) - p.spent[a])
		}
	}

	p.at = now
	p.active[changed] += by
	return p.spent
}

// ExtraRuns returns how many more runs than on its own the knowledge base needs to keep the other nodes busy. That is
// none if its runs mostly wait for something else, which more of them would only overload.
func (p *Profile) ExtraRuns() int {
	if p == nil {
		return 0
	}

	if spent := p.update(Running, 0); spent[InStep] <= minStepShare*spent[Running] {
		return 0
	}
	return min(runsPerSlot*p.dispatcher.helperSlots(), maxExtraRuns)
}

// mainActivity returns what takes most of the time, where Running stands for the owner's own work. ok is false if
// nothing has run yet.
func (p *Profile) mainActivity() (_ Activity, ok bool) {
	spent := p.update(Running, 0)
	ok = spent[Running] > 0

	spent[Running] -= spent[InStep] + spent[InService] + spent[RateLimited]
	if spent[InOwnParser] > 0 {
		waited := spent[InParseStep] * spent[InOCRService] / spent[InOwnParser]
		spent[InStep] -= waited
		spent[InService] += waited
	}

	disjoint := spent[:InParseStep]
	return Activity(slices.Index(disjoint, slices.Max(disjoint))), ok
}
