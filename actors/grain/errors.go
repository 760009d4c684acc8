package grain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// ErrorCodec carries what grains answer as errors from node to node.
type ErrorCodec struct{}

// Encode gives nil for what is no *kb.Error.
func (ErrorCodec) Encode(err error) *nodev1.Error {
	if _, ok := errors.AsType[*kb.Error](err); !ok {
		return nil
	}
	return wire.ErrorProto(err)
}

// Decode gives the *kb.Error that was encoded.
func (ErrorCodec) Decode(e *nodev1.Error) error { return wire.ErrorOf(e) }

// BusyError refuses a call because too many wait.
func BusyError() error {
	return kb.Errorf(kb.CodeResourceExhausted, kb.ReasonBusy, "too many requests for this object at once").After(100 * time.Millisecond)
}

// unapplied is the error of a call that changed nothing and never will. It may
// be sent again, to whoever owns the grain now.
type unapplied struct{ err *kb.Error }

func (e *unapplied) Error() string { return e.err.Error() }

func (e *unapplied) Unwrap() error { return e.err }

// NotApplied tells package cluster, which finds this method by an interface of
// its own, that the call may be repeated.
func (e *unapplied) NotApplied() bool { return true }

// TryAgain returns an UNAVAILABLE error for a call that changed nothing, so that the cluster repeats it.
func TryAgain(after time.Duration, why string) error {
	return &unapplied{kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "%s; try again", why).After(after)}
}

func IsUnapplied(err error) bool {
	_, ok := errors.AsType[*unapplied](err)
	return ok
}

// MovedError sends a call to the next owner.
func MovedError() error {
	return TryAgain(50*time.Millisecond, "the object is being moved")
}

// doubtError tells the caller of a write that nobody knows what became of it.
func doubtError() error {
	return kb.Errorf(kb.CodeUnavailable, kb.ReasonInDoubt,
		"the outcome is not known yet; repeat the request with the same idempotency key").After(500 * time.Millisecond)
}

func InternalError() error { return kb.Errorf(kb.CodeInternal, kb.ReasonInternal, "internal error") }

// commitError says to the caller of a write what is known of its commit that
// failed. One that the store did not take is not sent again: it would only be
// refused again, after another load.
func commitError(err error) error {
	if isMoved(err) {
		return MovedError()
	}
	if errors.Is(err, journal.ErrFull) {
		return kb.StoreFullError()
	}
	return kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the store cannot be reached; nothing was changed").After(time.Second)
}

// loadError says to the caller why a grain could not load.
func loadError(err error) error {
	switch {
	case isMoved(err):
		return MovedError()
	case errors.Is(err, journal.ErrFull):
		return kb.StoreFullError()
	case errors.Is(err, journal.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the store cannot be reached").After(time.Second)
	}
	return kb.Errorf(kb.CodeInternal, kb.ReasonInternal, "the object cannot be loaded; an operator must look at the log")
}

// ErrChanged: what a read found in memory is gone from the store, replaced or
// erased since, here or by the next owner.
var ErrChanged = errors.New("actors: what is read was replaced meanwhile")

// ChangedError has the read done again.
func ChangedError() error {
	return TryAgain(50*time.Millisecond, "what is read was replaced meanwhile")
}

// ReadError says that the store did not answer what a read needs.
func ReadError() error {
	return kb.Errorf(kb.CodeUnavailable, kb.ReasonUnavailable, "the store cannot be read; try again").After(time.Second)
}
