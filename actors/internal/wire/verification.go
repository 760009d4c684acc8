package wire

import (
	"cmp"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// VerificationOf converts the verification in a request. Only an import uses its output fields. Nil stays nil.
func VerificationOf(kbID string, v *granaryv1.Verification) (*kb.Verification, error) {
	if v == nil {
		return nil, nil
	}

	out := &kb.Verification{
		Author:      v.GetAuthor(),
		VerifiedAt:  TimeOf(v.GetVerifyTime()),
		ReviewAt:    TimeOf(v.GetReviewTime()),
		TextChanged: v.GetState() == granaryv1.VerificationState_VERIFICATION_STATE_TEXT_CHANGED,
	}
	for _, s := range v.GetSources() {
		id := ResourceID(s.GetDocument())
		if s.GetDocument() != id && s.GetDocument() != DocumentName(kbID, id) {
			return nil, apierror.InvalidField(
				"spec.verification.sources",
				"must be documents of the same knowledge base",
			)
		}

		source := kb.VerifiedSource{ID: id, Deleted: s.GetDeleted(), WasRestricted: s.GetWasRestricted()}
		if s.GetChanged() {
			source.ChangedAfter = 1 // an import starts each document at its first version
		}
		out.Sources = append(out.Sources, source)
	}
	return out, nil
}

// VerificationProto converts the verification of a document. Nil stays nil.
func VerificationProto(k *kb.KB, v *kb.Verification, now time.Time) *granaryv1.Verification {
	if v == nil {
		return nil
	}

	out := &granaryv1.Verification{
		Author:     v.Author,
		VerifyTime: Timestamp(v.VerifiedAt),
		ReviewTime: Timestamp(v.ReviewAt),
		State:      verificationState(v, now),
	}
	for _, s := range v.Sources {
		source := &granaryv1.VerifiedSource{
			Document:      DocumentName(k.ID(), s.ID),
			Changed:       s.ChangedAfter > 0,
			Deleted:       s.Deleted,
			WasRestricted: s.WasRestricted,
		}
		if d := k.Document(s.ID); d != nil && !s.Deleted {
			source.DisplayName = cmp.Or(d.Name, d.Content.Title, d.ID)
		}
		out.Sources = append(out.Sources, source)
	}
	return out
}

// verificationState returns the most urgent reason for a review.
func verificationState(v *kb.Verification, now time.Time) granaryv1.VerificationState {
	switch {
	case v.HasDeletedSource():
		return granaryv1.VerificationState_VERIFICATION_STATE_SOURCE_DELETED
	case v.HasChangedSource():
		return granaryv1.VerificationState_VERIFICATION_STATE_SOURCE_CHANGED
	case v.TextChanged:
		return granaryv1.VerificationState_VERIFICATION_STATE_TEXT_CHANGED
	case !now.Before(v.ReviewAt):
		return granaryv1.VerificationState_VERIFICATION_STATE_REVIEW_DUE
	}
	return granaryv1.VerificationState_VERIFICATION_STATE_VERIFIED
}
