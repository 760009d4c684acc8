package drafts

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// RemoveCommitted removes a draft that has become documents. What is left of it ends with its time.
func (d *Manager) RemoveCommitted(id string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), grain.CommitTimeout) // the knowledge base may be leaving
	defer cancel()
	draft, err := d.find(ctx, id)
	if err == nil {
		d.leave(draft.Sources...)
		err = d.forget(ctx, draft)
	}
	if err != nil {
		d.cfg.Logger.Warn("a draft that is committed is still there", "grain", d.id.String(), "error", err)
	}
}

// LockForCommit reads a draft and makes sure that its sources are there, so that no commit of
// the knowledge base fails for them. Who gets it has the turn.
func (d *Manager) LockForCommit(caller context.Context, id string) (draft *kb.Draft, give func(), err error) {
	ctx, cancel := d.WithCaller(caller)
	defer cancel()
	if give, err = d.take(ctx); err != nil {
		return nil, nil, err
	}
	if draft, err = d.find(ctx, id); err == nil {
		err = d.checkSources(ctx, draft)
	}
	if err != nil {
		give()
		return nil, nil, err
	}
	return draft, give, nil
}

func (d *Manager) checkSources(ctx context.Context, draft *kb.Draft) error {
	if len(draft.Sources) == 0 {
		return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonDraftEmpty, "draft %q has no sources", draft.ID)
	}
	loose, err := storeio.ListAll(func(after string) ([]string, error) {
		return d.cfg.Blobs.ClaimedBlobs(ctx, journal.Identity{Tenant: d.id.Tenant}, after, storeio.PageSize)
	})
	if err != nil {
		return err
	}
	slices.Sort(loose)
	for _, s := range draft.Sources {
		if _, there := slices.BinarySearch(loose, s.Source.Blob); there || s.Source.Blob == "" {
			continue
		}
		// A document may have it, whose commit the draft outlived.
		body, _, err := d.cfg.Blobs.OpenBlob(ctx, d.id.Tenant, s.Source.Blob)
		if errors.Is(err, journal.ErrNotFound) {
			return kb.Errorf(kb.CodeFailedPrecondition, kb.ReasonDraftUnreadable, "the bytes of %s are gone; add the source again",
				cmp.Or(s.Name, "source "+s.ID)).With("cause", "SOURCE_MISSING")
		}
		if err == nil {
			err = body.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
