package tenantgrain

import (
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// change is a command on a tenant: what it decides, what is answered, and what
// must have happened before the answer.
type change struct {
	rule  func() ([]kb.Event, error)
	reply func() *nodev1.TenantReply // built when the events are applied
	after func(then func())          // delays the answer past the commit; nil: at once
}

// change decides a command, commits its events and answers. One that comes to
// nothing is a read: it is decided again on what is known to be current.
func (g *tenantGrain) change(c grain.Call, h *nodev1.Header, ch change) {
	g.decideChange(c, h, ch, false)
}

func (g *tenantGrain) decideChange(c grain.Call, h *nodev1.Header, ch change, proven bool) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	events, err := ch.rule()
	if (err != nil || len(events) == 0) && g.unproven(c, proven, func() { g.decideChange(c, h, ch, true) }) {
		return
	}
	switch {
	case err != nil:
		g.answer(c, tenantError(err))
		return
	case len(events) == 0:
		g.answer(c, ch.reply())
		return
	}
	g.record(c, h, events, ch.reply, ch.after)
}

// read answers from what is current.
func (g *tenantGrain) read(c grain.Call, reply func() *nodev1.TenantReply) {
	if g.HasReadLease() {
		g.answer(c, reply())
		return
	}
	g.WithReadLease(grain.OrReply(c, func() { g.answer(c, reply()) }))
}

// changes tells the operations that are applied once under a key.
func changes(m *nodev1.TenantCall) bool {
	switch m.GetOperation().(type) {
	case *nodev1.TenantCall_UpdateConfig, *nodev1.TenantCall_CreateKey, *nodev1.TenantCall_RevokeKey, *nodev1.TenantCall_BindRole,
		*nodev1.TenantCall_UnbindRole, *nodev1.TenantCall_CreateWorkspace, *nodev1.TenantCall_UpdateWorkspace, *nodev1.TenantCall_DeleteWorkspace,
		*nodev1.TenantCall_ImportSettings, *nodev1.TenantCall_CreateTenant, *nodev1.TenantCall_UpdateTenant, *nodev1.TenantCall_SuspendTenant,
		*nodev1.TenantCall_ResumeTenant, *nodev1.TenantCall_DeleteTenant, *nodev1.TenantCall_UndeleteTenant,
		*nodev1.TenantCall_CreateWebhook, *nodev1.TenantCall_UpdateWebhook, *nodev1.TenantCall_DeleteWebhook, *nodev1.TenantCall_RotateWebhookSecret,
		*nodev1.TenantCall_AddFile, *nodev1.TenantCall_DeleteFile:
		return true
	}
	return false
}

// tenantRequestHash identifies what was asked. A key's text is made again with each try.
func tenantRequestHash(m *nodev1.TenantCall) string {
	m = proto.CloneOf(m)
	m.Header = nil
	if k := m.GetCreateKey(); k != nil {
		k.Id, k.Mac = "", nil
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
