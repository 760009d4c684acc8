package kb

import (
	"fmt"
	"time"
)

// NotAdded says which of several additions is refused, and why.
type NotAdded struct {
	Index int // in the list
	Err   error
}

// Error implements error.
func (e *NotAdded) Error() string { return fmt.Sprintf("addition %d: %v", e.Index, e.Err) }

// Unwrap gives the reason.
func (e *NotAdded) Unwrap() error { return e.Err }

// AddAll decides what [KB.Add] would for each of a list, on top of those before it: all of
// them or none. The events are to be applied together. An error is a *[NotAdded], or a
// *[StorageShort] for what all of them need beyond what is granted.
func (k *KB) AddAll(list []AddRequest) ([]Addition, error) {
	t := tryout{k: k, revision: k.revision, bytes: k.StoredBytes(), keeping: k.keeping, changed: k.changed}
	defer t.takeBack()
	out := make([]Addition, len(list))
	for i, r := range list {
		r.Granted = nil // for all together, below
		var err error
		if out[i], err = k.Add(r); err == nil {
			err = t.apply(out[i].Events, r)
		}
		if err != nil {
			return nil, &NotAdded{i, err}
		}
	}
	if len(list) > 0 && list[0].Granted != nil && k.StoredBytes() > t.bytes && k.StoredBytes() > *list[0].Granted {
		return nil, &StorageShort{More: k.StoredBytes() - *list[0].Granted}
	}
	return out, nil
}

// tryout applies events of additions to a state and takes them back: documents are
// immutable, and everything else that such an event changes follows from them.
type tryout struct {
	k        *KB
	revision int64
	bytes    int64
	keeping  keeping
	changed  time.Time
	done     []tried
}

type tried struct{ before, after *Document }

func (t *tryout) apply(events []Event, r AddRequest) error {
	for _, e := range events {
		id := Subject(e)
		before := t.k.Document(id)
		if err := t.k.Apply(t.k.revision+1, r.Now, e); err != nil {
			return err
		}
		t.done = append(t.done, tried{before, t.k.Document(id)})
	}
	return nil
}

func (t *tryout) takeBack() {
	for i := len(t.done) - 1; i >= 0; i-- {
		x := t.done[i]
		if x.before == nil {
			t.k.account(x.after, nil)
			t.k.remove(x.after)
			continue
		}
		t.k.replace(x.before)
		t.k.account(x.after, x.before)
	}
	t.k.revision, t.k.keeping, t.k.changed = t.revision, t.keeping, t.changed
}
