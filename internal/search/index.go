package search

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"granary.dev/granary/internal/fair"
)

// ErrClosed is returned by a method that changes an index after Close.
var ErrClosed = errors.New("search: the index is closed")

// Options configure an [Index].
type Options struct {
	// Memory is the node's memory limit, against which the index counts until it is closed. Nil
	// means no limit.
	Memory *Memory
	// Owner is the knowledge base that the memory is attributed to.
	Owner Owner
	// Evict asks the owner to evict the index by closing it, because other indexes need the
	// memory. It must not block, and the owner may decline. If it is nil, the index is never
	// evicted.
	Evict func(*Index)
	// IsReplica reports whether another node owns the index, so that it gives way to all others. It must not block,
	// and may be nil.
	IsReplica func() bool
	// Gate paces the merges. It may be nil.
	Gate *fair.Gate
	// Authentic tells [Load] that the snapshot cannot have been forged. The checksum then replaces
	// the validation of every posting.
	Authentic bool
	// Vectors gives [Load] the vectors that a snapshot omits, see [Snapshot.OmitVectors].
	Vectors VectorSource
	// Shards has the stored shards. It is needed once the index has one that is read in place, or is told that it could.
	Shards ShardSource
}

// Index is the search index of one knowledge base. It is safe for concurrent use. Writers are
// serialised, and readers never wait.
type Index struct {
	mu        sync.Mutex // held by writers, for microseconds
	view      atomic.Pointer[View]
	merging   chan struct{} // closed when the running merge ends; nil if none runs
	closed    bool
	ctx       context.Context // cancels merges
	stop      context.CancelFunc
	merges    sync.WaitGroup
	options   Options
	holder    atomic.Pointer[holder]
	usage     *indexUsage  // account in options.Memory
	idleState atomic.Int32 // how recently documents changed, see [Index.tick]

	mergeWaiters  atomic.Int32 // callers that wait for the running merge
	deferredUntil atomic.Int64 // in Unix nanoseconds, see [Index.DeferMerges]

	residency residency
}

// New returns an empty index at revision 0. It starts no goroutine.
func New(opt Options) *Index {
	return newIndex(&View{shared: new(viewShared)}, opt)
}

func newIndex(v *View, opt Options) *Index {
	v.layOut()
	x := &Index{options: opt}
	x.residency.opening = semaphore.NewWeighted(1)
	x.Transfer(opt.Evict, opt.IsReplica)
	x.options.Evict, x.options.IsReplica = nil, nil // they would keep the first holder in memory

	x.ctx, x.stop = context.WithCancel(context.Background())
	x.view.Store(v)
	if opt.Memory != nil {
		opt.Memory.register(x)
	}
	return x
}

// holder is whoever uses an index, and closes it.
type holder struct {
	evict     func(*Index)
	isReplica func() bool
}

// Transfer gives an evictable index to another holder. It replaces [Options.Evict] and [Options.IsReplica].
func (x *Index) Transfer(evict func(*Index), isReplica func() bool) {
	x.holder.Store(&holder{evict, isReplica})
}

// View returns the current state.
func (x *Index) View() *View { return x.view.Load() }

// Batch is a change that becomes visible to searches atomically.
type Batch struct {
	Revision uint64     // of the knowledge base after the change
	Add      []*Segment // each document replaces the live one with its id
	Append   []*Segment // like Add, and much faster, for documents that the index does not have
	Shards   []*Shard   // like Append, without the documents that were dropped; the index takes them over
	// Partial is like Add, for only some documents of each segment, by id.
	Partial map[*Segment][]string
	// Attach replaces a document only if its live version and attempt are the same, and is ignored
	// otherwise. So vectors that arrive after a document was replaced or removed do not bring it
	// back.
	Attach []*Segment
	Remove []string // document ids, removed before anything is added; unknown ones are ignored
}

// AddDocument adds one document of a segment, which may hold others.
func (b *Batch) AddDocument(s *Segment, id string) {
	switch {
	case len(s.docs) == 1:
		b.Add = append(b.Add, s)
	case b.Partial == nil:
		b.Partial = map[*Segment][]string{s: {id}}
	default:
		b.Partial[s] = append(b.Partial[s], id)
	}
}

// Changes counts the segments and documents that the batch lists.
func (b *Batch) Changes() int {
	n := len(b.Add) + len(b.Append) + len(b.Shards) + len(b.Attach) + len(b.Remove)
	for _, ids := range b.Partial {
		n += len(ids)
	}
	return n
}

// Apply publishes the next view. Within a batch, later segments win. The only error is
// [ErrClosed], after Close.
func (x *Index) Apply(b Batch) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return ErrClosed
	}
	e := edit{view: x.view.Load()}
	e.begin()
	for _, id := range b.Remove {
		e.remove(id)
	}
	for _, s := range b.Add {
		for i := range s.docs {
			e.remove(s.docs[i].id)
		}
		e.add(segView{seg: s})
	}
	for _, s := range b.Append {
		e.add(segView{seg: s})
	}
	for _, s := range b.Shards {
		e.add(s.part)
	}
	for s, ids := range b.Partial {
		e.addPartial(s, ids)
	}
	for _, s := range b.Attach {
		e.attach(s)
	}
	if b.Changes() > 0 {
		x.idleState.Store(stateChanged)
	}
	x.publish(e.segs, b.Revision)
	return nil
}

// ReplaceWith atomically replaces the contents of x with those of by, and closes by. A running merge has
// no effect, because none of its sources remain.
func (x *Index) ReplaceWith(by *Index) error {
	by.mu.Lock()
	by.closed = true
	by.stop()
	by.updateUsage()
	by.mu.Unlock()
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return ErrClosed
	}
	next := *by.View()
	x.view.Store(&next)
	x.idleState.Store(stateChanged)
	x.updateUsage()
	return nil
}

// publish stores the next view and starts merging when there is something to
// merge. The caller holds mu.
func (x *Index) publish(segs []segView, revision uint64) {
	old := x.view.Load()
	segs = slices.DeleteFunc(segs, func(s segView) bool { return s.deadCount == len(s.seg.docs) })
	next := &View{segs: segs, revision: revision, analyzer: old.analyzer, shared: old.shared}
	next.layOut()
	x.view.Store(next)
	old.closeShardsExcept(next)
	x.updateUsage()
	x.startMerging()
}

// startMerging starts the merge loop if a merge is due. The caller holds mu.
func (x *Index) startMerging() {
	if x.merging == nil && !x.closed && len(x.nextMerge()) > 0 {
		x.merging = make(chan struct{})
		x.merges.Go(x.mergeLoop)
	}
}

// endMerge signals that the running merge has ended. The caller holds mu.
func (x *Index) endMerge() {
	close(x.merging)
	x.merging = nil
}

// Close stops merging and waits for it. Views stay usable. It is idempotent.
func (x *Index) Close() {
	x.mu.Lock()
	x.closed = true
	x.stop()
	x.updateUsage()
	x.View().closeShardsExcept(nil)
	x.mu.Unlock()
	x.merges.Wait()
}

// edit is a copy-on-write change to the list of segments. It never modifies the segments or
// bitmaps of the old view.
type edit struct {
	view  *View
	segs  []segView
	owned []bool // the bitmaps of segs[i] are private copies
}

func (e *edit) begin() {
	e.segs = make([]segView, len(e.view.segs), len(e.view.segs)+1)
	copy(e.segs, e.view.segs)
	e.owned = make([]bool, len(e.segs), len(e.segs)+1)
}

func (e *edit) add(s segView) {
	e.segs = append(e.segs, s)
	e.owned = append(e.owned, false)
}

// addPartial adds a segment in which only the given documents are live.
func (e *edit) addPartial(s *Segment, ids []string) {
	live := make(map[string]bool, len(ids))
	for _, id := range ids {
		e.remove(id)
		live[id] = true
	}
	e.add(segView{seg: new(*s)}) // merges tell segments apart by address, and its other documents may follow later
	for doc := range s.docs {
		if !live[s.docs[doc].id] {
			e.removeAt(len(e.segs)-1, uint32(doc))
		}
	}
}

// remove marks the live document with that id as dead.
func (e *edit) remove(id string) {
	for i := range e.segs {
		if doc, ok := e.segs[i].seg.find(id); ok && !e.segs[i].deadDocs.has(doc) {
			e.removeAt(i, doc)
		}
	}
}

func (e *edit) removeAt(i int, doc uint32) {
	s := &e.segs[i]
	if !e.owned[i] {
		s.deadDocs = cloneBitmap(s.deadDocs, len(s.seg.docs))
		s.deadChunks = cloneBitmap(s.deadChunks, s.seg.Chunks())
		e.owned[i] = true
	}
	s.markDead(doc)
}

// attach adds the documents of s whose live version and attempt are the same.
func (e *edit) attach(s *Segment) {
	e.add(segView{seg: s})
	last := len(e.segs) - 1
	for doc := range s.docs {
		at, old, ok := e.findSameAttempt(s, doc, last)
		if !ok {
			e.removeAt(last, uint32(doc))
			continue
		}
		e.removeAt(at, old)
	}
}

// findSameAttempt finds the live document with the id, version and attempt of document d.
func (e *edit) findSameAttempt(of *Segment, d, before int) (at int, doc uint32, ok bool) {
	want, version := &of.docs[d], of.descs[d].Load().version
	for i := range e.segs[:before] {
		s := &e.segs[i]
		if doc, found := s.seg.find(want.id); found && !s.deadDocs.has(doc) {
			return i, doc, s.seg.descs[doc].Load().version == version && s.seg.docs[doc].attempt == want.attempt
		}
	}
	return 0, 0, false
}

func cloneBitmap(b bitmap, n int) bitmap {
	out := newBitmap(n)
	copy(out, b)
	return out
}
