package grain

import (
	"cmp"
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// ErrorCodec encodes the errors of grains for transport between nodes.
type ErrorCodec struct{}

// Encode returns the wire form of a *apierror.Error, and nil for any other error.
func (ErrorCodec) Encode(err error) *nodev1.Error {
	if _, ok := errors.AsType[*apierror.Error](err); !ok {
		return nil
	}
	return wire.ErrorProto(err)
}

// Decode returns the *apierror.Error that was encoded. It is never nil, even for a malformed reply.
func (ErrorCodec) Decode(e *nodev1.Error) error { return wire.ErrorOf(cmp.Or(e, &nodev1.Error{})) }

// BusyError rejects a call because the grain's queue is full.
func BusyError() error {
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonBusy,
		"too many concurrent requests for this resource; try again").After(100 * time.Millisecond)
}

// unappliedError is the error of a call that changed nothing and never will. The call may be retried on
// the grain's current owner.
type unappliedError struct{ err *apierror.Error }

func (e *unappliedError) Error() string { return e.err.Error() }

func (e *unappliedError) Unwrap() error { return e.err }

// NotApplied marks the call as safe to retry. Package cluster detects this method through an interface of
// its own.
func (e *unappliedError) NotApplied() bool { return true }

// TryAgain returns an UNAVAILABLE error for a call that changed nothing, so that the cluster repeats it.
func TryAgain(after time.Duration, why string) error {
	return &unappliedError{apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "%s; try again",
		why).After(after)}
}

// IsUnapplied reports whether err says that the call changed nothing and may be retried.
func IsUnapplied(err error) bool {
	_, ok := errors.AsType[*unappliedError](err)
	return ok
}

// MovedError makes the cluster retry a call on the grain's next owner.
func MovedError() error {
	return TryAgain(50*time.Millisecond, "the resource is moving to another node")
}

// inDoubtError tells the caller that the outcome of its write is unknown.
func inDoubtError() error {
	return apierror.Errorf(
		apierror.CodeUnavailable,
		apierror.ReasonInDoubt,
		"the outcome of the write is unknown; retry the request with the same idempotency key",
	).After(500 * time.Millisecond)
}

// InternalError hides the details of a bug from the client. The caller logs them.
func InternalError() error {
	return apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal, "internal error")
}

// commitError converts a failed commit into the caller's error. A commit that the store rejected is not
// retried automatically: it would fail again, after another load.
func commitError(err error) error {
	if isMoved(err) {
		return MovedError()
	}
	if errors.Is(err, storeapi.ErrFull) {
		return apierror.StoreFullError()
	}

	const message = "the store is unavailable and nothing was changed; try again"
	if errors.Is(err, storeapi.ErrUnavailable) {
		return OutageError(message)
	}
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, message).After(time.Second)
}

// unappliedKey is the metadata that marks an OutageError. Unlike a type, it reaches the caller on another node.
const unappliedKey = "unapplied"

// OutageError is the error of a call that changed nothing because the store is down. Unlike with [TryAgain], the
// cluster does not repeat the call, because it must fail at once in a long outage. See [CutUnapplied].
func OutageError(message string) error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "%s", message).
		After(time.Second).With(unappliedKey, "true")
}

// CutUnapplied reports whether a grain's error says that an outage of the store kept the call from changing anything.
// It returns the error without that mark, which holds only for this call: its caller may have changed something.
func CutUnapplied(err error) (isUnapplied bool, unmarked error) {
	e, ok := errors.AsType[*apierror.Error](err)
	if !ok || e.Metadata[unappliedKey] == "" {
		return false, err
	}

	plain := *e // the calls of one commit share e
	plain.Metadata = nil
	return true, &plain
}

// loadError converts a failed load into the caller's error.
func loadError(err error) error {
	switch {
	case isMoved(err):
		return MovedError()
	case errors.Is(err, storeapi.ErrFull):
		return apierror.StoreFullError()
	case errors.Is(err, storeapi.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return OutageError("the store is unavailable; try again")
	}
	return apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal,
		"the resource cannot be loaded; ask an operator to check the server log")
}

// ErrChanged means that data which a read found in memory is no longer in the store. This activation or
// the next has replaced or erased it.
var ErrChanged = errors.New("grain: the data changed during the read")

// ChangedError makes the cluster retry a read that failed with [ErrChanged].
func ChangedError() error {
	return TryAgain(50*time.Millisecond, "the data changed during the read")
}

// ReadError reports that a read from the store failed.
func ReadError() error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"the store cannot be read; try again").After(time.Second)
}
