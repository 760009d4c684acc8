package kbgrain

import (
	"cmp"
	"context"
	"time"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// adoptionRetry is the least time between two attempts to adopt the collections of an earlier release.
const adoptionRetry = 10 * time.Second

// vectorRecorder keeps the record of the collections that the knowledge base has filled, see [kb.VectorRecord].
type vectorRecorder struct {
	part
	host recorder

	nextAdoption time.Time
}

// vectorsWrittenMsg precedes the result of a run that has written to the external vector store. So the record is
// committed no later than the vectors that it covers.
type vectorsWrittenMsg struct {
	uid         string
	generation  int64
	collections []kb.VectorCollection
}

// vectorWriteReporter returns a function that is safe on any goroutine, or nil if there is no external store.
func (b *base) vectorWriteReporter(generation int64) func([]kb.VectorCollection) {
	if b.cfg.Vectors == nil || !b.cfg.Allows(kb.FeatureVectorRecords) {
		return nil
	}

	uid := b.kb.UID()
	return func(written []kb.VectorCollection) { b.Tell(&vectorsWrittenMsg{uid, generation, written}) }
}

// mayRecord reports whether events about an incarnation's vectors can be committed.
func (r *vectorRecorder) mayRecord(uid string) bool {
	phase := r.kb.Phase()
	return r.cfg.Allows(kb.FeatureVectorRecords) && r.Active() && r.Err() == nil && r.kb.UID() == uid &&
		(phase == kb.PhaseActive || phase == kb.PhaseDeleting)
}

func (r *vectorRecorder) recordWrite(m *vectorsWrittenMsg) {
	if r.mayRecord(m.uid) {
		r.host.record(r.kb.Generations.RecordWrite(m.generation, m.collections), nil)
		r.adopt()
	}
}

// adopt records the collections that an earlier release has filled. Until then, each empty search counts their points.
func (r *vectorRecorder) adopt() {
	gs := &r.kb.Generations
	if gs.Serving().Vectors == "" || r.cfg.Vectors == nil || !r.mayRecord(r.kb.UID()) || r.Draining() {
		return
	}
	filled := storeio.FilledBy(gs, 0)
	if len(filled.Unrecorded) == 0 || r.cfg.Now().Before(r.nextAdoption) {
		return
	}
	r.nextAdoption = r.cfg.Now().Add(adoptionRetry)

	scope, generation := r.scope(), gs.Serving().ID
	var found []kb.VectorCollection
	r.tasks.run(func(ctx context.Context) (err error) {
		found, err = filled.FindUnrecorded(ctx, r.cfg.Vectors, scope)
		return err
	}, func(err error) {
		if err == nil && r.mayRecord(scope.UID) { // otherwise the next search or write tries again
			r.host.record(r.kb.Generations.Adopt(generation, found), nil)
		}
	})
}

// abandonIfLost follows the promotion of a generation. A reindex is a remedy for lost vectors, so erasures must not
// go on waiting for those of earlier generations. If this fails, they wait for a repair.
func (r *vectorRecorder) abandonIfLost() {
	scope := r.scope()
	for _, record := range r.kb.Generations.VectorRecords() {
		if record.Generation >= r.kb.Generations.Serving().ID || record.Abandoned || r.cfg.Vectors == nil {
			continue
		}

		r.tasks.run(func(ctx context.Context) error {
			return r.cfg.Vectors.VerifyCollections(ctx, scope, storeio.CollectionsOf(record))
		}, func(err error) {
			if storeapi.HasVectorReason(err, storeapi.ReasonVectorsLost) && r.mayRecord(scope.UID) {
				r.host.record(r.kb.Generations.Abandon(record.Generation), nil)
			}
		})
	}
}

// recordRepair commits that all vectors are in the collections found, and calls done. The commit also ends the cached
// results, which may lack what the repair has written.
func (r *vectorRecorder) recordRepair(
	uid string,
	before []kb.VectorRecord,
	found []kb.VectorCollection,
	done func(error),
) {
	events := r.kb.Generations.Repaired(before, found)
	if len(events) == 0 || !r.mayRecord(uid) {
		done(nil)
		return
	}
	r.host.record(events, done)
}

// verifyAround runs a deletion from the external vector store. It fails unless the store had the knowledge base's
// collections before and afterwards, because a server without them confirms any deletion. It runs off the mailbox.
func (b *base) verifyAround(
	ctx context.Context,
	scope storeapi.Scope,
	filled storeio.Filled,
	remove func() error,
) error {
	before := filled.Verify(ctx, b.cfg.Vectors, scope)

	// What the store does have goes now, even if the deletion has to be repeated.
	if err := remove(); err != nil || before != nil {
		return cmp.Or(err, before)
	}
	return b.cfg.Vectors.VerifyCollections(ctx, scope, filled.Collections)
}
