// Package apierror defines the errors that users see: a code, a stable reason, a message and details.
// Every layer returns them, and the gateway converts them to Connect errors. The package imports only
// the standard library.
package apierror

import (
	"errors"
	"fmt"
	"time"
)

// Code classes an error the way google.rpc.Code does; the numbers are the same.
type Code int

// The codes the domain uses.
const (
	CodeInvalidArgument    Code = 3
	CodeDeadlineExceeded   Code = 4
	CodeNotFound           Code = 5
	CodeAlreadyExists      Code = 6
	CodePermissionDenied   Code = 7
	CodeResourceExhausted  Code = 8
	CodeFailedPrecondition Code = 9
	CodeAborted            Code = 10
	CodeUnimplemented      Code = 12
	CodeInternal           Code = 13
	CodeUnavailable        Code = 14
	CodeUnauthenticated    Code = 16
)

// StoreFullError returns the error for a write to a full disk. It has no retry delay, because
// someone must free space first.
func StoreFullError() *Error {
	return Errorf(
		CodeResourceExhausted,
		ReasonStoreFull,
		"The server's disk is full, so writes are rejected. Reads, searches and deletes still work. Delete documents "+
			"or free up disk space, and writes resume automatically.",
	)
}

// BucketUnavailableError returns the error for a source file that cannot be written to or read from the bucket.
func BucketUnavailableError() *Error {
	return Errorf(
		CodeUnavailable,
		ReasonBucketUnavailable,
		"The object storage for source files is unavailable, and nothing was changed. Searches still work. Retry later.",
	).
		After(
			2 * time.Second,
		)
}

// FieldViolation names a field that is wrong, and why.
type FieldViolation struct {
	Field       string // path in the request, e.g. "config.chunking.max_words"
	Description string
}

// Error is a user-facing error: a code, a stable reason, and details that help to fix it. It never
// contains a driver's message or a secret.
type Error struct {
	Code       Code
	Reason     string
	Message    string
	Metadata   map[string]string
	Fields     []FieldViolation
	RetryAfter time.Duration // > 0: the same request may succeed after it
}

// Error implements error.
func (e *Error) Error() string { return fmt.Sprintf("%s: %s", e.Reason, e.Message) }

// Errorf makes an [Error].
func Errorf(code Code, reason, format string, args ...any) *Error {
	return &Error{Code: code, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// InvalidField returns the error for an invalid request field.
func InvalidField(field, what string) error {
	return Errorf(CodeInvalidArgument, ReasonRequestInvalid, "%s %s", field, what).WithField(field, what)
}

// WithField adds a field violation and returns e.
func (e *Error) WithField(field, description string) *Error {
	e.Fields = append(e.Fields, FieldViolation{Field: field, Description: description})
	return e
}

// With adds one piece of metadata and returns e.
func (e *Error) With(key, value string) *Error {
	if e.Metadata == nil {
		e.Metadata = make(map[string]string)
	}
	e.Metadata[key] = value
	return e
}

// After sets RetryAfter and returns e.
func (e *Error) After(d time.Duration) *Error {
	e.RetryAfter = d
	return e
}

// Is reports whether err is an [Error] with this reason.
func Is(err error, reason string) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Reason == reason
}
