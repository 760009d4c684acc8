package kbgrain

import (
	"cmp"
	"errors"
	"slices"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// decision is what a command comes to.
type decision struct {
	events []kb.Event
	reply  func() *nodev1.KnowledgeBaseReply // built after the events are applied
	after  func(send func())                 // delays the reply past the commit; nil: at once
	record bool                              // the reply is kept under the call's key also if nothing changes
}

// decideAndReply does so once the settings are there. A decision that comes to
// nothing is a read: it is made again on what is known to be current, proven.
func (g *kbGrain) decideAndReply(c grain.Call, m *nodev1.KnowledgeBaseCall, err error, proven bool) {
	if err == nil {
		err = c.Context().Err() // whoever gave up may have asked again elsewhere
	}
	if err != nil {
		c.Reply(nil, err)
		return
	}
	var d decision
	if err = g.admits(m); err == nil {
		d, err = g.decide(m)
	}
	if short, ok := errors.AsType[*kb.StorageShort](err); ok && (proven || !g.AllCommitted() || g.HasReadLease()) {
		g.needStorage(short.More, func(err error) {
			if err != nil {
				g.storageRefused(c, err)
				return
			}
			g.decideAndReply(c, m, nil, false)
		})
		return
	}
	if err == nil && (len(d.events) > 0 || d.record) && !validateOnly(m) {
		g.commitDecision(c, m, d)
		return
	}
	if !proven && g.AllCommitted() && !g.HasReadLease() {
		g.WithReadLease(func(err error) { g.decideAndReply(c, m, err, true) })
		return
	}
	if err != nil {
		g.answer(c, wire.ErrorReply(err))
	} else {
		g.answer(c, d.reply())
	}
}

// admits refuses what clients write while their tenant is not active: a gateway may
// not have heard of it yet.
func (g *kbGrain) admits(m *nodev1.KnowledgeBaseCall) error {
	if m.GetHeader().GetInternal() {
		return nil
	}
	return g.work.settings.state.Admits()
}

func validateOnly(m *nodev1.KnowledgeBaseCall) bool {
	return m.GetCreate().GetValidateOnly() || m.GetUpdate().GetValidateOnly() || m.GetAddDocument().GetValidateOnly() ||
		m.GetBeginImport().GetCreate().GetValidateOnly() || m.GetRestore().GetValidateOnly()
}

func (g *kbGrain) commitDecision(c grain.Call, m *nodev1.KnowledgeBaseCall, d decision) {
	h := m.GetHeader()
	follow(c, h.GetPrincipal(), d.events)
	w, err := g.append(grain.OriginOf(h), d.events)
	if err != nil {
		c.Reply(nil, err)
		return
	}
	w.Span = tracing.Of(c.Context())
	reply := d.reply()
	reply.Revision = g.Head()
	g.RecordReply(w, c, reply)
	w.Answer = func(err error) {
		if err != nil {
			c.Reply(nil, err)
			return
		}
		c.Reply(reply, nil)
	}
	w.Done = func(err error) {
		if err == nil && d.after != nil {
			g.owe(func() { w.Answer(nil) }, d.after)
		} else {
			w.Answer(err)
		}
	}
	g.Flush()
}

// owe answers a committed write after something more, or when the activation
// ends before.
func (g *kbGrain) owe(send func(), after func(func())) {
	w := g.ensureWork()
	o := &owed{send: send}
	if w.owed == nil {
		w.owed = make(map[*owed]struct{})
	}
	w.owed[o] = struct{}{}
	after(func() {
		delete(w.owed, o)
		send()
	})
}

// append queues events of this knowledge base and keeps what they did for the
// time after the commit. An error means a defect: the activation ends.
func (g *kbGrain) append(from grain.Origin, events []kb.Event) (*grain.Write, error) {
	w, filling := g.ensureWork(), g.kb.Filling()
	w.captured = nil
	wr, err := g.Enqueue(kbState{KB: g.kb, capture: &w.captured}, from, events)
	if err != nil {
		return nil, err
	}
	wr.Effects, w.captured = w.captured, nil
	g.tally(wr, filling)
	g.noteEvents(wr)
	for _, e := range wr.Effects {
		if leavesGarbage(e) {
			w.uncollected++ // until its effect counts for itself
		}
	}
	g.freeing(wr)
	return wr, nil
}

// record queues events the knowledge base decides by itself.
func (g *kbGrain) record(events []kb.Event, done func(error)) {
	if len(events) == 0 || g.Err() != nil {
		return
	}
	g.recordWith(events, nil, done)
}

// recordWith does so with what goes into the same commit.
func (g *kbGrain) recordWith(events []kb.Event, with func(*grain.Write), done func(error)) {
	w, err := g.append(grain.System, events)
	if err != nil {
		if g.Err() == nil { // whoever decides by itself should have looked at the format
			g.Log().Warn("not recorded", "event", events[0].Type(), "error", err)
		}
		return
	}
	if with != nil {
		with(w)
	}
	w.Done = done
	g.Flush()
}

// decide runs the rules of a command.
func (g *kbGrain) decide(m *nodev1.KnowledgeBaseCall) (decision, error) {
	switch op := m.GetOperation().(type) {
	case *nodev1.KnowledgeBaseCall_Create:
		return g.decideCreate(op.Create)
	case *nodev1.KnowledgeBaseCall_Update:
		return g.decideUpdate(op.Update)
	case *nodev1.KnowledgeBaseCall_Delete:
		events, err := g.kb.Delete(op.Delete.GetEtag())
		askedBy(events, m.GetHeader().GetPrincipal())
		return decision{events: events, reply: wire.DoneReply, after: g.unregister(g.kb.UID())}, err
	case *nodev1.KnowledgeBaseCall_AddDocument:
		return g.decideAdd(op.AddDocument)
	case *nodev1.KnowledgeBaseCall_AddDocuments:
		return g.decideAddAll(op.AddDocuments)
	case *nodev1.KnowledgeBaseCall_BatchCancel:
		return g.decideBatchCancel(op.BatchCancel)
	case *nodev1.KnowledgeBaseCall_DropFile:
		return g.decideDropFile(op.DropFile), nil
	case *nodev1.KnowledgeBaseCall_DeleteDocument:
		events, err := g.kb.DeleteDocument(wire.DocumentID(op.DeleteDocument.GetName()))
		askedBy(events, m.GetHeader().GetPrincipal())
		return decision{events: events, reply: wire.DoneReply}, err
	case *nodev1.KnowledgeBaseCall_UpdateDocument:
		return g.decideUpdateDocument(op.UpdateDocument)
	case *nodev1.KnowledgeBaseCall_BatchChange:
		return g.decideBatchChange(op.BatchChange, m.GetHeader().GetPrincipal())
	case *nodev1.KnowledgeBaseCall_BatchDelete:
		return g.decideBatchDelete(op.BatchDelete, m.GetHeader().GetPrincipal())
	case *nodev1.KnowledgeBaseCall_CreateSite, *nodev1.KnowledgeBaseCall_UpdateSite, *nodev1.KnowledgeBaseCall_DeleteSite, *nodev1.KnowledgeBaseCall_RunSite,
		*nodev1.KnowledgeBaseCall_MoveDocument:
		return g.decideSite(m)
	case *nodev1.KnowledgeBaseCall_BeginImport:
		return g.decideImport(op.BeginImport)
	case *nodev1.KnowledgeBaseCall_EndImport:
		events, err := g.kb.EndImport(op.EndImport.GetUid())
		return decision{events: events, reply: g.kbReply}, err
	case *nodev1.KnowledgeBaseCall_CancelDocument:
		id := wire.DocumentID(op.CancelDocument.GetName())
		events, err := g.kb.Cancel(id)
		return decision{events: events, reply: g.documentReply(id)}, err
	case *nodev1.KnowledgeBaseCall_ReprocessDocument:
		return g.decideReprocess(op.ReprocessDocument)
	case *nodev1.KnowledgeBaseCall_Restore:
		return g.decideRestore(op.Restore, m.GetHeader().GetPrincipal())
	case *nodev1.KnowledgeBaseCall_GiveFeedback:
		return g.decideFeedback(m)
	case *nodev1.KnowledgeBaseCall_SetTestQuestions:
		return g.decideTestQuestions(op.SetTestQuestions)
	case *nodev1.KnowledgeBaseCall_DeleteTestQuestions:
		events, err := g.kb.DeleteTestQuestions(op.DeleteTestQuestions.GetIds())
		return decision{events: events, reply: wire.DoneReply}, err
	case *nodev1.KnowledgeBaseCall_RecordTestRun:
		return g.decideTestRun(op.RecordTestRun)
	case *nodev1.KnowledgeBaseCall_CommitDraft:
		return g.decideCommitDraft(op.CommitDraft)
	case *nodev1.KnowledgeBaseCall_Rebuild, *nodev1.KnowledgeBaseCall_ControlRebuild, *nodev1.KnowledgeBaseCall_PromoteRebuild, *nodev1.KnowledgeBaseCall_RollBack:
		return g.decideGeneration(m)
	}
	return decision{}, kb.Errorf(kb.CodeUnimplemented, kb.ReasonUnknownOperation, "this node does not know the operation")
}

func (g *kbGrain) documentReply(id string) func() *nodev1.KnowledgeBaseReply {
	return func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Document{Document: g.document(g.kb.Document(id))}}
	}
}

func (g *kbGrain) kbReply() *nodev1.KnowledgeBaseReply {
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_KnowledgeBase{KnowledgeBase: g.describe()}}
}

// checkConfig validates a configuration by itself and on top of the layers below.
func (g *kbGrain) checkConfig(own, call kb.Config) error {
	if err := own.Validate(g.cfg.Models.Offers); err != nil {
		return err
	}
	return kb.Resolve(g.cfg.Models.BuiltInConfig(), g.work.settings.config, own, call).ValidateEffective()
}

func (g *kbGrain) decideCreate(r *granaryv1.CreateKnowledgeBaseRequest) (decision, error) {
	config := wire.ConfigOf(r.GetConfig())
	if err := g.checkConfig(config, kb.Config{}); err != nil {
		return decision{}, err
	}
	events, err := g.kb.Create(uuid.NewString(), kb.Patch{DisplayName: r.GetDisplayName(), Description: r.GetDescription(),
		Config: config, Retention: wire.RetentionOf(r.GetRetention()), Labels: r.GetLabels(), Idle: r.GetExpireAfterIdle().AsDuration(),
		KeepVersions: r.GetKeepVersions().AsDuration()})
	for _, e := range events {
		if c, ok := e.(*kb.Created); ok {
			c.Model, c.Vectors = g.newModel(config), g.cfg.NewVectors
		}
	}
	if w := kb.WorkspaceOr(r.GetWorkspace()); err == nil && w != kb.DefaultWorkspace {
		events = append(events, &kb.Placed{Workspace: w})
	}
	d := decision{events: events, reply: g.kbReply, after: g.register}
	if r.GetValidateOnly() {
		d.reply = func() *nodev1.KnowledgeBaseReply {
			return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_KnowledgeBase{
				KnowledgeBase: &granaryv1.KnowledgeBase{Name: wire.KBName(g.ID().ID), DisplayName: r.GetDisplayName(),
					Description: r.GetDescription(), Config: r.GetConfig(), Workspace: kb.WorkspaceOr(r.GetWorkspace()),
					Retention: r.GetRetention(), Labels: r.GetLabels(), ExpireAfterIdle: r.GetExpireAfterIdle(), KeepVersions: r.GetKeepVersions()}}}
		}
	}
	return d, err
}

func (g *kbGrain) decideUpdate(r *granaryv1.UpdateKnowledgeBaseRequest) (decision, error) {
	k := r.GetKnowledgeBase()
	events, err := g.update(k, r.GetUpdateMask().GetPaths())
	if err != nil {
		return decision{}, err
	}
	for _, e := range events {
		if u, ok := e.(*kb.Updated); ok {
			more, err := g.otherConfig(u.Config)
			if err != nil {
				return decision{}, err
			}
			events = append(events, more...)
		}
	}
	d := decision{events: events, reply: g.kbReply}
	if relisted(g.kb, events) {
		d.after = g.register
	}
	return d, nil
}

// update decides what changes along the paths of a mask; the workspace is one
// that has an event of its own.
func (g *kbGrain) update(k *granaryv1.KnowledgeBase, mask []string) (events []kb.Event, err error) {
	rest := slices.DeleteFunc(slices.Clone(mask), func(path string) bool { return path == pathWorkspace })
	if len(rest) > 0 || len(mask) == 0 {
		if events, err = g.kb.Update(k.GetEtag(), patchOf(k), rest); err != nil {
			return nil, err
		}
	}
	if len(rest) == len(mask) {
		return events, nil
	}
	moved, err := g.kb.Move(k.GetEtag(), k.GetWorkspace())
	return append(events, moved...), err
}

// patchOf is what a request says of a knowledge base.
func patchOf(k *granaryv1.KnowledgeBase) kb.Patch {
	return kb.Patch{DisplayName: k.GetDisplayName(), Description: k.GetDescription(), Config: wire.ConfigOf(k.GetConfig()),
		Retention: wire.RetentionOf(k.GetRetention()), Labels: k.GetLabels(), Idle: k.GetExpireAfterIdle().AsDuration(),
		KeepVersions: k.GetKeepVersions().AsDuration()}
}

// relisted reports whether the tenant's list says something else after these events.
func relisted(k *kb.KB, events []kb.Event) bool {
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

func (g *kbGrain) decideAdd(r *nodev1.AddDocument) (decision, error) {
	if r.GetDistinct() {
		g.ensureWork().imported = g.cfg.Now()
	}
	spec, src := r.GetSpec(), r.GetSource()
	if err := g.stillThere(src); err != nil {
		return decision{}, err
	}
	q, err := g.addRequest(spec, src)
	if err != nil {
		return decision{}, err
	}
	q.Distinct, q.Site, q.SiteRun = r.GetDistinct(), r.GetSite(), r.GetSiteRun()
	added, err := g.kb.Add(q)
	if err != nil {
		return decision{}, err
	}
	return decision{events: added.Events, reply: func() *nodev1.KnowledgeBaseReply {
		res := &nodev1.AddDocumentResult{Duplicate: added.There, Updated: added.Updated}
		if d := g.kb.Document(added.ID); d != nil {
			res.Document = g.document(d)
		} else { // validate_only
			res.Document = &granaryv1.Document{DisplayName: spec.GetDisplayName(), MediaType: spec.GetMediaType(), Metadata: q.Metadata,
				TypedMetadata: wire.TypedMetadataProto(q.Metadata, q.Types), SizeBytes: src.GetSizeBytes(), Sha256: src.GetSha256(), SourceUrl: src.GetUrl(),
				Origin: cmp.Or(spec.GetOrigin(), src.GetUrl())}
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_AddDocument{AddDocument: res}}
	}}, nil
}

// addRequest is what the rules are told of a document that is added.
func (g *kbGrain) addRequest(spec *granaryv1.DocumentSpec, src *nodev1.SourceRef) (kb.AddRequest, error) {
	override, err := g.chunkingOverride(spec.GetChunking())
	if err != nil {
		return kb.AddRequest{}, err
	}
	metadata, types := wire.MetadataOf(spec.GetMetadata(), spec.GetTypedMetadata())
	return g.onTop(kb.AddRequest{ID: spec.GetDocumentId(), Origin: spec.GetOrigin(), Name: spec.GetDisplayName(),
		MediaType: spec.GetMediaType(), Metadata: metadata, Types: types, OnDuplicate: onDuplicate(spec.GetOnDuplicate()),
		Chunking: override, ExpireAt: wire.TimeOf(spec.GetExpireTime()), TTL: spec.GetTtl().AsDuration(), Batch: spec.GetBatch(),
		Source: kb.Source{Blob: src.GetBlob(), Size: src.GetSizeBytes(), SHA256: src.GetSha256(), URL: src.GetUrl(),
			MediaType: src.GetMediaType(), ETag: src.GetEtag(), LastModified: src.GetLastModified(), File: src.GetFile()}}), nil
}

// onTop completes a request with what holds now.
func (g *kbGrain) onTop(q kb.AddRequest) kb.AddRequest {
	q.NewID, q.Limits, q.Now, q.Granted, q.Format = uuid.Must(uuid.NewV7()).String(), g.work.settings.limits, g.cfg.Now(), g.granted(), g.cfg.Format()
	return q
}

func onDuplicate(v granaryv1.OnDuplicate) kb.OnDuplicate {
	if v == granaryv1.OnDuplicate_ON_DUPLICATE_UNSPECIFIED {
		return kb.DuplicateReturn
	}
	return kb.OnDuplicate(v)
}

// chunkingOverride checks a call's chunking settings; nil when it has none.
func (g *kbGrain) chunkingOverride(c *granaryv1.ChunkingConfig) (*kb.ChunkingConfig, error) {
	if c == nil {
		return nil, nil
	}
	o := wire.ChunkingOf(c)
	o.MaxTokens, o.OverlapTokens = wire.ConvertInt[int32, int](c.MaxTokens), wire.ConvertInt[int32, int](c.OverlapTokens)
	call := kb.Config{Chunking: o}
	if err := call.Validate(nil); err != nil {
		return nil, err
	}
	return &o, g.checkConfig(g.kb.Config(), call)
}

func (g *kbGrain) decideReprocess(r *granaryv1.ReprocessDocumentRequest) (decision, error) {
	override, err := g.chunkingOverride(r.GetChunking())
	if err != nil {
		return decision{}, err
	}
	id := wire.DocumentID(r.GetName())
	events, err := g.kb.Reprocess(id, override)
	return decision{events: events, reply: g.documentReply(id)}, err
}

// requestHash identifies what was asked. The blob differs between two tries of
// the same upload; its hash does not.
func requestHash(m *nodev1.KnowledgeBaseCall) string {
	m = proto.CloneOf(m)
	m.Header = nil
	if s := m.GetAddDocument().GetSource(); s != nil {
		s.Blob = ""
	}
	if r := m.GetRecordTestRun(); r != nil {
		r.Run = nil // a second try may find something else
	}
	return grain.MessageHash(m)
}

// followed is how many documents of one call have their processing in its trace. A draft may
// bring a thousand, which nobody could look through.
const followed = 10

// follow has the processing of what a call adds belong to its trace. The journal keeps that, so
// that it holds after a restart, too, and on another node.
func follow(c grain.Call, by string, events []kb.Event) {
	parent := tracing.Parent(c.Context())
	if parent == "" {
		return
	}
	left := followed
	for _, e := range events {
		if added, ok := e.(*kb.DocumentAdded); ok && left > 0 {
			added.Trace = &kb.Trace{Parent: parent, By: by}
			left--
		}
	}
}
