package kbgrain

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Handle routes a call of an active grain.
func (g *kbGrain) Handle(c grain.Call) {
	m, ok := c.Request().(*nodev1.KnowledgeBaseCall)
	if !ok {
		c.Reply(nil, kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "unknown message"))
		return
	}
	if g.Draining() {
		c.Reply(nil, grain.MovedError())
		return
	}
	stale := m.GetSearch().GetAllowStale()
	if m.GetHeader().GetUnproven() && (!stale || g.HasReadLease()) {
		c.Reply(nil, unprovenError())
		return
	}
	if !reads(m) || g.HasReadLease() {
		g.serve(c, m)
		return
	}
	if stale {
		g.searchStale(c, m)
		return
	}
	g.WithReadLease(grain.OrReply(c, func() { g.serve(c, m) }))
}

// reads reports whether an operation is answered from what is there. Writes are
// too when they come to nothing, which shows later: see write.
func reads(m *nodev1.KnowledgeBaseCall) bool {
	switch m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_Get, *nodev1.KnowledgeBaseCall_Check, *nodev1.KnowledgeBaseCall_GetDocument, *nodev1.KnowledgeBaseCall_ListDocuments,
		*nodev1.KnowledgeBaseCall_ListChunks, *nodev1.KnowledgeBaseCall_GetText, *nodev1.KnowledgeBaseCall_Search,
		*nodev1.KnowledgeBaseCall_ReadEvents, *nodev1.KnowledgeBaseCall_ReadExport, *nodev1.KnowledgeBaseCall_Erased, *nodev1.KnowledgeBaseCall_GetUse,
		*nodev1.KnowledgeBaseCall_GetSite, *nodev1.KnowledgeBaseCall_ListSites, *nodev1.KnowledgeBaseCall_ListSiteRuns, *nodev1.KnowledgeBaseCall_PreviewSite,
		*nodev1.KnowledgeBaseCall_ListFeedback, *nodev1.KnowledgeBaseCall_ListRevisions,
		*nodev1.KnowledgeBaseCall_FindSource, *nodev1.KnowledgeBaseCall_ListDocumentEvents,
		*nodev1.KnowledgeBaseCall_GetAnalytics, *nodev1.KnowledgeBaseCall_ListUnanswered, *nodev1.KnowledgeBaseCall_DeleteUnanswered, *nodev1.KnowledgeBaseCall_ListTestQuestions,
		*nodev1.KnowledgeBaseCall_SuggestTestQuestions, *nodev1.KnowledgeBaseCall_ListTestRuns, *nodev1.KnowledgeBaseCall_GetTestRun,
		// Drafts are beside the journal.
		*nodev1.KnowledgeBaseCall_CreateDraft, *nodev1.KnowledgeBaseCall_GetDraft, *nodev1.KnowledgeBaseCall_ListDrafts, *nodev1.KnowledgeBaseCall_AddDraftSource,
		*nodev1.KnowledgeBaseCall_RemoveDraftSource, *nodev1.KnowledgeBaseCall_PreviewDraft, *nodev1.KnowledgeBaseCall_EstimateDraft, *nodev1.KnowledgeBaseCall_DeleteDraft:
		return true
	}
	return false
}

// serve carries a call out, on what is current.
func (g *kbGrain) serve(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	if g.Err() != nil {
		c.Reply(nil, g.Err())
		return
	}
	if err := g.authorize(m); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	g.noteUse(m)
	g.expire()
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_Get:
		g.withSettings(grain.OrReply(c, func() { g.answer(c, g.get()) }))
	case *nodev1.KnowledgeBaseCall_GetDocument:
		g.answer(c, g.getDocument(op.GetDocument))
	case *nodev1.KnowledgeBaseCall_Check:
		g.check(c, op.Check)
	case *nodev1.KnowledgeBaseCall_ListDocuments:
		g.answer(c, g.listDocuments(op.ListDocuments))
	case *nodev1.KnowledgeBaseCall_ListChunks:
		g.listChunks(c, op.ListChunks)
	case *nodev1.KnowledgeBaseCall_GetText:
		g.getText(c, op.GetText)
	case *nodev1.KnowledgeBaseCall_FindSource:
		g.answer(c, g.findSource(op.FindSource))
	case *nodev1.KnowledgeBaseCall_ListDocumentEvents:
		g.listDocumentEvents(c, op.ListDocumentEvents)
	case *nodev1.KnowledgeBaseCall_Search:
		if g.kb.Exists() == nil {
			g.ensureIndex(nil) // loads while the settings are fetched
		}
		g.withSettings(grain.OrReply(c, func() { g.whenNoted(c, func() { g.search(c, op.Search, false) }) }))
	case *nodev1.KnowledgeBaseCall_ReadEvents:
		g.readEvents(c, op.ReadEvents)
	case *nodev1.KnowledgeBaseCall_ReadExport:
		g.withSettings(grain.OrReply(c, func() { g.answer(c, g.readExport(op.ReadExport)) }))
	case *nodev1.KnowledgeBaseCall_Erased:
		if g.kb.Phase() != kb.PhaseNone {
			g.answer(c, wire.ErrorReply(kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "not erased yet").After(time.Second)))
			return
		}
		g.answer(c, wire.DoneReply())
	case *nodev1.KnowledgeBaseCall_Wake:
		g.Tell(&wakeMsg{erasing: slices.Contains(op.Wake.GetKeys(), journal.WakeErasing), work: slices.Contains(op.Wake.GetKeys(), grain.WakeWork)})
		c.Reply(&nodev1.KnowledgeBaseReply{Revision: g.Committed(), Result: &nodev1.KnowledgeBaseReply_Done{Done: &nodev1.Done{}}}, nil)
	case *nodev1.KnowledgeBaseCall_TenantChanged:
		g.setSettings(op.TenantChanged)
		g.report.doubt = 0
		g.Tell(&wakeMsg{})
		c.Reply(&nodev1.KnowledgeBaseReply{Revision: g.Committed(), Result: &nodev1.KnowledgeBaseReply_Done{Done: &nodev1.Done{}}}, nil)
	case *nodev1.KnowledgeBaseCall_GetSite, *nodev1.KnowledgeBaseCall_ListSites, *nodev1.KnowledgeBaseCall_ListSiteRuns, *nodev1.KnowledgeBaseCall_PreviewSite:
		g.readSites(c, m)
	case *nodev1.KnowledgeBaseCall_ListRevisions:
		g.listRevisions(c, op.ListRevisions)
	case *nodev1.KnowledgeBaseCall_ListFeedback:
		g.listFeedback(c, op.ListFeedback)
	case *nodev1.KnowledgeBaseCall_GetAnalytics, *nodev1.KnowledgeBaseCall_ListUnanswered, *nodev1.KnowledgeBaseCall_DeleteUnanswered, *nodev1.KnowledgeBaseCall_ListTestQuestions,
		*nodev1.KnowledgeBaseCall_SuggestTestQuestions, *nodev1.KnowledgeBaseCall_ListTestRuns, *nodev1.KnowledgeBaseCall_GetTestRun:
		g.serveQuality(c, m)
	case *nodev1.KnowledgeBaseCall_GetUse:
		g.getUse(c, op.GetUse)
	case *nodev1.KnowledgeBaseCall_CreateDraft, *nodev1.KnowledgeBaseCall_GetDraft, *nodev1.KnowledgeBaseCall_ListDrafts,
		*nodev1.KnowledgeBaseCall_AddDraftSource, *nodev1.KnowledgeBaseCall_RemoveDraftSource, *nodev1.KnowledgeBaseCall_PreviewDraft,
		*nodev1.KnowledgeBaseCall_EstimateDraft, *nodev1.KnowledgeBaseCall_DeleteDraft:
		g.serveDraft(c, m)
	case *nodev1.KnowledgeBaseCall_CommitDraft:
		g.commitDraft(c, m)
	case *nodev1.KnowledgeBaseCall_Storage:
		g.serveStorage(c, m)
	default:
		g.ServeOnce(c, m.GetHeader(), func() string { return requestHash(m) }, func(c grain.Call) { g.write(c, m) })
	}
}

// deferUntilCreated reports whether the creation of the knowledge base is not committed
// yet: then f runs when it is. Else a read beside the journal could speak of
// what may never have been.
func (g *kbGrain) deferUntilCreated(f func(), c grain.Call) bool {
	if g.kb.Listed() || g.AllCommitted() {
		return false
	}
	g.AfterCommitted(grain.OrReply(c, f))
	return true
}

// answer replies with a result based on the state as decided: it waits for the
// commit of everything decided so far, so that nobody sees what may not last.
func (g *kbGrain) answer(c grain.Call, r *nodev1.KnowledgeBaseReply) {
	r.Revision = g.Head()
	g.AfterCommitted(func(err error) {
		if err != nil {
			c.Reply(nil, err)
			return
		}
		c.Reply(r, nil)
	})
}

func (g *kbGrain) Refusal(err error) proto.Message { return wire.ErrorReply(err) }

func (g *kbGrain) getDocument(r *granaryv1.GetDocumentRequest) *nodev1.KnowledgeBaseReply {
	d, err := g.find(wire.DocumentID(r.GetName()))
	if err != nil {
		return wire.ErrorReply(err)
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Document{Document: g.document(d)}}
}

func (g *kbGrain) document(d *kb.Document) *granaryv1.Document {
	var p *progress
	if g.work != nil {
		p = g.work.progress[d.ID]
	}
	out := wire.DocumentProto(g.ID().ID, d)
	if p != nil && d.State.Processing() && p.version == d.Version {
		out.State, out.Progress = granaryv1.DocumentState(p.state), p.fraction
		out.WaitReason, out.WaitUntil = p.wait.Reason, wire.Timestamp(p.wait.Until)
		if p.state == kb.StateEmbedding {
			out.EmbeddedChunkCount = int32(p.fraction * float64(d.Chunked))
		}
	}
	out.ExpireTime = wire.Timestamp(g.kb.Retention().ExpiryOf(d))
	switch {
	case d.State == kb.StateQueued && g.cfg.Full():
		out.WaitReason = kb.ReasonStoreFull
	case d.State == kb.StateQueued && g.waitsForPlace(d):
		out.WaitReason = kb.ReasonConcurrencyLimit
	default:
		if reason, until := g.awaitsService(d); reason != "" {
			out.WaitReason, out.WaitUntil = reason, wire.Timestamp(until)
			if out.Error != nil {
				out.Error.RetryTime = out.WaitUntil
			}
		}
	}
	return out
}

func (g *kbGrain) get() *nodev1.KnowledgeBaseReply {
	if err := g.kb.Exists(); err != nil {
		return wire.ErrorReply(err)
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_KnowledgeBase{KnowledgeBase: g.describe()}}
}

// describe is the knowledge base as clients see it; settings must be there.
func (g *kbGrain) describe() *granaryv1.KnowledgeBase {
	s := g.work.settings
	eff := g.effective(kb.Config{})
	out := &granaryv1.KnowledgeBase{
		Name: wire.KBName(g.ID().ID), Uid: g.kb.UID(), DisplayName: g.kb.DisplayName(), Description: g.kb.Description(),
		Config: wire.ConfigProto(g.kb.Config()), EffectiveConfig: wire.EffectiveProto(eff, g.kb.ConfigVersion(), s.version),
		DocumentCounts: make(map[string]int64), ChunkCount: g.kb.Chunks(), SourceBytes: g.kb.SourceBytes() + g.kb.FileBytes(),
		CreateTime: wire.Timestamp(g.kb.CreatedAt()), UpdateTime: wire.Timestamp(g.kb.UpdatedAt()), ChangeTime: wire.Timestamp(g.kb.ChangedAt()), Revision: g.Head(),
		Etag: g.kb.Etag(), Workspace: g.kb.Workspace(), DocumentLimit: s.limits.DocumentsPerKB,
		Retention: wire.RetentionProto(g.kb.Retention()), Generations: g.generationsProto(), Labels: g.kb.Labels(), History: g.historyProto(),
	}
	if keep := g.kb.KeepVersions(); keep > 0 {
		out.KeepVersions = durationpb.New(keep)
	}
	if idle := g.kb.Idle(); idle > 0 {
		out.ExpireAfterIdle, out.LastUseTime, out.ExpireTime = durationpb.New(idle), wire.Timestamp(g.lastUse()), wire.Timestamp(g.kb.IdleUntil(g.used))
	}
	for _, st := range kb.States() {
		if n := g.kb.Count(st); n > 0 {
			out.DocumentCounts[st.String()] = int64(n)
		}
	}
	return out
}
