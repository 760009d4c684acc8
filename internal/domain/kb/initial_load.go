package kb

import "time"

// InitialLoad records how long a new knowledge base took to become usable. It does not change once complete.
type InitialLoad struct {
	Began time.Time `json:"began,omitzero"` // when the first document was accepted
	// Ended is the first time at which a document was ready and none was pending.
	Ended time.Time `json:"ended,omitzero"`
}

// Done reports whether the initial load is complete.
func (f InitialLoad) Done() bool { return !f.Ended.IsZero() }

// InitialLoad returns the timing of the initial load.
func (k *KB) InitialLoad() InitialLoad { return k.initialLoad }

// trackInitialLoad updates the initial load after each event.
func (k *KB) trackInitialLoad(at time.Time) {
	f := &k.initialLoad
	if f.Done() || k.phase != PhaseActive || k.Documents.Len() == 0 {
		return
	}
	if f.Began.IsZero() {
		f.Began = at
	}
	if k.importing == "" && k.Documents.Count(StateReady) > 0 && k.Documents.Pending() == 0 {
		f.Ended = at
	}
}

// assumeInitialLoadDone handles snapshots of the first release, which did not track the initial
// load. Its start is unknown, so it counts as complete.
func (k *KB) assumeInitialLoadDone() {
	if k.initialLoad.Began.IsZero() && k.Documents.Len() > 0 {
		k.initialLoad = InitialLoad{Began: k.created, Ended: k.created}
	}
}

// Queue counts the pending documents by what they are waiting for.
type Queue struct {
	Waiting int64 // queued
	Running int64
	Again   int64 // waiting for a retry
}

// Queue counts the pending documents.
func (ds *Documents) Queue() Queue {
	if ds.owner.phase != PhaseActive {
		return Queue{} // nothing is processed any more
	}
	q := Queue{Again: int64(ds.retrying)}
	q.Waiting = int64(ds.counts[StateQueued]) - q.Again
	for s := StateFetching; s <= StateIndexing; s++ {
		q.Running += int64(ds.counts[s])
	}
	return q
}

// awaitsRetry reports whether a document failed and has a retry scheduled.
func (d *Document) awaitsRetry() bool {
	return d != nil && d.State == StateQueued && !d.RetryAt.IsZero()
}
