package kb

import (
	"cmp"
	"container/heap"
	"strings"
	"time"
)

// RetentionBasis says what a document's age is counted from. The numbers equal
// those of granary.v1.RetentionBasis.
type RetentionBasis uint8

// The bases; the zero value means creation.
const (
	FromCreation    RetentionBasis = 1
	FromLastVersion RetentionBasis = 2
)

// Retention is how long a knowledge base keeps documents. It also applies to existing documents,
// so shortening it immediately erases older ones.
type Retention struct {
	MaxAge time.Duration  `json:"max_age,omitempty"` // 0 means forever
	From   RetentionBasis `json:"from,omitempty"`
}

// Bounds of a retention period.
const (
	MinRetention = time.Second
	MaxRetention = 100 * 366 * 24 * time.Hour
)

// Validate reports what is wrong with a retention.
func (r Retention) Validate() error {
	switch {
	case r.From > FromLastVersion:
		return InvalidField("retention.from", "must be creation or last version")
	case r.MaxAge == 0 && r.From == 0:
		return nil
	case r.MaxAge < MinRetention || r.MaxAge > MaxRetention:
		return InvalidField("retention.max_age", "must be between 1 second and 100 years")
	}
	return nil
}

// set updates the retention along a mask path. The basis changes only if the request sets it,
// because another basis may erase documents immediately.
func (r *Retention) set(path string, to Retention) {
	switch {
	case path == "retention.from":
		r.From = cmp.Or(to.From, FromCreation)
	case to.MaxAge == 0:
		*r = Retention{}
	case path == "retention.max_age":
		*r = Retention{MaxAge: to.MaxAge, From: cmp.Or(r.From, FromCreation)}
	default:
		*r = Retention{MaxAge: to.MaxAge, From: cmp.Or(to.From, r.From, FromCreation)}
	}
}

// ExpiryOf returns the earlier of a document's own expiry and the one set by the retention; zero
// means never.
func (r Retention) ExpiryOf(d *Document) time.Time {
	own := d.ExpireAt
	if r.MaxAge == 0 {
		return own
	}
	from := d.Created
	if r.From == FromLastVersion {
		from = d.VersionAt
	}
	end := from.Add(r.MaxAge)
	if own.IsZero() || end.Before(own) {
		return end
	}
	return own
}

// ExpiredAt reports whether the document has expired at now.
func (r Retention) ExpiredAt(d *Document, now time.Time) bool {
	end := r.ExpiryOf(d)
	return !end.IsZero() && !end.After(now)
}

// Retention is how long documents are kept.
func (ds *Documents) Retention() Retention { return ds.retention }

func (ds *Documents) setRetention(r Retention) {
	if ds.retention != r {
		ds.retention = r
		ds.reschedule()
	}
}

// Expired reports whether the document has expired.
func (ds *Documents) Expired(d *Document, now time.Time) bool {
	return d != nil && ds.retention.ExpiredAt(d, now)
}

// NextExpiry returns when the next document expires; zero means never.
func (ds *Documents) NextExpiry() time.Time {
	for len(ds.expiring) > 0 {
		e := ds.expiring[0]
		if ds.isCurrentExpiry(e) {
			return e.at
		}
		heap.Pop(&ds.expiring)
	}
	return time.Time{}
}

// Expire decides the deletion of up to limit expired documents.
func (ds *Documents) Expire(now time.Time, limit int) []Event {
	if ds.owner.phase != PhaseActive {
		return nil
	}
	var events []Event
	var taken []expiry
	seen := make(map[string]bool) // an expiry that was changed and changed back has two entries
	for len(events) < limit {
		at := ds.NextExpiry()
		if at.IsZero() || at.After(now) {
			break
		}
		e := heap.Pop(&ds.expiring).(expiry)
		if seen[e.id] {
			continue
		}
		seen[e.id], taken = true, append(taken, e)
		events = append(events, &DocumentDeleteRequested{ID: e.id, Expired: true})
	}
	// The documents remain due until the events are applied.
	for _, e := range taken {
		heap.Push(&ds.expiring, e)
	}
	return events
}

// expiry is an entry of the expiry heap. Stale entries are dropped when they reach the top.
type expiry struct {
	at time.Time
	id string
}

// isCurrentExpiry reports whether e still matches its document.
func (ds *Documents) isCurrentExpiry(e expiry) bool {
	d := ds.get(e.id)
	return d != nil && d.State != StateDeleting && ds.retention.ExpiryOf(d).Equal(e.at)
}

// schedule updates the expiry heap after old changed to now.
func (ds *Documents) schedule(old, now *Document) {
	if now == nil || now.State == StateDeleting {
		return
	}
	at := ds.retention.ExpiryOf(now)
	if at.IsZero() || old != nil && ds.retention.ExpiryOf(old).Equal(at) {
		return
	}
	heap.Push(&ds.expiring, expiry{at, now.ID})
	if len(ds.expiring) > 2*ds.Len()+64 {
		ds.reschedule()
	}
}

// reschedule rebuilds the expiry heap after a retention change, or when it has too many stale entries.
func (ds *Documents) reschedule() {
	ds.expiring = nil
	if ds.View().Count(func(d *Document) bool { return !ds.retention.ExpiryOf(d).IsZero() }) == 0 {
		return
	}
	for d := range ds.View().Scan {
		if at := ds.retention.ExpiryOf(d); !at.IsZero() && d.State != StateDeleting {
			ds.expiring = append(ds.expiring, expiry{at, strings.Clone(d.ID)})
		}
	}
	heap.Init(&ds.expiring)
}

// expiries is a heap, the earliest first.
type expiries []expiry

func (h expiries) Len() int { return len(h) }
func (h expiries) Less(i, j int) bool {
	return h[i].at.Before(h[j].at) || h[i].at.Equal(h[j].at) && h[i].id < h[j].id
}
func (h expiries) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *expiries) Push(x any)   { *h = append(*h, x.(expiry)) }

func (h *expiries) Pop() any {
	old := *h
	last := old[len(old)-1]
	old[len(old)-1] = expiry{}
	*h = old[:len(old)-1]
	return last
}
