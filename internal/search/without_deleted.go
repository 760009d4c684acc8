package search

import (
	"maps"
	"slices"
	"sync"
)

// liveView caches [View.WithoutDeleted].
type liveView struct {
	once sync.Once
	view *View
}

// WithoutDeleted returns the view with statistics that omit deleted documents. They usually count until their
// segment is merged, which is faster, but happens at another time in each copy of an index.
func (v *View) WithoutDeleted() *View {
	if v.masked {
		return v
	}

	v.liveOnly.once.Do(func() { v.liveOnly.view = v.maskDeleted() })
	return v.liveOnly.view
}

func (v *View) maskDeleted() *View {
	if !slices.ContainsFunc(v.segs, func(s segView) bool { return s.dead > 0 }) {
		return v
	}

	out := *v
	out.segs, out.masked, out.visibleChunks = slices.Clone(v.segs), true, v.chunks
	for i := range out.segs {
		if s := &out.segs[i]; s.dead > 0 {
			s.mask = s.deletionMask()
			out.visibleChunks -= s.dead
			out.total -= s.seg.total - s.mask.total
		}
	}
	return &out
}

// deletionMask returns the mask of a reader who sees all live documents. It visits only the deleted ones.
func (s *segView) deletionMask() *mask {
	seg := s.seg
	m := &mask{
		deleted:        s.deadCount,
		deadDocs:       s.deadDocs,
		deadChunks:     s.deadChunks,
		documents:      len(seg.docs) - s.deadCount,
		chunks:         seg.Chunks() - s.dead,
		total:          seg.total,
		languageChunks: maps.Clone(seg.languageChunks),
	}

	for doc, ok := s.deadDocs.next(0); ok; doc, ok = s.deadDocs.next(doc + 1) {
		lengths := seg.lengths[seg.docStart[doc]:seg.docStart[doc+1]]
		m.languageChunks[seg.docs[doc].language] -= len(lengths)
		for _, n := range lengths {
			m.total -= uint64(n)
		}
	}
	return m
}
