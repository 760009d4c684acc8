package kbgrain

import (
	"slices"
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The functions here derive what a restricted caller gets in place of totals and journal events.

// searchAccess returns what a search may show.
func (g *kbGrain) searchAccess(h *nodev1.Header) retrieval.Access {
	return g.accessUnder(g.work.policies.committed(g.kb.Access.Policy(), g.Committed()), h)
}

// accessUnder is searchAccess for a caller that knows the committed policy.
func (b *base) accessUnder(policy kb.Policy, h *nodev1.Header) retrieval.Access {
	reader := b.readerOf(h)
	if reader == nil {
		return retrieval.Access{}
	}

	// A committed document may have a rule that the decided state has dropped.
	restricted := b.kb.Access.InUse() || reader.Filter != nil && b.kb.Access.HoldsMetadata() ||
		b.kb.Access.SuspendsAnswers() || policy.Revision != b.kb.Access.Policy().Revision

	// Replaced records stay in the statistics of an index until a merge, and may have a field that is hidden now.
	hidden := b.hiddenFields(h)
	return retrieval.Access{Reader: reader, Policy: policy, Restricted: restricted || !hidden.IsZero(), Hidden: hidden}
}

// countVisibleStale counts the documents that a search may show, and whose vectors are not from the serving model.
func (b *base) countVisibleStale(access *retrieval.Access) (n int) {
	model, vectors := b.cfg.Models.Of(b.kb), b.kb.Generations.Serving().Vectors
	return b.kb.Documents.View().Count(func(d *kb.Document) bool {
		return d.HasStaleVectors(model.Name(), vectors) && !model.IsInterim(d) && access.Allows(d)
	})
}

// restrictTotals replaces the totals of a knowledge base by those of the documents that the caller sees.
func (b *base) restrictTotals(out *granaryv1.KnowledgeBase) {
	var states [kb.StateDeleting + 1]int64
	var searchable, stale, interim, built int64
	model, vectors, changed := b.cfg.Models.Of(b.kb), b.kb.Generations.Serving().Vectors, b.kb.UpdatedAt()
	out.ChunkCount, out.SourceBytes = 0, 0
	for g := range b.kb.Access.VisibleGroups {
		d, n := g.Sample, int64(g.Documents)
		states[d.State] += n
		out.SourceBytes += g.SourceBytes
		if g.Updated.After(changed) {
			changed = g.Updated
		}
		if d.Live == nil || d.State == kb.StateDeleting {
			continue
		}
		out.ChunkCount += g.Chunks
		searchable += n * countIf(d.Live.Embedded && d.Live.Chunks > 0)
		stale += n * countIf(d.HasStaleVectors(model.Name(), vectors))
		interim += n * countIf(model.IsInterim(d))
		built += n * countIf(d.Next != nil)
	}
	out.ChangeTime, out.DocumentCounts = wire.Timestamp(changed), make(map[string]int64)
	for state, n := range states {
		if n > 0 {
			out.DocumentCounts[kb.DocumentState(state).String()] = n
		}
	}
	serving := out.GetGenerations()[0]
	if serving.InterimCount, serving.InterimTimeLeft = interim, nil; interim == 0 {
		serving.WaitReason = ""
	}
	for _, gen := range out.GetGenerations() {
		gen.Throughput = nil
		gen.Kept = slices.DeleteFunc(gen.Kept, func(k *granaryv1.KeptChunks) bool {
			_, err := b.kb.Find(wire.ResourceID(k.GetDocument()))
			return err != nil
		})
		gen.KeptCount = int64(len(gen.GetKept()))
		switch gen.GetState() {
		case granaryv1.GenerationState_GENERATION_STATE_SERVING:
			gen.DocumentCount, gen.BuiltCount = searchable, searchable-stale
		case granaryv1.GenerationState_GENERATION_STATE_FORMER:
		default:
			gen.DocumentCount, gen.BuiltCount = searchable, built
		}
	}
}

func countIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}

// visibleHistory counts the previous versions of the documents that the caller sees.
func visibleHistory(k *kb.KB) *granaryv1.History {
	out := &granaryv1.History{OldestRevision: k.Versions.OldestRevision()}
	for g := range k.Access.VisibleGroups {
		if d := g.Sample; d.Past != nil { // such a document is its own group
			out.FormerVersions += int64(len(d.Past.Versions))
			out.FormerBytes += d.Stored() - d.Source.Stored()
		}
	}
	return out
}

// countHidden adds to a knowledge base's usage how much of it a caller of the tenant may not see.
func (b *base) countHidden(caller *nodev1.Header, u *nodev1.Use) {
	if caller == nil || !b.kb.Access.InUse() {
		return
	}
	b.kb.Access.As(b.readerOf(caller), func() {
		for g := range b.kb.Documents.View().Groups {
			if b.kb.Access.Hides(g.Sample) {
				u.HiddenDocuments += int64(g.Documents)
				u.HiddenBytes += g.Stored()
			}
		}
	})
}

// visibleEvents removes the events that a reader may not see. Of the events without a document, only those about
// the knowledge base's settings and index generations remain: the others can follow from hidden documents.
func (b *base) visibleEvents(reader *kb.Reader, events []*granaryv1.Event) []*granaryv1.Event {
	b.kb.Access.As(reader, func() {
		visible := b.kb.Access.HistoryFilter()
		events = slices.DeleteFunc(events, func(e *granaryv1.Event) bool {
			if e.GetDocument() != "" {
				return !visible(wire.ResourceID(e.GetDocument()), e.GetRevision())
			}
			return e.GetType() == (*kb.VersionsExpired)(nil).Type() ||
				!strings.HasPrefix(e.GetType(), "kb.") && !strings.HasPrefix(e.GetType(), "generation.")
		})
	})
	return events
}

// visibleProgress returns the progress since a cursor that a watcher may see.
func (w *watchers) visibleProgress(wt *watcher) []*granaryv1.Progress {
	list := w.progress.since(w.base, wt.req.GetProgressCursor())
	w.kb.Access.As(wt.reader, func() {
		list = slices.DeleteFunc(list, func(p *granaryv1.Progress) bool {
			return w.kb.Access.Hides(w.kb.Document(wire.ResourceID(p.GetDocument())))
		})
	})
	return list
}

// checkVisible returns those of some documents, which may be erased, whose events the caller may see.
func (a accessRules) checkVisible(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	visible := a.kb.Access.HistoryFilter()
	ids := slices.DeleteFunc(slices.Clone(m.GetCheckVisible().GetDocumentIds()), func(id string) bool {
		return !visible(id, 0)
	})
	return &nodev1.KnowledgeBaseReply{
		Result: &nodev1.KnowledgeBaseReply_Visible{Visible: &nodev1.Visible{DocumentIds: ids}},
	}
}

// checkReplacedText says whether the caller may still read text that a saved answer was written from, and that has since
// been replaced.
func (a accessRules) checkReplacedText(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
	r, access := m.GetCheckReplacedText(), &a.kb.Access
	refusal := wire.ErrorReply(kb.AllDocumentsError("you may not read the earlier text"))

	// Hiding a field replaces the records that have it.
	hidesFields := !a.hiddenFields(m.GetHeader()).IsZero()
	mayHaveHiddenField := func(d *kb.Document) bool { return hidesFields && d.IsRecord() }

	if id := r.GetDocumentId(); id != "" {
		if d := a.kb.Document(id); d == nil || access.HidesVersion(d, r.GetVersion()) || mayHaveHiddenField(d) {
			return refusal
		}
		return wire.DoneReply()
	}

	mayHaveLostText := func(d *kb.Document) bool {
		return mayHaveHiddenField(d) || access.IsRestricted() && d.Item != nil && d.Item.PrivateHistory
	}
	isCandidate := func(d *kb.Document) bool { return !access.Hides(d) && (d.Guards != nil || mayHaveLostText(d)) }
	for d := range a.kb.Documents.Where(isCandidate) {
		hasChanged := d.CreatedSeq <= r.GetRevision() && d.UpdatedSeq > r.GetRevision()
		if hasChanged && (access.HidesRevision(d, r.GetRevision()) || mayHaveLostText(d)) {
			return refusal
		}
	}
	return wire.DoneReply()
}
