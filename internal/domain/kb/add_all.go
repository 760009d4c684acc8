package kb

import (
	"fmt"
	"time"
)

// BatchAddError reports which entry of a batch was rejected, and why.
type BatchAddError struct {
	Index int // in the list
	Err   error
}

// Error implements error.
func (e *BatchAddError) Error() string { return fmt.Sprintf("addition %d: %v", e.Index, e.Err) }

// Unwrap returns the reason.
func (e *BatchAddError) Unwrap() error { return e.Err }

// AddAll decides a list of additions atomically, each as [KB.Add] would after the preceding ones.
// The events must be applied together. The error is a *[BatchAddError], or a *[AllotmentShortfall] with the
// storage that the whole list needs beyond the allotment.
func (k *KB) AddAll(list []AddRequest) ([]Addition, error) {
	t := dryRun{k: k, revision: k.revision, bytes: k.StoredBytes(), versions: k.Versions.retention, changed: k.changed, policy: k.Access.Policy()}
	defer t.rollBack()
	out := make([]Addition, len(list))
	for i, r := range list {
		r.Granted = nil // checked below for the whole list
		var err error
		if out[i], err = k.Add(r); err == nil {
			err = t.apply(out[i].Events, r)
		}
		if err != nil {
			return nil, &BatchAddError{i, err}
		}
	}
	if len(list) > 0 && list[0].Granted != nil && k.StoredBytes() > t.bytes && k.StoredBytes() > *list[0].Granted {
		return nil, &AllotmentShortfall{More: k.StoredBytes() - *list[0].Granted}
	}
	return out, nil
}

// dryRun applies the events of additions and rolls them back. This works because documents are
// immutable, and all other state that these events change is derived from them.
type dryRun struct {
	k        *KB
	revision int64
	bytes    int64
	versions versionRetention
	changed  time.Time
	policy   Policy
	done     []dryRunStep
}

type dryRunStep struct{ before, after *Document }

func (t *dryRun) apply(events []Event, r AddRequest) error {
	for _, e := range events {
		id := Subject(e)
		before := t.k.Document(id)
		if err := t.k.Apply(t.k.revision+1, r.Now, e); err != nil {
			return err
		}
		t.done = append(t.done, dryRunStep{before, t.k.Document(id)})
	}
	return nil
}

func (t *dryRun) rollBack() {
	for i := len(t.done) - 1; i >= 0; i-- {
		t.k.put(t.done[i].after, t.done[i].before)
	}
	t.k.revision, t.k.Versions.retention, t.k.changed = t.revision, t.versions, t.changed
	if t.k.Access.state != nil {
		t.k.Access.state.policy, t.k.Access.state.lastChange = t.policy, ruleChange{}
	}
}
