package kbgrain

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/internal/ids"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func (g *kbGrain) get(*nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	if err := g.kb.Exists(); err != nil {
		return wire.ErrorReply(err)
	}
	return g.knowledgeBaseReply()
}

func (g *kbGrain) knowledgeBaseReply() *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{
		Result: &nodev1.KnowledgeBaseReply_KnowledgeBase{KnowledgeBase: g.knowledgeBaseProto()},
	}
}

// knowledgeBaseProto returns the knowledge base as clients see it. The tenant's settings must be loaded.
func (g *kbGrain) knowledgeBaseProto() *granaryv1.KnowledgeBase {
	s := &g.work.settings
	eff := s.effective(settings.Config{}).FitModeToModel()
	out := &granaryv1.KnowledgeBase{
		Name:            wire.KBName(g.ID().ID),
		Uid:             g.kb.UID(),
		DisplayName:     g.kb.DisplayName(),
		Description:     g.kb.Description(),
		Config:          wire.ConfigProto(g.kb.Config()),
		EffectiveConfig: wire.EffectiveProto(eff, g.kb.ConfigVersion(), s.version()),
		DefaultConfig:   wire.ConfigProto(s.defaults()),
		DocumentCounts:  make(map[string]int64),
		ChunkCount:      g.kb.Documents.Chunks(),
		SourceBytes:     g.kb.Documents.SourceBytes() + g.kb.Documents.FileBytes(),
		CreateTime:      wire.Timestamp(g.kb.CreatedAt()),
		UpdateTime:      wire.Timestamp(g.kb.UpdatedAt()),
		ChangeTime:      wire.Timestamp(g.kb.ChangedAt()),
		Revision:        g.Head(),
		Etag:            g.kb.Etag(),
		Workspace:       g.kb.Workspace(),
		DocumentLimit:   s.limits().DocumentsPerKB,
		Retention:       wire.RetentionProto(g.kb.Documents.Retention()),
		Generations:     g.work.rebuilder.generationsProto(),
		ReindexModel:    g.work.rebuilder.impliedModel(nil),
		Labels:          g.kb.Labels(),
		History:         historyProto(g.kb),
		Readers:         g.readerStatus(),
	}
	s.addAssistant(out.GetEffectiveConfig())
	s.addFigures(out.GetEffectiveConfig())
	s.addVision(out.GetEffectiveConfig())
	g.addFields(out)
	if keep := g.kb.Versions.KeptFor(); keep > 0 {
		out.KeepVersions = durationpb.New(keep)
	}
	if idle := g.kb.Idle(); idle > 0 {
		out.ExpireAfterIdle = durationpb.New(idle)
		out.LastUseTime = wire.Timestamp(g.lastUseTime())
		out.ExpireTime = wire.Timestamp(g.kb.IdleUntil(g.lastUse))
	}
	for _, st := range kb.States() {
		if n := g.kb.Documents.Count(st); n > 0 {
			out.DocumentCounts[st.String()] = int64(n)
		}
	}
	if g.kb.Access.IsRestricted() {
		g.restrictTotals(out)
	} else {
		out.FailedConnectors = g.kb.Connectors.Failed() // a run can fail over a hidden document
		out.Throughput = g.work.runner.throughput()
		out.ReplicaCount, out.Replicas = int32(g.kb.Replicas()), g.work.replicator.describe()
	}
	return out
}

// checkErased succeeds once nothing is left of the knowledge base.
func (g *kbGrain) checkErased(*nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	if g.kb.Phase() != kb.PhaseNone || g.work != nil && g.work.reservation.id != "" {
		return wire.ErrorReply(apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"the knowledge base is not erased yet").After(time.Second))
	}
	return wire.DoneReply()
}

func (g *kbGrain) decideCreate(m *nodev1.KnowledgeBaseCall) (decision, error) {
	hidden := settings.ParseHiddenFields(m.GetCreate().GetConfig().GetFields().GetHidden())
	if err := checkHiddenFields(hidden); err != nil {
		return decision{}, err
	}
	return g.create(m.GetCreate())
}

// create decides the creation of the knowledge base, also for an import.
func (g *kbGrain) create(r *granaryv1.CreateKnowledgeBaseRequest) (decision, error) {
	if !g.cfg.Allows(kb.FeatureDigitIDs) && !kb.ValidSlug(g.ID().ID) { // earlier releases could not address it
		return decision{}, kb.UpgradeUnfinished()
	}
	if err := g.work.reservation.check(); err != nil {
		return decision{}, err
	}
	config := wire.ConfigOf(r.GetConfig())
	if err := g.work.settings.checkConfig(config, settings.Config{}); err != nil {
		return decision{}, err
	}
	events, err := g.kb.Create(ids.NewUID(g.cfg.Format()), kb.Patch{
		DisplayName:  r.GetDisplayName(),
		Description:  r.GetDescription(),
		Config:       config,
		Retention:    wire.RetentionOf(r.GetRetention()),
		Labels:       r.GetLabels(),
		Idle:         r.GetExpireAfterIdle().AsDuration(),
		KeepVersions: r.GetKeepVersions().AsDuration(),
		Replicas:     int(r.GetReplicaCount()),
	})
	for _, e := range events {
		if c, ok := e.(*kb.Created); ok {
			c.Model = g.work.settings.initialModel(config)
			c.Vectors = g.vectorStoreOf(c.Model)
		}
	}
	if w := kb.WorkspaceOr(r.GetWorkspace()); err == nil && w != kb.DefaultWorkspace {
		events = append(events, &kb.Placed{Workspace: w})
	}
	d := decision{events: events, reply: g.knowledgeBaseReply, after: g.work.registrar.register}
	if r.GetValidateOnly() {
		d.reply = func() *nodev1.KnowledgeBaseReply {
			return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_KnowledgeBase{
				KnowledgeBase: &granaryv1.KnowledgeBase{
					Name:            wire.KBName(g.ID().ID),
					DisplayName:     r.GetDisplayName(),
					Description:     r.GetDescription(),
					Config:          r.GetConfig(),
					Workspace:       kb.WorkspaceOr(r.GetWorkspace()),
					Retention:       r.GetRetention(),
					Labels:          r.GetLabels(),
					ExpireAfterIdle: r.GetExpireAfterIdle(),
					KeepVersions:    r.GetKeepVersions(),
					ReplicaCount:    r.GetReplicaCount(),
				}}}
		}
	}
	if err == nil {
		err = g.work.replicator.review(int(r.GetReplicaCount()), &d)
	}
	return d, err
}

func (g *kbGrain) decideUpdate(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetUpdate()
	k := r.GetKnowledgeBase()
	events, err := updateEvents(g.kb, k, r.GetUpdateMask().GetPaths())
	if err != nil {
		return decision{}, err
	}
	for _, e := range events {
		if u, ok := e.(*kb.Updated); ok {
			more, err := g.work.rebuilder.decideConfigChange(u.Config)
			if err != nil {
				return decision{}, err
			}
			events = append(events, more...)
		}
	}
	d := decision{events: events, reply: g.knowledgeBaseReply}
	if changesListEntry(g.kb, events) {
		d.after = g.work.registrar.register
	}
	if slices.Contains(r.GetUpdateMask().GetPaths(), "replica_count") {
		if err := g.work.replicator.review(int(k.GetReplicaCount()), &d); err != nil {
			return decision{}, err
		}
	}
	reviewRankingFields(g.kb, &d)
	return reviewHiddenFields(g.kb, d)
}

// updateEvents decides the changes that an update mask selects. A change of workspace has an event of its own.
func updateEvents(state *kb.KB, k *granaryv1.KnowledgeBase, mask []string) (events []kb.Event, err error) {
	rest := slices.DeleteFunc(slices.Clone(mask), func(path string) bool { return path == pathWorkspace })
	if len(rest) > 0 || len(mask) == 0 {
		if events, err = state.Update(k.GetEtag(), patchOf(k), rest); err != nil {
			return nil, err
		}
	}
	if len(rest) == len(mask) {
		return events, nil
	}
	moved, err := state.Move(k.GetEtag(), k.GetWorkspace())
	return append(events, moved...), err
}

func patchOf(k *granaryv1.KnowledgeBase) kb.Patch {
	return kb.Patch{
		DisplayName:  k.GetDisplayName(),
		Description:  k.GetDescription(),
		Config:       wire.ConfigOf(k.GetConfig()),
		Retention:    wire.RetentionOf(k.GetRetention()),
		Labels:       k.GetLabels(),
		Idle:         k.GetExpireAfterIdle().AsDuration(),
		KeepVersions: k.GetKeepVersions().AsDuration(),
		Replicas:     int(k.GetReplicaCount()),
	}
}

// changesListEntry reports whether the events change the knowledge base's entry in the tenant's list.
func changesListEntry(k *kb.KB, events []kb.Event) bool {
	return slices.ContainsFunc(events, func(e kb.Event) bool {
		switch e := e.(type) {
		case *kb.Updated:
			return e.DisplayName != k.DisplayName()
		case *kb.Placed:
			return true
		}
		return false
	})
}

// decideDelete removes the knowledge base from the tenant's list before it replies.
func (g *kbGrain) decideDelete(m *nodev1.KnowledgeBaseCall) (decision, error) {
	events, err := g.kb.Delete(m.GetDelete().GetEtag())
	setRequester(events, m.GetHeader().GetPrincipal())
	uid := g.kb.UID()
	return decision{
		events: events,
		reply:  wire.DoneReply,
		after:  func(send func()) { g.ensureWork().registrar.unregister(uid, send) },
	}, err
}
