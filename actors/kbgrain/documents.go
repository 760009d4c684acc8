package kbgrain

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// getDocument returns a document, with its fields if it is a record.
func (g *kbGrain) getDocument(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	var d *kb.Document
	var err error
	g.asCaller(m, func() { d, err = g.findDocument(wire.ResourceID(m.GetGetDocument().GetName())) })
	if err != nil {
		g.reply(c, wire.ErrorReply(err))
		return
	}

	out, hidden := g.documentProto(d), g.hiddenFields(m.GetHeader())
	hideFields(out, d, hidden)
	if v := out.GetVerification(); v != nil && m.GetHeader().GetScopedCaller() != nil {
		v.Author, v.Sources = "", nil
	}

	reply := &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Document{Document: out}}
	if !d.IsRecord() {
		g.reply(c, reply)
		return
	}

	g.readAsync(c, func(ctx context.Context, scope storeapi.Scope) (_ *nodev1.KnowledgeBaseReply, err error) {
		out.Record, out.RecordJson, err = retrieval.ReadRecord(ctx, g.cfg.Blobs, scope.Tenant, d, hidden)
		return reply, err
	})
}

// visibleState returns the state that clients see, including the stages that only a run knows. It must not
// allocate, because lists call it for every document.
func (g *kbGrain) visibleState(d *kb.Document) kb.DocumentState {
	if g.work != nil {
		return g.work.progress.state(d)
	}
	return d.State
}

// documentProto returns a document as clients see it, with its progress and the reason why it waits.
func (g *kbGrain) documentProto(d *kb.Document) *granaryv1.Document {
	var p *progress
	if g.work != nil {
		p = g.work.progress.find(d)
	}
	out := wire.DocumentProto(g.ID().ID, d)
	out.Folder = wire.DocumentFolder(g.kb, d)
	out.Verification = wire.VerificationProto(g.kb, d.Verification, g.cfg.Now())
	if p != nil {
		out.State, out.Progress = granaryv1.DocumentState(p.state), p.fraction
		out.WaitReason, out.WaitUntil = p.wait.Reason, wire.Timestamp(p.wait.Until)
		if p.state == kb.StateEmbedding {
			out.EmbeddedChunkCount = int32(p.fraction * float64(d.Chunked))
		}
	}
	out.ExpireTime = wire.Timestamp(g.kb.Documents.Retention().ExpiryOf(d))
	switch {
	case d.State == kb.StateQueued && g.cfg.Full():
		out.WaitReason = apierror.ReasonStoreFull
	case d.State == kb.StateQueued && g.work != nil && g.work.runner.isWaitingForPermit(d):
		out.WaitReason = apierror.ReasonConcurrencyLimit
	default:
		if reason, until := g.outageOf(d); reason != "" {
			out.WaitReason, out.WaitUntil = reason, wire.Timestamp(until)
			if out.Error != nil {
				out.Error.RetryTime = out.WaitUntil
			}
		}
	}
	return out
}

func (g *kbGrain) documentReply(id string) func() *nodev1.KnowledgeBaseReply {
	return func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{
			Result: &nodev1.KnowledgeBaseReply_Document{Document: g.documentProto(g.kb.Document(id))},
		}
	}
}

// findSource returns the blob that holds a version's source. The gateway streams it to the client.
func (g *kbGrain) findSource(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	r := m.GetFindSource()
	d, err := g.findDocument(wire.ResourceID(r.GetName()))
	if err != nil {
		return wire.ErrorReply(err)
	}
	found, err := g.sourceOf(m, d, r.GetVersion())
	if err != nil {
		return wire.ErrorReply(err)
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Source{Source: found}}
}

// sourceOf returns the source of a version, if the caller may read it. It must run as the caller.
func (g *kbGrain) sourceOf(m *nodev1.KnowledgeBaseCall, d *kb.Document, version int64) (*nodev1.FoundSource, error) {
	var found *nodev1.FoundSource
	v := readableVersion(m, d, version)
	previous := d.FormerContent(v)
	switch {
	case d.IsRecord() && !g.hiddenFields(m.GetHeader()).IsZero():
		return nil, apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"A public key or scoped token cannot download the source of a record; GetDocument returns its fields.")
	case d.Source.Erased() && (v == 0 || v == d.Version):
		return nil, kb.ErasedSourceError(d)
	case g.kb.Documents.HasMembers(d.ID) && g.kb.Access.ClosedArchives()[d.ID], g.kb.Access.MayHideMembers(d):
		return nil, kb.ClosedArchiveError(d.ID)
	case v == 0 || v == d.Version:
		found = &nodev1.FoundSource{
			Blob:      d.Source.Blob,
			Version:   d.Version,
			MediaType: cmp.Or(d.Content.MediaType, d.MediaType),
		}
	case d.Live != nil && v == d.Live.Version && d.Live.Blob != "":
		found = &nodev1.FoundSource{Blob: d.Live.Blob, Version: v, MediaType: d.Live.MediaType}
	case previous.Input != nil && !previous.Input.Source.Erased() && !g.kb.Access.HidesVersion(d, v):
		found = &nodev1.FoundSource{Blob: previous.Input.Source.Blob, Version: v, MediaType: previous.Live.MediaType}
	default:
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"document %q is at version %d, and has no source of version %d", d.ID, d.Version, v)
	}
	if found.GetBlob() == "" {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDocumentState,
			"document %q has not been fetched", d.ID)
	}
	return found, nil
}

// admitAddition checks an addition and converts it. Uploads, batches, records, connectors and drafts all pass here.
// An addition by an import counts as progress of that.
func (g *kbGrain) admitAddition(r *nodev1.AddDocument) (kb.AddRequest, error) {
	if r.GetDistinct() {
		g.ensureWork().lastImport = g.cfg.Now()
	}
	if err := cmp.Or(g.checkFileExists(r.GetSource()), checkSourceVectors(&g.base, r)); err != nil {
		return kb.AddRequest{}, err
	}

	q, err := g.addRequest(r.GetSpec(), r.GetSource())
	q.Distinct, q.Site, q.SiteRun = r.GetDistinct(), r.GetSite(), r.GetSiteRun()
	q.Access = g.kb.QualifyAddition(g.work.settings.handovers(), q)
	return q, err
}

// withDerived extends the events of an addition by the derived text that an archive has brought with its source.
func (b *base) withDerived(events []kb.Event, src *nodev1.SourceRef) []kb.Event {
	if src.GetDerivedBlob() == "" || !b.cfg.Allows(kb.FeatureDerivedText) {
		return events
	}
	return kb.WithDerived(events, src.GetDerivedBlob())
}

func (g *kbGrain) decideAddDocument(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetAddDocument()
	spec, src := r.GetSpec(), r.GetSource()
	q, err := g.admitAddition(r)
	if err != nil {
		return decision{}, err
	}
	added, err := g.kb.Add(q)
	if err != nil {
		return decision{}, err
	}
	return decision{events: g.withDerived(added.Events, src), reply: func() *nodev1.KnowledgeBaseReply {
		res := &nodev1.AddDocumentResult{Duplicate: added.Exists, Updated: added.Updated}
		if d := g.kb.Document(added.ID); d != nil {
			res.Document = g.documentProto(d)
		} else { // validate_only
			res.Document = &granaryv1.Document{
				DisplayName:   spec.GetDisplayName(),
				MediaType:     spec.GetMediaType(),
				Metadata:      q.Metadata,
				TypedMetadata: wire.TypedMetadataProto(q.Metadata, q.Types),
				SizeBytes:     src.GetSizeBytes(),
				Sha256:        src.GetSha256(),
				SourceUrl:     src.GetUrl(),
				Origin:        cmp.Or(spec.GetOrigin(), src.GetUrl()),
				Verification:  spec.GetVerification(),
			}
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_AddDocument{AddDocument: res}}
	}}, nil
}

// addRequest converts and validates the description of a new document, for admitAddition.
func (g *kbGrain) addRequest(spec *granaryv1.DocumentSpec, src *nodev1.SourceRef) (kb.AddRequest, error) {
	override, err := g.work.settings.chunkingOverride(spec.GetChunking())
	if err != nil {
		return kb.AddRequest{}, err
	}
	access, err := wire.AccessRuleOf(g.cfg.Format(), "spec.access", spec.GetAccess())
	if err != nil {
		return kb.AddRequest{}, err
	}
	verification, err := wire.VerificationOf(g.ID().ID, spec.GetVerification())
	if err != nil {
		return kb.AddRequest{}, err
	}

	metadata, types := wire.MetadataOf(spec.GetMetadata(), spec.GetTypedMetadata())
	if !g.cfg.Allows(kb.FeatureTableReadings) { // drafts do not pass [kb.Fit]
		types = types.Unmarked()
	}

	onDuplicate := cmp.Or(spec.GetOnDuplicate(), granaryv1.OnDuplicate(kb.DuplicateReturn))
	return g.work.quota.completeRequest(kb.AddRequest{
		ID:          spec.GetDocumentId(),
		Origin:      spec.GetOrigin(),
		Name:        spec.GetDisplayName(),
		MediaType:   spec.GetMediaType(),
		Metadata:    metadata,
		Types:       types,
		OnDuplicate: kb.OnDuplicate(onDuplicate),
		Chunking:    override,
		ExpireAt:    wire.TimeOf(spec.GetExpireTime()),
		TTL:         spec.GetTtl().AsDuration(),
		Batch:       spec.GetBatch(),
		Access:      access,
		Date:        wire.TimeOf(spec.GetDocumentTime()),
		Source: kb.Source{
			Blob:         src.GetBlob(),
			Size:         src.GetSizeBytes(),
			SHA256:       src.GetSha256(),
			URL:          src.GetUrl(),
			MediaType:    src.GetMediaType(),
			ETag:         src.GetEtag(),
			LastModified: src.GetLastModified(),
			File:         src.GetFile(),
		},
		Verification: verification,
	}), nil
}

// completeRequest fills in a new id and the current time, limits and storage format.
func (q *storageQuota) completeRequest(r kb.AddRequest) kb.AddRequest {
	r.NewID = uuid.Must(uuid.NewV7()).String()
	r.Limits = q.settings.limits()
	r.Now = q.cfg.Now()
	r.Granted = q.available()
	r.Format = q.cfg.Format()
	return r
}

// decideUpdateDocument changes a document's name, origin, metadata, expiry or access rule.
func (g *kbGrain) decideUpdateDocument(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetUpdateDocument()
	edit, paths, err := ruleEditOf(statedRulesOf(g, m), r)
	if err != nil {
		return decision{}, err
	}

	d := r.GetDocument()
	id := wire.ResourceID(d.GetName())
	stored, err := g.findDocument(id)
	if err != nil {
		return decision{}, err
	}
	q := kb.UpdateRequest{
		ID:       id,
		Revision: r.GetRevision(),
		Paths:    paths,
		Now:      g.cfg.Now(),
		Description: kb.Description{
			Name:     d.GetDisplayName(),
			Origin:   d.GetOrigin(),
			ExpireAt: wire.TimeOf(d.GetExpireTime()),
			Date:     wire.TimeOf(d.GetDocumentTime()),
		},
	}
	var untyped map[string]string
	if slices.Contains(paths, "metadata") {
		untyped = d.GetMetadata()
	}
	var typed map[string]*granaryv1.MetadataValue
	if slices.Contains(paths, "typed_metadata") {
		typed = d.GetTypedMetadata()
	}
	q.Metadata, q.Types = wire.MetadataOf(untyped, typed)
	wire.KeepExactNumbers(q.Metadata, typed, stored)

	var warnings []string
	if edit != nil {
		q.Access, warnings, err = warnIfClosed(edit.ApplyToDocument(pathAccessEdit, stored))
	} else if slices.Contains(paths, pathAccess) {
		q.Access, err = statedRulesOf(g, m).rule("document.access", d.GetAccess(), stored.OwnRule())
	}
	if err != nil {
		return decision{}, err
	}

	events, err := g.kb.UpdateDocument(q)
	updated := decision{events: events, reply: g.documentReply(id)}
	updated.warnAll(warnings)
	return updated, err
}

func (g *kbGrain) decideReprocessDocument(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetReprocessDocument()
	override, err := g.work.settings.chunkingOverride(r.GetChunking())
	if err != nil {
		return decision{}, err
	}
	id := wire.ResourceID(r.GetName())
	events, err := g.kb.Reprocess(id, override)
	return decision{events: events, reply: g.documentReply(id)}, err
}

func (g *kbGrain) decideCancelDocument(m *nodev1.KnowledgeBaseCall) (decision, error) {
	id := wire.ResourceID(m.GetCancelDocument().GetName())
	events, err := g.kb.Cancel(id)
	return decision{events: events, reply: g.documentReply(id)}, err
}

func (g *kbGrain) decideDeleteDocument(m *nodev1.KnowledgeBaseCall) (decision, error) {
	events, err := g.kb.DeleteDocument(wire.ResourceID(m.GetDeleteDocument().GetName()))
	setRequester(events, m.GetHeader().GetPrincipal())
	return decision{events: events, reply: wire.DoneReply}, err
}
