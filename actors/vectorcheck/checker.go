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
	Repair   bool
	Deadline time.Time // later versions are reported without verification
	Result   *granaryv1.CheckKnowledgeBaseResponse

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
	if !k.Repair || k.orphans == 0 {
		k.Result.LeftOverChunks = k.orphans
		return nil
	}
	k.Result.RemovedChunks = k.orphans
	return k.Remove(ctx)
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
	if err := w.Write(ctx, points); err != nil {
		return err
	}
	k.Result.WrittenChunks += int64(max(1, len(points)-n))
	if w.Cleared {
		return k.restoreOtherModels(ctx, s)
	}
	return nil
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
