package kb

// batch is what is known of documents that were added together, so that who waits for them
// can ask often.
type batch struct {
	first  int64 // no document of it was created before
	counts [StateDeleting]int32
}

// Batch counts the documents of a batch by state, and gives a sequence number that none of
// them was created before. Those being deleted are none of it.
func (k *KB) Batch(id string) (counts map[DocumentState]int, first int64) {
	b := k.batches[id]
	if b == nil {
		return nil, 0
	}
	counts = make(map[DocumentState]int)
	for s, n := range b.counts {
		if n > 0 {
			counts[DocumentState(s)] = int(n)
		}
	}
	return counts, b.first
}

// InBatch visits the documents of a batch, in order of creation.
func (k *KB) InBatch(id string, yield func(*Document) bool) {
	if b := k.batches[id]; b != nil {
		k.After(b.first-1, func(d *Document) bool { return d.Batch != id || yield(d) })
	}
}

// CancelBatch decides the end of all versions of a batch that are queued or being processed.
func (k *KB) CancelBatch(id string) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	var events []Event
	k.InBatch(id, func(d *Document) bool {
		if d.State.Pending() {
			events = append(events, &DocumentCancelled{ID: d.ID, Version: d.Version})
		}
		return true
	})
	return events, nil
}

// countBatch notes that a document is one more, or one less, of its batch.
func (k *KB) countBatch(d *Document, by int32) {
	if d == nil || d.Batch == "" || d.State >= StateDeleting {
		return
	}
	b := k.batches[d.Batch]
	if b == nil {
		if k.batches == nil {
			k.batches = make(map[string]*batch)
		}
		b = &batch{first: d.CreatedSeq}
		k.batches[d.Batch] = b
	}
	b.first = min(b.first, d.CreatedSeq)
	b.counts[d.State] += by
	if b.counts == [StateDeleting]int32{} {
		delete(k.batches, d.Batch)
	}
}
