package kbgrain

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxSiteSyncs is how many sites a knowledge base syncs at a time.
const maxSiteSyncs = 4

// siteSyncs runs the syncs of a knowledge base's connectors, including its websites.
type siteSyncs struct {
	part
	host     recorder
	settings *tenantSettings

	running      map[string]*sourcesync.Run // by site id
	secondPasses map[string]secondPass      // by site id
}

// syncSites starts the syncs that are due, and those that an earlier activation left. It creates a kbWork only
// if there are any.
func (g *kbGrain) syncSites() {
	if !g.isOpen() || len(g.kb.Connectors.All()) == 0 {
		return
	}
	var due []kb.Event
	if !g.cfg.Paused() { // otherwise the wake-up row stays due
		due = g.kb.Connectors.DueRuns(g.cfg.Now())
	}
	if len(due) > 0 || g.kb.Connectors.Running() {
		g.ensureWork().sites.startAll(due)
	}
}

func (s *siteSyncs) idle() bool { return len(s.running) == 0 }

// startAll records the events that begin the due syncs, and starts every sync that has begun, up to the limit.
func (s *siteSyncs) startAll(due []kb.Event) {
	if !s.settings.pollActive() {
		s.stopAll()
		return
	}
	s.host.record(due, nil)
	for _, site := range s.kb.Connectors.All() {
		run := site.Running()
		if run == nil || run.By == "" && s.cfg.Paused() { // a scheduled sync that the original cluster began
			continue
		}
		if s.running[site.ID] == nil && len(s.running) < maxSiteSyncs && s.Err() == nil && !s.waitsForRoom(site.ID) {
			s.start(site, run)
		}
	}
}

// start starts a sync once its beginning is committed.
func (s *siteSyncs) start(site *kb.Connector, run *kb.ConnectorRun) {
	r := s.newRun(site, run)
	if s.running == nil {
		s.running = make(map[string]*sourcesync.Run)
	}
	s.running[site.ID] = r
	s.AfterCommitted(func(err error) {
		if err == nil && s.running[site.ID] == r {
			r.Start()
		}
	})
}

func (s *siteSyncs) newRun(site *kb.Connector, run *kb.ConnectorRun) *sourcesync.Run {
	return sourcesync.NewRun(s.tasks.ctx, s.cfg.Sites, s.ID(), s.kb, site, run, s.Tell)
}

// stop cancels a site's sync. If the site still exists, the sync later restarts from the beginning.
func (s *siteSyncs) stop(id string) {
	if r := s.running[id]; r != nil {
		r.Cancel()
		delete(s.running, id)
	}
}

func (s *siteSyncs) stopAll() {
	for id := range s.running {
		s.stop(id)
	}
}

// finish records the result of a sync.
func (s *siteSyncs) finish(m *sourcesync.Result) {
	id := m.Run.Site.ID
	if s.running[id] != m.Run {
		return
	}
	s.stop(id)
	if !s.CanDecide() {
		return
	}

	events, err := s.kb.Connectors.EndRun(id, m.Run.Number, m.Gone, m.RunResult, m.Checkpoint)
	if err != nil || s.retryAtQuota(events) {
		return
	}

	delete(s.secondPasses, id)
	s.recordInBatches(events)
	s.cfg.Sites.CountRun(s.ID(), s.kb.Connectors.Get(id))
}

// recordInBatches records more events than one commit may hold. An event that marks completion must come last.
func (s *siteSyncs) recordInBatches(events []kb.Event) {
	for _, e := range events {
		if d, ok := e.(*kb.DocumentDeleteRequested); ok && d.By == "" {
			d.By = grain.System.Principal
		}
	}
	for batch := range slices.Chunk(events, grain.MaxBatchEvents) {
		s.host.record(batch, nil)
	}
}

// decideDelete removes a connector. It deletes its documents first, if requested, so that they never outlive it.
func (s *siteSyncs) decideDelete(id string, documents bool, by string) (decision, error) {
	events, err := s.kb.Connectors.Delete(id, documents)
	if err != nil {
		return decision{}, err
	}
	setRequester(events, by)
	last := len(events) - 1
	s.recordInBatches(events[:last])
	s.stop(id)
	delete(s.secondPasses, id)
	return decision{events: events[last:], reply: wire.DoneReply}, nil
}

// isRunning reports whether attempt is the current start of a connector's run.
func (s *siteSyncs) isRunning(id, attempt string) bool {
	r := s.running[id]
	return r != nil && r.Attempt == attempt
}

// progress returns how many pages a site's running sync has listed and finished.
func (s *siteSyncs) progress(id string) (listed, done int32) {
	if r := s.running[id]; r != nil {
		return r.Progress()
	}
	return 0, 0
}

func (g *kbGrain) decideCreateSite(m *nodev1.KnowledgeBaseCall) (decision, error) {
	site, err := siteOf(statedRulesOf(g, m), m.GetCreateSite().GetSiteId(), m.GetCreateSite().GetSite())
	if err != nil {
		return decision{}, err
	}

	site.ID = m.GetCreateSite().GetSiteId()
	events, err := g.kb.Connectors.CreateWebsite(site)
	if err != nil {
		return decision{}, err
	}

	d := decision{events: events, reply: g.siteReply(events[0].(*kb.ConnectorSet).ID)}
	return g.work.sites.restrict(d, m.GetHeader().GetPrincipal()), nil
}

func (g *kbGrain) decideUpdateSite(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetUpdateSite()
	id := wire.ResourceID(r.GetSite().GetName())
	site, err := siteOf(statedRulesOf(g, m), id, r.GetSite())
	if err != nil {
		return decision{}, err
	}

	var warnings []string
	edit, paths, err := ruleEditOf(statedRulesOf(g, m), r)
	if edit != nil {
		site.Access, warnings, err = editConnectorRule(&g.base, id, edit)
	}
	if err != nil {
		return decision{}, err
	}

	events, err := g.kb.Connectors.UpdateWebsite(id, site, paths)
	d := decision{events: events, reply: g.siteReply(id)}
	d.warnAll(warnings)
	return g.work.sites.restrict(d, m.GetHeader().GetPrincipal()), err
}

func (g *kbGrain) decideDeleteSite(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetDeleteSite()
	site, err := g.kb.Connectors.FindWebsite(wire.ResourceID(r.GetName()))
	if err != nil {
		return decision{}, err
	}
	return g.work.sites.decideDelete(site.ID, r.GetDeleteDocuments(), m.GetHeader().GetPrincipal())
}

func (g *kbGrain) decideRunSite(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetRunSite()
	id := wire.ResourceID(r.GetName())
	if _, err := g.kb.Connectors.FindWebsite(id); err != nil {
		return decision{}, err
	}
	events, err := g.kb.Connectors.BeginSiteRun(
		id,
		kb.RunRequest{Force: r.GetForce(), By: m.GetHeader().GetPrincipal()},
		g.cfg.Now(),
	)
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_SiteRun{SiteRun: g.siteRunProto(id, g.kb.Connectors.Get(id).Last())},
		}
	}}, err
}

// decideMoveDocument gives a page the new address that a sync has found for it.
func (g *kbGrain) decideMoveDocument(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetMoveDocument()
	events, err := g.kb.MoveSitePage(r.GetSite(), r.GetSiteRun(), r.GetDocumentId(), r.GetOrigin(), r.GetDisplayName())
	return decision{events: events, reply: g.documentReply(r.GetDocumentId())}, err
}

func (g *kbGrain) getSite(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	id := wire.ResourceID(m.GetGetSite().GetName())
	if _, err := g.kb.Connectors.FindWebsite(id); err != nil {
		return wire.ErrorReply(err)
	}
	return g.siteReply(id)()
}

func (g *kbGrain) listSites(*nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	out := &granaryv1.ListSitesResponse{}
	for _, s := range g.kb.Connectors.All() {
		if s.IsWebsite() {
			out.Sites = append(out.Sites, g.siteProto(s))
		}
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Sites{Sites: out}}
}

func (g *kbGrain) listSiteRuns(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	s, err := g.kb.Connectors.FindWebsite(wire.ResourceID(m.GetListSiteRuns().GetParent()))
	if err != nil {
		return wire.ErrorReply(err)
	}
	out := &granaryv1.ListSiteRunsResponse{}
	for _, r := range slices.Backward(s.Runs) {
		out.Runs = append(out.Runs, g.siteRunProto(s.ID, r))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SiteRuns{SiteRuns: out}}
}

// previewSite lists a site's pages in the background and compares them with the existing documents.
func (g *kbGrain) previewSite(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetPreviewSite()
	s, err := g.kb.Connectors.WebsiteAt(r.GetAddress(), int(r.GetMaxPages()))
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	previewSource(g, c, &s, func(p *granaryv1.PreviewConnectorResponse) *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_SitePreview{SitePreview: &granaryv1.PreviewSiteResponse{
				NewCount:       p.GetNewCount(),
				KnownCount:     p.GetChangedCount(),
				GoneCount:      p.GetDeletedCount(),
				ForbiddenCount: p.GetSkippedCount(),
				NeedsForce:     p.GetNeedsForce(),
				Notes:          p.GetNotes(),
				NewPages:       p.GetNewPaths(),
				GonePages:      p.GetDeletedPaths(),
			}},
		}
	})
}

func siteOf(stated statedRules, id string, s *granaryv1.Site) (kb.Connector, error) {
	rule, err := connectorRuleOf(stated, id, s.GetAccess())
	return kb.Connector{
		Address: s.GetAddress(),
		Pages:   int(s.GetMaxPages()),
		Every:   s.GetInterval().AsDuration(),
		Paused:  s.GetPaused(),
		Access:  rule,
	}, err
}

func (g *kbGrain) siteReply(id string) func() *nodev1.KnowledgeBaseReply {
	return func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_Site{Site: g.siteProto(g.kb.Connectors.Get(id))},
		}
	}
}

// siteProto returns a site as clients see it.
func (g *kbGrain) siteProto(s *kb.Connector) *granaryv1.Site {
	out := &granaryv1.Site{
		Name:           wire.SiteName(g.ID().ID, s.ID),
		Address:        s.Address,
		MaxPages:       int32(s.Pages),
		Paused:         s.Paused,
		Access:         connectorRuleProto(&g.base, s),
		CreateTime:     wire.Timestamp(s.Created),
		UpdateTime:     wire.Timestamp(s.Updated),
		NextRunTime:    wire.Timestamp(s.Next()),
		LastRun:        g.siteRunProto(s.ID, s.Last()),
		DocumentCounts: make(map[string]int64),
	}
	if s.Every > 0 {
		out.Interval = durationpb.New(s.Every)
	}
	for state, n := range g.kb.ConnectorCounts(s.ID) {
		out.DocumentCounts[state.String()] = int64(n)
	}
	return out
}

// siteRunProto returns a sync as clients see it, or nil if r is nil.
func (g *kbGrain) siteRunProto(site string, r *kb.ConnectorRun) *granaryv1.SiteRun {
	if r == nil {
		return nil
	}
	if g.kb.Access.IsRestricted() { // the counts and failures cover all pages
		return &granaryv1.SiteRun{
			Number:    r.Number,
			BeginTime: wire.Timestamp(r.Begun),
			EndTime:   wire.Timestamp(r.Ended),
			Principal: r.By,
		}
	}
	out := &granaryv1.SiteRun{
		Number:         r.Number,
		BeginTime:      wire.Timestamp(r.Begun),
		EndTime:        wire.Timestamp(r.Ended),
		NewCount:       int32(r.New),
		ChangedCount:   int32(r.Changed),
		UnchangedCount: int32(r.Unchanged),
		MovedCount:     int32(r.Moved),
		GoneCount:      int32(r.Gone),
		FailedCount:    int32(r.Failed),
		ForbiddenCount: int32(r.Forbidden),
		Error:          wire.DocumentErrorProto(r.Error, time.Time{}),
		Notes:          r.Notes,
		Principal:      r.By,
	}
	for _, f := range r.Failures {
		out.Failures = append(out.Failures, &granaryv1.SitePageFailure{
			Address: f.Address,
			Reason:  f.Reason,
			Message: f.Message,
		})
	}
	if g.work != nil && r.Ended.IsZero() {
		out.ListedCount, out.DoneCount = g.work.sites.progress(site)
	}
	return out
}
