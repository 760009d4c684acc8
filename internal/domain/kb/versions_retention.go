package kb

import (
	"fmt"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// Versions is the part of a [KB] that retains previous versions. They are stored in their documents, see [Past].
type Versions struct {
	owner     *identity
	retention versionRetention
	count     int64 // retained previous versions
	bytes     int64 // total size of their sources
}

// account updates the totals after old changed to now.
func (vs *Versions) account(old, now *Document) {
	vs.count += int64(len(now.past().Versions) - len(old.past().Versions))
	vs.bytes += now.formerBytes() - old.formerBytes()
}

// versionRetention tracks how far back point-in-time search reaches.
type versionRetention struct {
	For      time.Duration `json:"for,omitempty"`     // retention of a version after it is replaced
	Oldest   int64         `json:"oldest,omitempty"`  // oldest revision that is complete, apart from erased documents
	Earliest time.Time     `json:"earliest,omitzero"` // lower bound of the retained versions' end times; zero if there are none
}

// VersionsExpired drops the previous versions that have expired at the time of the event.
type VersionsExpired struct{}

// Type names the event; see [Event].
func (*VersionsExpired) Type() string { return "kb.versions_expired" }

// KeptFor is how long a version is kept after it was replaced; 0: not at all.
func (vs *Versions) KeptFor() time.Duration { return vs.retention.For }

// OldestRevision returns the oldest revision for which [Document.AsOf] is accurate.
func (vs *Versions) OldestRevision() int64 { return vs.retention.Oldest }

// Count counts the retained previous versions.
func (vs *Versions) Count() int64 { return vs.count }

// Bytes returns the total source size of the retained previous versions.
func (vs *Versions) Bytes() int64 { return vs.bytes }

// CheckRevision fails unless the revision is retained and not later than newest.
func (vs *Versions) CheckRevision(revision, newest int64) error {
	if revision > newest {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonRevisionNotReached,
			"revision %d does not exist yet; the knowledge base is at revision %d", revision, newest).
			With("revision", fmt.Sprint(newest))
	}
	if revision >= vs.retention.Oldest {
		return nil
	}
	hint := ""
	if vs.retention.For == 0 {
		hint = "; set keep_versions to retain previous versions from now on"
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonRevisionNotKept,
		"revision %d is no longer retained; the oldest available revision is %d%s",
		revision, vs.retention.Oldest, hint).
		With("oldest_revision", fmt.Sprint(vs.retention.Oldest))
}

func checkKeepVersions(keep time.Duration) error {
	if keep != 0 && (keep < MinRetention || keep > MaxRetention) {
		return apierror.InvalidField("keep_versions", "must be between 1 second and 100 years")
	}
	return nil
}

// retainPrevious records in d, which is about to replace old, the state that stops being searchable.
func (vs *Versions) retainPrevious(old, d *Document, seq int64, at time.Time) {
	if d.Live == nil {
		d.Shown, d.Past = 0, nil // a first version that never completed belongs to no revision
		return
	}
	if old.Live == nil || !old.Live.Embedded && old.Live.Attempt != d.Live.Attempt {
		d.Shown, d.Past = seq, nil
		return
	}
	versions := old.past().Versions
	if replaced := old.Live.Attempt != d.Live.Attempt; replaced || !d.sameNameAndMetadata(old) {
		v := FormerVersion{
			Shown:    old.Shown,
			Ended:    at,
			Name:     old.Name,
			Metadata: old.Metadata,
			Types:    old.Types,
			Date:     old.Date,
			Served:   old.guards().Served,
		}
		if replaced {
			v.Live, v.Input = old.Live, old.liveInput()
		}
		d.Shown, versions = seq, append(slices.Clip(versions), v)
	}
	if vs.retention.For == 0 {
		vs.keepLast(d, versions, 0, nil)
		return
	}
	var seen *Input
	if d.Live.Version != d.Version {
		seen = old.liveInput()
	}
	vs.keepLast(d, versions, MaxFormerVersions, seen)
}

// keepLast gives d the last n previous versions. Revisions that depend on the others become unavailable.
func (vs *Versions) keepLast(d *Document, versions []FormerVersion, n int, seen *Input) {
	switch {
	case len(versions) <= n:
	case n == 0:
		versions, vs.retention.Oldest = nil, max(vs.retention.Oldest, d.Shown)
	default:
		versions = slices.Clone(versions[len(versions)-n:])
		vs.retention.Oldest = max(vs.retention.Oldest, versions[0].Shown)
	}
	if len(versions) > 0 && (vs.retention.Earliest.IsZero() || versions[0].Ended.Before(vs.retention.Earliest)) {
		vs.retention.Earliest = versions[0].Ended
	}
	d.setPast(versions, seen)
}

// ExpiryDue returns when previous versions are next expired; zero means never. Expiry visits all
// documents that have some, so it is delayed slightly to batch more versions.
func (vs *Versions) ExpiryDue() time.Time {
	if vs.retention.Earliest.IsZero() {
		return time.Time{}
	}
	return vs.retention.Earliest.Add(vs.retention.For + min(vs.retention.For/10, time.Hour))
}

// Expire decides the expiry of previous versions if it is due.
func (vs *Versions) Expire(now time.Time) []Event {
	if due := vs.ExpiryDue(); vs.owner.phase != PhaseActive || due.IsZero() || due.After(now) {
		return nil
	}
	return []Event{&VersionsExpired{}}
}

// applyExpired folds [VersionsExpired]. The result must be applied to the documents that have previous versions.
func (vs *Versions) applyExpired(at time.Time) (rewrite func(*Document) *Document) {
	vs.retention.Earliest = time.Time{}
	return func(d *Document) *Document {
		stay, seen := d.Past.Versions, d.Past.Seen
		if vs.retention.For == 0 {
			stay, seen = nil, nil
		}
		for len(stay) > 0 && !stay[0].Ended.Add(vs.retention.For).After(at) {
			stay = stay[1:]
		}
		c := d.clone()
		vs.keepLast(c, d.Past.Versions, len(stay), seen)
		if len(stay) == len(d.Past.Versions) && seen == d.Past.Seen {
			return d
		}
		return c
	}
}

// keepsSource reports whether the source of d's newest version stays when the next one comes.
func (vs *Versions) keepsSource(d *Document) bool {
	return vs.retention.For > 0 && (d.Live != nil && d.Live.Embedded && d.Live.Version == d.Version ||
		slices.ContainsFunc(d.pastSources(), func(s Source) bool { return s.Blob == d.Source.Blob }))
}
