package kbgrain

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxRevisionReads limits the journal pages that are read for one page of revisions.
const maxRevisionReads = 20

// history serves the operations on past events and revisions.
type history struct{ part }

func historyOf(g *kbGrain) history { return history{part{&g.base, &g.ensureWork().tasks}} }

// listDocumentEvents returns the history of one document. Its cost does not depend on the journal's length.
func (h history) listDocumentEvents(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetListDocumentEvents()
	d, err := h.findDocument(wire.ResourceID(r.GetName()))
	if err != nil {
		h.reply(c, wire.ErrorReply(err))
		return
	}
	var revisions []int64
	h.asCaller(m, func() {
		visible := h.kb.Access.HistoryFilter()
		revisions = slices.DeleteFunc(d.History(), func(revision int64) bool { return !visible(d.ID, revision) })
	})
	h.readAsync(c, func(ctx context.Context, _ storeapi.Scope) (*nodev1.KnowledgeBaseReply, error) {
		stored, err := kbread.ReadEventsAscending(ctx, h.cfg.Store, h.ID(), revisions)
		if err != nil {
			return nil, err
		}
		out := &granaryv1.ListDocumentEventsResponse{Truncated: len(stored) == 0 || stored[0].Seq != d.CreatedSeq}
		for _, e := range stored {
			event, err := event.Decode(e.Type, e.Data)
			if err != nil {
				return nil, err
			}
			out.Events = append(out.Events, wire.EventProto(h.ID().ID, e.Seq, e.Time, e.Principal, e.RequestID, event))
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DocumentEvents{DocumentEvents: out}}, nil
	})
}

func historyProto(k *kb.KB) *granaryv1.History {
	if k.Access.IsRestricted() {
		return visibleHistory(k)
	}
	return &granaryv1.History{
		OldestRevision: k.Versions.OldestRevision(),
		FormerVersions: k.Versions.Count(),
		FormerBytes:    k.Versions.Bytes(),
	}
}

// listRevisions returns the revisions that changed search results, newest first.
func (h history) listRevisions(c grain.Call, m *nodev1.KnowledgeBaseCall) {
	r := m.GetListRevisions()
	l := &revisionList{store: h.cfg.Store, id: h.ID(), request: r, first: h.kb.FirstRevision(), next: h.Committed()}
	if r.GetDocumentId() != "" {
		d, err := h.findDocument(r.GetDocumentId())
		if err != nil {
			h.reply(c, wire.ErrorReply(err))
			return
		}
		l.first, l.next = d.CreatedSeq, min(l.next, d.UpdatedSeq)
	}
	at, ok := wire.ParsePageToken(r.GetPageToken(), "r", l.next)
	if !ok {
		c.Reply(wire.ErrorReply(wire.PageTokenError()), nil)
		return
	}
	l.next = min(l.next, at)
	if l.size = wire.PageSize(r.GetPageSize(), 1000); h.kb.Access.FiltersHistory() {
		l.reader = h.readerOf(m.GetHeader())
	}
	h.readRevisions(c, l)
}

// readRevisions reads until the page is full of revisions that the caller may see, and replies.
func (h history) readRevisions(c grain.Call, l *revisionList) {
	h.tasks.run(l.read, func(err error) {
		if err != nil {
			c.Reply(nil, grain.ReadError())
			return
		}
		var reply *nodev1.KnowledgeBaseReply
		h.kb.Access.As(l.reader, func() {
			l.keepVisible(h.kb.Access.HistoryFilter())
			if len(l.found) == l.size || !l.canRead() {
				reply = h.revisionsReply(l)
			}
		})
		if reply == nil {
			h.readRevisions(c, l)
			return
		}
		h.reply(c, reply)
	})
}

func (h history) revisionsReply(l *revisionList) *nodev1.KnowledgeBaseReply {
	out := &granaryv1.ListRevisionsResponse{Revisions: l.found, History: historyProto(h.kb)}
	if l.next >= l.first {
		out.NextPageToken = wire.FormatPageToken("r", l.next)
	}
	for _, r := range l.found {
		if d, err := h.findDocument(wire.ResourceID(r.GetDocument())); err == nil && d.CreatedSeq <= r.GetRevision() {
			r.DisplayName = d.Name
		}
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Revisions{Revisions: out}}
}

// revisionList reads one page of revisions, off the mailbox.
type revisionList struct {
	store       storeapi.Store
	id          storeapi.Identity
	request     *granaryv1.ListRevisionsRequest
	first, next int64 // the events from next down to first are still unread
	found       []*granaryv1.Revision
	size, reads int        // of the page; journal pages read so far
	reader      *kb.Reader // nil: no revision is hidden
}

func (l *revisionList) read(ctx context.Context) (err error) {
	if until := l.request.GetUntilTime(); until != nil && l.reads == 0 {
		l.next, err = storeio.RevisionBefore(ctx, l.store, l.id, until.AsTime().Add(time.Nanosecond), l.next)
		if err != nil {
			return err
		}
	}
	for l.canRead() && len(l.found) < l.size {
		l.reads++
		span := min(maxEventPage, l.next-l.first+1)
		page, err := l.store.Events(ctx, l.id, l.next-span, int(span))
		if err != nil {
			return err
		}
		if int64(len(page)) != span {
			return grain.ErrChanged // the knowledge base is being erased
		}
		for _, e := range slices.Backward(page) {
			if err := l.visit(e); err != nil || len(l.found) == l.size && l.reader == nil {
				return err
			}
		}
	}
	return nil
}

func (l *revisionList) canRead() bool { return l.reads < maxRevisionReads && l.next >= l.first }

// keepVisible drops the revisions of hidden documents, and those beyond the page.
func (l *revisionList) keepVisible(visible func(id string, revision int64) bool) {
	l.found = slices.DeleteFunc(l.found, func(r *granaryv1.Revision) bool {
		return r.GetDocument() != "" && !visible(wire.ResourceID(r.GetDocument()), r.GetRevision())
	})
	if len(l.found) >= l.size {
		l.found, l.next = l.found[:l.size], l.found[l.size-1].GetRevision()-1
	}
}

func (l *revisionList) visit(e storeapi.Event) error {
	l.next = e.Seq - 1
	event, err := event.Decode(e.Type, e.Data)
	if only := l.request.GetDocumentId(); err != nil || only != "" && kb.Subject(event) != only {
		return err
	}
	switch event.(type) {
	case *kb.Created, *kb.DocumentIndexed, *kb.DocumentUpdated, *kb.DocumentDeleteRequested:
		p := wire.EventProto(l.id.ID, e.Seq, e.Time, "", "", event)
		l.found = append(l.found, &granaryv1.Revision{
			Revision: e.Seq,
			Time:     p.GetTime(),
			Type:     e.Type,
			Document: p.GetDocument(),
			Version:  p.GetVersion(),
		})
	}
	return nil
}

// decideRestore restores documents to their state at a revision, all in one commit.
func (h history) decideRestore(m *nodev1.KnowledgeBaseCall) (decision, error) {
	r := m.GetRestore()
	events, restored, err := h.kb.RestoreTo(r.GetRevision(), r.GetDocumentIds(), r.GetDeleteNewer())
	setRequester(events, m.GetHeader().GetPrincipal())
	out := &granaryv1.RestoreKnowledgeBaseResponse{PreviousRevision: h.Head(), Counts: make(map[string]int64)}
	slices.SortStableFunc(restored, func(a, b kb.Restored) int { return cmp.Compare(b.Outcome, a.Outcome) })
	for i, d := range restored {
		outcome := granaryv1.RestoreOutcome(d.Outcome)
		out.Counts[strings.TrimPrefix(outcome.String(), "RESTORE_OUTCOME_")]++
		if i < kb.MaxRestoredListed {
			out.Documents = append(out.Documents, &granaryv1.RestoredDocument{
				Document:      wire.DocumentName(h.ID().ID, d.ID),
				DisplayName:   d.Name,
				Outcome:       outcome,
				FormerVersion: d.FormerVersion,
				Version:       d.Version,
			})
		}
	}
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Restored{Restored: out}}
	}}, err
}
