package search

// topK is a min-heap of the highest-scoring chunks. Its floor rises once it holds limit items. An
// item enters if it is above the floor, or equal to it and earlier in the view's order. So the
// result of ties does not depend on the order of the offers.
type topK struct {
	items []scoredChunk
	limit int
	floor float32
	view  *View
}

// scoredChunk is a chunk with a score. source and at locate the row where a scan found it.
type scoredChunk struct {
	score  float32
	chunk  uint32 // numbered within the view
	source int32
	at     int32
}

func newTopK(view *View, limit int, floor float32) *topK {
	return &topK{view: view, limit: limit, floor: floor, items: make([]scoredChunk, 0, min(limit, 128))}
}

// offer adds s; the caller has checked that s.score >= t.floor.
func (t *topK) offer(s scoredChunk) {
	switch {
	case len(t.items) < t.limit:
		t.items = append(t.items, s)
		t.up(len(t.items) - 1)
	case t.worse(&t.items[0], &s):
		t.items[0] = s
		t.down()
	}
	if len(t.items) == t.limit {
		t.floor = max(t.floor, t.items[0].score)
	}
}

func (t *topK) worse(a, b *scoredChunk) bool {
	if a.score != b.score {
		return a.score < b.score
	}
	return t.view.compareChunks(a.chunk, b.chunk) > 0
}

func (t *topK) up(i int) {
	for i > 0 {
		parent := (i - 1) / 2
		if !t.worse(&t.items[i], &t.items[parent]) {
			return
		}
		t.items[parent], t.items[i] = t.items[i], t.items[parent]
		i = parent
	}
}

func (t *topK) down() {
	i := 0
	for {
		least, left := i, 2*i+1
		if left < len(t.items) && t.worse(&t.items[left], &t.items[least]) {
			least = left
		}
		if left+1 < len(t.items) && t.worse(&t.items[left+1], &t.items[least]) {
			least = left + 1
		}
		if least == i {
			return
		}
		t.items[i], t.items[least] = t.items[least], t.items[i]
		i = least
	}
}
