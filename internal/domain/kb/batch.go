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
		for g := range k.Access.VisibleGroups {
			if d := g.Sample; d.Batch == id && d.State < StateDeleting {
				counts[d.State] += g.Documents
			}
		}
		return counts, b.first
	}
	for s, n := range b.counts {
		if n > 0 {
			counts[DocumentState(s)] = int(n)
		}
	}
	return counts, b.first
}

// CancelBatch decides the cancellation of all pending versions in a batch.
func (k *KB) CancelBatch(id string) ([]Event, error) {
	if err := k.Exists(); err != nil {
		return nil, err
	}
	var events []Event
	for d := range k.Documents.Where(func(d *Document) bool { return d.Batch == id && id != "" && d.State.Pending() && !k.Access.Hides(d) }) {
		events = append(events, d.cancel())
	}
	return events, nil
}

// countBatch adds a document to its batch's counts, or subtracts it.
func (ds *Documents) countBatch(d *Document, by int32, first int64) {
	if d.Batch == "" || d.State >= StateDeleting {
		return
	}
	b := ds.batches[d.Batch]
	if b == nil {
		if ds.batches == nil {
			ds.batches = make(map[string]*batch)
		}
		b = &batch{first: first}
		ds.batches[d.Batch] = b
	}
	b.first = min(b.first, first)
	b.counts[d.State] += by
	if b.counts == [StateDeleting]int32{} {
		delete(ds.batches, d.Batch)
	}
}
