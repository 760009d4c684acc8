package search

import (
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// maxCachedReaders bounds the masks that are kept for one segment. A mask takes a bit per document and per chunk.
const maxCachedReaders = 256

// Reader says which documents one restricted caller may see.
type Reader struct {
	Key string // equal for callers who see the same documents
	// RuleOf returns a document's access rule, or nil if it has none. Unknown documents are hidden.
	RuleOf func(id string) (rule *kb.AccessRule, known bool)
	Allows func(*kb.AccessRule) bool

	// Hidden has the metadata keys that do not exist for the caller; see [View.HidesField].
	Hidden settings.HiddenFields
	// MayExpose reports whether an attempt of a record may have indexed such a field. Those records are hidden,
	// and so are unknown ones. It may be nil. Readers that share an [AccessCache] must agree on it.
	MayExpose func(id, attempt string) (exposes, known bool)
}

// AccessCache keeps what [View.Restrict] computes for the segments of one index. Use a new one after a rule
// changes, or a document gets another. The zero value is ready, and it is safe for concurrent use.
type AccessCache struct {
	mu       sync.Mutex
	segments map[weak.Pointer[Segment]]*segmentAccess // weak, so that merged segments are freed
}

// segmentAccess groups the documents of a segment by rule, so that a reader decides each rule once.
type segmentAccess struct {
	mu      sync.Mutex
	classes *documentClasses // nil until a search has known all documents
	masks   map[string]*mask // by Reader.Key
	charged *atomic.Int64    // bytes
}

type documentClasses struct {
	classes []documentClass
	classOf []uint32 // by document
	terms   []uint32 // by document: the sum of its chunks' lengths
}

type documentClass struct {
	rule     *kb.AccessRule
	language string
	known    bool
	withheld bool // see [Reader.MayExpose]
}

// mask is a segment as one reader sees it. Hidden documents count as deleted, and are in no statistic.
type mask struct {
	deleted              int // documents that were deleted from the segment when the mask was built
	deadDocs, deadChunks bitmap
	documents, chunks    int // visible
	total                uint64
	languageChunks       map[string]int

	mu    sync.Mutex
	walks int // of the dictionary; see [segView.visibleTerms]
	terms bitmap
}

// Restrict returns the view that a reader sees. Searching it gives the results of an index that holds only the
// visible documents: hidden ones are no candidates, and affect neither term weights nor language detection.
func (v *View) Restrict(c *AccessCache, r Reader) *View {
	out := *v
	out.segs, out.restricted, out.total = make([]segView, len(v.segs)), true, 0
	out.hidden, out.masked = r.Hidden, true
	for i, a := range c.entriesFor(v) {
		s := v.segs[i]
		m := a.maskFor(&s, r)
		s.mask, s.deadDocs, s.deadChunks = m, m.deadDocs, m.deadChunks
		s.dead, s.deadCount = s.seg.Chunks()-m.chunks, len(s.seg.docs)-m.documents
		out.segs[i] = s
		out.visibleChunks += m.chunks
		out.total += m.total
	}
	return &out
}

// population returns the number of chunks that term statistics refer to.
func (v *View) population() int {
	if v.masked {
		return v.visibleChunks
	}
	return v.chunks
}

// entriesFor returns the entry of each segment of a view, and forgets those of other segments.
func (c *AccessCache) entriesFor(v *View) []*segmentAccess {
	c.mu.Lock()
	defer c.mu.Unlock()
	out, current := make([]*segmentAccess, len(v.segs)), make(map[weak.Pointer[Segment]]*segmentAccess, len(v.segs))
	for i := range v.segs {
		key := weak.Make(v.segs[i].seg)
		if out[i] = c.segments[key]; out[i] == nil {
			out[i] = &segmentAccess{masks: make(map[string]*mask)}
		}
		current[key] = out[i]
	}
	c.segments = current
	return out
}

// maskFor returns a reader's mask. Deletions only accumulate, so their number identifies them.
func (a *segmentAccess) maskFor(s *segView, r Reader) *mask {
	a.mu.Lock()
	m, classes, complete := a.masks[r.Key], a.classes, true
	if classes == nil {
		if classes, complete = classify(s, r); complete {
			a.classes = classes
		}
	}
	a.mu.Unlock()
	if m != nil && m.deleted == s.deadCount {
		return m
	}
	if m = classes.buildMask(s, r); !complete {
		return m
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for key := range a.masks { // evicts at random
		if len(a.masks) < maxCachedReaders {
			break
		}
		delete(a.masks, key)
	}
	a.masks[r.Key] = m
	a.charge(s.seg, int64(len(a.masks)*8*(len(m.deadDocs)+len(m.deadChunks))))
	return m
}

// charge counts the masks towards the memory of their segment, for as long as their cache lives. The caller holds mu.
func (a *segmentAccess) charge(s *Segment, bytes int64) {
	if a.charged == nil {
		a.charged = new(atomic.Int64)
		browse := weak.Make(s.browse)
		runtime.AddCleanup(a, func(charged *atomic.Int64) {
			if b := browse.Value(); b != nil {
				b.maskBytes.Add(-charged.Load())
			}
		}, a.charged)
	}
	s.browse.maskBytes.Add(bytes - a.charged.Swap(bytes))
}

// classify looks up the rule of each document. complete is false if a live document is unknown, which happens
// while a commit is being applied.
func classify(s *segView, r Reader) (c *documentClasses, complete bool) {
	seg, index := s.seg, make(map[documentClass]uint32)
	c, complete = &documentClasses{classOf: make([]uint32, len(seg.docs)), terms: make([]uint32, len(seg.docs))}, true
	for i := range seg.docs {
		class := documentClass{language: seg.docs[i].language}
		class.rule, class.known = r.RuleOf(seg.docs[i].id)
		if class.known && r.MayExpose != nil && seg.docs[i].mediaType == kb.RecordType {
			class.withheld, class.known = r.MayExpose(seg.docs[i].id, seg.docs[i].attempt)
		}
		complete = complete && (class.known || s.deadDocs.has(uint32(i)))
		at, seen := index[class]
		if !seen {
			at = uint32(len(c.classes))
			index[class], c.classes = at, append(c.classes, class)
		}
		c.classOf[i] = at
		for _, n := range seg.lengths[seg.docStart[i]:seg.docStart[i+1]] {
			c.terms[i] += uint32(n)
		}
	}
	return c, complete
}

func (c *documentClasses) buildMask(s *segView, r Reader) *mask {
	allowed, chunksOf := make([]bool, len(c.classes)), make([]uint32, len(c.classes))
	for i, class := range c.classes {
		allowed[i] = class.known && !class.withheld && r.Allows(class.rule)
	}
	docs, chunks, starts := newBitmap(len(c.classOf)), newBitmap(s.seg.Chunks()), s.seg.docStart
	m := &mask{deleted: s.deadCount, languageChunks: make(map[string]int)}
	for i, class := range c.classOf {
		if allowed[class] && !s.deadDocs.has(uint32(i)) {
			docs.set(uint32(i))
			chunks.setRange(starts[i], starts[i+1])
			chunksOf[class] += starts[i+1] - starts[i]
			m.documents++
			m.total += uint64(c.terms[i])
		}
	}
	for i, n := range chunksOf {
		if n > 0 {
			m.chunks += int(n)
			m.languageChunks[c.classes[i].language] += int(n)
		}
	}
	m.deadDocs, m.deadChunks = docs.without(len(c.classOf)), chunks.without(s.seg.Chunks())
	return m
}
