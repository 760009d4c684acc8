package kb

import (
	"fmt"
	"slices"
	"time"
)

// keeping is how far back a knowledge base knows what searches saw.
type keeping struct {
	For      time.Duration `json:"for,omitempty"`     // so long a version is kept after it was replaced
	Oldest   int64         `json:"oldest,omitempty"`  // revision of which nothing is lost but what was erased
	Earliest time.Time     `json:"earliest,omitzero"` // no version that is kept ended before; zero: there is none
}

// VersionsExpired gives up the former versions whose time is over when it happens.
type VersionsExpired struct{}

// Type names the event; see [Event].
func (*VersionsExpired) Type() string { return "kb.versions_expired" }

// KeepVersions is how long a version is kept after it was replaced; 0: not at all.
func (k *KB) KeepVersions() time.Duration { return k.keeping.For }

// OldestRevision is the first that [Document.AsOf] is true of.
func (k *KB) OldestRevision() int64 { return k.keeping.Oldest }

// FirstRevision is that of this incarnation's creation.
func (k *KB) FirstRevision() int64 { return max(1, k.firstSeq) }

// FormerVersions counts those that are kept.
func (k *KB) FormerVersions() int64 { return k.formerVersions }

// FormerBytes is the sum of their sources' sizes.
func (k *KB) FormerBytes() int64 { return k.formerBytes }

// StoredBytes is what the knowledge base takes of its tenant's storage.
func (k *KB) StoredBytes() int64 { return k.bytes + k.formerBytes }

// CheckRevision fails unless it is known what searches saw at a revision, up to newest.
func (k *KB) CheckRevision(revision, newest int64) error {
	if revision > newest {
		return Errorf(CodeFailedPrecondition, ReasonRevisionNotReached, "revision %d does not exist yet; the knowledge base is at revision %d", revision, newest).
			With("revision", fmt.Sprint(newest))
	}
	if revision >= k.keeping.Oldest {
		return nil
	}
	hint := ""
	if k.keeping.For == 0 {
		hint = "; set keep_versions to retain previous versions from now on"
	}
	return Errorf(CodeFailedPrecondition, ReasonRevisionNotKept, "revision %d is no longer retained; the oldest available revision is %d%s", revision, k.keeping.Oldest, hint).
		With("oldest_revision", fmt.Sprint(k.keeping.Oldest))
}

func checkKeepVersions(keep time.Duration) error {
	if keep != 0 && (keep < MinRetention || keep > MaxRetention) {
		return invalidField("keep_versions", "must be between 1 second and 100 years")
	}
	return nil
}

// remember notes in d, which is about to replace old, what searches see no more.
func (k *KB) remember(old, d *Document, seq int64, at time.Time) {
	if d.Live == nil {
		d.Shown, d.Past = 0, nil // a first version that never got whole is part of no revision
		return
	}
	if old.Live == nil || !old.Live.Embedded && old.Live.Attempt != d.Live.Attempt {
		d.Shown, d.Past = seq, nil
		return
	}
	versions := old.past().Versions
	if replaced := old.Live.Attempt != d.Live.Attempt; replaced || !d.calledLike(old) {
		v := FormerVersion{Shown: old.Shown, Ended: at, Name: old.Name, Metadata: old.Metadata, Types: old.Types}
		if replaced {
			v.Live, v.Input = old.Live, old.seenInput()
		}
		d.Shown, versions = seq, append(slices.Clip(versions), v)
	}
	if k.keeping.For == 0 {
		k.keepLast(d, versions, 0, nil)
		return
	}
	var seen *Input
	if d.Live.Version != d.Version {
		seen = old.seenInput()
	}
	k.keepLast(d, versions, MaxFormerVersions, seen)
}

// keepLast gives d the last n of its former versions. Revisions that showed the others are lost.
func (k *KB) keepLast(d *Document, versions []FormerVersion, n int, seen *Input) {
	switch {
	case len(versions) <= n:
	case n == 0:
		versions, k.keeping.Oldest = nil, max(k.keeping.Oldest, d.Shown)
	default:
		versions = slices.Clone(versions[len(versions)-n:])
		k.keeping.Oldest = max(k.keeping.Oldest, versions[0].Shown)
	}
	if len(versions) > 0 && (k.keeping.Earliest.IsZero() || versions[0].Ended.Before(k.keeping.Earliest)) {
		k.keeping.Earliest = versions[0].Ended
	}
	d.setPast(versions, seen)
}

// VersionsDue is when former versions are given up next; the zero time: never. That takes a
// look at all documents, so it waits a little for more to be over.
func (k *KB) VersionsDue() time.Time {
	if k.keeping.Earliest.IsZero() {
		return time.Time{}
	}
	return k.keeping.Earliest.Add(k.keeping.For + min(k.keeping.For/10, time.Hour))
}

// ExpireVersions decides the end of former versions when that is due.
func (k *KB) ExpireVersions(now time.Time) []Event {
	if due := k.VersionsDue(); k.phase != PhaseActive || due.IsZero() || due.After(now) {
		return nil
	}
	return []Event{&VersionsExpired{}}
}

func (k *KB) applyVersionsExpired(at time.Time) {
	k.keeping.Earliest = time.Time{}
	k.each(func(d *Document) *Document {
		if d.Past == nil {
			return d
		}
		stay, seen := d.Past.Versions, d.Past.Seen
		if k.keeping.For == 0 {
			stay, seen = nil, nil
		}
		for len(stay) > 0 && !stay[0].Ended.Add(k.keeping.For).After(at) {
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
	return k.keeping.For > 0 && (d.Live != nil && d.Live.Embedded && d.Live.Version == d.Version ||
		slices.ContainsFunc(d.pastSources(), func(s Source) bool { return s.Blob == d.Source.Blob }))
}

// SearchableGeneration finds one that does not serve and has all documents.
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
