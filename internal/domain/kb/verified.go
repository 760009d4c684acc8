package kb

import (
	"fmt"
	"mime"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// MaxVerifiedAnswers is the limit per knowledge base. One change of a source or a folder may visit them all.
const MaxVerifiedAnswers = 5000

// defaultReviewInterval is the time until the next review, unless the author chooses a date.
const defaultReviewInterval = 180 * 24 * time.Hour

// Verification marks a document as a verified answer. It is immutable.
type Verification struct {
	Author     string           `json:"author,omitempty"`
	VerifiedAt time.Time        `json:"verified_at,omitzero"`
	ReviewAt   time.Time        `json:"review_at,omitzero"`
	Sources    []VerifiedSource `json:"sources,omitempty"`

	// TextChanged means that the document has got other content since, for which nobody has vouched.
	TextChanged bool `json:"text_changed,omitempty"`
	// FirstVersion is the oldest version that Sources cover. Earlier ones may quote other documents.
	FirstVersion int64 `json:"first_version,omitempty"`
	// FirstRevision is the same for its events, which have its question. Only the state has it, and no event.
	FirstRevision int64 `json:"first_revision,omitempty"`
}

// VerifiedSource is a document that a verified answer is based on. It has no name or hash, which would outlive an
// erasure of that document.
type VerifiedSource struct {
	ID string `json:"id"`
	// ChangedAfter is the last version with the content that the author read, or 0 if that is still the newest.
	ChangedAfter int64 `json:"changed_after,omitempty"`
	// Deleted stays set if another document gets the same ID.
	Deleted       bool `json:"deleted,omitempty"`
	WasRestricted bool `json:"was_restricted,omitempty"` // when it was deleted
}

// DocumentVerified records that an editor vouches for the newest version of a document. It needs [FormatEighth].
type DocumentVerified struct {
	ID string `json:"id"`
	Verification
}

// Type implements Event.
func (*DocumentVerified) Type() string { return "document.verified" }

// applyTo gives the verification to a document that is being changed.
func (e *DocumentVerified) applyTo(d *Document, seq int64) {
	v := e.Verification
	if old := d.Verification; old != nil {
		v.FirstRevision = old.FirstRevision
		if v.FirstVersion != old.FirstVersion {
			v.FirstRevision = seq - 1 // that event has added the reviewed text
		}
	}
	d.Verification = &v
}

// HasChangedSource reports whether a source has got other content. It accepts nil.
func (v *Verification) HasChangedSource() bool {
	return v != nil && slices.ContainsFunc(v.Sources, func(s VerifiedSource) bool { return s.ChangedAfter > 0 })
}

// HasDeletedSource reports whether a source was deleted. It accepts nil.
func (v *Verification) HasDeletedSource() bool {
	return v != nil && slices.ContainsFunc(v.Sources, func(s VerifiedSource) bool { return s.Deleted })
}

// IsVerified reports whether the searchable text counts as a verified answer. One whose source has changed does not,
// or it would override the newer source.
func (d *Document) IsVerified() bool {
	v := d.Verification
	return v != nil && !v.TextChanged && !v.HasChangedSource() && !v.HasDeletedSource() && !d.servesOlderText()
}

// IsSuspended reports whether the searchable text of a verified answer may quote a document whose readers are unknown,
// because it was deleted or is no longer a source. Only editors see such an answer, and no search. It accepts nil.
func (d *Document) IsSuspended() bool {
	if d == nil || d.Verification == nil {
		return false
	}
	return d.Verification.HasDeletedSource() || d.Live != nil && d.predatesSources(d.Live.Version)
}

// predatesSources reports whether a version of a verified answer was based on other sources. It accepts nil.
func (d *Document) predatesSources(version int64) bool {
	return d != nil && d.Verification != nil && version < d.Verification.FirstVersion
}

// Any reports whether any document is a verified answer.
func (va *VerifiedAnswers) Any() bool { return len(va.ids) > 0 }

// verify extends an addition by the verification that its request has.
func (va *VerifiedAnswers) verify(r AddRequest, a Addition, isImporting bool) (Addition, error) {
	existing := va.docs.get(a.ID)
	if existing == nil && len(va.ids) >= MaxVerifiedAnswers {
		return Addition{}, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonTooMany,
			"a knowledge base can have at most %d verified answers", MaxVerifiedAnswers)
	}
	if existing != nil && existing.Verification == nil {
		return Addition{}, stateError(existing, "is not a verified answer; give the answer an id of its own")
	}

	var v Verification
	var err error
	if r.Distinct && isImporting {
		v = va.importedVerification(*r.Verification)
	} else if v, err = va.newVerification(r); err != nil {
		return Addition{}, err
	}

	if existing != nil {
		v.FirstVersion = va.firstCoveredVersion(existing, v.Sources, r.Source)
	}
	a.Events = append(a.Events, &DocumentVerified{ID: a.ID, Verification: v})
	a.Updated = a.Exists
	return a, nil
}

// newVerification checks what an editor has sent. It leaves the author to the caller.
func (va *VerifiedAnswers) newVerification(r AddRequest) (Verification, error) {
	// A page can change by itself, and a tenant's file or the members of an archive would escape the sources' rules.
	mediaType, _, _ := mime.ParseMediaType(r.MediaType)
	if r.Source.URL != "" || r.Source.File != "" || mediaType != "text/markdown" && mediaType != "text/plain" {
		return Verification{}, apierror.InvalidField("spec.verification",
			"needs an uploaded text with the media type text/markdown or text/plain")
	}

	v := Verification{VerifiedAt: r.Now, ReviewAt: r.Verification.ReviewAt}
	if v.ReviewAt.IsZero() {
		v.ReviewAt = r.Now.Add(defaultReviewInterval)
	}
	if !v.ReviewAt.After(r.Now) {
		return Verification{}, apierror.InvalidField("spec.verification.review_time", "must be in the future")
	}
	if err := checkDate("spec.verification.review_time", v.ReviewAt); err != nil {
		return Verification{}, err
	}

	for _, named := range r.Verification.Sources {
		d, err := va.access.find(named.ID)
		if err != nil {
			return Verification{}, err
		}
		if d.Verification != nil {
			return Verification{}, apierror.InvalidField("spec.verification.sources",
				fmt.Sprintf("has the verified answer %q; edit that answer, or name its sources instead", d.ID))
		}

		source := VerifiedSource{ID: d.ID}
		mayStay := d.Refetch || d.isRereading()
		if d.State.Pending() && d.servesOlderText() && !mayStay { // the author has read what is about to be replaced
			source.ChangedAfter = d.Live.Version
		}
		if !slices.Contains(v.Sources, source) {
			v.Sources = append(v.Sources, source)
		}
	}
	return v, nil
}

// importedVerification keeps what an archive says. A source that it lacks was deleted, or hidden from the exporter.
func (va *VerifiedAnswers) importedVerification(v Verification) Verification {
	v.Sources = slices.Clone(v.Sources)
	for i, s := range v.Sources {
		if d, err := va.access.find(s.ID); !s.Deleted && (err != nil || d.Verification != nil) {
			v.Sources[i] = VerifiedSource{ID: s.ID, Deleted: true, WasRestricted: true}
		}
	}
	return v
}

// firstCoveredVersion returns [Verification.FirstVersion] after a review that gives an answer these sources and text.
func (va *VerifiedAnswers) firstCoveredVersion(d *Document, sources []VerifiedSource, text Source) int64 {
	isDropped := func(s VerifiedSource) bool {
		// The earlier text of a source may have had fewer readers than the present one.
		hasOnlyChanged := !s.Deleted && slices.Contains(sources, VerifiedSource{ID: s.ID})
		if hasOnlyChanged && len(s.rules(va.docs.get(s.ID))) == 0 {
			return false
		}
		return !slices.Contains(sources, s)
	}

	switch {
	case !slices.ContainsFunc(d.Verification.Sources, isDropped):
		return d.Verification.FirstVersion
	case !d.has(text):
		return d.Version + 1
	case d.Live != nil && !d.servesOlderText():
		return d.Live.Version
	}
	return d.Version
}
