package rpc

import (
	"maps"
	"slices"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/apierror"
)

// The bounds of what an error repeats of a request.
const (
	maxErrorText   = 2048
	maxErrorDetail = 400
	maxErrorFields = 32
)

// BoundError returns a copy of e whose size does not depend on the request. Texts are shortened in
// the middle, because their end often says what to do.
func BoundError(e *apierror.Error) *apierror.Error {
	out := *e
	out.Message = clip.Middle(e.Message, maxErrorText, "…")
	out.Fields = slices.Clone(e.Fields[:min(len(e.Fields), maxErrorFields)])
	for i, f := range out.Fields {
		out.Fields[i] = apierror.FieldViolation{
			Field:       clip.Middle(f.Field, maxErrorDetail, "…"),
			Description: clip.Middle(f.Description, maxErrorDetail, "…"),
		}
	}
	out.Metadata = maps.Clone(e.Metadata)
	for key, value := range out.Metadata {
		out.Metadata[key] = clip.Middle(value, maxErrorText, "…")
	}
	return &out
}

// quotaReasons are the errors that get a QuotaFailure detail. BUSY is not one: a full mailbox is not caused by a quota.
var quotaReasons = map[string]bool{
	apierror.ReasonDocumentLimit: true,
	apierror.ReasonStorageLimit:  true,
	apierror.ReasonCallLimit:     true,
	apierror.ReasonVectorLimit:   true,
}

// QuotaSubject names the tenant if e is about one of its quotas, and is otherwise empty.
func QuotaSubject(e *apierror.Error, tenant string) string {
	if e.Code != apierror.CodeResourceExhausted || !quotaReasons[e.Reason] {
		return ""
	}
	return "tenants/" + tenant
}
