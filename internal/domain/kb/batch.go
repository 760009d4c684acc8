package kb

// batch holds the counts of documents that were added together, which makes polling cheap.
type batch struct {
	first  int64 // lower bound of the documents' CreatedSeq
	counts [StateDeleting]int32
}

// Batch counts a batch's documents by state, and returns a lower bound of their CreatedSeq.
// Documents being deleted are excluded.
func (k *KB) Batch(id string) (counts map[DocumentState]int, first int64) {
	b := k.Documents.batches[id]
	if b == nil {
		return nil, 0
	}
	counts = make(map[DocumentState]int)
	if k.Access.IsRestricted() {
		k.InBatch(id, func(d *Document) bool {
			if d.State < StateDeleting {
				counts[d.State]++
			}
			return true
		})
		return counts, b.first
	}
	for s, n := range b.counts {
		if n > 0 {
			counts[DocumentState(s)] = int(n)
		}
	}
	return counts, b.first
}

// InBatch visits the documents of a batch, in order of creation.
func (k *KB) InBatch(id string, yield func(*Document) bool) {
	if b := k.Documents.batches[id]; b != nil {
		k.Documents.After(b.first-1, func(d *Document) bool { return d.Batch != id || k.Access.Hides(d) || yield(d) })
	}
}

// CancelBatch decides the cancellation of all pending versions in a batch.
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

// countBatch adds a document to its batch's counts, or subtracts it.
func (ds *Documents) countBatch(d *Document, by int32) {
	if d == nil || d.Batch == "" || d.State >= StateDeleting {
		return
	}
	b := ds.batches[d.Batch]
	if b == nil {
		if ds.batches == nil {
			ds.batches = make(map[string]*batch)
		}
		b = &batch{first: d.CreatedSeq}
		ds.batches[d.Batch] = b
	}
	b.first = min(b.first, d.CreatedSeq)
	b.counts[d.State] += by
	if b.counts == [StateDeleting]int32{} {
		delete(ds.batches, d.Batch)
	}
}
