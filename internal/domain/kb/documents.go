package kb

import (
	"slices"
	"sort"
)

// Documents is the part of a [KB] that holds its documents, with their indexes, totals, expiry and processing
// rules. How they are stored is private to this file: others use lookups, iterators and [Documents.View].
type Documents struct {
	owner  *identity
	list   []*Document // by creation
	lookup *lookup     // nil while there are few documents

	counts    [StateDeleting + 1]int32
	needs     [PendingVectors + 1]int32 // documents per pending stage; the first entry is not maintained
	retrying  int32                     // documents waiting for a retry
	bytes     int64                     // total source size of the newest versions, excluding tenant files
	fileBytes int64                     // total size of the tenant files that documents use
	chunks    int64                     // sum of live chunks

	batches    map[string]*batch // nil until a batch is added
	members    map[string]int32  // number of members by archive; nil while there are none
	tombstones []tombstone       // recently deleted documents, for pagination; not in snapshots
	retention  Retention
	expiring   expiries // documents by expiry time

	unindexed map[int64]struct{} // see [Documents.Unindexed]
}

// View is the documents of a knowledge base at one revision. It is immutable, so any goroutine may read it.
type View struct{ list []*Document }

// View returns the documents as they are now.
func (ds *Documents) View() View { return View{slices.Clone(ds.list)} }

// Borrow is like [Documents.View] and costs nothing, but is valid only until the next event.
func (ds *Documents) Borrow() View { return View{ds.list} }

// Len counts the documents, including those that are being deleted.
func (v View) Len() int { return len(v.list) }

// All visits the documents in order of creation.
func (v View) All(yield func(*Document) bool) { slices.Values(v.list)(yield) }

// Between returns the documents whose CreatedSeq is from first to last.
func (v View) Between(first, last int64) View {
	from := sort.Search(len(v.list), func(i int) bool { return v.list[i].CreatedSeq >= first })
	to := sort.Search(len(v.list), func(i int) bool { return v.list[i].CreatedSeq > last })
	return View{v.list[from:max(from, to)]}
}

// Backward visits the documents, the newest first.
func (v View) Backward(yield func(*Document) bool) {
	slices.Backward(v.list)(func(_ int, d *Document) bool { return yield(d) })
}

// get returns a document, or nil.
func (ds *Documents) get(id string) *Document {
	if ds.lookup != nil {
		return ds.lookup.byID[id]
	}
	for _, d := range ds.list {
		if d.ID == id {
			return d
		}
	}
	return nil
}

// reserve makes room for the n documents of a snapshot.
func (ds *Documents) reserve(n int) {
	if n > 0 {
		ds.list = make([]*Document, 0, n)
	}
	if n > maxLinearScan {
		ds.lookup = newLookup(n)
	}
}

// put replaces old with now. old is nil for the newest document, and now for one that is removed.
func (ds *Documents) put(old, now *Document) {
	switch {
	case old == nil:
		ds.list = append(ds.list, now)
	case now == nil:
		at := ds.indexAtSeq(old.CreatedSeq)
		ds.list = slices.Delete(ds.list, at, at+1)
	default:
		ds.list[ds.indexAtSeq(now.CreatedSeq)] = now
	}
	ds.count(old, -1)
	ds.count(now, 1)
	ds.schedule(old, now)
	switch {
	case ds.lookup != nil:
		ds.lookup.move(old, now)
	case len(ds.list) > maxLinearScan:
		ds.lookup = newLookup(2 * maxLinearScan)
		for _, d := range ds.list {
			ds.lookup.move(nil, d)
		}
	}
}

// count adds a document to the totals, or subtracts it. It accepts nil.
func (ds *Documents) count(d *Document, by int32) {
	if d == nil {
		return
	}
	ds.needs[d.PendingStage()] += by
	if d.awaitsRetry() {
		ds.retrying += by
	}
	ds.counts[d.State] += by
	ds.bytes += int64(by) * d.Source.Stored()
	ds.fileBytes += int64(by) * (d.Source.Size - d.Source.Stored())
	ds.chunks += int64(by) * d.liveChunks()
	ds.countMember(d, by)
	ds.countBatch(d, by)
	ds.countUnindexed(d, by)
}

// addTombstone keeps the list position of a document that was erased.
func (ds *Documents) addTombstone(d *Document) {
	ds.tombstones = append(ds.tombstones[max(0, len(ds.tombstones)+1-maxTombstones):], tombstone{d.ID, d.CreatedSeq})
}

// maxLinearScan is the number of documents up to which lookups scan the list. Most knowledge bases
// are small, and the maps cost 600 bytes even for one document.
const maxLinearScan = 8

// lookup indexes the documents of a larger knowledge base. The hash and origin indexes refer to
// documents by CreatedSeq.
type lookup struct {
	byID       map[string]*Document
	byHash     map[string]int64   // source hash → oldest document with such bytes
	duplicates map[string][]int64 // the others with such bytes, oldest first
	byOrigin   map[string]int64
}

func newLookup(size int) *lookup {
	return &lookup{byID: make(map[string]*Document, size), byHash: make(map[string]int64, size),
		duplicates: make(map[string][]int64), byOrigin: make(map[string]int64, size)}
}

// indexAtSeq returns the index of the first document created at or after seq.
func (ds *Documents) indexAtSeq(seq int64) int {
	at, _ := slices.BinarySearchFunc(ds.list, seq, func(d *Document, want int64) int {
		return int(min(max(d.CreatedSeq-want, -1), 1))
	})
	return at
}

// lookupKeys returns the source hash and origin of a document that is not being deleted.
func (d *Document) lookupKeys() (hash, origin string) {
	if d == nil || d.State == StateDeleting {
		return "", ""
	}
	return d.Source.SHA256, d.Origin
}

// withBytes visits the documents whose newest source has this hash, oldest first.
func (ds *Documents) withBytes(hash string, yield func(*Document) bool) {
	if hash == "" {
		return
	}
	if ds.lookup == nil {
		for _, d := range ds.list {
			if has, _ := d.lookupKeys(); has == hash && !yield(d) {
				return
			}
		}
		return
	}
	first, found := ds.lookup.byHash[hash]
	if !found || !yield(ds.list[ds.indexAtSeq(first)]) {
		return
	}
	for _, seq := range ds.lookup.duplicates[hash] {
		if !yield(ds.list[ds.indexAtSeq(seq)]) {
			return
		}
	}
}

// fromOrigin returns the document with the given origin, or nil.
func (ds *Documents) fromOrigin(origin string) *Document {
	if origin == "" {
		return nil
	}
	if ds.lookup != nil {
		if seq, found := ds.lookup.byOrigin[origin]; found {
			return ds.list[ds.indexAtSeq(seq)]
		}
		return nil
	}
	at := slices.IndexFunc(ds.list, func(d *Document) bool {
		_, from := d.lookupKeys()
		return from == origin
	})
	if at < 0 {
		return nil
	}
	return ds.list[at]
}

// move updates the indexes after old changed to now.
func (l *lookup) move(old, now *Document) {
	if now == nil {
		delete(l.byID, old.ID)
	} else {
		l.byID[now.ID] = now
	}
	hadHash, hadOrigin := old.lookupKeys()
	hash, origin := now.lookupKeys()
	if hadHash != hash {
		l.dropHash(hadHash, old)
		l.addHash(hash, now)
	}
	if hadOrigin == origin {
		return
	}
	if hadOrigin != "" && l.byOrigin[hadOrigin] == old.CreatedSeq {
		delete(l.byOrigin, hadOrigin)
	}
	if _, taken := l.byOrigin[origin]; origin != "" && !taken {
		l.byOrigin[origin] = now.CreatedSeq
	}
}

func (l *lookup) addHash(hash string, d *Document) {
	if hash == "" {
		return
	}
	first, found := l.byHash[hash]
	if !found {
		l.byHash[hash] = d.CreatedSeq
		return
	}
	twin := max(first, d.CreatedSeq)
	l.byHash[hash] = min(first, d.CreatedSeq)
	at, _ := slices.BinarySearch(l.duplicates[hash], twin)
	l.duplicates[hash] = slices.Insert(l.duplicates[hash], at, twin)
}

func (l *lookup) dropHash(hash string, d *Document) {
	if hash == "" {
		return
	}
	twins := l.duplicates[hash]
	switch {
	case l.byHash[hash] != d.CreatedSeq:
		if at, found := slices.BinarySearch(twins, d.CreatedSeq); found {
			twins = slices.Delete(twins, at, at+1)
		}
	case len(twins) == 0:
		delete(l.byHash, hash)
	default:
		l.byHash[hash] = twins[0]
		twins = twins[1:]
	}
	if len(twins) == 0 {
		delete(l.duplicates, hash)
		return
	}
	l.duplicates[hash] = twins
}

// SourceBytes returns the total source size of the newest versions, excluding tenant files.
func (ds *Documents) SourceBytes() int64 { return ds.bytes }

// FileBytes returns the total source size of the documents created from tenant files.
func (ds *Documents) FileBytes() int64 { return ds.fileBytes }

// Chunks counts the chunks searches see.
func (ds *Documents) Chunks() int64 { return ds.chunks }

// Len counts documents, those being deleted included.
func (ds *Documents) Len() int { return len(ds.list) }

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

// All visits every document in order of creation until yield says stop.
func (ds *Documents) All(yield func(*Document) bool) {
	for _, d := range ds.list {
		if d != nil && !yield(d) { // nil: deleted meanwhile
			return
		}
	}
}

// After visits the documents created after a sequence number, in order, until
// yield says stop.
func (ds *Documents) After(seq int64, yield func(*Document) bool) {
	for _, d := range ds.list[ds.indexAtSeq(seq+1):] {
		if !yield(d) {
			return
		}
	}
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
