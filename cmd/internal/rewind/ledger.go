package rewind

import (
	"maps"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// Limits of a ledger. The oldest entries are dropped first.
const (
	maxHeads    = 20_000
	maxChanges  = 50_000
	maxAccesses = 20_000
	accessBeats = 240 // two minutes at the default lease
)

// Ledger remembers the writes of one node. Each is tagged with the number of heartbeats that had
// begun when it was acknowledged. Safe for concurrent use.
type Ledger struct {
	beats func() int64

	mu          sync.Mutex
	heads       map[storeapi.Identity]head
	changes     []change
	accesses    []accessBatch
	accessCount int
}

// head is the last event that the node committed to a journal.
type head struct {
	beat int64
	seq  int64
	time time.Time
}

// change is an event that changed who may access a tenant.
type change struct {
	beat   int64
	tenant string
	seq    int64
	event  kb.Event
}

type accessBatch struct {
	beat    int64
	records []storeapi.Access
}

// NewLedger returns an empty ledger. beats returns the number of heartbeats begun so far.
func NewLedger(beats func() int64) *Ledger {
	return &Ledger{beats: beats, heads: make(map[storeapi.Identity]head)}
}

// Appended records committed events.
func (l *Ledger) Appended(id storeapi.Identity, events []storeapi.Event) {
	if len(events) == 0 {
		return
	}
	beat, last := l.beats(), events[len(events)-1]
	var changes []change
	if id.Kind == grain.KindTenant {
		for _, e := range events {
			if event, err := event.Decode(e.Type, e.Data); err == nil && subjectOf(event) != "" {
				changes = append(changes, change{beat, id.Tenant, e.Seq, event})
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heads[id] = head{beat, last.Seq, last.Time}
	if len(l.heads) > maxHeads {
		l.dropOldHeads()
	}
	l.changes = append(l.changes, changes...)
	l.changes = l.changes[max(0, len(l.changes)-maxChanges):]
}

// dropOldHeads drops the older half.
func (l *Ledger) dropOldHeads() {
	ids := slices.SortedFunc(maps.Keys(l.heads), func(a, b storeapi.Identity) int {
		return l.heads[a].time.Compare(l.heads[b].time)
	})
	for _, id := range ids[:len(ids)/2] {
		delete(l.heads, id)
	}
}

// Shipped records audit records that the store has accepted. The caller must not change them.
func (l *Ledger) Shipped(records []storeapi.Access) {
	beat := l.beats()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.accesses, l.accessCount = append(l.accesses, accessBatch{beat, records}), l.accessCount+len(records)
	for len(l.accesses) > 1 && (l.accessCount > maxAccesses || l.accesses[0].beat < beat-accessBeats) {
		l.accessCount -= len(l.accesses[0].records)
		l.accesses[0], l.accesses = accessBatch{}, l.accesses[1:]
	}
}

// suspects are the writes that a database may lack.
type suspects struct {
	heads    map[storeapi.Identity]head
	changes  []change // the last one of each subject, in order
	accesses [][]storeapi.Access
}

// since returns the writes that were acknowledged after the given heartbeat began.
func (l *Ledger) since(beat int64) suspects {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := suspects{heads: maps.Clone(l.heads)}
	maps.DeleteFunc(s.heads, func(_ storeapi.Identity, h head) bool { return h.beat < beat })
	seen := make(map[[2]string]bool)
	for _, c := range slices.Backward(l.changes) {
		if key := [2]string{c.tenant, subjectOf(c.event)}; c.beat >= beat && !seen[key] {
			seen[key], s.changes = true, append(s.changes, c)
		}
	}
	slices.Reverse(s.changes)
	for _, b := range l.accesses {
		if b.beat >= beat {
			s.accesses = append(s.accesses, b.records)
		}
	}
	return s
}
