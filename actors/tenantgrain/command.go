package tenantgrain

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A command is a requested change of the tenant.
type command struct {
	rule  func() ([]kb.Event, error)
	reply func() *nodev1.TenantReply // called after the events are applied
	after func(then func())          // optional: runs between the commit and the reply

	// warn is optional. It gets the events before they are applied, and returns what the caller should know about them.
	warn func(events []kb.Event) []string
	// replacesRoles makes a raised role a warning, or a refusal if the caller wants to ask its user first.
	replacesRoles bool
	// isRepetition means that the events come from a journal, which also has their handovers.
	isRepetition bool
}

// warnIfUnmatched is [command.warn] for a revocation. One that matches nothing succeeds, so that it can be repeated, but
// it may be a typo that leaves access in place.
func warnIfUnmatched(format string, args ...any) func([]kb.Event) []string {
	return func(events []kb.Event) []string {
		if len(events) > 0 {
			return nil
		}
		return warningf(format, args...)
	}
}

func warningf(format string, args ...any) []string { return []string{fmt.Sprintf(format, args...)} }

// execute decides a command, commits its events and replies. A command without events is a read, so it is
// decided again under the read lease.
func (g *tenantGrain) execute(c grain.Call, h *nodev1.Header, cmd command) {
	g.decideCommand(c, h, cmd, false)
}

func (g *tenantGrain) decideCommand(c grain.Call, h *nodev1.Header, cmd command, verified bool) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}

	events, err := cmd.rule()
	if err == nil && dependsOnBindings(h) {
		err = g.tenant.Members().CheckAdminRemains(h.GetPrincipal(), events, g.cfg.Now())
	}

	var warnings []string
	if err == nil && cmd.replacesRoles {
		warnings, err = wire.ReportWidening(h, describeRaises(g.tenant.Raises(events)))
	}
	if err == nil && cmd.warn != nil {
		warnings = append(warnings, cmd.warn(events)...)
	}
	reply := func() *nodev1.TenantReply {
		r := cmd.reply()
		r.Warnings = warnings
		return r
	}

	switch {
	case err == nil && len(events) > 0:
		if !cmd.isRepetition && g.cfg.Allows(kb.FeatureHandovers) {
			events = g.tenant.WithHandovers(events, g.cfg.Now())
		}
		if !g.cfg.Allows(kb.FeatureFormerSubjects) {
			tenant.DropFormerSubjects(events)
		}
		if cmd.after == nil && tenant.ChangesPeriods(events) {
			cmd.after = g.publishSettings
		}
		g.record(c, h, events, reply, cmd.after)
	case !verified && g.AllCommitted() && !g.HasReadLease():
		g.WithReadLease(grain.OrReply(c, func() { g.decideCommand(c, h, cmd, true) }))
	case err != nil:
		g.answer(c, errorReply(err))
	default:
		g.answer(c, reply())
	}
}

// requestHash identifies a request for idempotency checks. It ignores the fields that the gateway
// regenerates on each attempt.
func requestHash(m *nodev1.TenantCall) string {
	m = proto.CloneOf(m)
	m.Header = nil
	if k := m.GetCreateKey(); k != nil {
		k.Id, k.Mac, k.CreatorEmail = "", nil, ""
	}
	if k := m.GetCreatePublicKey(); k != nil {
		k.Id = ""
	}
	if o := m.GetOnboardTenant(); o != nil {
		o.KeyId, o.KeyMac = "", nil
	}
	if c := m.GetCreateMember(); c != nil {
		c.Id = ""
		c.Invitation = nil
	}
	if i := m.GetResetMemberPassword().GetInvitation(); i != nil {
		i.Digest = ""
	}
	if f := m.GetAddFile(); f != nil {
		f.Source.Blob = ""
	}
	if w := m.GetCreateWebhook(); w != nil {
		w.Id, w.Salt = "", nil
	}
	if w := m.GetRotateWebhookSecret(); w != nil {
		w.Salt = nil
	}
	return grain.MessageHash(m)
}

// record commits the events of a call. It builds the reply once the events are applied, and sends it after
// the commit. If after is not nil, the reply also waits until after calls its argument.
func (g *tenantGrain) record(
	c grain.Call,
	h *nodev1.Header,
	events []kb.Event,
	reply func() *nodev1.TenantReply,
	after func(then func()),
) {
	if g.prepare(c, h, events, reply, after) != nil {
		g.Flush()
	}
}

// prepare is record without the flush, so that the caller can add to the write. It returns nil if it has
// failed c.
func (g *tenantGrain) prepare(
	c grain.Call,
	h *nodev1.Header,
	events []kb.Event,
	reply func() *nodev1.TenantReply,
	after func(then func()),
) *grain.Write {
	w, err := g.Enqueue(tenantState{g.tenant}, grain.OriginOf(h), events)
	if err != nil {
		c.Reply(nil, err)
		return nil
	}
	g.ensureDispatcher()
	g.deliveries.Observe(w, events)
	r := reply()
	w.Answer = grain.OrReply(c, func() {
		if after == nil {
			c.Reply(r, nil)
			return
		}
		after(func() { c.Reply(r, nil) })
	})
	w.Done = w.Answer
	g.RecordReply(w, c, r)
	return w
}

// commitCounters commits counters without events and then sends reply. The call must be
// idempotent, see [grain.Core.EnqueueCounters].
func (b *base) commitCounters(c grain.Call, reply *nodev1.TenantReply, set []storeapi.Counter, clear ...string) {
	w, err := b.EnqueueCounters(set, clear...)
	if err != nil {
		c.Reply(nil, err)
		return
	}
	w.Done = grain.OrReply(c, func() { c.Reply(reply, nil) })
	b.Flush()
}

// answer replies once everything decided so far is committed.
func (b *base) answer(c grain.Call, r *nodev1.TenantReply) {
	b.AfterCommitted(grain.OrReply(c, func() { c.Reply(r, nil) }))
}

func doneReply() *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Done{Done: &nodev1.Done{}}}
}

func errorReply(err error) *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Error{Error: wire.ErrorProto(err)}}
}
