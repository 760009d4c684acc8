package ingest

import (
	"sync"
	"time"
	"unicode"

	"granary.dev/granary/internal/pipeline/embed"
)

// costModel learns from completed work how long document processing takes on this node. All work is
// timed against one shared clock, so that the samples add up to the elapsed time whatever ran concurrently.
type costModel struct {
	clock sharedClock

	mu       sync.Mutex
	curves   map[costKey]*costCurve
	lastUsed map[string]time.Time // by embedding model, and by the media type of draft sources
}

// costKey separates work that ran alone from concurrent work, because two CPUs do not always
// have twice the throughput of one.
type costKey struct {
	model      string
	phase      phase
	concurrent bool
}

// phase is a part of a run with its own cost curve. Parsing has none: it is measured for each source.
type phase uint8

const (
	phaseKeywords phase = iota // storing the chunks and building the keyword index
	phaseEmbed                 // embedding and storing one batch
	phaseOverhead              // the rest of a run
)

func newCostModel() *costModel {
	return &costModel{curves: make(map[costKey]*costCurve), lastUsed: make(map[string]time.Time)}
}

// recordCost adds a sample from a document's run to the cost model.
func (j *Job) recordCost(p phase, chunks, units int, s sample) {
	j.Pipeline.costs.record(
		costKey{j.Model.Name(), p, s.isConcurrent()},
		chunks,
		units,
		s.cost(j.Pipeline.parallelism()),
		false,
	)
}

// parallelism returns how many tasks of one tenant run at a time on this node.
func (p *Pipeline) parallelism() int { return p.EmbedSlots.PerTenant() }

// record adds a measurement. units are tokens for phaseEmbed, and chunks otherwise. A calibration
// measurement is ignored once real documents have been measured.
func (m *costModel) record(key costKey, chunks, units int, took time.Duration, calibration bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if key.phase == phaseEmbed && m.lastUsed[key.model].IsZero() {
		m.lastUsed[key.model] = time.Now() // the first batch may include loading the model
		return
	}
	curve := m.curves[key]
	switch {
	case units == 0:
		return
	case curve == nil:
		curve = &costCurve{calibratedOnly: calibration}
		m.curves[key] = curve
	case calibration && !curve.calibratedOnly:
		return
	}
	curve.add(chunks, float64(units), float64(took), calibration)
}

// curve returns a copy of a curve, or nil if it has no measurements.
func (m *costModel) curve(key costKey) *costCurve {
	m.mu.Lock()
	defer m.mu.Unlock()
	curve := m.curves[key]
	if curve == nil {
		return nil
	}
	snapshot := *curve
	return &snapshot
}

// parserWarmFor is how long a parse worker keeps what it loaded for a media type.
const parserWarmFor = time.Minute

// touchParser records that a file of this type was parsed, and reports whether the parser was warm.
func (m *costModel) touchParser(mediaType string) (wasWarm bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	before := m.lastUsed[mediaType]
	m.lastUsed[mediaType] = now
	return !before.IsZero() && now.Sub(before) < parserWarmFor
}

// costCurve is the time that a phase takes on a dedicated CPU: a fixed cost plus a cost per unit.
// It is the line through the averages of small and of large inputs.
type costCurve struct {
	small, large   movingAverage
	calibratedOnly bool // no real document has been measured
}

type movingAverage struct{ n, units, time float64 }

func (c *costCurve) add(chunks int, units, took float64, calibration bool) {
	a := &c.small
	if chunks > EmbedBatch/2 {
		a = &c.large
	}
	c.calibratedOnly = c.calibratedOnly && calibration
	const window = 16 // samples
	a.n = min(a.n+1, window)
	a.units += (units - a.units) / a.n
	a.time += (took - a.time) / a.n
}

// predict returns the time of a number of calls that process this many units in total.
func (c *costCurve) predict(calls, units float64) time.Duration {
	small, large := c.small, c.large
	switch {
	case large.n == 0:
		large = small
	case small.n > 0 && large.units > small.units:
		perUnit := max(0, (large.time-small.time)/(large.units-small.units))
		if fixed := small.time - perUnit*small.units; fixed > 0 {
			return time.Duration(fixed*calls + perUnit*units)
		}
	}
	return time.Duration(large.time / large.units * units)
}

func totalTokens(in []embed.Input) (n int) {
	for _, i := range in {
		n += EstimateTokens(i.Text)
	}
	return n
}

// EstimateTokens approximates the token count of a text. Embedding time depends on tokens, not bytes:
// source code has about 50% more tokens per byte than prose.
func EstimateTokens(text string) (n int) {
	const letters = 6 // letters per token within a word
	run, lower := 0, false
	for _, r := range text {
		switch {
		case r >= 'a' && r <= 'z': // fast path
			if run%letters == 0 {
				n++
			}
			run, lower = run+1, true
			continue
		case unicode.IsSpace(r):
			run = 0
			continue
		case !unicode.IsLetter(r): // a digit or punctuation
			n, run = n+1, 0
			continue
		case unicode.IsUpper(r) && lower:
			run = 0 // camelCase
		}
		if run%letters == 0 {
			n++
		}
		run, lower = run+1, unicode.IsLower(r)
		if r >= 0x0370 { // non-Latin scripts have shorter tokens
			run += 2
		}
	}
	return n
}
