package kbindex

import (
	"context"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
)

// A rescoring vector has a row under the hash of its chunk, like the embedder's. So it is backed up, re-encrypted and
// deleted with that chunk, and outlives any index. No event records it, so it counts for no quota and no bill.

// rescoringRows holds rescoring vectors by the hashes of their chunks.
type rescoringRows map[string]storeapi.Vectors

func rescoringRow(c storeapi.Chunk, vector []float32) storeapi.Vectors {
	return storeapi.Vectors{Hash: c.Hash, Space: uint8(pipeline.SpaceRescoring), Data: [][]float32{vector}}
}

func (r rescoringRows) has(c storeapi.Chunk) bool { return len(r[c.Hash].Data) > 0 }

// vectorsOf returns the vectors of a document's chunks, in the form of [search.SegmentDoc]. It returns nil if any is
// missing, because the backfill visits only documents that have none.
func (r rescoringRows) vectorsOf(chunks []storeapi.Chunk, rescorer models.Rescorer) (vectors [][]float32) {
	for i, c := range chunks {
		if !r.has(c) {
			if len(r) == 0 || supports(rescorer, c) {
				return nil
			}
			continue
		}

		if vectors == nil {
			vectors = make([][]float32, len(chunks))
		}
		vectors[i] = r[c.Hash].Data[0]
	}
	return vectors
}

func supports(rescorer models.Rescorer, c storeapi.Chunk) bool {
	return rescorer.SupportsPassage(embed.Input{Text: c.Text, Language: c.Language})
}

// isRescorable reports whether the rescoring model of a model applies to a document.
func isRescorable(d *kb.Document, model *models.Model) bool {
	return retrieval.IsSearchable(d) && HasVectors(d, model) && d.Live.Language == embed.English
}

func (l *loader) needsRescoringVectors(d *kb.Document) bool {
	return l.model.Rescorer != nil && isRescorable(d, l.model)
}

// readRescoringRows returns the stored vectors of some chunks. Damaged ones count as missing, because a search can do
// without them.
func (l *loader) readRescoringRows(ctx context.Context, chunks []storeapi.Chunk) (rescoringRows, error) {
	if len(chunks) == 0 {
		return rescoringRows{}, nil
	}

	found, err := l.cfg.Chunks.VectorsByHash(ctx, l.scope, l.model.Rescorer.Model(), storeio.Hashes(chunks))
	if errors.Is(err, storeapi.ErrCorrupt) || err == nil && found == nil {
		return rescoringRows{}, nil
	}
	return found, err
}

// store writes the vectors of some documents. It writes nothing, and returns grain.ErrChanged, if one of them has
// changed: its chunks may be gone, and nothing would delete the vectors then.
func (b *backfill) store(ctx context.Context, vectors []storeapi.Vectors, docs ...*kb.Document) error {
	if len(vectors) == 0 {
		return nil
	}

	// The order matters. Chunks are deleted after the index has seen their document change, and after the writers that
	// are registered by then have ended. So either the check sees the change, or the deletion waits for the write.
	attempts := make([]string, len(docs))
	for i, d := range docs {
		attempts[i] = d.Live.Attempt
	}
	defer b.m.cfg.Runs.Begin(b.rows.scope, attempts...)()

	for _, d := range docs {
		if !b.ix.isCurrent(d) || b.ix.IsRetired() { // a retired index sees no more changes
			return grain.ErrChanged
		}
	}

	// A cancelled write could still arrive after this writer has ended.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), grain.CommitTimeout)
	defer cancel()
	return b.m.cfg.Chunks.PutVectors(ctx, b.rows.fence, b.rows.scope, b.rows.model.Rescorer.Model(), vectors)
}
