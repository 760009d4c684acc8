package kb

import (
	"cmp"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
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
		return apierror.InvalidField("retention.from", "must be creation or last version")
	case r.MaxAge == 0 && r.From == 0:
		return nil
	case r.MaxAge < MinRetention || r.MaxAge > MaxRetention:
		return apierror.InvalidField("retention.max_age", "must be between 1 second and 100 years")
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
	return r.expiryOf(expiryBasis{true, d.Created, d.VersionAt, d.ExpireAt})
}

func (r Retention) expiryOf(b expiryBasis) time.Time {
	switch {
	case r.MaxAge == 0 || !b.valid:
		return b.expireAt
	case r.From == FromLastVersion:
		return Earliest(b.expireAt, b.versionAt.Add(r.MaxAge))
	}
	return Earliest(b.expireAt, b.created.Add(r.MaxAge))
}

// Earliest returns the earlier of two due times. The zero time means never.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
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
		ds.retention, ds.nextExpiry = r, nil
	}
}

// Expired reports whether the document has expired.
func (ds *Documents) Expired(d *Document, now time.Time) bool {
	return d != nil && ds.retention.ExpiredAt(d, now)
}

// NextExpiry returns when the next document expires; zero means never.
func (ds *Documents) NextExpiry() time.Time {
	if ds.nextExpiry == nil {
		var next time.Time
		for _, p := range ds.table.pages {
			next = Earliest(next, ds.retention.expiryOf(p.earliest))
		}
		ds.nextExpiry = new(next)
	}
	return *ds.nextExpiry
}

// HasExpired reports whether any document has expired, and its deletion is not decided yet.
func (ds *Documents) HasExpired(now time.Time) bool {
	next := ds.NextExpiry()
	return ds.owner.phase == PhaseActive && !next.IsZero() && !next.After(now)
}

// maxExpiryPages limits the pages that one decision reads.
const maxExpiryPages = 16

// Expire decides the deletion of some expired documents, at most limit. It returns none only if there are none.
func (ds *Documents) Expire(now time.Time, limit int) (events []Event) {
	if !ds.HasExpired(now) {
		return nil
	}
	due := make([]*page, 0, maxExpiryPages)
	for _, p := range ds.table.pages {
		if at := ds.retention.expiryOf(p.earliest); !at.IsZero() && !at.After(now) && len(due) < maxExpiryPages {
			due = append(due, p)
		}
	}
	for d := range viewOfPages(due...).Scan {
		if len(events) == limit {
			break
		}
		if d.State != StateDeleting && ds.retention.ExpiredAt(d, now) {
			events = append(events, &DocumentDeleteRequested{ID: strings.Clone(d.ID), Expired: true})
		}
	}
	return events
}

// trackExpiry discards the cached next expiry if the change of old to now affects it.
func (ds *Documents) trackExpiry(old, now *Document) {
	if keepsBasis(old, now) {
		return
	}
	was, is := ds.retention.expiryOf(basisOf(old)), ds.retention.expiryOf(basisOf(now))
	if next := ds.nextExpiry; next != nil && !was.Equal(is) &&
		(was.Equal(*next) && !was.IsZero() || !Earliest(*next, is).Equal(*next)) {
		ds.nextExpiry = nil
	}
}

// expiryBasis has the times that a document's expiry is computed from. A page has the earliest of each, and so knows
// its next expiry under any retention.
type expiryBasis struct {
	valid                        bool // false: there is no document, or it is being deleted
	created, versionAt, expireAt time.Time
}

func basisOf(d *Document) expiryBasis {
	if d == nil || d.State == StateDeleting {
		return expiryBasis{}
	}
	return expiryBasis{true, d.Created, d.VersionAt, d.ExpireAt}
}

// keepsBasis reports whether a change leaves the document's basis as it is, which most events do.
func keepsBasis(old, now *Document) bool {
	return old != nil && now != nil && (old.State == StateDeleting) == (now.State == StateDeleting) &&
		old.Created.Equal(now.Created) && old.VersionAt.Equal(now.VersionAt) && old.ExpireAt.Equal(now.ExpireAt)
}

// min returns the earlier of each time.
func (b expiryBasis) min(o expiryBasis) expiryBasis {
	if !b.valid {
		return o
	}
	if o.valid && o.created.Before(b.created) {
		b.created = o.created
	}
	if o.valid && o.versionAt.Before(b.versionAt) {
		b.versionAt = o.versionAt
	}
	b.expireAt = Earliest(b.expireAt, o.expireAt)
	return b
}

func (b expiryBasis) equal(o expiryBasis) bool {
	return b.valid == o.valid && b.created.Equal(o.created) && b.versionAt.Equal(o.versionAt) &&
		b.expireAt.Equal(o.expireAt)
}

// updateEarliest keeps p.earliest exact after old changed to now. It reads the other documents only if
// this one had one of the earliest times, and stops at the first that have the same.
func (p *page) updateEarliest(old, now *Document) {
	if keepsBasis(old, now) {
		return
	}
	was, is := basisOf(old), basisOf(now)
	bound := p.earliest.min(is)
	lost := func(was, is, earliest time.Time) bool { return was.Equal(earliest) && !is.Equal(earliest) }
	if !was.valid ||
		!lost(was.created, is.created, bound.created) && !lost(was.versionAt, is.versionAt, bound.versionAt) &&
			!lost(was.expireAt, is.expireAt, bound.expireAt) {
		p.earliest = bound
		return
	}
	p.scanEarliest(bound)
}

// scanEarliest computes p.earliest, which is known to be no earlier than bound.
func (p *page) scanEarliest(bound expiryBasis) {
	p.earliest = expiryBasis{}
	for d := range viewOfPages(p).Scan {
		if p.earliest = p.earliest.min(basisOf(d)); p.earliest.valid && p.earliest.equal(bound) {
			return
		}
	}
}
