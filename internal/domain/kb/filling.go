package kb

import "time"

// Filling is how a new knowledge base came to be of use. Once it is over it stays as it is.
type Filling struct {
	Began time.Time `json:"began,omitzero"` // when the first document was accepted
	// Ended is when for the first time nothing was left to process and something was ready.
	Ended time.Time `json:"ended,omitzero"`
}

// Over reports whether the knowledge base has come to be of use.
func (f Filling) Over() bool { return !f.Ended.IsZero() }

// Filling tells how the knowledge base came to be of use.
func (k *KB) Filling() Filling { return k.filling }

// fill follows the filling after each event.
func (k *KB) fill(at time.Time) {
	f := &k.filling
	if f.Over() || k.phase != PhaseActive || len(k.docs) == 0 {
		return
	}
	if f.Began.IsZero() {
		f.Began = at
	}
	if k.importing == "" && k.counts[StateReady] > 0 && k.Pending() == 0 {
		f.Ended = at
	}
}

// filledBefore is the filling of a knowledge base whose snapshot does not tell: of the first
// release, which did not look. When it began is not known, so it is over.
func (k *KB) filledBefore() {
	if k.filling.Began.IsZero() && len(k.docs) > 0 {
		k.filling = Filling{Began: k.created, Ended: k.created}
	}
}

// Queue is how many documents are not done, by what they wait for.
type Queue struct {
	Waiting int64 // for their turn
	Running int64
	Again   int64 // failed, for their next try
}

// Queue counts the documents that are not done.
func (k *KB) Queue() Queue {
	if k.phase != PhaseActive {
		return Queue{} // nothing of it is processed any more
	}
	q := Queue{Again: int64(k.again)}
	q.Waiting = int64(k.counts[StateQueued]) - q.Again
	for s := StateFetching; s <= StateIndexing; s++ {
		q.Running += int64(k.counts[s])
	}
	return q
}

// triesAgain reports whether a document failed and has another try to come.
func (d *Document) triesAgain() bool {
	return d != nil && d.State == StateQueued && !d.RetryAt.IsZero()
}
