// Package ocr recognizes text in images and scanned pages, with Tesseract or an OCR service. Both
// implement [parse.Recognizer].
//
// Invariants:
//
//   - Tesseract runs in the sandbox, and only receives data with an image signature, on standard
//     input.
//   - Failures of the program, the service or their settings are retryable. Failures caused by one
//     image are not.
package ocr

import (
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// DefaultPageTime is how long one page may take unless told otherwise.
const DefaultPageTime = 2 * time.Minute

// maxOutputBytes limits the OCR output for one image.
const maxOutputBytes = 64 << 20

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
	return &pipeline.Error{
		Stage:   "parse",
		Reason:  parse.ReasonMalformed,
		Message: "the image is corrupt or too large for OCR",
		Err:     cause,
	}
}
