package core

import (
	"fmt"

	"granary.dev/granary/internal/pipeline"
)

// Reasons for parse failures, which are stable across releases. Package sandbox detects OUT_OF_MEMORY, and
// TIMEOUT by CPU time, from outside the parser's process.
const (
	ReasonUnsupported     = "UNSUPPORTED_TYPE"  // no parser for this kind of file
	ReasonTooLarge        = "TOO_LARGE"         // the source has too many bytes
	ReasonTextTooLarge    = "TEXT_TOO_LARGE"    // the extracted text or its block list is too large
	ReasonArchiveTooLarge = "ARCHIVE_TOO_LARGE" // entries, unpacked bytes or ratio of an archive
	ReasonTooDeep         = "TOO_DEEP"          // nested deeper than Limits.Depth
	ReasonTooManyPages    = "TOO_MANY_PAGES"    // pages, slides, sheets or chapters
	ReasonMalformed       = "MALFORMED"         // not a valid file of its kind
	ReasonEncrypted       = "ENCRYPTED"         // needs a password, or is under DRM
	ReasonEncryptedPDF    = "ENCRYPTED_PDF"     // a PDF that needs a password
	ReasonTimeout         = "TIMEOUT"           // deadline or CPU time used up
	ReasonOutOfMemory     = "OUT_OF_MEMORY"     // memory limit of the worker reached
	ReasonCrashed         = "CRASHED"           // the parser failed on this file
)

// Fail returns a parse error that is not retryable.
func Fail(reason, message string, cause error) error {
	return &pipeline.Error{Stage: "parse", Reason: reason, Message: message, Err: cause}
}

// Failf is [Fail] with a formatted message and no cause.
func Failf(reason, format string, args ...any) error {
	return Fail(reason, fmt.Sprintf(format, args...), nil)
}

// TextTooLarge is the error for exceeding Limits.TextBytes or Limits.Blocks.
func TextTooLarge(l Limits) error {
	return Failf(ReasonTextTooLarge, "the extracted text is larger than %d bytes or has more than %d paragraphs; "+
		"split the file into smaller ones (for a table, with the header row in each)", l.TextBytes, l.Blocks)
}

// TooDeep is the error for exceeding Limits.Depth.
func TooDeep(l Limits) error {
	return Failf(ReasonTooDeep, "the file is nested deeper than %d levels", l.Depth)
}

// PasswordNeeded is the error for an encrypted document.
func PasswordNeeded() error {
	return Failf(ReasonEncrypted, "the document is password-protected; save a copy without a password")
}
