package sealed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// failure is a kind of encryption failure.
type failure int

const (
	failSeal      failure = iota // a value could not be encrypted
	failKeys                     // keys are unavailable: a change of them failed, or the master key is missing
	failUnknown                  // a value was encrypted with an unknown key
	failTamper                   // a value was modified or moved
	failPlain                    // a value is not encrypted
	failDestroyed                // the tenant's keys were destroyed
	failKinds
)

var failureNames = [failKinds]string{"seal", "keys", "unknown key", "tampered", "not sealed", "destroyed"}

// Stats counts the encryption failures since Open.
type Stats struct {
	Seal      int64 // values that could not be encrypted; nothing was written
	Keys      int64 // keys could not be read, unwrapped, written, rotated or destroyed
	Unknown   int64 // values encrypted with a key that the tenant does not have
	Tampered  int64 // values that were modified, moved or malformed
	Unsealed  int64 // values that are not encrypted
	Destroyed int64 // values of tenants whose keys are destroyed
}

// Failures returns the number of failures that need an operator's attention. It excludes Destroyed, because a
// destroyed tenant's values may still be requested until its erasure completes.
func (s Stats) Failures() int64 { return s.Seal + s.Keys + s.Unknown + s.Tampered + s.Unsealed }

// failures counts encryption failures, and logs them at a limited rate.
type failures struct {
	log    *slog.Logger
	counts [failKinds]atomic.Int64

	logMu  sync.Mutex
	logged [failKinds]time.Time
}

// Stats returns the current failure counts.
func (f *failures) Stats() Stats {
	n := func(kind failure) int64 { return f.counts[kind].Load() }
	return Stats{
		Seal:      n(failSeal),
		Keys:      n(failKeys),
		Unknown:   n(failUnknown),
		Tampered:  n(failTamper),
		Unsealed:  n(failPlain),
		Destroyed: n(failDestroyed),
	}
}

// logInterval is the minimum time between log lines for one kind of failure.
const logInterval = time.Minute

// failed counts and logs a failure, and returns the error for the caller. An unclassified error becomes
// ErrUnavailable: nothing was done, and the call can be retried.
func (f *failures) failed(kind failure, tenant, what string, err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if errors.Is(err, errDestroyed) {
		kind = failDestroyed
	}
	f.count(kind, tenant, what, err)
	if errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, storeapi.ErrCorrupt) ||
		errors.Is(err, storeapi.ErrInDoubt) {
		return err
	}
	return fmt.Errorf("%w: %s of %s: %w", storeapi.ErrUnavailable, what, tenant, err)
}

// unreadable counts and logs a failure to decrypt a value. It returns ErrCorrupt, unless the keys were
// unavailable.
func (f *failures) unreadable(tenant, what string, err error) error {
	kind := failTamper
	switch {
	case errors.Is(err, errUnknownKey), errors.Is(err, errNoKeys):
		kind = failUnknown
	case errors.Is(err, errDestroyed):
		kind = failDestroyed
	case errors.Is(err, errUnsealed):
		kind = failPlain
	case errors.Is(err, errTampered):
	case !errors.Is(err, storeapi.ErrCorrupt):
		return f.failedToLoad(tenant, what, err)
	}
	f.count(kind, tenant, what, err)
	return fmt.Errorf("%w: %s of %s: %w", storeapi.ErrCorrupt, what, tenant, err)
}

// errUnwrap is the ErrUnavailable of keys that the store has returned, but that the master key did not decrypt.
var errUnwrap = fmt.Errorf("%w", storeapi.ErrUnavailable)

// isStoreOutage reports whether err says nothing about keys or values, because the store did not answer.
func isStoreOutage(err error) bool {
	unanswered := errors.Is(err, storeapi.ErrUnavailable) || errors.Is(err, storeapi.ErrInDoubt)
	return unanswered && !errors.Is(err, errUnwrap)
}

// failedToLoad is like failed, for the keys of an ordinary read or write. It does not count an outage of the store:
// a single failure pages an operator, while the alert for an outage allows time for a failover.
func (f *failures) failedToLoad(tenant, what string, err error) error {
	if isStoreOutage(err) {
		return err
	}
	return f.failed(failKeys, tenant, what, err)
}

func (f *failures) count(kind failure, tenant, what string, err error) {
	n := f.counts[kind].Add(1)
	f.logMu.Lock()
	now := time.Now()
	shouldLog := now.Sub(f.logged[kind]) >= logInterval
	if shouldLog {
		f.logged[kind] = now
	}
	f.logMu.Unlock()
	if shouldLog {
		f.log.Error("encryption failed",
			"cause", failureNames[kind], "tenant", tenant, "what", what, "count", n, "error", err)
	}
}
