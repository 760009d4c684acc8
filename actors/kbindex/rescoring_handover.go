package kbindex

import (
	"context"
	"errors"
	"slices"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search"
)

// Before format 9, rescoring vectors were stored only in the index. The first backfill of such an index gives them rows.

// WakeHandOver is the key of the wake call that asks for [Manager.HandOverRescoringVectors].
const WakeHandOver = "rescoring"

const (
	// rescoringRowsMark ends the [search.ShardLabel.Generation] of a shard with [index.hasRescoringRows].
	rescoringRowsMark = " rescoring rows"
	// handOverChunks is how many chunks are handed over at a time.
	handOverChunks = 512
)

// handOverRequest tracks the calls of [Manager.HandOverRescoringVectors].
type handOverRequest struct {
	hasLoaded bool  // the index was loaded for them
	loadErr   error // for the next call
}

// HandOverRescoringVectors starts the hand-over without waiting for a search, and loads the index if necessary. Until
// it is complete, the error has [apierror.ReasonBusy].
func (m *Manager) HandOverRescoringVectors() error {
	k, request := m.host.State(), &m.handOver
	if k.Exists() != nil || k.Documents.Chunks() == 0 {
		return nil
	}

	// Earlier releases computed no rescoring vectors beside an external vector store.
	if m.servingModel().Rescorer == nil || k.Generations.Serving().Vectors != "" {
		return nil
	}

	switch ix := m.serving; {
	case request.loadErr != nil:
		defer func() { request.loadErr = nil }()
		return request.loadErr
	case ix == nil:
		request.hasLoaded = true
		m.WhenReady(func(err error) { request.loadErr = err })
	case !ix.ready || m.Saving():
	case ix.hasRescoringRows:
		// Otherwise the indexes of all idle knowledge bases would crowd out those that are searched.
		if request.hasLoaded {
			request.hasLoaded = false
			m.evict(ix.engine)
		}
		return nil
	case ix.backfill.failed.Swap(false):
		return unavailableError("the rescoring vectors")
	case !ix.backfill.running:
		m.startBackfill()
	}
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy, "the hand-over is in progress")
}

// needsHandOver reports whether a ready index may have rescoring vectors without rows. The hand-over waits until the
// upgrade is finished, because a node of the previous release could add more.
func (m *Manager) needsHandOver(ix *index) bool {
	if ix.hasRescoringRows || !m.cfg.Allows(kb.FeatureRescoringRows) {
		return false
	}

	ix.hasRescoringRows = !ix.engine.View().UsesRescoringModel()
	return !ix.hasRescoringRows
}

// handOver stores the rescoring vectors of a view. It calls no model, so it does not wait for an idle node.
func (b *backfill) handOver(ctx context.Context, view *search.View) error {
	task := b.m.cfg.Gate.Begin(ctx, b.rows.scope.Tenant, 0)
	defer task.End()

	for docs := range inBatches(b.ix.Docs.View().Where(b.ix.isRescorable), handOverChunks) {
		if err := b.handOverCurrent(task, view, docs); err != nil {
			return err
		}
		b.keepAlive()
	}

	// Every shard needs the mark, also one without such vectors.
	var created []int64
	for d := range b.ix.Docs.View().Scan {
		created = append(created, d.CreatedSeq)
	}
	b.m.sendOptional(func() { b.finishHandOver(created) })
	return nil
}

// handOverCurrent stores the vectors of those documents that have not changed. It starts again if one changes meanwhile.
func (b *backfill) handOverCurrent(ctx context.Context, view *search.View, docs []*kb.Document) error {
	for {
		if err := fair.Checkpoint(ctx); err != nil {
			return err
		}
		docs = slices.DeleteFunc(docs, func(d *kb.Document) bool {
			return !view.HasRescoringVectors(d.ID) || !b.ix.isCurrent(d)
		})

		vectors, err := b.rowsFromIndex(ctx, view.ReadWith(search.NewBulkReader(ctx)), docs)
		if err == nil {
			err = b.store(ctx, vectors, docs...)
		}

		hasChanged := slices.ContainsFunc(docs, func(d *kb.Document) bool { return !b.ix.isCurrent(d) })
		if err == nil || !hasChanged {
			return err
		}
	}
}

// rowsFromIndex returns the vectors that a view has of some documents. Only the chunk rows have their hashes.
func (b *backfill) rowsFromIndex(
	ctx context.Context,
	view *search.View,
	docs []*kb.Document,
) (rows []storeapi.Vectors, err error) {
	small, err := b.rows.readSmallChunks(ctx, docs)
	if err != nil && !errors.Is(err, storeapi.ErrCorrupt) {
		return nil, err
	}

	for _, d := range docs {
		chunks := small[d.Live.Attempt]
		if chunks == nil {
			// A damaged document must not keep the others from getting their rows.
			if chunks, err = b.rows.readChunks(ctx, d); errors.Is(err, storeapi.ErrCorrupt) {
				continue
			} else if err != nil {
				return nil, err
			}
		}

		for i, vector := range view.RescoringVectors(d.ID, d.Live.Attempt) {
			if vector != nil {
				rows = append(rows, rescoringRow(chunks[i], storeapi.Quantize([][]float32{vector})[0]))
			}
		}
	}
	return rows, view.Err()
}

// finishHandOver saves the index with its mark. created has all its documents.
func (b *backfill) finishHandOver(created []int64) {
	if b.m.serving != b.ix {
		return
	}

	b.ix.hasRescoringRows = true
	b.ix.changes += len(created)
	b.ix.shards.markDirty(created...)

	// A save that is in progress, such as that of an erasure, may have begun without the mark.
	save := func() { b.m.Save(func() {}) }
	if running := b.m.snapshots.saving; running != nil {
		running.waiting = append(running.waiting, save)
	} else {
		save()
	}
}
