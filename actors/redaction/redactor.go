// Package redaction removes the names and metadata of erased documents and files from a grain's journal and from its
// idempotency records.
//
// Its only authority is a committed deletion: every earlier event with that ID is about something that no longer
// exists. So each step is idempotent, and may run on any node. No event is added, removed or renumbered, and no link of
// the hash chain changes (INV3, INV16).
package redaction

import (
	"context"
	"maps"
	"slices"

	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/storeapi"
)

// maxRead is the number of events that are read at a time.
const maxRead = 1024

// Deletions has the revision at which each of some documents or files was deleted, by ID. Later events with the same
// ID are about a new one.
type Deletions map[string]int64

// covers reports whether what had an ID at a revision is deleted.
func (d Deletions) covers(id string, revision int64) bool {
	deletedAt, found := d[id]
	return found && revision <= deletedAt
}

// IndexStore keeps the pages of a journal's index, as parts of the grain's snapshot.
type IndexStore interface {
	SaveSnapshot(ctx context.Context, f storeapi.Fence, s storeapi.Snapshot) error
	LoadSnapshot(ctx context.Context, id storeapi.Identity) (storeapi.Snapshot, error)
}

// Redactor redacts journals. Its methods block, and are safe for concurrent use.
type Redactor struct {
	Rewriter storeapi.Rewriter
	Index    IndexStore
}

// span is the events in (after, last].
type span struct{ after, last int64 }

// Redact removes what describes at least one deleted document or file. None was created before the revision first.
func (r Redactor) Redact(ctx context.Context, fence storeapi.Fence, first int64, deleted Deletions) error {
	lifetimes := span{after: first - 1, last: slices.Max(slices.Collect(maps.Values(deleted)))}
	spans, err := r.locate(ctx, fence, lifetimes, deleted)
	if err != nil {
		return err
	}
	return r.redact(ctx, fence.Identity, deleted, spans...)
}

func (r Redactor) redact(ctx context.Context, id storeapi.Identity, deleted Deletions, spans ...span) error {
	for _, s := range spans {
		if err := r.rewrite(ctx, id, s, deleted.redactEvent); err != nil {
			return err
		}
	}
	return r.Rewriter.RewriteResponses(ctx, id, func(response []byte) ([]byte, error) {
		return deleted.redactResponse(id.Kind, response)
	})
}

// redactEvent returns the new data of an event, or nil if it stays.
func (d Deletions) redactEvent(e storeapi.Event) ([]byte, error) {
	if !hasDescription(e) || !d.covers(event.Subject(e.Data), e.Seq) {
		return nil, nil
	}

	remainder, err := event.Redact(e.Type, e.Data)
	if err != nil {
		return nil, err
	}
	return storeapi.Redacted(e, remainder), nil
}

func hasDescription(e storeapi.Event) bool {
	return storeapi.IsRedactable(e.Type) && !storeapi.IsRedacted(e.Type, e.Data)
}

// rewrite passes the events of a span, and perhaps some beside it, to [storeapi.Rewriter.RewriteEvents].
func (r Redactor) rewrite(
	ctx context.Context,
	id storeapi.Identity,
	s span,
	rewrite func(storeapi.Event) ([]byte, error),
) error {
	for after := s.after; after < s.last; after += maxRead {
		if err := r.Rewriter.RewriteEvents(ctx, id, after, int(min(maxRead, s.last-after)), rewrite); err != nil {
			return err
		}
	}
	return nil
}

// scan visits the events of a span that can be decrypted.
func (r Redactor) scan(ctx context.Context, id storeapi.Identity, s span, visit func(storeapi.Event)) error {
	return r.rewrite(ctx, id, s, func(e storeapi.Event) ([]byte, error) {
		if s.after < e.Seq && e.Seq <= s.last {
			visit(e)
		}
		return nil, nil
	})
}
