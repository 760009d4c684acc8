package kb

import (
	"fmt"
	"slices"
	"time"
)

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

// KeepVersions is how long a version is kept after it was replaced; 0: not at all.
func (k *KB) KeepVersions() time.Duration { return k.versions.For }

// OldestRevision returns the oldest revision for which [Document.AsOf] is accurate.
func (k *KB) OldestRevision() int64 { return k.versions.Oldest }

// FirstRevision returns the revision that created this incarnation.
func (k *KB) FirstRevision() int64 { return max(1, k.firstSeq) }

// FormerVersions counts the retained previous versions.
func (k *KB) FormerVersions() int64 { return k.formerVersions }

// FormerBytes returns the total source size of the retained previous versions.
func (k *KB) FormerBytes() int64 { return k.formerBytes }

// StoredBytes is what the knowledge base takes of its tenant's storage.
func (k *KB) StoredBytes() int64 { return k.bytes + k.formerBytes }

// CheckRevision fails unless the revision is retained and not later than newest.
func (k *KB) CheckRevision(revision, newest int64) error {
	if revision > newest {
		return Errorf(CodeFailedPrecondition, ReasonRevisionNotReached, "revision %d does not exist yet; the knowledge base is at revision %d", revision, newest).
			With("revision", fmt.Sprint(newest))
	}
	if revision >= k.versions.Oldest {
		return nil
	}
	hint := ""
	if k.versions.For == 0 {
		hint = "; set keep_versions to retain previous versions from now on"
	}
	return Errorf(CodeFailedPrecondition, ReasonRevisionNotKept, "revision %d is no longer retained; the oldest available revision is %d%s", revision, k.versions.Oldest, hint).
		With("oldest_revision", fmt.Sprint(k.versions.Oldest))
}

func checkKeepVersions(keep time.Duration) error {
	if keep != 0 && (keep < MinRetention || keep > MaxRetention) {
		return InvalidField("keep_versions", "must be between 1 second and 100 years")
	}
	return nil
}

// retainPrevious records in d, which is about to replace old, the state that stops being searchable.
func (k *KB) retainPrevious(old, d *Document, seq int64, at time.Time) {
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
		v := FormerVersion{Shown: old.Shown, Ended: at, Name: old.Name, Metadata: old.Metadata, Types: old.Types, Date: old.Date}
		if replaced {
			v.Live, v.Input = old.Live, old.liveInput()
		}
		d.Shown, versions = seq, append(slices.Clip(versions), v)
	}
	if k.versions.For == 0 {
		k.keepLast(d, versions, 0, nil)
		return
	}
	var seen *Input
	if d.Live.Version != d.Version {
		seen = old.liveInput()
	}
	k.keepLast(d, versions, MaxFormerVersions, seen)
}

// keepLast gives d the last n previous versions. Revisions that depend on the others become unavailable.
func (k *KB) keepLast(d *Document, versions []FormerVersion, n int, seen *Input) {
	switch {
	case len(versions) <= n:
	case n == 0:
		versions, k.versions.Oldest = nil, max(k.versions.Oldest, d.Shown)
	default:
		versions = slices.Clone(versions[len(versions)-n:])
		k.versions.Oldest = max(k.versions.Oldest, versions[0].Shown)
	}
	if len(versions) > 0 && (k.versions.Earliest.IsZero() || versions[0].Ended.Before(k.versions.Earliest)) {
		k.versions.Earliest = versions[0].Ended
	}
	d.setPast(versions, seen)
}

// VersionsDue returns when previous versions are next expired; zero means never. Expiry scans all
// documents, so it is delayed slightly to batch more versions.
func (k *KB) VersionsDue() time.Time {
	if k.versions.Earliest.IsZero() {
		return time.Time{}
	}
	return k.versions.Earliest.Add(k.versions.For + min(k.versions.For/10, time.Hour))
}

// ExpireVersions decides the expiry of previous versions if it is due.
func (k *KB) ExpireVersions(now time.Time) []Event {
	if due := k.VersionsDue(); k.phase != PhaseActive || due.IsZero() || due.After(now) {
		return nil
	}
	return []Event{&VersionsExpired{}}
}

func (k *KB) applyVersionsExpired(at time.Time) {
	k.versions.Earliest = time.Time{}
	k.replaceAll(func(d *Document) *Document {
		if d.Past == nil {
			return d
		}
		stay, seen := d.Past.Versions, d.Past.Seen
		if k.versions.For == 0 {
			stay, seen = nil, nil
		}
		for len(stay) > 0 && !stay[0].Ended.Add(k.versions.For).After(at) {
			stay = stay[1:]
		}
		c := d.clone()
		k.keepLast(c, d.Past.Versions, len(stay), seen)
		if len(stay) == len(d.Past.Versions) && seen == d.Past.Seen {
			return d
		}
		return c
	})
}

// keepsSource reports whether the source of d's newest version stays when the next one comes.
func (k *KB) keepsSource(d *Document) bool {
	return k.versions.For > 0 && (d.Live != nil && d.Live.Embedded && d.Live.Version == d.Version ||
		slices.ContainsFunc(d.pastSources(), func(s Source) bool { return s.Blob == d.Source.Blob }))
}

// SearchableGeneration returns a non-serving generation, provided that it is complete.
func (k *KB) SearchableGeneration(id int64) (Generation, error) {
	if former := k.generations.Former; former != nil && former.ID == id {
		return *former, nil
	}
	next := k.generations.Building
	if next == nil || next.ID != id {
		return Generation{}, generationError("generation %d does not exist; the active generation is %d", id, k.generations.Serving.ID)
	}
	if built, all := k.Built(); built < all {
		return Generation{}, generationError("generation %d has indexed %d of %d documents; it becomes searchable when the reindex is complete", id, built, all)
	}
	return *next, nil
}
