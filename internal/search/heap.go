package search

// topK keeps the items with the highest scores, the lowest of them first. An item enters
// if it is above floor, which rises once limit items are held, or on it and earlier in
// the view's order. So which of many equals are kept does not depend on the order in
// which they are offered.
type topK struct {
	items []scored
	limit int
	floor float32
	view  *View
}

// scored is a chunk with a score. source and at say where a scan found it.
type scored struct {
	score  float32
	chunk  uint32 // of the view
	source int32
	at     int32
}

func newTopK(view *View, limit int, floor float32) *topK {
	return &topK{view: view, limit: limit, floor: floor, items: make([]scored, 0, min(limit, 128))}
}

// offer adds s; the caller has checked that s.score >= t.floor.
func (t *topK) offer(s scored) {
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

func (t *topK) worse(a, b *scored) bool {
	if a.score != b.score {
		return a.score < b.score
	}
	return t.view.order(a.chunk, b.chunk) > 0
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
