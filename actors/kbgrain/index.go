package kbgrain

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// kbIndex is the search side of a knowledge base while somebody uses it.
//
// It is a cache of the store's chunks: loaded from its own snapshot where that
// is current and from the rows where it is not, and then kept in step by the
// committed events.
type kbIndex struct {
	retrieval.Index
	ready    bool
	idx      *search.Index // nil while the first load runs
	loaded   map[string]liveKey
	segments map[liveKey]*search.Segment // built by runs, not committed yet
	chunked  map[string]*ingest.Chunked  // by attempt: documents that may wait for their vectors
	kept     int                         // chunks in chunked
	waiting  []func(error)               // searches that came while it loads
	changes  int                         // applied since the last snapshot
	searches atomic.Int32                // under way
	cancel   context.CancelFunc
	renewal  *renewal     // nil when none is under way
	answers  *cache.Group // of searches on the index as it is; nil: none yet
	second   secondModel
}

// asked gives the group in which answers are kept until something changes.
func (ix *kbIndex) asked(c *cache.Cache, id journal.Identity) *cache.Group {
	if ix.answers.Dropped() {
		ix.moved()
	}
	if ix.answers == nil {
		ix.answers = c.Group(cache.Answers, id.Tenant, id.ID)
	}
	return ix.answers
}

// moved forgets the answers: from here on they may be others.
func (ix *kbIndex) moved() {
	ix.answers.End()
	ix.answers = nil
}

// liveKey identifies what of a document is in the index.
type liveKey struct {
	attempt  string
	embedded bool // with vectors that questions can be compared with
}

type indexLoadedMsg struct {
	of     *kbIndex
	idx    *search.Index
	loaded map[string]liveKey
	broken map[string]liveKey // documents whose rows are not what the journal said
	said   []*kb.Document     // as they were described
	docs   *sync.Map          // the same by id, of the first load
	batch  search.Batch       // what the load changed
	fresh  int                // documents that the snapshot lacked or had too many
	err    error
}

// ensureIndex runs f when the index is ready, loading it if need be.
func (g *kbGrain) ensureIndex(f func(error)) {
	w := g.ensureWork()
	g.dropUnreadableIndex()
	if w.index == nil {
		ctx, cancel := context.WithCancel(context.Background())
		w.index = newIndex(g.servingModel(), g.kb.Serving().Vectors)
		w.index.cancel = cancel
		g.loadIndex(ctx, true)
	}
	if w.index.idx != nil {
		w.index.idx.Use()
	}
	switch {
	case f == nil:
	case w.index.ready:
		f(nil)
	default:
		w.index.waiting = append(w.index.waiting, f)
	}
}

// wanted is what searches should see now: the documents as committed, also
// where a change of one is on its way to the journal.
func (g *kbGrain) wanted() []*kb.Document { return g.asCommitted(retrieval.Searchable) }

// asCommitted gives some of the documents; which is asked with nil for one that is not committed.
func (g *kbGrain) asCommitted(which func(*kb.Document) bool) []*kb.Document {
	changing := make(map[string]*kb.Document)
	for _, wr := range g.Uncommitted() {
		for _, e := range wr.Effects {
			if id := e.DocumentID(); id != "" {
				if _, seen := changing[id]; !seen {
					changing[id] = e.Before
				}
			}
		}
	}
	var out []*kb.Document
	for d := range g.kb.All {
		if was, ok := changing[d.ID]; ok {
			d = was
		}
		if which(d) {
			out = append(out, d)
		}
	}
	return out
}

// onTheWay counts the documents of which searches do not see all yet, as committed; nil
// when there are none.
func (g *kbGrain) onTheWay() *granaryv1.DocumentsOnTheWay {
	var n [kb.NeedVectors + 1]int
	for need := range n {
		n[need] = g.kb.Needing(kb.Need(need))
	}
	for _, wr := range g.Uncommitted() {
		for _, e := range wr.Effects {
			n[e.After.Need()]--
			n[e.Before.Need()]++
		}
	}
	out := &granaryv1.DocumentsOnTheWay{NotFound: int32(n[kb.NeedWords] + n[kb.NeedWhole]), FoundByWords: int32(n[kb.NeedVectors])}
	if out.GetNotFound()+out.GetFoundByWords() == 0 {
		return nil
	}
	return out
}

// keyOf is what searches by this model see of a document.
func keyOf(d *kb.Document, model string) liveKey {
	return liveKey{d.Live.Attempt, d.Live.Embedded && (d.Live.Model == model || d.Live.Model == "")}
}

// loadIndex brings the index to what is wanted now, on a goroutine of its own.
func (g *kbGrain) loadIndex(ctx context.Context, first bool) {
	ix := g.work.index
	l := &indexLoader{cfg: g.cfg, model: g.cfg.Models.Of(g.kb), id: g.ID(), scope: g.scope(), fence: g.Fence(), bare: ix.Vectors != "", giveWay: g.askToGiveWay,
		idx: ix.idx, loaded: ix.loaded, wanted: g.wanted(), revision: uint64(g.Committed()), first: first && len(g.kb.UID()) > 0, early: g.takeEarly()}
	go func() {
		var docs *sync.Map
		if first { // later, searches under way read the map that is there
			docs = storeDocuments(new(sync.Map), l.wanted)
		}
		err := l.run(ctx)
		g.Tell(&indexLoadedMsg{of: ix, docs: docs, idx: l.idx, loaded: l.loaded, broken: l.broken, said: l.wanted, batch: l.batch, fresh: l.fresh, err: err})
	}()
}

// indexLoaded checks what was loaded against what is wanted by now.
func (g *kbGrain) indexLoaded(ctx actor.Context, m *indexLoadedMsg) {
	if g.work == nil || g.work.index != m.of {
		if m.idx != nil {
			go m.idx.Close()
		}
		return
	}
	if errors.Is(m.err, journal.ErrFenced) {
		g.LoseOwnership(ctx)
		return
	}
	ix := m.of
	ix.idx, ix.loaded = m.idx, m.loaded
	for id, key := range m.broken {
		// One that has moved on meanwhile lost its old rows rightly.
		if d := g.kb.Document(id); m.err == nil && retrieval.Searchable(d) && keyOf(d, ix.Model) == key {
			m.err = fmt.Errorf("%w: chunks of document %s, attempt %s", journal.ErrCorrupt, id, key.attempt)
		}
	}
	if m.err != nil {
		g.Log().Error("index not loaded", "error", m.err)
		waiting := ix.waiting
		g.dropIndex()
		for _, f := range waiting {
			f(kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the index cannot be loaded; try again").After(retrieval.IndexRetry))
		}
		return
	}
	wanted, missing := m.said, false
	b := search.Batch{Revision: uint64(g.Committed())}
	changed := b.Revision != m.batch.Revision || len(m.broken)+len(ix.segments) > 0
	if changed {
		wanted = g.wanted()
		missing = ix.catchUp(&b, wanted)
	}
	ix.renewal.note(m.batch, b)
	if err := ix.idx.Apply(b); err != nil {
		g.Log().Error("index not usable", "error", err)
	}
	ix.idx.Describe(descriptionsOf(newer(wanted, m.said)))
	// What was read from the rows counts: else it is read again at each activation.
	ix.changes += m.fresh + len(b.Add) + len(b.Remove)
	if missing {
		g.reloadIndex(ix)
		return
	}
	if m.docs != nil && !changed {
		ix.Docs = m.docs
	} else {
		storeDocuments(ix.Docs, wanted)
	}
	ix.moved()
	ix.idx.Use()
	ix.ready = true
	waiting := ix.waiting
	ix.waiting = nil
	for _, f := range waiting {
		f(nil)
	}
	g.renewIndex(ix)
	g.checkpointIndex()
	g.startSecond()
}

func storeDocuments(byID *sync.Map, docs []*kb.Document) *sync.Map {
	for _, d := range docs {
		byID.Store(d.ID, d)
	}
	return byID
}

// catchUp adds to b what happened while the index was loading; true when rows
// must be read for it. Runs leave their segments, so that under steady ingestion
// the index still gets ready.
func (ix *kbIndex) catchUp(b *search.Batch, wanted []*kb.Document) (missing bool) {
	for _, d := range wanted {
		missing = ix.take(b, d) || missing
	}
	b.Remove = append(b.Remove, forgetOthers(ix.loaded, wanted)...)
	return missing
}

// applyIndex shows searches what was just committed, all of it at once.
func (g *kbGrain) applyIndex(done []*grain.Write) {
	if g.work == nil {
		return
	}
	if g.work.index == nil {
		g.swapIndex(done)
		return
	}
	if g.swapIndex(done) {
		return
	}
	ix := g.work.index
	if ix.Model != g.servingModel() && servesNow(done) != 0 {
		g.dropIndex() // nobody has prepared the next one
		return
	}
	defer ix.moved()
	changed := ix.changed(done)
	if !ix.ready {
		return
	}
	b := search.Batch{Revision: uint64(g.Committed())}
	missing := false
	for id, d := range changed {
		missing = ix.change(&b, id, d) || missing
	}
	ix.renewal.note(b)
	if err := ix.idx.Apply(b); err != nil {
		g.Log().Error("index not changed", "error", err)
	}
	var said []*kb.Document
	for id, d := range changed {
		if retrieval.Searchable(d) {
			ix.Docs.Store(id, d)
			said = append(said, d)
		}
	}
	ix.idx.Describe(descriptionsOf(said))
	ix.changes += len(b.Add) + len(b.Remove)
	if missing {
		// A segment is not at hand (it was built before the index was): read the rows.
		ix.ready = false
		g.reloadIndex(ix)
	}
	g.startSecond()
}

// reloadIndex reads the rows that are missing.
func (g *kbGrain) reloadIndex(ix *kbIndex) {
	ctx, cancel := context.WithCancel(context.Background())
	ix.cancel = cancel
	g.loadIndex(ctx, false)
}

// changed collects the documents that commits changed, in their last state. A
// search under way on an older view stops showing at once what is no more.
func (ix *kbIndex) changed(done []*grain.Write) map[string]*kb.Document {
	changed := make(map[string]*kb.Document)
	for _, wr := range done {
		for _, e := range wr.Effects {
			id := e.DocumentID()
			if id == "" {
				continue
			}
			changed[id] = e.After
			if !retrieval.Searchable(e.After) {
				ix.Docs.Delete(id)
			}
			if e.Before != nil && (e.After == nil || e.After.Attempt != e.Before.Attempt) {
				delete(ix.segments, liveKey{e.Before.Attempt, false})
				delete(ix.segments, liveKey{e.Before.Attempt, true})
				ix.dropChunked(e.Before.Attempt)
			}
		}
	}
	return changed
}

// change adds to b what a document's new state asks for; true when its rows must be read.
func (ix *kbIndex) change(b *search.Batch, id string, d *kb.Document) (missing bool) {
	if !retrieval.Searchable(d) {
		if _, there := ix.loaded[id]; there {
			b.Remove = append(b.Remove, id)
			delete(ix.loaded, id)
		}
		ix.Docs.Delete(id)
		return false
	}
	return ix.take(b, d)
}

// take adds the segment of what is live of a document to b unless the index has
// it; true when there is none.
func (ix *kbIndex) take(b *search.Batch, d *kb.Document) (missing bool) {
	key := keyOf(d, ix.Model)
	s := ix.segments[key]
	delete(ix.segments, key)
	switch {
	case ix.loaded[d.ID] == key:
		return false
	case s == nil:
		return true
	}
	b.Add = append(b.Add, s)
	ix.loaded[d.ID] = key
	if key.embedded {
		delete(ix.segments, liveKey{key.attempt, false})
		ix.dropChunked(key.attempt)
	}
	return false
}

// descriptionsOf is what is said of documents that searches see.
func descriptionsOf(docs []*kb.Document) map[string]search.Description {
	out := make(map[string]search.Description, len(docs))
	for _, d := range docs {
		out[d.ID] = search.Description{Version: d.Live.Version, Name: d.Name, Metadata: d.Metadata, Types: d.Types}
	}
	return out
}

// newer gives the documents that have changed since; both lists are by creation.
func newer(docs, since []*kb.Document) (out []*kb.Document) {
	for _, d := range docs {
		for len(since) > 0 && since[0].CreatedSeq < d.CreatedSeq {
			since = since[1:]
		}
		if len(since) == 0 || since[0] != d {
			out = append(out, d)
		}
	}
	return out
}

// maxKept is how many chunks are kept of a knowledge base; each takes some 2 KB.
const maxKept = 8192

func (ix *kbIndex) keepChunked(attempt string, c *ingest.Chunked) {
	if ix.dropChunked(attempt); ix.kept+len(c.Rows) <= maxKept {
		ix.chunked[attempt] = c
		ix.kept += len(c.Rows)
	}
}

func (ix *kbIndex) dropChunked(attempt string) {
	if c := ix.chunked[attempt]; c != nil {
		ix.kept -= len(c.Rows)
		delete(ix.chunked, attempt)
	}
}

func (ix *kbIndex) close() {
	ix.cancel()
	if ix.renewal != nil {
		ix.renewal.cancel()
	}
	if ix.idx != nil {
		// Close waits for a merge under way; the mailbox does not.
		go ix.idx.Close()
	}
}

// dropIndex frees the index; the next search loads it again.
func (g *kbGrain) dropIndex() {
	if g.work == nil {
		return
	}
	g.dropBeside(grain.MovedError())
	g.retireFormer()
	g.dropAllSides()
	if g.work.index == nil {
		return
	}
	ix := g.work.index
	g.work.index = nil
	ix.Dropped.Store(true)
	ix.moved()
	ix.close()
	for _, f := range ix.waiting {
		f(grain.TryAgain(retrieval.IndexRetry, "the index is being reloaded"))
	}
}
