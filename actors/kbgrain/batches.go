package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"strings"

	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/parse/versions"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Limits for one batch change, so that it does not block the mailbox for long. Each event repeats all metadata
// of its document, which can be large.
const (
	maxChangedDocuments  = 500
	maxSelectedDocuments = 100_000 // including those that are skipped
	maxChangedBytes      = 2 << 20
)

// decideAddDocuments adds all documents of a batch, or none.
func (g *kbGrain) decideAddDocuments(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetAddDocuments()
	batch := cmp.Or(r.GetBatch(), strings.ReplaceAll(uuid.Must(uuid.NewV7()).String(), "-", ""))
	list := make([]kb.AddRequest, len(r.GetDocuments()))
	for i, a := range r.GetDocuments() {
		var err error
		if list[i], err = g.admitAddition(a); err != nil {
			return decision{}, withFileName(a, err)
		}
		list[i].Batch = batch
	}
	added, err := g.kb.AddAll(list)
	if refused, ok := errors.AsType[*kb.BatchAddError](err); ok {
		return decision{}, withFileName(r.GetDocuments()[refused.Index], refused.Err)
	}
	if err != nil {
		return decision{}, err
	}
	d := decision{reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Added{
			Added: &granaryv1.BatchCreateDocumentsResponse{Batch: batch, StateCounts: kbread.CountBatch(g.kb, batch)}}}
	}}
	for _, a := range added {
		d.events = append(d.events, a.Events...)
	}
	return d, nil
}

// withFileName adds to an error which file caused a batch to be refused.
func withFileName(a *nodev1.AddDocument, err error) error {
	refusal, ok := errors.AsType[*apierror.Error](err)
	if !ok {
		return err
	}
	e := *refusal
	e.Metadata = maps.Clone(refusal.Metadata)
	return e.With("file", "files/"+a.GetSource().GetFile())
}

func (g *kbGrain) decideBatchCancel(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetBatchCancel()
	events, err := g.kb.CancelBatch(r.GetBatch())
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Cancelled{
			Cancelled: &granaryv1.BatchCancelDocumentsResponse{StateCounts: kbread.CountBatch(g.kb, r.GetBatch())}}}
	}}, err
}

// decideBatchDelete deletes the listed documents and reports those that do not exist.
func (g *kbGrain) decideBatchDelete(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetBatchDelete()
	ids := make([]string, len(r.GetNames()))
	for i, name := range r.GetNames() {
		ids[i] = wire.ResourceID(name)
	}
	events, missing, err := g.kb.DeleteDocuments(ids)
	setRequester(events, m.GetHeader().GetPrincipal())
	out := &granaryv1.BatchDeleteDocumentsResponse{}
	for _, id := range missing {
		out.Missing = append(out.Missing, wire.DocumentName(g.ID().ID, id))
	}
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Deleted{Deleted: out}}
	}}, err
}

// changeBatch applies one action to the next page of selected documents, in order of creation. They are looked for off
// the mailbox, and checked again when the change is decided.
func changeBatch(g *kbGrain, c grain.Call, m *nodev1.KnowledgeBaseCall) {
	g.ServeOnce(c, m.GetHeader(), func() string { return requestHash(m) }, func(c grain.Call) {
		var s batchSelection
		var err error
		g.asCaller(m, func() { s, err = newBatchSelection(g, m) })
		var candidates []int64
		scan := func(context.Context) error {
			for d := range s.rest {
				if !s.has(d) {
					continue
				}
				if candidates = append(candidates, d.CreatedSeq); len(candidates) > maxSelectedDocuments {
					break
				}
			}
			return nil
		}
		g.ensureWork().lookups.run(c, func(ctx context.Context) error {
			if isValid := err == nil; !isValid { // the decision reports it
				return nil
			}
			return g.runQueued(ctx, c, scan)
		}, func(rejection error) {
			if rejection != nil {
				c.Reply(nil, rejection)
				return
			}
			g.write(c, m, func(g *kbGrain, m *nodev1.KnowledgeBaseCall) (decision, error) {
				return decideBatchChange(g, m, candidates)
			})
		})
	})
}

// batchSelection is what a batch change selects for its caller. One goroutine may use it, also off the mailbox.
type batchSelection struct {
	rest iter.Seq[*kb.Document] // all documents from the page token on
	has  func(*kb.Document) bool
}

func newBatchSelection(g *kbGrain, m *nodev1.KnowledgeBaseCall) (batchSelection, error) {
	r, lister := m.GetBatchChange(), newLister(g)
	q, tokenErr := kbread.NewQuery(g.kb, &granaryv1.ListDocumentsRequest{PageToken: r.GetPageToken()}, nil)
	filter, err := retrieval.ParseDocumentFilter(
		r.GetFilter().GetExpression(),
		m.GetHeader(),
		g.hiddenFields(m.GetHeader()),
	)
	if err := cmp.Or(g.kb.Exists(), tokenErr, err); err != nil {
		return batchSelection{}, err
	}
	lister.State = g.ensureWork().progress.frozenStates()
	selected := lister.Select(r)
	return batchSelection{
		q.InCreationOrder(lister.Docs),
		func(d *kb.Document) bool { return selected(d) && kbread.MatchesFilter(filter, d) },
	}, nil
}

// decideBatchChange takes the CreatedSeq of the candidates.
func decideBatchChange(g *kbGrain, m *nodev1.KnowledgeBaseCall, candidates []int64) (decision, error) {
	s, err := newBatchSelection(g, m)
	if err != nil {
		return decision{}, err
	}
	r, docs, out := m.GetBatchChange(), g.kb.Documents.View(), &granaryv1.BatchChangeDocumentsResponse{}
	if len(candidates) > maxSelectedDocuments {
		out.NextPageToken = wire.FormatPageToken("d", candidates[maxSelectedDocuments])
	}
	edit := kb.MetadataEdit{Remove: r.GetRemoveMetadata()}
	edit.Set, edit.Types = wire.MetadataOf(nil, r.GetSetMetadata())
	var events []kb.Event
	var changed []*kb.Document
	var bytes int
	for _, seq := range candidates {
		d := docs.At(seq)
		if d == nil || !s.has(d) {
			continue
		}
		if out.GetChangedCount() == maxChangedDocuments || bytes > maxChangedBytes {
			out.NextPageToken = wire.FormatPageToken("d", d.CreatedSeq-1)
			break
		}
		more, err := actionEvents(g.kb, d, r.GetAction(), edit)
		if err != nil {
			return decision{}, err
		}
		if len(more) == 0 {
			out.SkippedCount++
			continue
		}
		out.ChangedCount++
		changed = append(changed, d)
		events, bytes = append(events, more...), bytes+kb.MetadataBytes(d.Metadata)+kb.MetadataBytes(edit.Set)
	}

	var warnings []string
	if r.GetAction() == granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE {
		if out.FilterWarning = kbread.FilterWarning(r.GetFilter().GetExpression(), changed); out.FilterWarning != "" {
			warnings = []string{out.FilterWarning}
		}
	}

	setRequester(events, m.GetHeader().GetPrincipal())
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Warnings: warnings, Result: &nodev1.KnowledgeBaseReply_Changed{Changed: out}}
	}}, nil
}

// actionEvents decides an action for one document. It returns no events if the action does not apply.
func actionEvents(k *kb.KB, d *kb.Document, action granaryv1.DocumentAction, edit kb.MetadataEdit) ([]kb.Event, error) {
	switch {
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_RETRY && (d.State == kb.StateFailed || d.State == kb.StateCancelled),
		action == granaryv1.DocumentAction_DOCUMENT_ACTION_REPROCESS && d.State.Terminal():
		if d.Source.Erased() {
			return nil, nil
		}
		return k.Reprocess(d.ID, nil)
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_REPROCESS_OUTDATED:
		return k.Reread(d.ID, versions.Of)
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_CANCEL && d.State.Pending():
		return k.Cancel(d.ID)
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE:
		return k.DeleteDocument(d.ID)
	case action == granaryv1.DocumentAction_DOCUMENT_ACTION_EDIT_METADATA:
		return k.EditMetadata(d.ID, edit)
	}
	return nil, nil
}
