package webhook

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// isGone reports whether an error means that the knowledge base was deleted: its journal is missing, or
// shorter than the cursor.
func isGone(err error) bool {
	return apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) || apierror.Is(err, apierror.ReasonResumeTokenInvalid)
}

// payloadPage holds the payloads of a range of a journal.
type payloadPage struct {
	payloads []*payload
	from, to int64 // the page covers the events in (from, to]
	end      bool  // to is the end of the journal
}

// read reads the next page of a feed.
func (b *batch) read(ctx context.Context, f *feedProgress, limit int) (*payloadPage, error) {
	if f.name == tenantFeed {
		return b.readTenant(ctx, f, limit)
	}
	q := &nodev1.ReadEvents{AfterRevision: f.after, Limit: int32(limit), IncludeDocuments: true}
	if !f.since.IsZero() {
		q.Since = timestamppb.New(f.since)
	}
	reply, err := grain.AskKB(
		ctx,
		b.cfg.Asker,
		b.tenant,
		f.name,
		&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_ReadEvents{ReadEvents: q}},
	)
	if err != nil {
		return nil, err
	}
	got := reply.GetEvents()
	page := &payloadPage{from: got.GetRevision(), to: got.GetRevision(), end: true}
	for i, e := range got.GetEvents() {
		if i == 0 {
			page.from = e.GetRevision() - 1
		}
		page.to = e.GetRevision()
		if p := newPayload(b.tenant, f.name, got.GetUid(), e, got.GetDocuments()[e.GetDocument()]); p != nil {
			page.payloads = append(page.payloads, p.distinguish(b.cfg.Diverged))
		}
	}
	page.end = page.to >= got.GetRevision()
	return page, nil
}

// readTenant reads the tenant's own journal, which records deleted knowledge bases.
func (b *batch) readTenant(ctx context.Context, f *feedProgress, limit int) (*payloadPage, error) {
	id := storeapi.Identity{Kind: grain.KindTenant, Tenant: b.tenant, ID: b.tenant}
	after := f.after
	if !f.since.IsZero() {
		first, err := storeio.RevisionBefore(ctx, b.cfg.Store, id, f.since, b.head)
		if err != nil {
			return nil, err
		}
		after = min(after, first)
	}
	list, err := b.cfg.Store.Events(ctx, id, after, limit)
	if err != nil {
		return nil, err
	}
	page := &payloadPage{from: after, to: after}
	for _, e := range list {
		page.to = e.Seq
		if p := newTenantPayload(b.tenant, e); p != nil {
			page.payloads = append(page.payloads, p)
		}
	}
	page.end = len(list) < limit
	return page, nil
}
