package offload

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Peer is another node that offers to run steps.
type Peer struct {
	ID       string // of its incarnation
	Addr     string
	Slots    int
	IsWorker bool // it owns no data
}

// Network reaches the other nodes.
type Network interface {
	// Peers lists those that seem alive. It must not block.
	Peers() []Peer
	// Send returns the result of [Server.Serve] on a peer. It fails soon after the peer has stopped responding.
	Send(ctx context.Context, to Peer, step *nodev1.Step) (*nodev1.StepResult, error)
}

const (
	// maxLosses is on how many helpers a step may get lost before the owner runs it.
	maxLosses = 2

	// How long a helper is avoided after each kind of refusal.
	busyPause     = 500 * time.Millisecond
	failurePause  = 5 * time.Second
	mismatchPause = time.Minute

	// peersMaxAge spares the mailboxes a copy of the member list for each message.
	peersMaxAge = 250 * time.Millisecond
	// loadMaxAge is how long a helper's report of its load is believed.
	loadMaxAge = 2 * time.Second
)

// Dispatcher chooses the node for each step of this node's runs. It is safe for concurrent use.
type Dispatcher struct {
	network Network
	server  *Server // of this node, whose steps compete with the owner's own
	log     *slog.Logger

	sent, retried atomic.Int64

	mu         sync.Mutex
	helpers    []*helper
	listedAt   time.Time
	local      int     // steps in progress on this node
	saturation float64 // share of the recent steps that found no free slot on any node
	backlogs   map[*Profile]Waiting
}

// helper is what the dispatcher knows about a peer.
type helper struct {
	Peer
	steps      int // of this node, in progress
	others     int // steps of other owners, at reportedAt
	reportedAt time.Time
	avoidUntil map[need]time.Time
}

// need is something that a step requires of a node.
type need struct {
	kind needKind
	name string
}

type needKind uint8

const (
	needHealth needKind = iota
	needRoom            // for a tenant
	needParser
	needOCR
	needModel
)

// NewDispatcher returns the dispatcher of the node that server belongs to.
func NewDispatcher(network Network, server *Server) *Dispatcher {
	return &Dispatcher{
		network:  network,
		server:   server,
		log:      server.cfg.Logger,
		backlogs: make(map[*Profile]Waiting),
	}
}

// job is a step, and the two ways in which it can end.
type job struct {
	step       *nodev1.Step
	engine     need // the parser or the model
	ownerSlots int  // that the step may use
	accept     func(*nodev1.StepResult) error
	runLocally func() error
}

// run ends a job on a helper or on this node. Its error is that of ctx or of runLocally.
func (d *Dispatcher) run(ctx context.Context, j job) error {
	health, room := need{kind: needHealth}, need{needRoom, j.step.GetTenant()}
	needs := []need{health, room, j.engine}

	ocr := need{needOCR, j.step.GetParse().GetOcr()}
	if isScan := j.step.GetParse().GetLastPage() > 0; isScan {
		needs = append(needs, ocr)
	}

	var tried []*helper
	var failedOn *helper
	for losses := 0; ; {
		mayLeave := losses < maxLosses && failedOn == nil
		h := d.place(j.ownerSlots, func(h *helper) bool {
			return mayLeave && !slices.Contains(tried, h) && h.meets(needs...)
		})
		if h == nil {
			break
		}
		tried = append(tried, h)

		outcome := d.send(ctx, h, j)
		if ctx.Err() != nil {
			return ctx.Err()
		}

		switch outcome {
		case nodev1.StepOutcome_STEP_OUTCOME_DONE:
			d.sent.Add(1)
			return nil
		case nodev1.StepOutcome_STEP_OUTCOME_BUSY:
			d.avoid(h, room, busyPause)
		case nodev1.StepOutcome_STEP_OUTCOME_INCOMPATIBLE:
			d.noteMismatch(h, j.engine)
		case nodev1.StepOutcome_STEP_OUTCOME_NEEDS_OCR:
			needs = append(needs, ocr)
			d.noteMismatch(h, ocr)
		case nodev1.StepOutcome_STEP_OUTCOME_FAILED:
			d.retried.Add(1)
			failedOn = h
		default:
			d.retried.Add(1)
			d.avoid(h, health, failurePause)
			losses++
		}
	}

	defer d.endLocalStep()
	err := j.runLocally()

	// A node that fails quickly always has the shortest queue, and would attract every step.
	if err == nil && failedOn != nil && d.avoid(failedOn, j.engine, failurePause) {
		d.log.Warn("a processing step failed on another node, but succeeded here", "peer", failedOn.ID)
	}
	return err
}

// place chooses a helper, or nil for this node, and counts the step there.
func (d *Dispatcher) place(ownerSlots int, isEligible func(*helper) bool) (best *helper) {
	d.mu.Lock()
	defer d.mu.Unlock()

	lowest := placementCost(d.local+d.server.load(), ownerSlots, rankOwner)
	for _, h := range d.listHelpers() {
		if cost := h.cost(); cost < lowest && isEligible(h) {
			best, lowest = h, cost
		}
	}

	const smoothing = 1. / 16
	d.saturation *= 1 - smoothing
	if lowest >= rankFull {
		d.saturation += smoothing
	}

	if best == nil {
		d.local++
	} else {
		best.steps++
	}
	return best
}

// The order among nodes with a free slot. Workers have nothing else to do, and other hosts have searches of their own.
const (
	rankWorker = iota
	rankOwner
	rankHost
	rankFull
)

// placementCost orders nodes with a free slot by rank and then by load, and full ones by their expected wait.
func placementCost(steps, slots, rank int) float64 {
	if steps >= slots {
		rank, steps = rankFull, steps+1
	}
	return float64(rank) + float64(steps)/float64(slots)
}

// load returns the steps of all owners that the helper is believed to have.
func (h *helper) load() int {
	if time.Since(h.reportedAt) < loadMaxAge {
		return h.steps + h.others
	}
	return h.steps
}

func (h *helper) cost() float64 {
	steps := h.load()
	if h.IsWorker {
		return placementCost(steps, h.Slots, rankWorker)
	}
	return placementCost(steps, h.Slots, rankHost)
}

func (h *helper) meets(needs ...need) bool {
	now := time.Now()
	return !slices.ContainsFunc(needs, func(n need) bool { return h.avoidUntil[n].After(now) })
}

// send runs a job on the helper that place has chosen.
func (d *Dispatcher) send(ctx context.Context, h *helper, j job) nodev1.StepOutcome {
	result, err := d.network.Send(ctx, h.Peer, j.step)

	d.mu.Lock()
	h.steps--
	h.others, h.reportedAt = max(0, int(result.GetLoad())-h.steps), time.Now()
	d.mu.Unlock()

	if err == nil && result.GetOutcome() == nodev1.StepOutcome_STEP_OUTCOME_DONE {
		err = j.accept(result)
	}
	if err == nil {
		return result.GetOutcome()
	}

	if ctx.Err() == nil {
		d.log.Info("lost a processing step on another node; running it elsewhere", "peer", h.ID, "error", err)
	}
	return nodev1.StepOutcome_STEP_OUTCOME_UNAVAILABLE
}

func (d *Dispatcher) endLocalStep() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.local--
}

// avoid keeps steps with a need away from a helper, and reports whether that is news.
func (d *Dispatcher) avoid(h *helper, n need, pause time.Duration) (isNew bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	isNew = h.meets(n)
	h.avoidUntil[n] = time.Now().Add(pause)
	return isNew
}

func (d *Dispatcher) noteMismatch(h *helper, n need) {
	if d.avoid(h, n, mismatchPause) {
		d.log.Warn("another node cannot help with some processing steps", "peer", h.ID, "lacks", n.name)
	}
}

// listHelpers returns the current peers. The caller holds d.mu.
func (d *Dispatcher) listHelpers() []*helper {
	now := time.Now()
	if now.Sub(d.listedAt) < peersMaxAge {
		return d.helpers
	}

	known := make(map[Peer]*helper, len(d.helpers))
	for _, h := range d.helpers {
		maps.DeleteFunc(h.avoidUntil, func(_ need, until time.Time) bool { return !until.After(now) })
		known[h.Peer] = h
	}

	d.helpers, d.listedAt = nil, now
	for _, p := range d.network.Peers() {
		if known[p] == nil {
			known[p] = &helper{Peer: p, avoidUntil: make(map[need]time.Time)}
		}
		d.helpers = append(d.helpers, known[p])
	}
	return d.helpers
}

// helperSlots returns the slots that other nodes offer.
func (d *Dispatcher) helperSlots() (slots int) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, h := range d.listHelpers() {
		slots += h.Slots
	}
	return slots
}

// freeSlots returns the unused slots of the helpers that meet some needs.
func (d *Dispatcher) freeSlots(needs ...need) (slots int) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, h := range d.listHelpers() {
		if h.meets(needs...) {
			slots += max(0, h.Slots-h.load())
		}
	}
	return slots
}

// Stats counts a node's steps since it started.
type Stats struct {
	Sent    int64 // that other nodes have completed for this one
	Retried int64 // that failed or were lost on another node
	Served  int64 // that this node has completed for others
	Serving int64 // that it has in progress for others
}

// Stats reads the counters.
func (d *Dispatcher) Stats() Stats {
	return Stats{
		Sent:    d.sent.Load(),
		Retried: d.retried.Load(),
		Served:  d.server.served.Load(),
		Serving: int64(d.server.load()),
	}
}
