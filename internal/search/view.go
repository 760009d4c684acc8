package search

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"granary.dev/granary/internal/domain/settings"
)

// View is one state of an index. It is immutable except for descriptions, and safe for concurrent
// use. It stays valid after newer views exist and after Close.
type View struct {
	segs      []segView
	chunks    int    // in all segments, dead ones included
	total     uint64 // sum of their lengths
	languages []string
	revision  uint64
	analyzer  analyzerVersion // the oldest that any of its terms were made by
	shared    *viewShared
	liveOnly  *liveView

	readsInPlace bool
	reader       *BlockReader // see [View.ReadWith]

	restricted    bool // see [View.Restrict]
	masked        bool // total and the other statistics cover only the visible chunks
	visibleChunks int
	hidden        settings.HiddenFields // see [Reader.Hidden]
}

// analyzerVersion identifies the rules by which texts were turned into terms. A new one needs a new shardAnalyzer.
type analyzerVersion uint8

const (
	analyzerCurrent analyzerVersion = iota
	analyzerThird                   // lacks the terms of [analysis.HasVariants]
	analyzerSecond                  // no spellings, table rows, or derived forms of numbers
	analyzerFirst                   // of the first release, with its own snapshot version
)

// segView is a segment with the deletions made since it was built.
type segView struct {
	seg        *Segment
	deadDocs   bitmap // nil when none
	deadChunks bitmap
	dead       int    // number of dead chunks
	deadCount  int    // number of dead documents
	base       uint32 // chunk c of this segment is base+c in the view
	mask       *mask  // nil: deleted chunks count in the statistics

	// hasMoved means that some dead documents are live in a stored shard. They count twice until a merge drops them.
	hasMoved bool
}

// viewShared is the state that all views of one index share.
type viewShared struct {
	scores  sync.Pool // *accumulator
	windows sync.Pool // *windowBuffer
}

// Revision returns the revision of the batch that produced this view.
func (v *View) Revision() uint64 { return v.revision }

// HasLegacyTerms reports whether the terms were indexed by the rules of an earlier version of this package.
// Searches work, but miss some spellings until the index is rebuilt; see [Index.ReplaceWith].
func (v *View) HasLegacyTerms() bool { return v.analyzer != analyzerCurrent }

// live finds the segment and the index of the live document with that id.
func (v *View) live(id string) (at int, doc uint32, ok bool) {
	return v.liveFrom(0, id)
}

// liveFrom is like live, and tries a likely segment first.
func (v *View) liveFrom(first int, id string) (at int, doc uint32, ok bool) {
	for i := range v.segs {
		at = (first + i) % len(v.segs)
		if doc, found := v.segs[at].seg.find(id); found && !v.segs[at].deadDocs.has(doc) {
			return at, doc, true
		}
	}
	return 0, 0, false
}

// Live returns the version and attempt of a document that searches see, and
// false when there is none.
func (v *View) Live(id string) (version int64, attempt string, ok bool) {
	at, doc, ok := v.live(id)
	if !ok {
		return 0, "", false
	}
	s := v.segs[at].seg
	return s.descs[doc].Load().version, s.docs[doc].attempt, true
}

// Stats describes the size of a view.
type Stats struct {
	Documents  int   // live
	Chunks     int   // live
	Vectors    int   // of live and dead chunks
	Segments   int   //
	DeadChunks int   // still in memory, never found
	InPlace    int   // live chunks that are read in place
	Bytes      int64 // memory held, including cached blocks
}

// Stats returns the size of the view. It reads no postings and no vectors.
func (v *View) Stats() Stats {
	var s Stats
	for i := range v.segs {
		sv := &v.segs[i]
		s.Documents += len(sv.seg.docs) - sv.deadCount
		s.Chunks += sv.seg.Chunks() - sv.dead
		s.DeadChunks += sv.dead
		s.Vectors += sv.seg.Vectors()
		if sv.seg.files != nil {
			s.InPlace += sv.seg.Chunks() - sv.dead
		}
	}
	s.Segments, s.Bytes = len(v.segs), v.bytes()+v.cachedBytes()
	return s
}

func (v *View) bytes() (n int64) {
	for i := range v.segs {
		sv := &v.segs[i]
		n += sv.seg.bytes() + int64(len(sv.deadDocs)+len(sv.deadChunks))*8
	}
	return n
}

// Err wraps [ErrUnreadable] if the view has lost spilled vectors or a stored shard. Otherwise it is the error of the
// view's [BlockReader], if it has one.
func (v *View) Err() error {
	for i := range v.segs {
		if f := v.segs[i].seg.files; f != nil && f.isLost.Load() {
			return fmt.Errorf("%w: shard %s is missing or damaged", ErrUnreadable, f.Name)
		}

		for j := range v.segs[i].seg.vectors {
			set := &v.segs[i].seg.vectors[j]
			if err := cmp.Or(set.high.err(), set.low.err()); err != nil {
				return err
			}
		}
	}
	return v.reader.Err()
}

// Attempts yields the id and the attempt of each live document.
func (v *View) Attempts(yield func(id, attempt string) bool) {
	for i := range v.segs {
		sv := &v.segs[i]
		for j := range sv.seg.docs {
			if d := &sv.seg.docs[j]; !sv.deadDocs.has(uint32(j)) && !yield(d.id, d.attempt) {
				return
			}
		}
	}
}

// layOut assigns each segment its base and computes the totals that searches need.
func (v *View) layOut() {
	v.chunks, v.total, v.languages, v.readsInPlace = 0, 0, nil, false
	v.liveOnly = new(liveView)
	for i := range v.segs {
		sv := &v.segs[i]
		sv.base = uint32(v.chunks)
		v.chunks += sv.seg.Chunks()
		v.total += sv.seg.total
		v.readsInPlace = v.readsInPlace || sv.seg.files != nil
		for _, l := range sv.seg.languages {
			if !slices.Contains(v.languages, l) {
				v.languages = append(v.languages, l)
			}
		}
	}
	slices.Sort(v.languages)
}

// chunkPosition orders chunks by document and then by ordinal. This order does not depend on how
// the index is divided into segments.
type chunkPosition struct {
	document string
	chunk    uint32
}

func (v *View) positionOf(chunk uint32) chunkPosition {
	s := v.segmentOf(chunk)
	return chunkPosition{s.seg.docs[s.seg.docOf(chunk-s.base)].id, chunk}
}

// firstOfDocument returns the first chunk of the document that contains chunk.
func (v *View) firstOfDocument(chunk uint32) uint32 {
	s := v.segmentOf(chunk)
	return s.base + s.seg.docStart[s.seg.docOf(chunk-s.base)]
}

func (p chunkPosition) compare(o chunkPosition) int {
	return cmp.Or(strings.Compare(p.document, o.document), cmp.Compare(p.chunk, o.chunk))
}

// compareChunks compares the positions of two chunks.
func (v *View) compareChunks(a, b uint32) int { return v.positionOf(a).compare(v.positionOf(b)) }

// segmentOf returns the segment that holds a chunk of the view.
func (v *View) segmentOf(chunk uint32) *segView { return &v.segs[v.segmentAt(chunk)] }

func (v *View) segmentAt(chunk uint32) int {
	lo, hi := 0, len(v.segs)-1
	for lo < hi {
		mid := (lo + hi + 1) / 2
		if v.segs[mid].base <= chunk {
			lo = mid
		} else {
			hi = mid - 1
		}
	}
	// Segments without chunks share their base with the next one; the last of
	// them is the one that holds the chunk.
	return lo
}

// uniqueLive reports whether each id is live in one segment only.
func uniqueLive(segs []segView) bool {
	if len(segs) < 2 {
		return true // ids are unique within a segment
	}
	seen := make(map[string]bool)
	for i := range segs {
		for j := range segs[i].seg.docs {
			if id := segs[i].seg.docs[j].id; !segs[i].deadDocs.has(uint32(j)) {
				if seen[id] {
					return false
				}
				seen[id] = true
			}
		}
	}
	return true
}

// Chunks returns the approximate number of chunks that a search covers.
func (v *View) Chunks() int { return v.chunks }

// Overlay returns v without the hidden documents and with all of top, at top's revision. Documents
// in both views must be hidden. The result shares the segments of both, so its cost depends on the
// difference and not on the size of v.
func (v *View) Overlay(hidden []string, top *View) *View {
	e := edit{view: v}
	e.begin()
	for _, id := range hidden {
		e.remove(id)
	}
	segs := slices.DeleteFunc(e.segs, func(s segView) bool { return s.deadCount == len(s.seg.docs) })
	out := &View{segs: append(segs, top.segs...), revision: top.revision, analyzer: v.analyzer, shared: v.shared}
	out.layOut()
	return out
}
