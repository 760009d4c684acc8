package kbgrain

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	// settingsFresh is how long the tenant's settings are used without asking
	// again. The tenant tells its knowledge bases of a change at once; this
	// bounds what a lost message costs.
	settingsFresh = time.Minute
	settingsAgain = time.Second
)

type settingsMsg struct {
	settings *nodev1.TenantSettings
	err      error
}

// withSettings runs f when the tenant's settings are known, with the error if
// they cannot be had.
func (g *kbGrain) withSettings(f func(error)) {
	w := g.ensureWork()
	if w.settings == nil {
		w.settingsWaiters = append(w.settingsWaiters, f)
		g.askSettings()
		return
	}
	if g.cfg.Now().Sub(w.settings.at) > settingsFresh {
		g.askSettings()
	}
	f(nil)
}

// prefetch asks for the settings that a search will need while the state is still
// being loaded, so that its answer does not wait for one after the other.
func (g *kbGrain) prefetch(c grain.Call) {
	if m, ok := c.Request().(*nodev1.KnowledgeBaseCall); ok && g.Loading() && !g.Draining() && m.GetSearch() != nil {
		g.askSettings()
	}
}

func (g *kbGrain) askSettings() {
	w := g.ensureWork()
	if w.askingSettings {
		return
	}
	w.askingSettings = true
	go func() {
		r, err := g.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_GetSettings{
			GetSettings: &nodev1.GetSettings{Subscriber: g.ID().ID}}})
		g.Tell(&settingsMsg{settings: r.GetSettings(), err: err})
	}()
}

// AskTenant asks the tenant's grain from a goroutine of its own.
func (g *kbGrain) askTenant(m *nodev1.TenantCall) (*nodev1.TenantReply, error) {
	reply, refusal, err := g.cfg.AskTenant(context.Background(), g.ID().Tenant, m)
	return reply, cmp.Or(err, refusal)
}

func (g *kbGrain) receiveSettings(m *settingsMsg) {
	w := g.ensureWork()
	w.askingSettings = false
	if m.err == nil {
		var known []kb.WebhookWish
		if w.settings != nil {
			known = w.settings.webhooks
		}
		g.setSettings(m.settings)
		g.hearLate(known)
	} else {
		g.Log().Warn("tenant settings not read", "error", m.err)
	}
	if w.settings == nil {
		m.err = kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the tenant's settings cannot be read; try again").After(time.Second)
	} else {
		m.err = nil
	}
	waiting := w.settingsWaiters
	w.settingsWaiters = nil
	for _, f := range waiting {
		f(m.err)
	}
	if m.err != nil {
		g.wakeAt(g.cfg.Now().Add(settingsAgain)) // a tenant that cannot be read is not asked without end
		return
	}
	g.Tell(&wakeMsg{})
}

// setSettings takes settings unless newer ones are there.
func (g *kbGrain) setSettings(s *nodev1.TenantSettings) {
	w := g.ensureWork()
	if w.settings != nil && w.settings.revision > s.GetRevision() {
		return
	}
	w.settings = &settings{version: s.GetVersion(), revision: s.GetRevision(), state: kb.TenantState(s.GetState()), config: wire.ConfigOf(s.GetDefaultConfig()), limits: wire.LimitsOf(s.GetLimits()), at: g.cfg.Now()}
	for _, wish := range s.GetWebhooks() {
		w.settings.webhooks = append(w.settings.webhooks, kb.WebhookWish{EventTypes: wish.GetEventTypes(), KnowledgeBases: wish.GetKnowledgeBases()})
	}
}

// unlist runs beside the mailbox.
func (g *kbGrain) unlist(uid string) error {
	_, err := g.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_Unregister{
		Unregister: &nodev1.UnregisterKnowledgeBase{Id: g.ID().ID, Uid: uid}}})
	return err
}

// register lists the knowledge base with its tenant and then calls then. A
// tenant that cannot be reached is told later, by the wake-up.
func (g *kbGrain) register(then func()) {
	g.ensureWork().listing = true
	entry := &nodev1.RegisterKnowledgeBase{Id: g.ID().ID, Uid: g.kb.UID(), DisplayName: g.kb.DisplayName(),
		Workspace: g.kb.Workspace(), CreateTime: timestamppb.New(g.kb.CreatedAt())}
	g.inBackground(func(context.Context) error {
		_, err := g.askTenant(&nodev1.TenantCall{Operation: &nodev1.TenantCall_Register{Register: entry}})
		return err
	}, func(err error) {
		g.work.listing = false
		if err != nil {
			g.Log().Warn("not registered with the tenant yet", "error", err)
		} else if g.kb.UID() == entry.GetUid() && !g.kb.Listed() && g.kb.Phase() == kb.PhaseActive &&
			g.kb.DisplayName() == entry.GetDisplayName() && g.kb.Workspace() == entry.GetWorkspace() {
			g.record([]kb.Event{&kb.Registered{}}, nil)
		}
		then()
	})
}

// unregister takes the knowledge base off its tenant's list before the reply.
func (g *kbGrain) unregister(uid string) func(func()) {
	return func(then func()) {
		g.inBackground(func(context.Context) error { return g.unlist(uid) }, func(err error) {
			if err != nil {
				g.Log().Warn("not taken off the tenant's list yet", "error", err)
			}
			then()
		})
	}
}
