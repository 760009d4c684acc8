// Package ocr recognises the text of pictures and scanned pages, by the program tesseract or
// by a service. Both are a [parse.Recognizer].
//
// Authority: none.
//
// Invariants:
//   - tesseract runs confined, and gets nothing but what begins as a picture, on its input;
//   - what is wrong with the program, the service or their settings is retryable; what is wrong
//     with one picture is not.
package ocr

import (
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// DefaultPageTime is how long one page may take unless told otherwise.
const DefaultPageTime = 2 * time.Minute

// maxAnswer bounds what is said of one picture.
const maxAnswer = 64 << 20

// Reasons of failures, all retryable. Tesseract has only the first.
const (
	ReasonUnavailable  = "OCR_UNAVAILABLE" // the program does not run, or the service cannot be reached
	ReasonTimeout      = "OCR_TIMEOUT"
	ReasonRateLimited  = "OCR_RATE_LIMITED"
	ReasonUnauthorized = "OCR_UNAUTHORIZED"
	ReasonNotFound     = "OCR_NOT_FOUND"
	ReasonRejected     = "OCR_REJECTED"
	ReasonBadResponse  = "OCR_BAD_RESPONSE"
)

func unreadable(cause error) error {
	return &pipeline.Error{Stage: "parse", Reason: parse.ReasonMalformed, Message: "the image is corrupt or too large for OCR", Err: cause}
}
