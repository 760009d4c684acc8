package search

import "slices"

// mergeVectors copies the quantised rows unchanged. It returns false if stop interrupted it.
func (m *merger) mergeVectors(stop func() bool) bool {
	var b vectorBuilder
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
