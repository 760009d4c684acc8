package gossip

import (
	"context"
	"math"
	"reflect"
	"sync"
	"time"
)

const (
	// A load change below loadStep is announced with the next other change, or after loadEvery.
	loadStep  = 0.05
	loadEvery = 5 * time.Second
)

// announcer holds this node's metadata. It is memberlist's Delegate.
type announcer struct {
	every  time.Duration
	update func() // makes memberlist read and broadcast NodeMeta
	dirty  chan struct{}

	mu      sync.Mutex
	now     announcement
	encoded []byte
	told    announcement
	toldAt  time.Time
}

// newAnnouncer requires metadata within the size limit, which Config.complete has checked.
func newAnnouncer(first announcement, every time.Duration) (*announcer, error) {
	b, err := first.encode()
	return &announcer{
		every:   every,
		dirty:   make(chan struct{}, 1),
		now:     first,
		encoded: b,
		told:    first,
		toldAt:  time.Now(),
	}, err
}

// set updates the metadata. If the result is too long, it fails and keeps the previous metadata.
func (a *announcer) set(change func(*announcement)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	next := a.now
	change(&next)
	b, err := next.encode()
	if err != nil {
		return err
	}
	a.now, a.encoded = next, b
	poke(a.dirty)
	return nil
}

// run broadcasts changes until ctx ends.
func (a *announcer) run(ctx context.Context) {
	for {
		wait, changed := a.due(time.Now())
		var later <-chan time.Time
		if changed {
			if wait <= 0 {
				a.tell()
				continue
			}
			later = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-a.dirty:
		case <-later:
		}
	}
}

// due returns how long a pending change may wait, and whether there is one.
func (a *announcer) due(now time.Time) (time.Duration, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if reflect.DeepEqual(a.now, a.told) {
		return 0, false
	}
	every, same := a.every, a.told
	same.Load = a.now.Load
	if reflect.DeepEqual(a.now, same) && math.Abs(a.now.Load-a.told.Load) < loadStep {
		every = max(every, loadEvery)
	}
	return a.toldAt.Add(every).Sub(now), true
}

func (a *announcer) tell() {
	a.mu.Lock()
	a.told, a.toldAt = a.now, time.Now()
	a.mu.Unlock()
	a.update()
}

// NodeMeta returns the encoded metadata to memberlist.
func (a *announcer) NodeMeta(int) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.encoded
}

// NotifyMsg does nothing: there are no user messages.
func (*announcer) NotifyMsg([]byte) {}

// GetBroadcasts returns nothing: there are no user messages.
func (*announcer) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns nothing: there is no user state.
func (*announcer) LocalState(bool) []byte { return nil }

// MergeRemoteState does nothing: there is no user state.
func (*announcer) MergeRemoteState([]byte, bool) {}
