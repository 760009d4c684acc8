package vectorcheck

import (
	"context"
	"slices"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxMissingNames is how many documents a result lists by name.
const maxMissingNames = 20

// Checker is a [Scan] that also finds missing vectors: List, Compare, then Reconcile.
type Checker struct {
	*Scan
	Chunks   storeapi.ChunkStore
	Filled   storeio.Filled
	Repair   bool
	Deadline time.Time // later versions are reported without verification
	Result   *granaryv1.CheckKnowledgeBaseResponse

	// RecordWrite gets the collections that a repair writes, as [ingest.Job.RecordWrite] does.
	RecordWrite func([]kb.VectorCollection)
	// Collections has all vectors after a repair that reports none as missing.
	Collections []kb.VectorCollection

	listed     []kb.VectorCollection // had the points that List has counted
	written    []kb.VectorCollection
	incomplete []incompleteVersion
	orphans    int64 // points of unreferenced attempts
}

// incompleteVersion is a document's content in one generation whose point count differs from its chunk count.
type incompleteVersion struct {
	doc *kb.Document
	*kb.Live
}

// externalVersions returns a document's contents whose vectors are in the vector store.
func externalVersions(d *kb.Document) []*kb.Live {
	return slices.DeleteFunc([]*kb.Live{d.Live, d.Next, d.Former}, func(l *kb.Live) bool {
		return l == nil || !l.Embedded || l.Vectors == ""
	})
}

// List notes whether collections are lost, and counts the stored vectors.
func (k *Checker) List(ctx context.Context) (err error) {
	if err := k.verifyRecord(ctx); err != nil {
		return err
	}
	if k.listed, err = k.findCollections(ctx); err != nil {
		return err
	}
	return k.Scan.List(ctx)
}

// AcceptLoss is the repair of a deleted knowledge base, which has nothing left to write.
func (k *Checker) AcceptLoss(ctx context.Context) (err error) {
	k.Filled.Unrecorded = nil
	if err := k.verifyRecord(ctx); err != nil {
		return err
	}
	return k.Vectors.VerifyCollections(ctx, k.Scope, nil) // the store stops reporting the loss
}

func (k *Checker) verifyRecord(ctx context.Context) error {
	store, err := storeio.RequireVectorStore(k.Vectors)
	if err != nil {
		return err
	}

	err = k.Filled.Verify(ctx, store, k.Scope)
	if k.Result.Lost = storeapi.HasVectorReason(err, storeapi.ReasonVectorsLost); k.Result.GetLost() {
		return nil
	}
	return err
}

// findCollections lists the collections that have points of the knowledge base.
func (k *Checker) findCollections(ctx context.Context) (found []kb.VectorCollection, err error) {
	for _, model := range slices.Compact(slices.Sorted(slices.Values(k.Models))) {
		filled, err := k.Vectors.FilledCollections(ctx, k.Scope, model)
		if err != nil {
			return nil, err
		}
		for _, c := range filled {
			found = append(found, kb.VectorCollection(c.VectorCollection))
		}
	}
	return found, nil
}

// confirmRepair sets Collections. It fails if one that the repair relied on was replaced meanwhile.
func (k *Checker) confirmRepair(ctx context.Context) (err error) {
	if k.Collections, err = k.findCollections(ctx); err != nil {
		return err
	}
	used := kb.VectorRecord{Collections: slices.Concat(k.listed, k.written)}
	return k.Vectors.VerifyCollections(ctx, k.Scope, storeio.CollectionsOf(used))
}

// Compare finds the incomplete versions and the orphans.
func (k *Checker) Compare(docs []*kb.Document, needed map[string]bool) {
	for _, d := range docs {
		for _, l := range externalVersions(d) {
			k.Result.Documents++
			k.Result.Chunks += int64(l.Chunks)
			if k.points[l.Model][l.Attempt] != l.Chunks {
				k.incomplete = append(k.incomplete, incompleteVersion{d, l})
			}
		}
	}
	for _, byAttempt := range k.points {
		for attempt, n := range byAttempt {
			if !needed[attempt] {
				k.orphans += int64(n)
			}
		}
	}
	k.Exclude(needed)
}

// Reconcile verifies the incomplete versions. In a repair it also rewrites them and removes the orphans.
func (k *Checker) Reconcile(ctx context.Context) error {
	for _, s := range k.incomplete {
		if !time.Now().Before(k.Deadline) { // out of time: report it unverified
			k.reportMissing(s, max(0, s.Chunks-k.points[s.Model][s.Attempt]))
		} else if err := k.verify(ctx, s); err != nil {
			return err
		}
	}
	if !k.Repair {
		k.Result.LeftOverChunks = k.orphans
		return nil
	}

	if k.Result.RemovedChunks = k.orphans; k.orphans > 0 {
		if err := k.Remove(ctx); err != nil {
			return err
		}
	}
	if k.Result.GetMissingDocuments() > 0 {
		return nil
	}
	return k.confirmRepair(ctx)
}

func (k *Checker) verify(ctx context.Context, s incompleteVersion) error {
	a := storeapi.Attempt{Scope: k.Scope, Document: s.doc.ID, Version: s.Version, ID: s.Attempt}
	embeddings, err := storeio.ReadAttemptEmbeddings(ctx, k.Chunks, k.Scope, s.Attempt, s.Model)
	if err != nil {
		return err
	}
	points := ingest.PointsOf(embeddings)
	n, err := k.Vectors.CountPoints(ctx, a, s.Model)
	switch {
	case err != nil || n == len(points) || len(embeddings) != s.Chunks: // rejected chunks have no point; missing rows mean the version was replaced
		return err
	case !k.Repair:
		k.reportMissing(s, max(1, len(points)-n))
		return nil
	}
	w := ingest.PointWriter{Verify: k.VerifyFence, Store: k.Vectors, Fence: k.Fence, Attempt: a, Model: s.Model}
	w.Record = k.noteWrite
	if err := w.Write(ctx, points); err != nil {
		return err
	}
	k.Result.WrittenChunks += int64(max(1, len(points)-n))
	if w.Cleared {
		return k.restoreOtherModels(ctx, s)
	}
	return nil
}

// noteWrite passes on each collection that the repair writes to, once.
func (k *Checker) noteWrite(written []kb.VectorCollection) {
	for _, c := range written {
		if !slices.Contains(k.written, c) {
			k.written = append(k.written, c)
			k.RecordWrite([]kb.VectorCollection{c})
		}
	}
}

// restoreOtherModels rewrites the points of the generations that share an attempt which was cleared.
func (k *Checker) restoreOtherModels(ctx context.Context, s incompleteVersion) error {
	for _, l := range externalVersions(s.doc) {
		if l.Attempt != s.Attempt || l.Model == s.Model {
			continue
		}
		if err := k.verify(ctx, incompleteVersion{s.doc, l}); err != nil {
			return err
		}
	}
	return nil
}

func (k *Checker) reportMissing(s incompleteVersion, chunks int) {
	k.Result.MissingChunks += int64(chunks)
	k.Result.MissingDocuments++
	if len(k.Result.GetMissing()) < maxMissingNames {
		k.Result.Missing = append(k.Result.Missing, s.doc.ID)
	}
}
