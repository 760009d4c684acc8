package tenantgrain

import (
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// tenantGrain is the virtual actor of one tenant: tier, limits, defaults and
// the list of knowledge bases.
type tenantGrain struct {
	grain.Core
	cfg         *Config
	tenant      *kb.Tenant
	counters    []journal.Counter // as loaded
	storage     *tenantStorage    // nil until a knowledge base stores something
	places      *placeGrants      // nil until something is processed
	rates       *tenantRates      // nil until something is counted
	subscribers []string          // ids of the knowledge bases that asked for the settings, sorted
	used        map[string]int64  // last uses of API keys, seconds since 1970
	drafts      map[string]int64  // when the time of each is over, seconds since 1970; nil until asked for
	files       *tenantFiles      // nil when nobody works with any
	mail        tenantMail

	purging    bool // a purge is under way
	finishing  bool // its last steps are: nothing is decided any more
	purgedAt   time.Time
	purgeTimer *time.Timer
	endPurge   func()
}

// New returns the grain of a tenant.
func New(d *Config, id journal.Identity) actor.Actor {
	g := &tenantGrain{cfg: d}
	g.Init(d.Config, id, g)
	return g
}

type tenantState struct{ *kb.Tenant }

func (s tenantState) ApplyEvent(e journal.Event, ev kb.Event) error { return s.Apply(e.Seq, ev) }

// ReceiveOwn takes the messages of work beside the mailbox.
func (g *tenantGrain) ReceiveOwn(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *purgeMsg:
		g.purgeWhenDue()
	case *purgedMsg:
		g.purged(m)
	case *recalledMsg:
		g.recalled(m)
	case *filesMsg:
		g.filesBack(m)
	case *sparedMsg:
		if g.Idle() {
			g.leave()
		}
	case *asideMsg:
		g.asideDone(m)
	case *mailMsg:
		g.sendMail()
	}
}

func (g *tenantGrain) Passivate() {
	if g.Idle() && !g.purging && !g.recalling() && !g.filesUnderWay() && g.mail.under == 0 {
		g.leave()
	}
}

func (g *tenantGrain) Drain(actor.Context) {
	g.hushMail()
	g.endWork(grain.MovedError())
	g.leaveWhenDrained()
}

func (g *tenantGrain) Abandon(actor.Context) {
	g.endMail()
	g.endWork(g.Err())
}

// endWork ends what runs beside the mailbox, and answers who waits for it.
func (g *tenantGrain) endWork(why error) {
	if g.purgeTimer != nil {
		g.purgeTimer.Stop()
	}
	if g.endPurge != nil {
		g.endPurge()
	}
	g.refuseStorage(why)
	g.endFiles(why)
}

// leaveWhenDrained goes on with a drain when nothing is on its way to the journal.
func (g *tenantGrain) leaveWhenDrained() {
	if g.Drained() && g.mail.under == 0 {
		g.leave()
	}
}

// leave gives back what is reserved for nothing, and then ends the activation.
func (g *tenantGrain) leave() {
	if !g.spareRates() { // else it comes back when that is committed
		g.Core.Leave()
	}
}

func (g *tenantGrain) Restore(snapshot []byte) (grain.State, error) {
	if len(snapshot) == 0 {
		return tenantState{kb.NewTenant(g.ID().ID, g.cfg.Tier)}, nil
	}
	t, err := kb.RestoreTenant(g.ID().ID, g.cfg.Tier, snapshot)
	if err != nil {
		return nil, err
	}
	return tenantState{t}, nil
}

func (g *tenantGrain) Adopt(s grain.State, counters []journal.Counter) {
	g.tenant = s.(tenantState).Tenant
	g.counters, g.rates, g.storage, g.places, g.used, g.drafts = counters, nil, nil, nil, usesOf(counters), nil
	g.purging, g.finishing = false, false
	g.openMail(counters)
}

func (g *tenantGrain) Resume(actor.Context) { g.woken() }

// woken takes up what is due.
func (g *tenantGrain) woken() {
	g.purgeWhenDue()
	g.expireFiles()
	g.dropFiles()
	g.sendMail()
}

func (g *tenantGrain) Freeze() func() ([]byte, error) { return g.tenant.Freeze() }

func (g *tenantGrain) AfterCommit(_ actor.Context, done []*grain.Write) {
	for _, w := range done {
		w.Finish(nil, nil)
	}
	g.Flush()
	if !g.finishing {
		g.Checkpoint(tenantSnapshot)
	}
	g.sendMail()
	g.leaveWhenDrained()
}

// tenantSnapshot is how many events the next load may have to replay: those of files come in
// thousands.
const tenantSnapshot = 2000

func (g *tenantGrain) Handle(c grain.Call) {
	m, ok := c.Request().(*nodev1.TenantCall)
	if !ok {
		c.Reply(nil, kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "unknown message"))
		return
	}
	if g.Draining() {
		c.Reply(nil, grain.MovedError())
		return
	}
	switch m.GetOperation().(type) {
	case *nodev1.TenantCall_Get, *nodev1.TenantCall_GetSettings, *nodev1.TenantCall_List:
		if !g.HasReadLease() {
			g.WithReadLease(grain.OrReply(c, func() { g.serve(c, m) }))
			return
		}
	}
	if !changes(m) {
		g.serve(c, m)
		return
	}
	g.ServeOnce(c, m.GetHeader(), func() string { return tenantRequestHash(m) }, func(c grain.Call) { g.serve(c, m) })
}

// serve carries a call out, on what is current.
func (g *tenantGrain) serve(c grain.Call, m *nodev1.TenantCall) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	if g.finishing {
		c.Reply(nil, grain.MovedError())
		return
	}
	switch op := m.GetOperation().(type) {
	case *nodev1.TenantCall_Get:
		g.answer(c, g.tenantReply())
	case *nodev1.TenantCall_GetSettings:
		// Names that do not exist are asked for too; they are not remembered.
		if id := op.GetSettings.GetSubscriber(); g.tenant.Lists(id) {
			g.subscribe(id)
		}
		g.answer(c, &nodev1.TenantReply{Result: &nodev1.TenantReply_Settings{Settings: g.settings()}})
	case *nodev1.TenantCall_List:
		g.answer(c, g.list(m.GetHeader(), op.List))
	case *nodev1.TenantCall_UpdateConfig:
		g.updateConfig(c, m.GetHeader(), op.UpdateConfig, false)
	case *nodev1.TenantCall_Register:
		r := op.Register
		g.subscribe(r.GetId())
		entry := kb.KBEntry{ID: r.GetId(), UID: r.GetUid(), DisplayName: r.GetDisplayName(), Workspace: r.GetWorkspace(), Created: r.GetCreateTime().AsTime()}
		g.decide(c, m.GetHeader(), func() []kb.Event { return g.tenant.Register(entry) }, false)
	case *nodev1.TenantCall_Unregister:
		if at, found := slices.BinarySearch(g.subscribers, op.Unregister.GetId()); found {
			g.subscribers = slices.Delete(g.subscribers, at, at+1)
		}
		g.decide(c, m.GetHeader(), func() []kb.Event {
			return g.tenant.Unregister(op.Unregister.GetId(), op.Unregister.GetUid())
		}, false)
	case *nodev1.TenantCall_HoldDraft:
		g.WithReadLease(grain.OrReply(c, func() { g.holdDraft(c, op.HoldDraft) }))
	case *nodev1.TenantCall_Wake:
		g.woken()
		g.answer(c, tenantDone())
	default:
		if !g.serveAccess(c, m) && !g.serveAdmin(c, m) && !g.serveRates(c, m) && !g.serveStorage(c, m) && !g.servePlaces(c, m) && !g.serveFiles(c, m) && !g.serveWebhooks(c, m) {
			g.answer(c, tenantError(kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "this node does not know the operation")))
		}
	}
}

// subscribe makes sure that a knowledge base hears of changed settings.
func (g *tenantGrain) subscribe(id string) {
	if at, found := slices.BinarySearch(g.subscribers, id); !found {
		g.subscribers = slices.Insert(g.subscribers, at, id)
	}
}

func tenantDone() *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Done{Done: &nodev1.Done{}}}
}

func tenantError(err error) *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Error{Error: wire.ErrorProto(err)}}
}

func (g *tenantGrain) Refusal(err error) proto.Message { return tenantError(err) }

// answer replies once everything decided so far is committed.
func (g *tenantGrain) answer(c grain.Call, r *nodev1.TenantReply) {
	g.AfterCommitted(grain.OrReply(c, func() { c.Reply(r, nil) }))
}

// unproven reports whether an answer without a commit must wait until the store
// was asked; then again is called with what is current.
func (g *tenantGrain) unproven(c grain.Call, proven bool, again func()) bool {
	if proven || !g.AllCommitted() || g.HasReadLease() {
		return false
	}
	g.WithReadLease(grain.OrReply(c, again))
	return true
}

// decide queues events and replies after their commit.
func (g *tenantGrain) decide(c grain.Call, h *nodev1.Header, rule func() []kb.Event, proven bool) {
	events := rule()
	if len(events) > 0 {
		g.record(c, h, events, tenantDone, nil)
		return
	}
	if !g.unproven(c, proven, func() { g.decide(c, h, rule, true) }) {
		g.answer(c, tenantDone())
	}
}

// record queues events of a call. Its reply is made when the state has them; it goes
// out when they are committed, and after has called what it is given; nil: at once.
func (g *tenantGrain) record(c grain.Call, h *nodev1.Header, events []kb.Event, reply func() *nodev1.TenantReply, after func(then func())) {
	if g.prepare(c, h, events, reply, after) != nil {
		g.Flush()
	}
}

// prepare is record up to the commit, so that more can go into it; nil when c was refused.
func (g *tenantGrain) prepare(c grain.Call, h *nodev1.Header, events []kb.Event, reply func() *nodev1.TenantReply, after func(then func())) *grain.Write {
	w, err := g.Enqueue(tenantState{g.tenant}, grain.OriginOf(h), events)
	if err != nil {
		c.Reply(nil, err)
		return nil
	}
	g.followWebhooks(w, events)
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

func (g *tenantGrain) updateConfig(c grain.Call, h *nodev1.Header, r *granaryv1.UpdateTenantConfigRequest, proven bool) {
	config := wire.ConfigOf(r.GetDefaultConfig())
	err := g.checkConfig(config)
	var events []kb.Event
	if err == nil {
		events, err = g.tenant.Configure(r.GetEtag(), config)
	}
	if (err != nil || r.GetValidateOnly()) && g.unproven(c, proven, func() { g.updateConfig(c, h, r, true) }) {
		return
	}
	switch {
	case err != nil:
		g.answer(c, tenantError(err))
	case r.GetValidateOnly():
		g.answer(c, g.tenantReply())
	default:
		g.configure(c, h, events)
	}
}

// configure commits new settings, and tells the knowledge bases before the reply.
func (g *tenantGrain) configure(c grain.Call, h *nodev1.Header, events []kb.Event) {
	var settings *nodev1.TenantSettings // of when the change was made
	reply := func() *nodev1.TenantReply {
		settings = g.settings()
		return g.tenantReply()
	}
	g.record(c, h, events, reply, func(then func()) { g.publish(settings, then) })
}

// publishTimeout bounds how long a change of settings waits to be spread.
const publishTimeout = 3 * time.Second

// publish tells the knowledge bases that asked for the settings what they are
// now, and then calls then: whoever changed a setting finds it applied. One
// that cannot be told asks again by itself within a minute.
func (g *tenantGrain) publish(s *nodev1.TenantSettings, then func()) {
	ids := slices.Clone(g.subscribers)
	go func() {
		defer then()
		ctx, cancel := context.WithTimeout(context.Background(), publishTimeout)
		defer cancel()
		for _, id := range ids {
			m := &nodev1.KnowledgeBaseCall{Header: grain.InternalHeader(g.ID().Tenant),
				Operation: &nodev1.KnowledgeBaseCall_TenantChanged{TenantChanged: s}}
			if _, err := g.cfg.Asker.Ask(ctx, grain.KindKB, g.ID().Tenant, id, m); err != nil {
				g.Log().Warn("knowledge base not told of the tenant's settings", "kb", id, "error", err)
			}
		}
	}()
}

func (g *tenantGrain) settings() *nodev1.TenantSettings {
	return &nodev1.TenantSettings{Version: g.tenant.ConfigVersion(), Revision: g.tenant.Revision(), DefaultConfig: wire.ConfigProto(g.tenant.Config()),
		Limits: wire.LimitsProto(g.limits()), State: granaryv1.TenantState(g.tenant.State()), Webhooks: g.wishes()}
}

func (g *tenantGrain) tenantReply() *nodev1.TenantReply {
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_Tenant{Tenant: g.tenantProto()}}
}

// list gives the knowledge bases the caller may view.
func (g *tenantGrain) list(h *nodev1.Header, r *granaryv1.ListKnowledgeBasesRequest) *nodev1.TenantReply {
	after := wire.ResourceID(r.GetAfter())
	if t := r.GetPageToken(); t != "" {
		var ok bool
		if after, ok = wire.ParseNameToken(t); !ok {
			return tenantError(wire.PageTokenError())
		}
	}
	grants := wire.GrantsOf(h)
	wanted := func(e kb.KBEntry) bool {
		w := kb.WorkspaceOr(e.Workspace)
		return (r.GetWorkspace() == "" || r.GetWorkspace() == w) && (h.GetInternal() || kb.AllowsKB(grants, kb.RoleViewer, w, e.ID))
	}
	var page []kb.KBEntry
	var more bool
	if size := wire.PageSize(r.GetPageSize(), 1000); r.GetOrder() == granaryv1.ListOrder_LIST_ORDER_UNSPECIFIED {
		page, more = g.tenant.ListWhere(after, size, wanted)
	} else {
		var known bool
		if page, more, known = g.tenant.ListByCreation(after, r.GetOrder() == granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST, size, wanted); !known {
			return tenantError(wire.UnknownCursorError(after))
		}
	}
	out := &granaryv1.ListKnowledgeBasesResponse{}
	for _, e := range page {
		out.KnowledgeBases = append(out.KnowledgeBases, &granaryv1.KnowledgeBase{Name: wire.KBName(e.ID), Uid: e.UID,
			DisplayName: e.DisplayName, Workspace: kb.WorkspaceOr(e.Workspace), CreateTime: wire.Timestamp(e.Created)})
	}
	if more {
		out.NextPageToken = wire.FormatNameToken(page[len(page)-1].ID)
	}
	return &nodev1.TenantReply{Result: &nodev1.TenantReply_List{List: out}}
}

func (tenantState) NeedsCounters() bool { return true }
