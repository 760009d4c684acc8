package search

import (
	"slices"
)

// mergeSegments builds one segment from the live documents of segs, in order. moved maps each
// source's documents to their new indexes, or to -1 if they are dead. The result is nil if no
// document is live or if stop interrupted the merge.
func mergeSegments(segs []segView, reserved *reservation, stop func() bool) (out *Segment, moved [][]int) {
	m := newMerger(segs, reserved)
	m.mergeDocuments()
	if len(m.out.docs) == 0 {
		return nil, m.moved
	}
	m.out.descs = newDescriptions(m.descs)
	m.out.orderByID()
	m.out.countLanguages()
	m.mergeNames()
	if !m.mergeTerms(stop) || !m.mergeVectors(stop) {
		return nil, m.moved
	}
	m.out.indexLabels()
	m.out.measure()
	return m.out, m.moved
}

// neverStop is the stop function for work that cannot be interrupted.
func neverStop() bool { return false }

type merger struct {
	segs     []segView
	chunkAt  [][]int32 // per source: chunk → chunk in out, -1 when dead
	moved    [][]int   // per source: document → document in out, -1 when dead
	descs    []*storedDescription
	reserved *reservation
	postings []byte // buffer for one term
	// out is a pointer: embedded in the merger, it would keep its sources alive, and they theirs.
	out *Segment

	omitCodes bool
}

func newMerger(segs []segView, reserved *reservation) *merger {
	return &merger{
		segs:     segs,
		reserved: reserved,
		out:      &Segment{browse: new(browseIndex)},
		chunkAt:  make([][]int32, len(segs)),
		moved:    make([][]int, len(segs)),
	}
}

// mergeDocuments lays out documents and chunks.
func (m *merger) mergeDocuments() {
	s := m.out
	docs, chunks := 0, 0
	for _, v := range m.segs {
		docs, chunks = docs+len(v.seg.docs)-v.deadCount, chunks+v.seg.Chunks()-v.dead
	}
	s.docs, m.descs = make([]docMeta, 0, docs), make([]*storedDescription, 0, docs)
	s.docStart, s.lengths = make([]uint32, 1, docs+1), make([]uint16, 0, chunks)
	for i := range m.segs {
		v := &m.segs[i]
		m.chunkAt[i] = make([]int32, v.seg.Chunks())
		m.moved[i] = make([]int, len(v.seg.docs))

		// If the read fails, the caller discards the result.
		metas, _ := v.seg.docsWithOutlines()
		for d := range metas {
			from, to := v.seg.docStart[d], v.seg.docStart[d+1]
			if v.deadDocs.has(uint32(d)) {
				m.moved[i][d] = -1
				for c := from; c < to; c++ {
					m.chunkAt[i][c] = -1
				}
				continue
			}
			m.moved[i][d] = len(s.docs)
			s.docs, m.descs = append(s.docs, metas[d]), append(m.descs, v.seg.descs[d].Load())
			for c := from; c < to; c++ {
				m.chunkAt[i][c] = int32(len(s.lengths))
				s.appendChunk(v.seg.lengths[c], v.seg.page(c))
			}
			s.docStart = append(s.docStart, uint32(len(s.lengths)))
		}
		for _, l := range v.seg.languages {
			if !slices.Contains(s.languages, l) {
				s.languages = append(s.languages, l)
			}
		}
	}
	slices.Sort(s.languages)
	s.docs = shrinkToFit(s.docs)
	s.docStart = shrinkToFit(s.docStart)
	s.lengths = shrinkToFit(s.lengths)
	s.pages = shrinkToFit(s.pages)
}

func (s *Segment) page(chunk uint32) uint32 {
	if s.pages == nil {
		return 0
	}
	return s.pages[chunk]
}

// mergeNames renumbers the entries of the name indexes.
func (m *merger) mergeNames() {
	var keys []uint64
	for i := range m.segs {
		for _, k := range m.segs[i].seg.names.all() {
			if to := m.moved[i][k&(1<<docBits-1)]; to >= 0 {
				keys = append(keys, k>>docBits<<docBits|uint64(to))
			}
		}
	}
	m.out.names = newNameIndex(keys)
}

// mergeVectors copies the quantised rows unchanged. It returns false if stop interrupted it.
func (m *merger) mergeVectors(stop func() bool) bool {
	b := vectorBuilder{omitCodes: m.omitCodes}
	for i := range m.segs {
		for j := range m.segs[i].seg.vectors {
			if from := &m.segs[i].seg.vectors[j]; findVectors(b.sets, from.space, from.dims) == nil {
				b.sets = append(b.sets, vectorSet{space: from.space, dims: from.dims})
			}
		}
	}
	for i := range b.sets {
		if stop() {
			return false
		}
		m.fill(&b.sets[i])
	}
	b.sets = slices.DeleteFunc(b.sets, func(v vectorSet) bool { return len(v.chunks) == 0 })
	m.out.vectors = b.finish(stop)
	return !stop()
}

// liveRows is a contiguous range [from, to) of live rows in a set.
type liveRows struct {
	set      *vectorSet
	from, to int
}

// fill gives a set the live rows of its space and dimension.
func (m *merger) fill(to *vectorSet) {
	var runs []liveRows
	for i := range m.segs {
		from := findVectors(m.segs[i].seg.vectors, to.space, to.dims)
		for k := 0; from != nil && k < len(from.chunks); k++ {
			start := k
			for ; k < len(from.chunks) && m.chunkAt[i][from.chunks[k]] >= 0; k++ {
				to.chunks = append(to.chunks, uint32(m.chunkAt[i][from.chunks[k]]))
			}
			if k > start {
				to.scales = append(to.scales, from.scales[start:k]...)
				runs = append(runs, liveRows{from, start, k})
			}
		}
	}
	join := func(planeOf func(*vectorSet) *plane) *plane {
		if !slices.ContainsFunc(runs, func(r liveRows) bool { return planeOf(r.set) != nil }) {
			return nil
		}
		var buf []int8
		w := m.reserved.writer(len(to.chunks), to.stride())
		for _, r := range runs {
			r.set.blocks(planeOf(r.set), r.from, r.to, &buf, w.write)
		}
		return w.finish()
	}
	to.high = join(func(v *vectorSet) *plane { return v.high })
	to.low = join(func(v *vectorSet) *plane { return v.low })
}
