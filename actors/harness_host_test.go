package actors_test

import (
	"context"
	"log/slog"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
)

// host runs the grains of a peer with the guarantees of package cluster: at most one activation of each
// identity, and exactly one reply to each call.
type host struct {
	grains *actors.Grains
	system *actor.ActorSystem

	mu          sync.Mutex
	activations map[storeapi.Identity]*activation
	everActive  map[storeapi.Identity]bool
}

func newHost(g *actors.Grains) *host {
	quiet := slog.New(slog.DiscardHandler)
	return &host{
		grains:      g,
		activations: make(map[storeapi.Identity]*activation),
		everActive:  make(map[storeapi.Identity]bool),
		system: actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }),
			actor.WithMetricProviders(nil), actor.WithDeadLetterRequestLogging(false)),
	}
}

// activation is the actor that wraps a grain and tracks its calls.
type activation struct {
	h     *host
	id    storeapi.Identity
	pid   *actor.PID
	grain actor.Actor
	calls map[*hostCall]bool // true once delivered to the grain
}

// Receive implements actor.Actor.
func (s *activation) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		s.grain = s.h.grains.New(s.id.Kind, s.id.Tenant, s.id.ID)
	case *hostCall:
		s.h.mu.Lock()
		s.calls[m] = true
		s.h.mu.Unlock()
	}
	s.grain.Receive(ctx)
	if _, over := ctx.Message().(*actor.Stopped); over {
		s.failPendingCalls()
	}
}

// HandleFailure implements actor.SupervisorStrategy.
func (s *activation) HandleFailure(
	sys *actor.ActorSystem,
	sup actor.Supervisor,
	child *actor.PID,
	rs *actor.RestartStatistics,
	reason, message any,
) {
	s.grain.(actor.SupervisorStrategy).HandleFailure(sys, sup, child, rs, reason, message)
}

// failPendingCalls fails the calls that the stopped grain did not reply to. Those that it received are in
// doubt, and the others may be resent.
func (s *activation) failPendingCalls() {
	s.h.mu.Lock()
	delete(s.h.activations, s.id)
	calls := s.calls
	s.calls = nil
	s.h.mu.Unlock()
	for c, handed := range calls {
		if handed {
			c.finish(nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonInDoubt, "gone"))
		} else {
			c.finish(nil, notPlacedError())
		}
	}
}

// hostCall is a call to a grain.
type hostCall struct {
	ctx   context.Context
	m     proto.Message
	once  sync.Once
	reply chan struct{}
	out   proto.Message
	err   error
}

func (c *hostCall) Request() proto.Message   { return c.m }
func (c *hostCall) Context() context.Context { return c.ctx }

// Reply completes the call. Only the first reply counts.
func (c *hostCall) Reply(m proto.Message, err error) { c.finish(m, err) }

func (c *hostCall) finish(m proto.Message, err error) {
	c.once.Do(func() {
		c.out, c.err = m, err
		close(c.reply)
	})
}

// ask sends a call, and waits for the reply or the end of ctx.
func (h *host) ask(ctx context.Context, id storeapi.Identity, m proto.Message) (proto.Message, error) {
	c := h.send(ctx, id, m)
	select {
	case <-c.reply:
		return c.out, c.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// send puts a call into a grain's mailbox, and activates the grain if necessary.
func (h *host) send(ctx context.Context, id storeapi.Identity, m proto.Message) *hostCall {
	c := &hostCall{ctx: ctx, m: m, reply: make(chan struct{})}
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.activations[id]
	if s == nil {
		s = &activation{h: h, id: id, calls: make(map[*hostCall]bool)}
		h.activations[id], h.everActive[id] = s, true
		s.pid = h.system.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return s }))
	}
	s.calls[c] = false
	h.system.Root.Send(s.pid, c)
	return c
}

type drainRequest struct{}

func (drainRequest) DrainRequested() {}

// drain asks the selected grains to hand over.
func (h *host) drain(which func(storeapi.Identity) bool) {
	for _, s := range h.all() {
		if which(s.id) {
			h.system.Root.Send(s.pid, drainRequest{})
		}
	}
}

// kill stops all grains without a hand-over, as a process exit does.
func (h *host) kill() {
	for _, s := range h.all() {
		_ = h.system.Root.StopFuture(s.pid).Wait()
	}
}

func (h *host) all() []*activation {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []*activation
	for _, s := range h.activations {
		out = append(out, s)
	}
	return out
}

// active returns the grains that are active now.
func (h *host) active() []storeapi.Identity {
	var out []storeapi.Identity
	for _, s := range h.all() {
		out = append(out, s.id)
	}
	return out
}

func (h *host) known() []storeapi.Identity {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []storeapi.Identity
	for id := range h.everActive {
		out = append(out, id)
	}
	return out
}
