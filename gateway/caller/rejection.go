package caller

import (
	"cmp"
	"context"
	"errors"
)

// Causes of rejected credentials.
const (
	CauseMissing   = "missing"   // no credential
	CauseMalformed = "malformed" // not a well-formed credential
	CauseSignature = "signature" // wrong key or algorithm
	CauseIssuer    = "issuer"    // an unknown issuer, or one of the other API
	CauseAudience  = "audience"  // another audience
	CauseTime      = "time"      // expired, or not valid yet
	CauseClaims    = "claims"    // invalid tenant, subject or roles
	CauseKey       = "api_key"   // an unknown, revoked or expired API key
	CauseTenant    = "no_tenant" // valid, but its tenant does not exist
	CauseOther     = "other"     // no operators are configured, or the verifier gave no cause
)

// causer is an error of a [Verifier] that names the failed check.
type causer interface {
	error
	Cause() string
}

// detailer is an error that names a failed check more precisely than its cause does.
// The detail is a fixed word, never a part of the credential; "" adds nothing.
type detailer interface {
	error
	Detail() string
}

type causedError struct {
	error
	cause, detail string
}

// Detail implements detailer.
func (e causedError) Detail() string { return e.detail }

// Cause implements causer.
func (e causedError) Cause() string { return e.cause }

// Unwrap supports errors.Is and errors.As.
func (e causedError) Unwrap() error { return e.error }

func withCause(cause string, err error) error { return causedError{error: err, cause: cause} }

func causeOfRefusal(err error) string {
	if e, ok := errors.AsType[causer](err); ok {
		return e.Cause()
	}
	return CauseOther
}

// authFailures are the access log's names of the causes. The causes are label values of
// a metric, and too terse for a log.
var authFailures = map[string]string{
	CauseMissing:   "missing",
	CauseMalformed: "malformed",
	CauseSignature: "bad_signature",
	CauseIssuer:    "wrong_issuer",
	CauseAudience:  "wrong_audience",
	CauseTime:      "expired",
	CauseClaims:    "invalid_claims",
	CauseKey:       "unknown_api_key",
	CauseTenant:    "unknown_tenant",
}

// AuthFailure names the failed check for the access log.
func authFailure(err error) string {
	if e, ok := errors.AsType[detailer](err); ok && e.Detail() != "" {
		return e.Detail()
	}
	return cmp.Or(authFailures[causeOfRefusal(err)], CauseOther)
}

// rejectCredential counts a rejected credential, notes the cause for the call's line in the
// access log, and returns the error for the caller, which is the same for every cause.
// It adds no line of its own, so a flood of bad credentials logs no more than any other calls.
func (auth *Authenticator) rejectCredential(ctx context.Context, err error) error {
	if auth.cfg.Observer != nil {
		auth.cfg.Observer.CredentialRefused(causeOfRefusal(err))
	}
	FromContext(ctx).AuthFailure = authFailure(err)
	return Unauthenticated()
}
