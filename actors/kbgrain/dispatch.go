package kbgrain

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/redaction"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Handle implements [grain.Behavior]. It checks what the operation's kind requires and runs its handler.
func (g *kbGrain) Handle(c grain.Call) {
	m, ok := c.Request().(*nodev1.KnowledgeBaseCall)
	if !ok {
		c.Reply(nil, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation, "unknown message"))
		return
	}

	if !m.GetHeader().GetInternal() {
		g.cfg.Queues.Notice(g.ID().Tenant)
	}

	op := g.operations.lookUp(m)
	switch {
	case g.Draining():
		c.Reply(nil, grain.MovedError())
	case op.kind == kindSearch:
		// A search may accept stale results, so it makes the checks below in its own way.
		op.handle(g, c, m)
	case m.GetHeader().GetUnproven():
		c.Reply(nil, unverifiedCallerError())
	case op.kind == kindRead && !g.HasReadLease():
		g.WithReadLease(grain.OrReply(c, func() { g.execute(op, c, m) }))
	default:
		g.execute(op, c, m)
	}
}

// execute authorizes a call, brings the state up to date, and runs the handler.
func (g *kbGrain) execute(op *operation, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if !g.admit(c, m) {
		return
	}
	if op.countsAsUse {
		g.recordUse(m)
	}

	// No call may see an expired document. If more have expired than one commit deletes, the call starts over
	// after that commit.
	g.expire()
	if g.isExpiryBehind() {
		g.AfterCommitted(grain.OrReply(c, func() {
			if !grain.ReplyIfExpired(c) {
				g.Handle(c)
			}
		}))
		return
	}

	op.handle(g, g.markBypass(c, m.GetHeader()), m)
}

// admit reports whether the activation is alive and the caller is authorized. Otherwise it replies.
func (g *kbGrain) admit(c grain.Call, m *nodev1.KnowledgeBaseCall) bool {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return false
	}
	if err := g.authorize(m); err != nil {
		g.reply(c, wire.ErrorReply(err))
		return false
	}
	return true
}

// unverifiedCallerError refuses a caller whose credentials the gateway could not verify. While the store is
// reachable the tenant must be asked, because it may have been suspended.
func unverifiedCallerError() error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"the caller's permissions cannot be verified now; try again").After(time.Second)
}

// pathWorkspace is the update mask path that moves a knowledge base to another workspace.
const pathWorkspace = "workspace"

// authorize checks the caller's role. The knowledge base decides this, because only it knows its workspace. A
// caller who may not view it gets "not found". Creating needs the role in the target workspace, and moving
// needs the admin role in both workspaces.
func (g *kbGrain) authorize(m *nodev1.KnowledgeBaseCall) error {
	h := m.GetHeader()
	if h.GetInternal() {
		return nil
	}

	grants := wire.GrantsOf(h)
	need := tenant.Role(h.GetRequiredRole())
	hasRole := func(role tenant.Role, workspace string) bool {
		return tenant.AllowsKB(grants, role, workspace, g.ID().ID)
	}

	if create := creationOf(m); create != nil {
		if !hasRole(need, kb.WorkspaceOr(create.GetWorkspace())) {
			return wire.PermissionError(need)
		}
		return nil
	}

	workspace := g.kb.Workspace()
	if !hasRole(tenant.RoleViewer, workspace) {
		return g.kb.NoKnowledgeBase()
	}
	if !hasRole(need, workspace) {
		return wire.PermissionError(need)
	}

	if u := m.GetUpdate(); slices.Contains(u.GetUpdateMask().GetPaths(), pathWorkspace) {
		target := kb.WorkspaceOr(u.GetKnowledgeBase().GetWorkspace())
		if !hasRole(tenant.RoleAdmin, workspace) || !hasRole(tenant.RoleAdmin, target) {
			return wire.PermissionError(tenant.RoleAdmin)
		}
	}

	if err := g.checkRestricted(m); err != nil {
		return err
	}
	return g.authorizeScoped(m)
}

// creationOf returns the request of a call that creates the knowledge base, also by an import, or nil.
func creationOf(m *nodev1.KnowledgeBaseCall) *granaryv1.CreateKnowledgeBaseRequest {
	if create := m.GetCreate(); create != nil {
		return create
	}
	return m.GetBeginImport().GetCreate()
}

// Refusal implements [grain.Behavior].
func (g *kbGrain) Refusal(err error) proto.Message { return wire.ErrorReply(err) }

// fromState makes a handler of a function that computes its reply from the state, as the caller sees it.
func fromState(read func(*kbGrain, *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply) handler {
	return func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
		var r *nodev1.KnowledgeBaseReply
		g.asCaller(m, func() { r = read(g, m) })
		g.reply(c, r)
	}
}

// handledBy makes a handler of a part's method.
func handledBy[Part any](part func(*kbGrain) Part, handle func(Part, grain.Call, *nodev1.KnowledgeBaseCall)) handler {
	return func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) { handle(part(g), c, m) }
}

// readBy adapts a part's method to fromState.
func readBy[Part, Reply any](
	part func(*kbGrain) Part,
	read func(Part, *nodev1.KnowledgeBaseCall) Reply,
) func(*kbGrain, *nodev1.KnowledgeBaseCall) Reply {
	return func(g *kbGrain, m *nodev1.KnowledgeBaseCall) Reply { return read(part(g), m) }
}

// decidedBy makes a decider of a part's method.
func decidedBy[Part any](
	part func(*kbGrain) Part,
	decide func(Part, *nodev1.KnowledgeBaseCall) (decision, error),
) decider {
	return func(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) { return decide(part(g), m) }
}

// withSettings runs next once the tenant's settings are loaded.
func withSettings(next handler) handler {
	return func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
		g.ensureWork().settings.whenLoaded(grain.OrReply(c, func() { next(g, c, m) }))
	}
}

// ifExists runs next if the knowledge base exists.
func ifExists(next handler) handler {
	return func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
		if g.requireExists(c) {
			next(g, c, m)
		}
	}
}

// onceCreated runs next if the knowledge base exists, after its creation is committed.
func onceCreated(next handler) handler {
	return func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
		g.whenCreated(c, func() { next(g, c, m) })
	}
}

// requireExists reports whether the knowledge base exists. Otherwise it replies.
func (b *base) requireExists(c grain.Call) bool {
	err := b.kb.Exists()
	if err != nil {
		b.reply(c, wire.ErrorReply(err))
	}
	return err == nil
}

// isCreationPending reports whether the creation may be uncommitted. Until it is committed, a read outside the
// journal could describe a knowledge base that never comes to exist.
func (b *base) isCreationPending() bool { return !b.kb.Listed() && !b.AllCommitted() }

// whenCreated calls f if the knowledge base exists, after its creation is committed. Otherwise it replies.
func (b *base) whenCreated(c grain.Call, f func()) {
	switch {
	case !b.requireExists(c): // it has replied
	case b.isCreationPending():
		b.AfterCommitted(grain.OrReply(c, func() { b.whenCreated(c, f) }))
	default:
		f()
	}
}

// handleWake resumes the work of due wake-up rows. It does not wait for that work.
func (g *kbGrain) handleWake(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	keys := m.GetWake().GetKeys()
	if slices.Contains(keys, redaction.WakeBackfill) {
		g.ensureWork().redactor.backfill(c)
		return
	}

	var upgrade func() error
	switch {
	case slices.Contains(keys, kbindex.WakeHandOver):
		upgrade = g.ensureWork().index.HandOverRescoringVectors
	case slices.Contains(keys, kbindex.WakeConversion):
		upgrade = g.ensureWork().index.ConvertShards
	}
	if upgrade != nil {
		reply := wire.DoneReply()
		if err := upgrade(); err != nil {
			reply = wire.ErrorReply(err)
		}
		c.Reply(reply, nil)
		return
	}

	// The waker names only one row of a grain, so that of the index may stand for that of pending work too.
	index := slices.Contains(keys, kbindex.WakeCheckpoint)
	g.Tell(&wakeMsg{
		erasing: slices.Contains(keys, storeapi.WakeErasing),
		work:    slices.Contains(keys, grain.WakeWork) || index,
		index:   index,
	})
	c.Reply(doneAt(g.Committed()), nil)
}

// handleTenantChanged caches the tenant's new settings.
func (g *kbGrain) handleTenantChanged(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	w := g.ensureWork()
	w.settings.set(m.GetTenantChanged())
	w.notifier.confirmSkipped()
	g.Tell(&wakeMsg{}) // the new state or limits may let waiting work go on
	c.Reply(doneAt(g.Committed()), nil)
}

func doneAt(revision int64) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Revision: revision, Result: &nodev1.KnowledgeBaseReply_Done{Done: &nodev1.Done{}}}
}
