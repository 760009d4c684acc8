package s3

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Error is a response that reports a failure. It omits the store's message, which may quote the request.
type Error struct {
	Status int
	Code   string // such as NoSuchKey; empty if the response is not S3's
}

// CodeArchived is the code for a read of an object in archive storage.
const CodeArchived = "InvalidObjectState"

var advice = map[string]string{
	"AccessDenied":                 "the access key lacks a permission",
	"AuthorizationHeaderMalformed": "check the region",
	"InvalidAccessKeyId":           "check the access key ID",
	CodeArchived:                   "a lifecycle rule has archived the object; restore it first",
	"PreconditionFailed":           "the object was replaced meanwhile",
	"NoSuchBucket":                 "create the bucket, or check its name",
	"PermanentRedirect":            "the bucket is in another region",
	"RequestTimeTooSkewed":         "check this machine's clock",
	"SignatureDoesNotMatch":        "check the secret access key",
}

// Error implements error.
func (e *Error) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("the store answered %d %.64s", e.Status, e.Code))
	if hint, ok := advice[e.Code]; ok {
		text += "; " + hint
	}
	return text
}

// HasCode reports whether err is a response with an S3 error code.
func HasCode(err error, code string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Code == code
}

// IsNotFound reports whether err is the store's response for a missing object. A proxy's 404 does not count.
func IsNotFound(err error) bool { return HasCode(err, "NoSuchKey") }

// IsRejection reports whether the store works but rejected the request, so that a retry cannot help.
func IsRejection(err error) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Code == "RequestTimeout" || e.Status == http.StatusTooManyRequests ||
		e.Status == http.StatusRequestTimeout {
		return false
	}
	return e.Status >= 300 && e.Status < 500 || e.Status == http.StatusNotImplemented
}
