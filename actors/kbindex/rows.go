package kbindex

import (
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// From manyDocuments on, documents of up to fewChunks are read together.
const (
	manyDocuments = 32
	fewChunks     = 16
)

// readDocuments reads chunks and vectors from the store, and records each document as loaded or corrupt.
func (l *loader) readDocuments(ctx context.Context, docs []*kb.Document) ([]search.SegmentDoc, error) {
	small, err := l.readSmall(ctx, docs)
	if err != nil && !errors.Is(err, storeapi.ErrCorrupt) { // reading them one by one finds the corrupt one
		return nil, err
	}
	out := make([]search.SegmentDoc, 0, len(docs))
	for _, d := range docs {
		doc, ok := small[d]
		if !ok {
			if doc, err = l.readDocument(ctx, d); errors.Is(err, storeapi.ErrCorrupt) {
				l.corrupt[d.ID] = keyOf(d, l.model)
				continue
			} else if err != nil {
				return nil, err
			}
		}
		out = append(out, doc)
		l.loaded.set(d.ID, keyOf(d, l.model))
	}
	return out, nil
}

// readSmall reads the small documents with one query for their chunks, and one for the vectors of each model.
func (l *loader) readSmall(ctx context.Context, docs []*kb.Document) (map[*kb.Document]search.SegmentDoc, error) {
	out := make(map[*kb.Document]search.SegmentDoc)
	rows, err := l.readSmallChunks(ctx, docs)
	if err != nil || len(rows) == 0 {
		return out, err
	}

	byModel, vectors := make(map[string][]storeapi.Chunk), make(map[string][]pipeline.Embedding)
	var rescorable []storeapi.Chunk
	for _, d := range docs {
		if l.needsVectors(d) {
			byModel[d.Live.Model] = append(byModel[d.Live.Model], rows[d.Live.Attempt]...)
		}
		if l.needsRescoringVectors(d) {
			rescorable = append(rescorable, rows[d.Live.Attempt]...)
		}
	}

	for model, all := range byModel {
		if vectors[model], err = storeio.ReadEmbeddings(ctx, l.cfg.Chunks, l.scope, model, all); err != nil {
			return nil, err
		}
	}
	rescoring, err := l.readRescoringRows(ctx, rescorable)
	if err != nil {
		return nil, err
	}

	for _, d := range docs {
		switch own, rest := rows[d.Live.Attempt], vectors[d.Live.Model]; {
		case own == nil:
		case l.needsVectors(d):
			out[d], vectors[d.Live.Model] = l.segmentDoc(ctx, d, own, rest[:len(own)], rescoring), rest[len(own):]
		default:
			out[d] = l.segmentDoc(ctx, d, own, nil, rescoring)
		}
	}
	return out, nil
}

// readSmallChunks reads the chunks of the small documents with one query, by attempt. It reads none if they are few.
func (l *loader) readSmallChunks(ctx context.Context, docs []*kb.Document) (map[string][]storeapi.Chunk, error) {
	counts := make(map[string]int)
	for _, d := range docs {
		if d.Live.Chunks <= fewChunks {
			counts[d.Live.Attempt] = d.Live.Chunks
		}
	}

	if len(counts) < manyDocuments {
		return nil, nil
	}
	return storeio.ReadAttempts(ctx, l.cfg.Chunks, l.scope, counts)
}

// readDocument reads a document's chunks and vectors from the store.
func (l *loader) readDocument(ctx context.Context, d *kb.Document) (search.SegmentDoc, error) {
	rows, err := l.readChunks(ctx, d)
	if err != nil {
		return search.SegmentDoc{}, err
	}

	var rescoring rescoringRows
	if l.needsRescoringVectors(d) {
		if rescoring, err = l.readRescoringRows(ctx, rows); err != nil {
			return search.SegmentDoc{}, err
		}
	}
	return l.withVectors(ctx, d, rows, rescoring)
}

// readChunks reads all chunks of a document's live version.
func (l *loader) readChunks(ctx context.Context, d *kb.Document) ([]storeapi.Chunk, error) {
	rows, err := storeio.ReadChunks(ctx, l.cfg.Chunks, l.scope, d.Live.Attempt)
	if err == nil && len(rows) != d.Live.Chunks {
		return nil, fmt.Errorf("%w: attempt %s has %d chunks, the journal says %d",
			storeapi.ErrCorrupt, d.Live.Attempt, len(rows), d.Live.Chunks)
	}
	return rows, err
}

// withVectors reads the vectors of a document's chunks, and returns the document as the index takes it.
func (l *loader) withVectors(
	ctx context.Context,
	d *kb.Document,
	rows []storeapi.Chunk,
	rescoring rescoringRows,
) (_ search.SegmentDoc, err error) {
	var embeddings []pipeline.Embedding
	if l.needsVectors(d) {
		embeddings, err = storeio.ReadEmbeddings(ctx, l.cfg.Chunks, l.scope, d.Live.Model, rows)
	}
	return l.segmentDoc(ctx, d, rows, embeddings, rescoring), err
}

func (l *loader) needsVectors(d *kb.Document) bool {
	return !l.model.IsNone() && HasVectors(d, l.model) && (!l.externalVectors || l.model.IsInterim(d))
}

func (l *loader) segmentDoc(
	ctx context.Context,
	d *kb.Document,
	rows []storeapi.Chunk,
	embeddings []pipeline.Embedding,
	rescoring rescoringRows,
) search.SegmentDoc {
	doc := storeio.SegmentDoc(
		d,
		d.Live.Version,
		d.Live.Attempt,
		d.Live.Content,
		storeio.PipelineChunks(rows),
		embeddings,
	)

	if l.needsRescoringVectors(d) {
		doc.RescoringVectors = rescoring.vectorsOf(rows, l.model.Rescorer)
	}
	if doc.RescoringVectors == nil && l.rescored != nil && l.rescored.HasRescoringVectors(d.ID) {
		// If they cannot be read, the backfill computes them again.
		view := l.rescored.ReadWith(search.NewBlockReader(ctx))
		doc.RescoringVectors = view.RescoringVectors(d.ID, d.Live.Attempt)
	}
	return doc
}
