package kbgrain

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The operations of ConnectorService. Their runs belong to siteSyncs.

// connectorChange returns the connector that a call would store, and the decision that stores it.
type connectorChange func(*kbGrain, *nodev1.KnowledgeBaseCall) (*kb.Connector, decision, error)

func createConnector(g *kbGrain, m *nodev1.KnowledgeBaseCall) (*kb.Connector, decision, error) {
	r := m.GetCreateConnector()
	s, err := g.cfg.Sites.Apply(
		sourcesync.Blank(r.GetConnectorId(), r.GetConnector().GetType()),
		r.GetConnector(),
		sourcesync.AllFields(),
	)
	if err == nil {
		s.Access, err = connectorRuleOf(statedRulesOf(g, m), s.ID, r.GetConnector().GetAccess())
	}
	if err != nil {
		return nil, decision{}, err
	}
	events, err := g.kb.Connectors.Create(*s)
	return s, connectorDecision(g, s.ID, events), err
}

func updateConnector(g *kbGrain, m *nodev1.KnowledgeBaseCall) (*kb.Connector, decision, error) {
	r := m.GetUpdateConnector()
	edit, paths, err := ruleEditOf(statedRulesOf(g, m), r)
	if err != nil {
		return nil, decision{}, err
	}

	s, err := g.kb.Connectors.Find(wire.ResourceID(r.GetConnector().GetName()))
	if err == nil {
		s, err = g.cfg.Sites.Apply(s, r.GetConnector(), paths)
	}

	var warnings []string
	switch {
	case err != nil:
	case edit != nil:
		s.Access, warnings, err = editConnectorRule(&g.base, s.ID, edit)
	case slices.Contains(paths, pathAccess):
		s.Access, err = connectorRuleOf(statedRulesOf(g, m), s.ID, r.GetConnector().GetAccess())
	}
	if err != nil {
		return nil, decision{}, err
	}

	events, err := g.kb.Connectors.Update(*s)
	d := connectorDecision(g, s.ID, events)
	d.warnAll(warnings)
	return s, d, err
}

func connectorDecision(g *kbGrain, id string, events []kb.Event) decision {
	return decision{
		events: events,
		reply:  func() *nodev1.KnowledgeBaseReply { return connectorReply(g, g.kb.Connectors.Get(id)) },
	}
}

// checkedChange makes the handler of a write that tests new settings against the source before it stores them.
func checkedChange(change connectorChange) handler {
	decide := func(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
		s, d, err := change(g, m)
		if err != nil {
			return decision{}, err
		}
		if old := g.kb.Connectors.Get(s.ID); old != nil && !old.SameSource(s) {
			d.before = func() { g.work.sites.stop(s.ID) } // it starts again with the new settings
		}
		return g.work.sites.restrict(d, m.GetHeader().GetPrincipal()), nil
	}
	return func(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
		g.ServeOnce(c, m.GetHeader(), func() string { return requestHash(m) }, func(c grain.Call) {
			if s, d, err := change(g, m); err == nil && len(d.events) > 0 && needsCheck(g, m, s) {
				inspectSource(g, c, s, (*sourcesync.Run).Check, func() { g.write(c, m, decide) })
			} else {
				g.write(c, m, decide)
			}
		})
	}
}

// needsCheck reports whether a call must reach the source before it stores s. A change of the readers need not, so that
// they can be narrowed while the source is unavailable.
func needsCheck(g *kbGrain, m *nodev1.KnowledgeBaseCall, s *kb.Connector) bool {
	r := m.GetUpdateConnector()
	if r == nil {
		return !m.GetCreateConnector().GetSkipCheck()
	}

	changesSettings := slices.Contains(r.GetUpdateMask().GetPaths(), "settings")
	return changesSettings && !r.GetSkipCheck() && !sourcesync.DiffersOnlyInReaders(g.kb.Connectors.Get(s.ID), s)
}

// inspectSource runs a check or a preview off the mailbox. It replies with its error, or else calls next.
func inspectSource(g *kbGrain, c grain.Call, s *kb.Connector, inspect func(*sourcesync.Run) error, next func()) {
	w := g.ensureWork()
	run := w.sites.newRun(s, &kb.ConnectorRun{})
	w.lookups.run(c, func(ctx context.Context) error {
		defer run.Cancel()
		defer context.AfterFunc(c.Context(), run.Cancel)()
		defer context.AfterFunc(ctx, run.Cancel)()
		return inspect(run)
	}, func(err error) {
		switch {
		case grain.ReplyIfExpired(c):
		case err != nil:
			g.reply(c, wire.ErrorReply(err))
		default:
			next()
		}
	})
}

// connectorToTry returns the connector of a check or a preview: a new one, or a stored one with changes.
func connectorToTry(g *kbGrain, in *granaryv1.Connector) (*kb.Connector, error) {
	if in.GetName() == "" {
		return g.cfg.Sites.Apply(sourcesync.Blank("", in.GetType()), in, sourcesync.AllFields())
	}
	stored, err := g.kb.Connectors.Find(wire.ResourceID(in.GetName()))
	if err != nil {
		return nil, err
	}
	mask := []string{"settings"}
	if len(in.GetInclude()) > 0 {
		mask = append(mask, "include")
	}
	if len(in.GetExclude()) > 0 {
		mask = append(mask, "exclude")
	}
	s, err := g.cfg.Sites.Apply(stored, in, mask)
	if err == nil {
		_, err = g.kb.Connectors.Update(*s) // refuses to send a website's secrets to another address
	}
	return s, err
}

func checkConnector(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s, err := connectorToTry(g, m.GetCheckConnector().GetConnector())
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}

	reply := wire.DoneReply()
	inspectSource(g, c, s, func(r *sourcesync.Run) error {
		compared, err := r.CheckWithReaders()
		if compared != nil {
			reply = &nodev1.KnowledgeBaseReply{
				Result: &nodev1.KnowledgeBaseReply_ConnectorCheck{ConnectorCheck: compared},
			}
		}
		return err
	}, func() { g.reply(c, reply) })
}

func previewConnector(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	s, err := connectorToTry(g, m.GetPreviewConnector().GetConnector())
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}
	previewSource(g, c, s, func(p *granaryv1.PreviewConnectorResponse) *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_ConnectorPreview{ConnectorPreview: p}}
	})
}

// previewSource lists a source in the background and compares it with the existing documents.
func previewSource(
	g *kbGrain,
	c grain.Call,
	s *kb.Connector,
	reply func(*granaryv1.PreviewConnectorResponse) *nodev1.KnowledgeBaseReply,
) {
	var preview *granaryv1.PreviewConnectorResponse
	inspectSource(g, c, s, func(r *sourcesync.Run) (err error) {
		preview, err = r.Preview()
		return err
	}, func() { g.reply(c, reply(preview)) })
}

func decideDeleteConnector(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetDeleteConnector()
	id := wire.ResourceID(r.GetName())
	d, err := g.work.sites.decideDelete(id, r.GetDeleteDocuments(), m.GetHeader().GetPrincipal())
	if err == nil && r.GetDeleteDocuments() { // documents that stay need their groups
		cfg, owner := g.cfg.Sites, g.ID()
		d.after = func(send func()) {
			g.ensureWork().tasks.run(
				func(ctx context.Context) error { return cfg.DeleteGroups(ctx, owner.Tenant, owner.ID, id) },
				func(err error) {
					if err != nil {
						g.Log().Warn("failed to delete the groups of a connector", "connector", id, "error", err)
					}
					send()
				},
			)
		}
	}
	return d, err
}

func decideRunConnector(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetRunConnector()
	id := wire.ResourceID(r.GetName())
	events, err := g.kb.Connectors.BeginRun(
		id,
		kb.RunRequest{Force: r.GetForce(), By: m.GetHeader().GetPrincipal()},
		r.GetIncremental(),
		g.cfg.Now(),
	)
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_ConnectorRun{
				ConnectorRun: connectorRunProto(g, id, g.kb.Connectors.Get(id).Last()),
			},
		}
	}}, err
}

// decideSyncItem stores what a run has found about an item.
func decideSyncItem(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetSyncItem()
	doc := r.GetDocument()
	if !g.work.sites.isRunning(doc.GetSite(), r.GetAttempt()) {
		return decision{}, apierror.Errorf(apierror.CodeAborted, apierror.ReasonConnectorNotFound,
			"the run of connector %q was interrupted", doc.GetSite())
	}
	q, err := g.admitAddition(doc)
	if err != nil {
		return decision{}, err
	}
	added, err := g.kb.SyncItem(q, kb.SourceItem{
		Fingerprint:    r.GetFingerprint(),
		Link:           r.GetLink(),
		Location:       r.GetLocation(),
		RefusedReader:  r.GetRefusedReader(),
		PrivateHistory: r.GetPrivateHistory(),
	})
	return decision{events: added.Events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_AddDocument{AddDocument: &nodev1.AddDocumentResult{
				Duplicate: added.Exists, Document: &granaryv1.Document{Name: wire.DocumentName(g.ID().ID, added.ID)}}},
		}
	}}, err
}

func getConnector(g *kbGrain, m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	s, err := g.kb.Connectors.Find(wire.ResourceID(m.GetGetConnector().GetName()))
	if err != nil {
		return wire.ErrorReply(err)
	}
	return connectorReply(g, s)
}

func listConnectors(g *kbGrain, _ *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	out := &granaryv1.ListConnectorsResponse{}
	for _, s := range g.kb.Connectors.All() {
		out.Connectors = append(out.Connectors, connectorReply(g, s).GetConnector())
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Connectors{Connectors: out}}
}

func listConnectorRuns(g *kbGrain, m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	s, err := g.kb.Connectors.Find(wire.ResourceID(m.GetListConnectorRuns().GetParent()))
	if err != nil {
		return wire.ErrorReply(err)
	}
	out := &granaryv1.ListConnectorRunsResponse{}
	for _, r := range slices.Backward(s.Runs) {
		out.Runs = append(out.Runs, connectorRunProto(g, s.ID, r))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_ConnectorRuns{ConnectorRuns: out}}
}

// connectorReply returns a connector as clients see it.
func connectorReply(g *kbGrain, s *kb.Connector) *nodev1.KnowledgeBaseReply {
	out := sourcesync.Describe(s)
	out.Name = wire.ConnectorName(g.ID().ID, s.ID)
	out.Access = connectorRuleProto(&g.base, s)
	out.LastRun = connectorRunProto(g, s.ID, s.Last())
	out.DocumentCounts = make(map[string]int64)
	out.CreateTime, out.UpdateTime = wire.Timestamp(s.Created), wire.Timestamp(s.Updated)
	out.NextRunTime, out.PermissionsSyncTime = wire.Timestamp(s.Next()), wire.Timestamp(s.Checkpoint.Permissions)
	if s.Every > 0 {
		out.Interval = durationpb.New(s.Every)
	}
	if g.kb.Access.IsRestricted() { // they may name hidden folders
		out.Settings, out.Include, out.Exclude = nil, nil, nil
	}
	for state, n := range g.kb.ConnectorCounts(s.ID) {
		out.DocumentCounts[state.String()] = int64(n)
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Connector{Connector: out}}
}

// connectorRunProto returns a run as clients see it, or nil if r is nil.
func connectorRunProto(g *kbGrain, id string, r *kb.ConnectorRun) *granaryv1.ConnectorRun {
	if r == nil {
		return nil
	}
	if g.kb.Access.IsRestricted() { // the counts and failures cover all items
		return &granaryv1.ConnectorRun{
			Number:    r.Number,
			BeginTime: wire.Timestamp(r.Begun),
			EndTime:   wire.Timestamp(r.Ended),
			Principal: r.By,
		}
	}
	out := &granaryv1.ConnectorRun{
		Number:             r.Number,
		BeginTime:          wire.Timestamp(r.Begun),
		EndTime:            wire.Timestamp(r.Ended),
		Principal:          r.By,
		NewCount:           int32(r.New),
		ChangedCount:       int32(r.Changed),
		UnchangedCount:     int32(r.Unchanged),
		MovedCount:         int32(r.Moved),
		AccessChangedCount: int32(r.AccessChanged),
		DeletedCount:       int32(r.Gone),
		SkippedCount:       int32(r.Skipped + r.Forbidden),
		FailedCount:        int32(r.Failed),
		Error:              wire.DocumentErrorProto(r.Error, time.Time{}),
		Notes:              r.Notes,
		Incremental:        r.Incremental,
	}
	for _, f := range r.Failures {
		out.Failures = append(out.Failures, &granaryv1.ConnectorItemFailure{
			Path:    f.Address,
			Reason:  f.Reason,
			Message: f.Message,
		})
	}
	if g.work != nil && r.Ended.IsZero() {
		out.ListedCount, out.DoneCount = g.work.sites.progress(id)
	}
	return out
}
