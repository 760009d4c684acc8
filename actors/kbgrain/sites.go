package kbgrain

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/sitesync"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// sitesAtOnce is how many sites a knowledge base compares at a time.
const sitesAtOnce = 4

// runSites begins the runs that are due, and those that an earlier activation left.
func (g *kbGrain) runSites() {
	if !g.CanDecide() || g.kb.Phase() != kb.PhaseActive || len(g.kb.Sites()) == 0 {
		return
	}
	due := g.kb.DueSiteRuns(g.cfg.Now())
	if len(due) == 0 && !g.kb.SiteRunning() {
		return
	}
	w := g.ensureWork()
	switch {
	case w.settings == nil:
		g.askSettings()
		return
	case w.settings.state > kb.TenantActive:
		g.stopSites("")
		if g.cfg.Now().Sub(w.settings.at) > settingsFresh { // nobody may have told that it goes on
			g.askSettings()
		}
		return
	}
	g.record(due, nil)
	for _, s := range g.kb.Sites() {
		if run := s.Running(); run != nil && w.sites[s.ID] == nil && len(w.sites) < sitesAtOnce && g.Err() == nil {
			g.startSite(s, run)
		}
	}
}

// startSite starts a run beside the mailbox once its beginning is committed.
func (g *kbGrain) startSite(s *kb.Site, run *kb.SiteRun) {
	w := g.ensureWork()
	r := g.newSiteRun(s, run)
	if w.sites == nil {
		w.sites = make(map[string]*sitesync.Run)
	}
	w.sites[s.ID] = r
	g.AfterCommitted(func(err error) {
		if err == nil && w.sites[s.ID] == r {
			r.Start()
		}
	})
}

// stopSites ends the runs of a site, or of all with "", wherever they are. What was not
// over begins anew when somebody may do so.
func (g *kbGrain) stopSites(id string) {
	if g.work == nil {
		return
	}
	for site, r := range g.work.sites {
		if id == "" || id == site {
			r.Cancel()
			delete(g.work.sites, site)
		}
	}
}

// siteEnded records what a run came to.
func (g *kbGrain) siteEnded(m *sitesync.Result) {
	if g.work == nil || g.work.sites[m.Run.Site.ID] != m.Run {
		return
	}
	delete(g.work.sites, m.Run.Site.ID)
	m.Run.Cancel()
	if !g.CanDecide() {
		return
	}
	events, err := g.kb.EndSiteRun(m.Run.Site.ID, m.Run.Number, m.Gone, m.SiteResult)
	if err == nil {
		g.recordAll(events)
	}
}

// recordAll records events that may be more than one commit takes; the last is the one
// that says that the others are done.
func (g *kbGrain) recordAll(events []kb.Event) {
	for _, e := range events {
		if d, ok := e.(*kb.DocumentDeleteRequested); ok && d.By == "" {
			d.By = grain.System.Principal
		}
	}
	for batch := range slices.Chunk(events, grain.MaxBatchEvents) {
		g.record(batch, nil)
	}
}

// decideSite runs the rules of a command about sites.
func (g *kbGrain) decideSite(m *nodev1.KnowledgeBaseCall) (d decision, err error) {
	id := ""
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_CreateSite:
		to := siteOf(op.CreateSite.GetSite())
		to.ID = op.CreateSite.GetSiteId()
		if d.events, err = g.kb.CreateSite(to); err == nil {
			id = d.events[0].(*kb.SiteSet).ID
		}
	case *nodev1.KnowledgeBaseCall_UpdateSite:
		id = wire.SiteID(op.UpdateSite.GetSite().GetName())
		d.events, err = g.kb.UpdateSite(id, siteOf(op.UpdateSite.GetSite()), op.UpdateSite.GetUpdateMask().GetPaths())
	case *nodev1.KnowledgeBaseCall_DeleteSite:
		return g.decideDeleteSite(op.DeleteSite, m.GetHeader().GetPrincipal())
	case *nodev1.KnowledgeBaseCall_MoveDocument:
		r := op.MoveDocument
		d.events, err = g.kb.MoveSitePage(r.GetSite(), r.GetSiteRun(), r.GetDocumentId(), r.GetOrigin(), r.GetDisplayName())
		d.reply = g.documentReply(r.GetDocumentId())
		return d, err
	case *nodev1.KnowledgeBaseCall_RunSite:
		r := op.RunSite
		id = wire.SiteID(r.GetName())
		d.events, err = g.kb.BeginSiteRun(id, kb.SiteRunRequest{Force: r.GetForce(), By: m.GetHeader().GetPrincipal()}, g.cfg.Now())
		d.reply = func() *nodev1.KnowledgeBaseReply {
			return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SiteRun{SiteRun: g.siteRunProto(id, g.kb.Site(id).Last())}}
		}
		return d, err
	}
	d.reply = func() *nodev1.KnowledgeBaseReply { return g.siteReply(id) }
	return d, err
}

// decideDeleteSite deletes the documents first, if it is to: who finds the site gone finds
// them gone too.
func (g *kbGrain) decideDeleteSite(r *granaryv1.DeleteSiteRequest, principal string) (decision, error) {
	id := wire.SiteID(r.GetName())
	events, err := g.kb.DeleteSite(id, r.GetDeleteDocuments())
	if err != nil {
		return decision{}, err
	}
	askedBy(events, principal)
	last := len(events) - 1
	g.recordAll(events[:last])
	g.stopSites(id)
	return decision{events: events[last:], reply: wire.DoneReply}, nil
}

// readSites answers what is asked about sites.
func (g *kbGrain) readSites(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_GetSite:
		id := wire.SiteID(op.GetSite.GetName())
		if _, err := g.kb.FindSite(id); err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		g.answer(c, g.siteReply(id))
	case *nodev1.KnowledgeBaseCall_ListSites:
		out := &granaryv1.ListSitesResponse{}
		for _, s := range g.kb.Sites() {
			out.Sites = append(out.Sites, g.siteProto(s))
		}
		g.answer(c, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Sites{Sites: out}})
	case *nodev1.KnowledgeBaseCall_ListSiteRuns:
		s, err := g.kb.FindSite(wire.SiteID(op.ListSiteRuns.GetParent()))
		if err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		out := &granaryv1.ListSiteRunsResponse{}
		for _, r := range slices.Backward(s.Runs) {
			out.Runs = append(out.Runs, g.siteRunProto(s.ID, r))
		}
		g.answer(c, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SiteRuns{SiteRuns: out}})
	case *nodev1.KnowledgeBaseCall_PreviewSite:
		g.previewSite(c, op.PreviewSite)
	}
}

// previewSite reads a site's listing beside the mailbox and compares it with what is there.
func (g *kbGrain) previewSite(c grain.Call, r *granaryv1.PreviewSiteRequest) {
	s, err := g.kb.SiteAt(r.GetAddress(), int(r.GetMaxPages()))
	if err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	run, revision := g.newSiteRun(&s, &kb.SiteRun{}), g.Committed()
	g.inBackground(func(ctx context.Context) error {
		defer run.Cancel()
		defer context.AfterFunc(c.Context(), run.Cancel)()
		defer context.AfterFunc(ctx, run.Cancel)()
		reply := run.Preview()
		reply.Revision = revision
		c.Reply(reply, c.Context().Err())
		return nil
	}, func(error) {})
}

func siteOf(s *granaryv1.Site) kb.Site {
	return kb.Site{Address: s.GetAddress(), Pages: int(s.GetMaxPages()), Every: s.GetInterval().AsDuration(), Paused: s.GetPaused()}
}

func (g *kbGrain) siteReply(id string) *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Site{Site: g.siteProto(g.kb.Site(id))}}
}

// siteProto is a site as clients see it.
func (g *kbGrain) siteProto(s *kb.Site) *granaryv1.Site {
	out := &granaryv1.Site{Name: wire.SiteName(g.ID().ID, s.ID), Address: s.Address, MaxPages: int32(s.Pages), Paused: s.Paused,
		CreateTime: wire.Timestamp(s.Created), UpdateTime: wire.Timestamp(s.Updated), NextRunTime: wire.Timestamp(s.Next()),
		LastRun: g.siteRunProto(s.ID, s.Last()), DocumentCounts: make(map[string]int64)}
	if s.Every > 0 {
		out.Interval = durationpb.New(s.Every)
	}
	for state, n := range g.kb.SiteCounts(s.ID) {
		out.DocumentCounts[state.String()] = int64(n)
	}
	return out
}

// siteRunProto is a run as clients see it; nil for none.
func (g *kbGrain) siteRunProto(site string, r *kb.SiteRun) *granaryv1.SiteRun {
	if r == nil {
		return nil
	}
	out := &granaryv1.SiteRun{Number: r.Number, BeginTime: wire.Timestamp(r.Begun), EndTime: wire.Timestamp(r.Ended),
		NewCount: int32(r.New), ChangedCount: int32(r.Changed), UnchangedCount: int32(r.Unchanged), MovedCount: int32(r.Moved), GoneCount: int32(r.Gone),
		FailedCount: int32(r.Failed), ForbiddenCount: int32(r.Forbidden), Error: wire.DocumentErrorProto(r.Error, time.Time{}),
		Notes: r.Notes, Principal: r.By}
	for _, f := range r.Failures {
		out.Failures = append(out.Failures, &granaryv1.SitePageFailure{Address: f.Address, Reason: f.Reason, Message: f.Message})
	}
	if g.work != nil && r.Ended.IsZero() && g.work.sites[site] != nil {
		out.ListedCount, out.DoneCount = g.work.sites[site].Progress()
	}
	return out
}

func (g *kbGrain) newSiteRun(s *kb.Site, run *kb.SiteRun) *sitesync.Run {
	return sitesync.NewRun(g.ensureWork().ctx, g.cfg.Sites, g.ID(), g.kb, s, run, g.Tell)
}
