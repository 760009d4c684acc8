package caller

import (
	"cmp"
	"context"
	"errors"
)

// Causes for which credentials are refused.
const (
	CauseMissing   = "missing"   // there is none
	CauseMalformed = "malformed" // no text of a credential
	CauseSignature = "signature" // not made with the issuer's key, in its algorithm
	CauseIssuer    = "issuer"    // of an issuer this server does not know, or of the other API
	CauseAudience  = "audience"  // for somebody else
	CauseTime      = "time"      // over, or not valid yet
	CauseClaims    = "claims"    // tenant, subject or roles are not fit
	CauseKey       = "api_key"   // an API key that nobody made, was revoked or is over
	CauseTenant    = "no_tenant" // good, of a tenant that does not exist
	CauseOther     = "other"     // this server knows no operators, or a verifier that tells nothing
)

// causer is an error of a [Verifier] that tells which check failed.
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

// Unwrap is what errors.Is and errors.As look at.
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
	CauseMissing: "missing", CauseMalformed: "malformed", CauseSignature: "bad_signature",
	CauseIssuer: "wrong_issuer", CauseAudience: "wrong_audience", CauseTime: "expired",
	CauseClaims: "invalid_claims", CauseKey: "unknown_api_key", CauseTenant: "unknown_tenant",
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
