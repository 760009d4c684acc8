package tenantgrain

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// base is what the grain shares with its parts.
type base struct {
	grain.Core
	cfg      *Config
	tenant   *tenant.Tenant
	counters []storeapi.Counter // as loaded, except for LLM tokens; the parts initialize themselves from these
}

// tenantGrain is the virtual actor of one tenant. Its parts are allocated on first use, which keeps an
// idle tenant small.
type tenantGrain struct {
	base
	storage     *storageLedger      // nil until storage is requested
	permits     *permitLedger       // nil until permits are requested
	rates       *rateLimits         // nil until tokens are requested
	subscribers []string            // sorted IDs of the knowledge bases that fetched the settings
	keyUses     map[string]int64    // last use of each API key, in Unix seconds
	drafts      map[string]int64    // expiry of each draft, in Unix seconds; nil until needed
	creations   creations           // nil until a knowledge base is created under a limit
	files       *fileWork           // nil until a file operation runs
	deliveries  *webhook.Dispatcher // nil until the tenant has a webhook
	apps        *connectedApps      // nil until a call about connected apps arrives
	membership  *membership         // nil until a call about members arrives
	sso         *singleSignOn       // nil until a call about people arrives
	purge       purger
}

// New returns the grain of a tenant.
func New(cfg *Config, id storeapi.Identity) actor.Actor {
	g := &tenantGrain{base: base{cfg: cfg}}
	g.purge = purger{base: &g.base, host: g}
	g.Init(cfg.Config, id, g)
	return g
}

// tenantState adapts [tenant.Tenant] to [grain.State].
type tenantState struct{ *tenant.Tenant }

func (s tenantState) ApplyEvent(e storeapi.Event, ev kb.Event) error { return s.Apply(e.Seq, ev) }

func (tenantState) NeedsCounters() bool { return true }

// ReceiveOwn handles the messages of timers and background work.
func (g *tenantGrain) ReceiveOwn(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *purgeMsg:
		g.purge.startWhenDue()
	case *purgedMsg:
		g.purge.receive(m)
	case *recalledMsg:
		if m.ledger == g.storage && g.Err() == nil {
			m.ledger.finishRecall(m)
		}
	case *filesMsg:
		g.onFilesMsg(m)
	case *reservationsReleasedMsg:
		if g.Idle() {
			g.leave()
		}
	case *webhook.Completion:
		if g.Active() && g.Err() == nil && g.deliveries.Complete(m) {
			g.leaveWhenDrained()
		}
	case *webhook.Tick:
		g.deliveries.Dispatch()
	}
}

// Passivate implements [grain.Behavior].
func (g *tenantGrain) Passivate() {
	if g.Idle() && !g.purge.running && !g.isRecalling() && !g.hasFileWork() && !g.deliveries.IsBusy() {
		g.leave()
	}
}

// Drain implements [grain.Behavior].
func (g *tenantGrain) Drain(actor.Context) {
	g.deliveries.Drain()
	g.abortWork(grain.MovedError())
	g.leaveWhenDrained()
}

// Abandon implements [grain.Behavior].
func (g *tenantGrain) Abandon(actor.Context) {
	g.deliveries.Close()
	g.abortWork(g.Err())
}

// abortWork cancels background work and fails the calls that wait for it.
func (g *tenantGrain) abortWork(why error) {
	g.purge.abort()
	g.abortRecall(why)
	g.abortFileWork(why)
}

// leaveWhenDrained continues a drain once no commit and no delivery is in flight.
func (g *tenantGrain) leaveWhenDrained() {
	if g.Drained() && !g.deliveries.IsBusy() {
		g.leave()
	}
}

// leave releases unused rate limit reservations and ends the activation.
func (g *tenantGrain) leave() {
	if !g.rates.release() { // otherwise leave runs again after that commit
		g.Leave()
	}
}

// Restore implements [grain.Behavior].
func (g *tenantGrain) Restore(_ context.Context, snapshot []byte) (grain.State, error) {
	if len(snapshot) == 0 {
		return tenantState{tenant.New(g.ID().ID, g.cfg.Tier)}, nil
	}
	t, err := tenant.Restore(g.ID().ID, g.cfg.Tier, snapshot)
	if err != nil {
		return nil, err
	}
	return tenantState{t}, nil
}

// Adopt implements [grain.Behavior].
func (g *tenantGrain) Adopt(s grain.State, counters []storeapi.Counter) {
	g.tenant = s.(tenantState).Tenant
	g.counters = counters
	g.rates = nil
	g.storage = nil
	g.permits = nil
	g.keyUses = parseKeyUses(counters)
	g.drafts = nil
	g.purge.running, g.purge.finishing = false, false
	g.deliveries = nil
	g.ensureDispatcher()
}

// dropParts forgets the state of all parts, after the tenant was erased.
func (g *tenantGrain) dropParts() {
	g.counters, g.rates, g.keyUses, g.drafts, g.subscribers, g.storage, g.files = nil, nil, nil, nil, nil, nil, nil
	g.apps = nil
	g.membership = nil
	g.creations = nil
	g.deliveries.Reset()
}

// Resume implements [grain.Behavior].
func (g *tenantGrain) Resume(actor.Context) { g.resumeDueWork() }

// wake handles a due wake-up row.
func (g *tenantGrain) wake(c grain.Call, _ *nodev1.Header, _ *nodev1.TenantCall_Wake) {
	g.resumeDueWork()
	g.answer(c, doneReply())
}

// resumeDueWork starts all background work that is due.
func (g *tenantGrain) resumeDueWork() {
	g.purge.startWhenDue()
	if !g.tenant.FilesDue().IsZero() || len(g.tenant.DeletingFiles()) > 0 {
		g.ensureFileWork().expire()
		g.files.resumeDeletions()
	}
	g.deliveries.Dispatch()
}

// Freeze implements [grain.Behavior].
func (g *tenantGrain) Freeze() *grain.Frozen { return &grain.Frozen{Encode: g.tenant.Freeze()} }

// AfterCommit implements [grain.Behavior].
func (g *tenantGrain) AfterCommit(_ actor.Context, done []*grain.Write) {
	for _, w := range done {
		w.Finish(nil, nil)
	}
	g.Flush()
	if !g.purge.finishing {
		g.Checkpoint(snapshotInterval)
	}
	g.deliveries.Dispatch()
	g.leaveWhenDrained()
}

// snapshotInterval bounds the events that a load replays. File events come in thousands.
const snapshotInterval = 2000

// Refusal implements [grain.Behavior].
func (g *tenantGrain) Refusal(err error) proto.Message { return errorReply(err) }

// HasPendingWork implements [grain.Behavior].
func (g *tenantGrain) HasPendingWork() bool {
	delivery := g.deliveries.NextDue()
	return g.tenant.State() == tenant.StatePurging || len(g.tenant.DeletingFiles()) > 0 ||
		!delivery.IsZero() && !delivery.After(g.cfg.Now())
}

// NextDue implements [grain.Behavior].
func (g *tenantGrain) NextDue() time.Time {
	if g.tenant == nil {
		return time.Time{}
	}
	return kb.Earliest(kb.Earliest(g.tenant.PurgeAt(), g.tenant.FilesDue()), g.deliveries.NextDue())
}
