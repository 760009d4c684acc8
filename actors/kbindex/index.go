package kbindex

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
)

// index is a search engine together with the record of which document attempts it contains.
type index struct {
	retrieval.Index
	model    *models.Model
	engine   *search.Index // nil during the first load
	ready    bool
	leaving  bool // it is evicted when its searches have ended, and new ones wait
	loaded   contents
	behind   map[string]*kb.Document // committed changes that the engine lacks, by id; nil for an erased document
	cancel   context.CancelFunc      // cancels the load in progress
	waiting  []func(error)           // searches that arrived during a load
	searches atomic.Int32            // in progress
	results  *cache.Group            // cached search results for the current content; nil: none yet
	texts    *retrieval.TextCache    // nil: none yet
	changes  int                     // documents changed since the last snapshot

	segments    map[segmentKey]*search.Segment // built by runs, not committed yet
	chunked     map[string]*ingest.Chunked     // by attempt: documents that may have to wait for their vectors
	chunkedRows int                            // total rows in chunked

	renewal  *renewal // nil unless one is in progress
	backfill backfillState
	shards   shardState

	// hasRescoringRows means that each rescoring vector of the index is known to have a row. Before format 9, the
	// index had the only copy. The stored index repeats this mark, so that it hands its vectors over only once.
	hasRescoringRows bool
}

// segmentKey identifies the indexed content of a document.
type segmentKey struct {
	attempt string
	model   string // of its vectors; "": only keyword search finds it
}

// keyOf returns the content of a document that searches with this model see.
func keyOf(d *kb.Document, model *models.Model) segmentKey {
	if name := cmp.Or(d.Live.Model, model.Name()); d.Live.Embedded &&
		(name == model.Name() || name == model.InterimName()) {
		return segmentKey{d.Live.Attempt, name}
	}
	return segmentKey{attempt: d.Live.Attempt}
}

// HasVectors reports whether semantic search with this model can find a searchable document.
func HasVectors(d *kb.Document, model *models.Model) bool { return keyOf(d, model).model != "" }

func newIndex(model *models.Model, vectors string) *index {
	return &index{
		Index:    retrieval.Index{Model: model.Name(), Vectors: vectors, Docs: new(retrieval.Documents)},
		model:    model,
		behind:   make(map[string]*kb.Document),
		segments: make(map[segmentKey]*search.Segment),
		chunked:  make(map[string]*ingest.Chunked),
		cancel:   func() {},
	}
}

// selectFor points a search at the index and its caches.
func (ix *index) selectFor(t *retrieval.Target, c *cache.Cache, id storeapi.Identity) {
	ix.engine.CountSearch()
	t.Index, t.Engine = &ix.Index, ix.engine
	t.Results, t.Texts = ix.resultCache(c, id), ix.textCache(c, id)
}

// resultCache returns the cache group for search results. It is valid until the index changes.
func (ix *index) resultCache(c *cache.Cache, id storeapi.Identity) *cache.Group {
	if ix.results.Dropped() {
		ix.invalidateResults()
	}
	if ix.results == nil {
		ix.results = c.Group(cache.Answers, id.Tenant, id.ID)
	}
	return ix.results
}

// textCache returns the cache for the texts of hits. It is valid as long as the index serves.
func (ix *index) textCache(c *cache.Cache, id storeapi.Identity) *retrieval.TextCache {
	if ix.texts == nil || ix.texts.Dropped() {
		ix.texts.End()
		ix.texts = retrieval.NewTextCache(c, id)
	}
	return ix.texts
}

// clearCaches removes the results and texts of an index that no longer serves.
func (ix *index) clearCaches() {
	ix.invalidateResults()
	ix.texts.End()
	ix.texts = nil
}

func (ix *index) invalidateResults() {
	ix.results.End()
	ix.results = nil
}

// collectChanges notes the final state of each document that the commits changed.
func (ix *index) collectChanges(done []*grain.Write) {
	for _, wr := range done {
		for _, e := range wr.Effects {
			if e.Rebound {
				ix.RuleChanges.Add(1)
			}

			id := e.DocumentID()
			if id == "" {
				continue
			}
			ix.behind[id] = e.After
			ix.texts.Remove(e.Before)
			ix.Changes.Add(e.Before, e.After)
			if retrieval.IsSearchable(e.Before) && e.After != nil && e.Before.Access() != e.After.Access() {
				ix.RuleChanges.Add(1)
			}
			if e.Before != nil && (e.After == nil || e.After.Attempt != e.Before.Attempt) {
				for _, model := range [...]string{"", ix.Model, ix.model.InterimName(), e.Before.Model} {
					delete(ix.segments, segmentKey{e.Before.Attempt, model})
				}
				ix.dropChunked(e.Before.Attempt)
			}
		}
	}
}

// applyChanges moves the index to a revision, atomically. It returns the changed documents for which it has no segment.
func (ix *index) applyChanges(revision int64, docs kb.View) (missing []*kb.Document, err error) {
	b, described := search.Batch{Revision: uint64(revision)}, make(map[string]search.Description)
	for id, d := range ix.behind {
		if ix.addChange(&b, id, d) {
			missing = append(missing, d)
		}
		if retrieval.IsSearchable(d) {
			described[id] = descriptionOf(d)
		}
	}
	ix.behind = make(map[string]*kb.Document)

	ix.renewal.record(b)
	err = ix.engine.Apply(b)
	ix.Docs.Store(docs)
	ix.engine.Describe(described)
	ix.changes += b.Changes()
	return missing, err
}

// addChange adds a document's new state to b. It reports whether the document's rows must be read.
func (ix *index) addChange(b *search.Batch, id string, d *kb.Document) (missing bool) {
	if !retrieval.IsSearchable(d) {
		if ix.loaded.remove(id) {
			b.Remove = append(b.Remove, id)
		}
		return false
	}
	return ix.addLive(b, d)
}

// addLive adds the segment of a document's live version to b, unless the index has it already. It reports
// whether that segment is missing.
func (ix *index) addLive(b *search.Batch, d *kb.Document) (missing bool) {
	key := keyOf(d, ix.model)
	s := ix.segments[key]
	delete(ix.segments, key)
	switch {
	case ix.loaded.has(d.ID, key):
		return false
	case s == nil:
		return true
	}
	b.AddDocument(s, d.ID)
	ix.loaded.set(d.ID, key)
	ix.shards.markDirty(d.CreatedSeq)
	if key.model != "" {
		delete(ix.segments, segmentKey{attempt: key.attempt})
		ix.dropChunked(key.attempt)
	}
	return false
}

// maxChunkedRows limits the chunks that a knowledge base keeps for paused runs. Each takes about 2 KB.
const maxChunkedRows = 8192

func (ix *index) keepChunked(attempt string, c *ingest.Chunked) {
	ix.dropChunked(attempt)
	if ix.chunkedRows+len(c.Rows) <= maxChunkedRows {
		ix.chunked[attempt] = c
		ix.chunkedRows += len(c.Rows)
	}
}

func (ix *index) dropChunked(attempt string) {
	if c := ix.chunked[attempt]; c != nil {
		ix.chunkedRows -= len(c.Rows)
		delete(ix.chunked, attempt)
	}
}

// close cancels the load and frees the engine. Searches in progress keep their views.
func (ix *index) close() {
	ix.cancel()
	if ix.engine != nil {
		go ix.engine.Close() // Close waits for a running merge, and the mailbox must not
	}
}

func corruptError(document string, key segmentKey) error {
	return fmt.Errorf("%w: chunks of document %s, attempt %s", storeapi.ErrCorrupt, document, key.attempt)
}

// hasSegment reports whether the index has the content that a run's segment was kept for.
func (ix *index) hasSegment(key segmentKey, s *search.Segment) bool {
	for id, attempt := range s.Attempts {
		if attempt == key.attempt {
			return ix.loaded.has(id, key)
		}
	}
	return false
}
