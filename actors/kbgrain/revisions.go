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
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// revisionReads is how many pages of the journal are read for one page of revisions.
const revisionReads = 20

func (g *kbGrain) historyProto() *granaryv1.History {
	return &granaryv1.History{OldestRevision: g.kb.OldestRevision(), FormerVersions: g.kb.FormerVersions(), FormerBytes: g.kb.FormerBytes()}
}

// listRevisions reads the journal backwards.
func (g *kbGrain) listRevisions(c grain.Call, r *granaryv1.ListRevisionsRequest) {
	if err := g.kb.Exists(); err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	if g.deferUntilCreated(func() { g.listRevisions(c, r) }, c) {
		return
	}
	l := &revisionList{store: g.cfg.Store, id: g.ID(), request: r, first: g.kb.FirstRevision(), next: g.Committed()}
	if r.GetDocumentId() != "" {
		d, err := g.find(r.GetDocumentId())
		if err != nil {
			g.answer(c, wire.ErrorReply(err))
			return
		}
		l.first, l.next = d.CreatedSeq, min(l.next, d.UpdatedSeq)
	}
	if r.GetPageToken() != "" {
		at, ok := wire.ParsePageToken(r.GetPageToken(), "r")
		if !ok {
			c.Reply(wire.ErrorReply(wire.PageTokenError()), nil)
			return
		}
		l.next = min(l.next, at)
	}
	g.inBackground(l.read, func(err error) {
		if err != nil {
			c.Reply(nil, grain.ReadError())
			return
		}
		g.answer(c, g.revisionsReply(l))
	})
}

func (g *kbGrain) revisionsReply(l *revisionList) *nodev1.KnowledgeBaseReply {
	out := &granaryv1.ListRevisionsResponse{Revisions: l.found, History: g.historyProto()}
	if l.next >= l.first {
		out.NextPageToken = wire.FormatPageToken("r", l.next)
	}
	for _, r := range l.found {
		if d, err := g.find(wire.DocumentID(r.GetDocument())); err == nil && d.CreatedSeq <= r.GetRevision() {
			r.DisplayName = d.Name
		}
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Revisions{Revisions: out}}
}

// revisionList is a page that is being read, beside the mailbox.
type revisionList struct {
	store       journal.Store
	id          journal.Identity
	request     *granaryv1.ListRevisionsRequest
	first, next int64 // the events from next down to first are still to be looked at
	found       []*granaryv1.Revision
}

func (l *revisionList) read(ctx context.Context) (err error) {
	if until := l.request.GetUntilTime(); until != nil {
		if l.next, err = storeio.RevisionBefore(ctx, l.store, l.id, until.AsTime().Add(time.Nanosecond), l.next); err != nil {
			return err
		}
	}
	size := wire.PageSize(l.request.GetPageSize(), 1000)
	for n := 0; n < revisionReads && l.next >= l.first; n++ {
		span := min(maxEventPage, l.next-l.first+1)
		page, err := l.store.Events(ctx, l.id, l.next-span, int(span))
		if err != nil {
			return err
		}
		if int64(len(page)) != span {
			return grain.ErrChanged // the knowledge base is being erased
		}
		for _, e := range slices.Backward(page) {
			if err := l.take(e); err != nil || len(l.found) == size {
				return err
			}
		}
	}
	return nil
}

func (l *revisionList) take(e journal.Event) error {
	l.next = e.Seq - 1
	event, err := kb.DecodeEvent(e.Type, e.Data)
	if only := l.request.GetDocumentId(); err != nil || only != "" && kb.Subject(event) != only {
		return err
	}
	switch event.(type) {
	case *kb.Created, *kb.DocumentIndexed, *kb.DocumentUpdated, *kb.DocumentDeleteRequested:
		told := wire.EventProto(l.id.ID, e.Seq, e.Time, "", "", event)
		l.found = append(l.found, &granaryv1.Revision{Revision: e.Seq, Time: told.GetTime(), Type: e.Type, Document: told.GetDocument(), Version: told.GetVersion()})
	}
	return nil
}

// decideRestore takes documents back to a revision, all in one commit.
func (g *kbGrain) decideRestore(r *granaryv1.RestoreKnowledgeBaseRequest, principal string) (decision, error) {
	events, told, err := g.kb.RestoreTo(r.GetRevision(), r.GetDocumentIds(), r.GetDeleteNewer())
	askedBy(events, principal)
	out := &granaryv1.RestoreKnowledgeBaseResponse{PreviousRevision: g.Head(), Counts: make(map[string]int64)}
	slices.SortStableFunc(told, func(a, b kb.Restored) int { return cmp.Compare(b.Outcome, a.Outcome) })
	for i, d := range told {
		outcome := granaryv1.RestoreOutcome(d.Outcome)
		out.Counts[strings.TrimPrefix(outcome.String(), "RESTORE_OUTCOME_")]++
		if i < kb.MaxRestoredListed {
			out.Documents = append(out.Documents, &granaryv1.RestoredDocument{Document: wire.DocumentName(g.ID().ID, d.ID), DisplayName: d.Name,
				Outcome: outcome, FormerVersion: d.FormerVersion, Version: d.Version})
		}
	}
	return decision{events: events, reply: func() *nodev1.KnowledgeBaseReply {
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Restored{Restored: out}}
	}}, err
}
