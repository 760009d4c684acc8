package drafts

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// RemoveCommitted deletes a draft whose sources have become documents. If that fails, the draft expires.
func (m *Manager) RemoveCommitted(id string) {
	// the knowledge base may be deactivating
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.ctx), grain.CommitTimeout)
	defer cancel()
	draft, err := m.find(ctx, id)
	if err == nil {
		m.markGarbage(draft.Sources...)
		err = m.deleteDraft(ctx, draft)
	}
	if err != nil {
		m.cfg.Logger.Warn("failed to delete a committed draft; it remains until it expires",
			"grain", m.id.String(), "error", err)
	}
}

// LockForCommit loads a draft and verifies that its source blobs exist, so that they cannot fail the
// knowledge base's commit. On success the caller holds the write lock and must call unlock.
func (m Session) LockForCommit(caller context.Context, id string) (draft *kb.Draft, unlock func(), err error) {
	ctx, cancel := m.WithCaller(caller)
	defer cancel()
	if unlock, err = m.lock(ctx); err != nil {
		return nil, nil, err
	}
	if draft, err = m.findWhole(ctx, id); err == nil {
		err = m.checkSources(ctx, draft)
	}
	if err != nil {
		unlock()
		return nil, nil, err
	}
	return draft, unlock, nil
}

func (m *Manager) checkSources(ctx context.Context, draft *kb.Draft) error {
	if len(draft.Sources) == 0 {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonDraftEmpty, "draft %q has no sources",
			draft.ID)
	}
	unowned, err := storeio.ListAll(func(after string) ([]string, error) {
		return m.cfg.Blobs.ClaimedBlobs(ctx, storeapi.Identity{Tenant: m.id.Tenant}, after, storeio.PageSize)
	})
	if err != nil {
		return err
	}
	slices.Sort(unowned)
	for _, s := range draft.Sources {
		if _, found := slices.BinarySearch(unowned, s.Source.Blob); found || s.Source.Blob == "" {
			continue
		}
		// The blob may belong to a document already, if the draft outlived an earlier commit.
		body, _, err := m.cfg.Blobs.OpenBlob(ctx, m.id.Tenant, s.Source.Blob)
		if errors.Is(err, storeapi.ErrNotFound) {
			return apierror.Errorf(
				apierror.CodeFailedPrecondition,
				apierror.ReasonDraftUnreadable,
				"the stored file of %s is missing; add the source again",
				cmp.Or(s.Name, "source "+s.ID),
			).With(
				"cause",
				"SOURCE_MISSING",
			)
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
