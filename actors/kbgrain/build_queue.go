package kbgrain

// buildQueue is a FIFO queue of distinct document ids.
type buildQueue struct {
	order []string
	in    map[string]struct{}
}

func (q *buildQueue) add(id string) {
	if _, queued := q.in[id]; queued {
		return
	}
	if q.in == nil {
		q.in = make(map[string]struct{})
	}
	q.in[id] = struct{}{}
	q.order = append(q.order, id)
}

func (q *buildQueue) remove(id string) { delete(q.in, id) }

// peek returns the first document without removing it.
func (q *buildQueue) peek() (id string, ok bool) {
	for len(q.order) > 0 {
		if _, queued := q.in[q.order[0]]; queued {
			return q.order[0], true
		}
		q.order = q.order[1:]
	}
	q.order = nil
	return "", false
}

func (q *buildQueue) len() int { return len(q.in) }
