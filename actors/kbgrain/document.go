package kbgrain

import (
	"cmp"
	"context"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// nearEvents is how far apart two events may be for one read to take both.
const nearEvents = 32

// findSource says where the bytes of a version are. The gateway streams them.
func (g *kbGrain) findSource(r *granaryv1.DownloadDocumentRequest) *nodev1.KnowledgeBaseReply {
	d, err := g.find(wire.DocumentID(r.GetName()))
	if err != nil {
		return wire.ErrorReply(err)
	}
	var found *nodev1.FoundSource
	former := d.FormerContent(r.GetVersion())
	switch v := r.GetVersion(); {
	case v == 0 || v == d.Version:
		found = &nodev1.FoundSource{Blob: d.Source.Blob, Version: d.Version, MediaType: cmp.Or(d.Content.MediaType, d.MediaType)}
	case d.Live != nil && v == d.Live.Version:
		found = &nodev1.FoundSource{Blob: d.Live.Blob, Version: v, MediaType: d.Live.MediaType}
	case former.Input != nil:
		found = &nodev1.FoundSource{Blob: former.Input.Source.Blob, Version: v, MediaType: former.Live.MediaType}
	default:
		return wire.ErrorReply(kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonDocumentState,
			"document %q is at version %d, and has no source of version %d", d.ID, d.Version, v))
	}
	if found.GetBlob() == "" {
		return wire.ErrorReply(kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonDocumentState, "document %q has not been fetched", d.ID))
	}
	return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Source{Source: found}}
}

// listDocumentEvents reads the history of one document, however long the journal is.
func (g *kbGrain) listDocumentEvents(c grain.Call, r *granaryv1.ListDocumentEventsRequest) {
	d, err := g.find(wire.DocumentID(r.GetName()))
	if err != nil {
		g.answer(c, wire.ErrorReply(err))
		return
	}
	g.readAside(c, func(ctx context.Context, _ journal.Scope) (*nodev1.KnowledgeBaseReply, error) {
		stored, err := eventsAt(ctx, g.cfg.Store, g.ID(), d.History())
		if err != nil {
			return nil, err
		}
		out := &granaryv1.ListDocumentEventsResponse{Truncated: stored[0].Seq != d.CreatedSeq}
		for _, e := range stored {
			event, err := kb.DecodeEvent(e.Type, e.Data)
			if err != nil {
				return nil, err
			}
			out.Events = append(out.Events, wire.EventProto(g.ID().ID, e.Seq, e.Time, e.Principal, e.RequestID, event))
		}
		return &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DocumentEvents{DocumentEvents: out}}, nil
	})
}

// eventsAt reads the events of some revisions, which rise.
func eventsAt(ctx context.Context, store journal.Store, id journal.Identity, revisions []int64) ([]journal.Event, error) {
	var out []journal.Event
	for len(revisions) > 0 {
		first := revisions[0]
		near, _ := slices.BinarySearch(revisions, first+nearEvents)
		span := int(revisions[near-1]-first) + 1
		page, err := store.Events(ctx, id, first-1, span)
		if err != nil {
			return nil, err
		}
		if len(page) != span || page[0].Seq != first {
			return nil, grain.ErrChanged // the knowledge base is being erased
		}
		for _, revision := range revisions[:near] {
			out = append(out, page[revision-first])
		}
		revisions = revisions[near:]
	}
	return out, nil
}

// firstListed gives the ordinal of the chunk that a list begins with. Offsets and pages rise with
// ordinals, so that it reads a few chunks only, also of a long document.
func firstListed(ctx context.Context, store journal.ChunkStore, scope journal.Scope, live *kb.Live, r *granaryv1.ListChunksRequest) (int, error) {
	if r.GetFromOffset() == 0 && r.GetFromPage() == 0 {
		return int(r.GetFromOrdinal()), nil
	}
	low, high := 0, live.Chunks
	for low < high {
		middle := (low + high) / 2
		rows, err := store.Chunks(ctx, scope, live.Attempt, middle-1, 1)
		switch {
		case err != nil:
			return 0, err
		case len(rows) == 0:
			return 0, grain.ErrChanged
		case int64(rows[0].End) > r.GetFromOffset() && rows[0].Page >= int(r.GetFromPage()):
			high = middle
		default:
			low = middle + 1
		}
	}
	return low, nil
}

// textPage is how many chunks are read at a time for a part of a text.
const textPage = 200

func textLimit(r *granaryv1.GetDocumentTextRequest) int { return int(cmp.Or(r.GetMaxBytes(), 64<<10)) }

// chunksOfText reads the chunks that a part of a text is in, and the last one, which tells how
// long the whole is.
func chunksOfText(ctx context.Context, store journal.ChunkStore, scope journal.Scope, live *kb.Live, r *granaryv1.GetDocumentTextRequest) (rows []journal.Chunk, err error) {
	next, last := 0, live.Chunks-1
	if live.Chunks > textPage {
		from := &granaryv1.ListChunksRequest_FromOffset{FromOffset: r.GetOffset()}
		if next, err = firstListed(ctx, store, scope, live, &granaryv1.ListChunksRequest{From: from}); err != nil {
			return nil, err
		}
	}
	for next = min(next, last); next <= last; {
		page, err := store.Chunks(ctx, scope, live.Attempt, next-1, textPage)
		if err != nil {
			return nil, err
		}
		if len(page) != min(textPage, live.Chunks-next) || page[len(page)-1].Ordinal != next+len(page)-1 {
			return nil, grain.ErrChanged
		}
		rows, next = append(rows, page...), next+len(page)
		if int64(rows[len(rows)-1].End)-r.GetOffset() >= int64(textLimit(r)) {
			next = max(next, last)
		}
	}
	return rows, nil
}
