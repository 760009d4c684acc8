package kb

import (
	"iter"
	"maps"
	"slices"
	"time"
)

// Documents is the part of a [KB] that holds its documents, with their indexes, totals, expiry and processing
// rules. How they are stored is private to its table: others use lookups, iterators and [Documents.View].
type Documents struct {
	owner *identity
	table table

	counts    [StateDeleting + 1]int32
	needs     [PendingReindex + 1]int32 // documents per pending stage; the first entry is not maintained
	retrying  int32                     // documents waiting for a retry
	bytes     int64                     // total source size of the newest versions, excluding tenant files
	fileBytes int64                     // total size of the tenant files that documents use
	chunks    int64                     // sum of live chunks
	vectors   []VectorTotals

	batches    map[string]*batch // nil until a batch is added
	members    map[string]int32  // number of members by archive; nil while there are none
	tombstones []tombstone       // recently deleted documents, for pagination; not in snapshots
	retention  Retention
	nextExpiry *time.Time // cache of [Documents.NextExpiry]; nil: unknown

	unindexed map[int64]struct{} // see [Documents.Unindexed]
}

// View returns the documents as they are now.
func (ds *Documents) View() View { return ds.table.share() }

// get returns a document, or nil.
func (ds *Documents) get(id string) *Document { return ds.table.borrow().Get(id) }

// put replaces old with now. old is nil for the newest document, and now for one that is removed.
func (ds *Documents) put(old, now *Document) {
	ds.table.put(old, now, ds.owner.revision+1)
	if old != nil {
		ds.count(groupOf(old).negated(), old.CreatedSeq)
		ds.countUnindexed(old, -1)
	}
	if now != nil {
		ds.count(groupOf(now), now.CreatedSeq)
		ds.countUnindexed(now, 1)
	}
	ds.trackExpiry(old, now)
}

// count adds a group, which may be negative, to the totals. first is a lower bound of its CreatedSeq.
func (ds *Documents) count(g Group, first int64) {
	d, by := g.Sample, int32(g.Documents)
	ds.needs[d.PendingStage()] += by
	if d.awaitsRetry() {
		ds.retrying += by
	}
	ds.counts[d.State] += by
	if d.Source.File == "" {
		ds.bytes += g.SourceBytes
	} else {
		ds.fileBytes += g.SourceBytes
	}
	ds.chunks += g.Chunks
	ds.countVectors(g)
	ds.countMember(d, by)
	ds.countBatch(d, by, first)
}

// VectorKind is the model and the vector store of a document's vectors.
type VectorKind struct {
	Model, Store string
	Built        bool // the generation that is being built has the document too
}

// IsStale reports whether the vectors belong to another model or vector store, and must be replaced.
func (v VectorKind) IsStale(model, store string) bool {
	return v.Model != "" && v.Model != model || v.Store != store
}

// VectorKind describes the document's vectors. It reports false if semantic search cannot find the document. It accepts nil.
func (d *Document) VectorKind() (VectorKind, bool) {
	if !d.hasVectors() {
		return VectorKind{}, false
	}
	return VectorKind{d.Live.Model, d.Live.Vectors, d.Next != nil}, true
}

// VectorTotals counts the documents with one kind of vectors.
type VectorTotals struct {
	VectorKind
	Documents int
	Chunks    int64
}

// Vectors returns the totals of each kind of vectors. The result is valid until the next event.
func (ds *Documents) Vectors() []VectorTotals { return ds.vectors }

func (ds *Documents) countVectors(g Group) {
	kind, ok := g.Sample.VectorKind()
	if !ok {
		return
	}
	at := slices.IndexFunc(ds.vectors, func(t VectorTotals) bool { return t.VectorKind == kind })
	if at < 0 {
		at, ds.vectors = len(ds.vectors), append(ds.vectors, VectorTotals{VectorKind: kind})
	}
	t := &ds.vectors[at]
	if t.Documents, t.Chunks = t.Documents+g.Documents, t.Chunks+g.Chunks; t.Documents == 0 {
		ds.vectors = slices.Delete(ds.vectors, at, at+1)
	}
}

// addTombstone keeps the list position of a document that was erased.
func (ds *Documents) addTombstone(d *Document) {
	ds.tombstones = append(ds.tombstones[max(0, len(ds.tombstones)+1-maxTombstones):], tombstone{d.ID, d.CreatedSeq})
}

// withBytes visits the documents whose newest source has this hash, oldest first.
func (ds *Documents) withBytes(hash string, yield func(*Document) bool) {
	ds.table.borrow().withKey(keyHash, hash, func(p *page, r row) bool { return yield(p.document(r, nil)) })
}

// firstWithBytes returns the oldest of those documents that matches, or nil.
func (ds *Documents) firstWithBytes(hash string, match func(*Document) bool) (first *Document) {
	ds.withBytes(hash, func(d *Document) bool {
		if match(d) {
			first = d
		}
		return first == nil
	})
	return first
}

// fromOrigin returns the document with the given origin, or nil.
func (ds *Documents) fromOrigin(origin string) *Document {
	return ds.table.borrow().find(keyOrigin, origin)
}

// SourceBytes returns the total source size of the newest versions, excluding tenant files.
func (ds *Documents) SourceBytes() int64 { return ds.bytes }

// FileBytes returns the total source size of the documents created from tenant files.
func (ds *Documents) FileBytes() int64 { return ds.fileBytes }

// Chunks counts the chunks searches see.
func (ds *Documents) Chunks() int64 { return ds.chunks }

// Len counts documents, those being deleted included.
func (ds *Documents) Len() int { return ds.table.size }

// Count counts documents in a state.
func (ds *Documents) Count(s DocumentState) int { return int(ds.counts[s]) }

// Pending counts the documents that are queued or being processed.
func (ds *Documents) Pending() int {
	n := 0
	for s := StateQueued; s <= StateIndexing; s++ {
		n += int(ds.counts[s])
	}
	return n
}

// All is [View.All] of the current documents.
func (ds *Documents) All(yield func(*Document) bool) { ds.View().All(yield) }

// Where is [View.Where] of the current documents.
func (ds *Documents) Where(match func(sample *Document) bool) iter.Seq[*Document] {
	return ds.View().Where(match)
}

// tombstone keeps the list position of a deleted document.
type tombstone struct {
	id  string
	seq int64 // of its creation
}

// maxTombstones is the number of deleted entries whose list position is kept.
const maxTombstones = 1000

func (d *Document) liveChunks() int64 {
	if d.Live == nil || d.State == StateDeleting {
		return 0
	}
	return int64(d.Live.Chunks)
}

// IsIndexed reports whether a document is READY, and the search index has the fields of its newest version.
func (d *Document) IsIndexed() bool {
	l, c := d.Live, &d.Content
	return d.State == StateReady && l != nil && l.Chunks > 0 && l.Version == d.Version && c.MediaType != "" &&
		l.MediaType == c.MediaType && l.Language == c.Language && l.Title == c.Title && l.Date.Equal(c.Date)
}

// Unindexed returns the CreatedSeq of the documents that fail [Document.IsIndexed], in no order.
func (ds *Documents) Unindexed() []int64 { return slices.Collect(maps.Keys(ds.unindexed)) }

func (ds *Documents) countUnindexed(d *Document, by int32) {
	switch {
	case d.IsIndexed():
	case by < 0 && len(ds.unindexed) == 1:
		ds.unindexed = nil
	case by < 0:
		delete(ds.unindexed, d.CreatedSeq)
	case ds.unindexed == nil:
		ds.unindexed = map[int64]struct{}{d.CreatedSeq: {}}
	default:
		ds.unindexed[d.CreatedSeq] = struct{}{}
	}
}
