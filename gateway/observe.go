package gateway

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/tracing"
)

// Observer hears how calls end and why credentials are refused, to count them. It is
// called on every call, and neither blocks nor keeps what it is given.
type Observer interface {
	Called(o Outcome)
	// CredentialRefused hears the check a credential failed, one of the Cause constants.
	// Clients are never told.
	CredentialRefused(cause string)
}

// Outcome is how a call ended, as its line in the log has it.
type Outcome struct {
	Method string // such as granary.v1.SearchService/Search; "unknown" when there is none of that name
	Tenant string // of the credential; "" when nobody is known
	Code   string // ok, not_modified or the code of the error
	Reason string // the stable reason of the error; "" without one
	Took   time.Duration
	Stream bool   // it took as long as its client wanted
	Trace  string // id of the call's trace; "" if none is recorded
}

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

// ownProcedures are counted; probes and reflection are not.
const ownProcedures = "/granary."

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

// authFailure names the failed check for the access log.
func authFailure(err error) string {
	if e, ok := errors.AsType[detailer](err); ok && e.Detail() != "" {
		return e.Detail()
	}
	return cmp.Or(authFailures[causeOfRefusal(err)], CauseOther)
}

// rejectCredential counts a rejected credential, notes the cause for the call's line in the
// access log, and returns the error for the caller, which is the same for every cause.
// It adds no line of its own, so a flood of bad credentials logs no more than any other calls.
func (g *Gateway) rejectCredential(ctx context.Context, err error) error {
	if g.cfg.Observer != nil {
		g.cfg.Observer.CredentialRefused(causeOfRefusal(err))
	}
	callOf(ctx).authFailure = authFailure(err)
	return unauthenticated()
}

// observe tells of a call of either API. What a client makes up is not passed on: it
// must not become the name of anything.
func (g *Gateway) observe(ctx context.Context, spec connect.Spec, c *call, code string, err error, took time.Duration) {
	if g.cfg.Observer == nil || !strings.HasPrefix(spec.Procedure, ownProcedures) {
		return
	}
	g.cfg.Observer.Called(Outcome{Method: methodOf(spec), Tenant: c.principal.Tenant, Code: code, Reason: reasonText(err), Took: took,
		Stream: spec.StreamType != connect.StreamTypeUnary, Trace: tracing.ID(ctx)})
}

// codeText is how a call ended: ok, not_modified or the code of its error.
func codeText(err error) string {
	switch {
	case err == nil:
		return "ok"
	case connecthttp.IsNotModifiedError(err):
		return "not_modified"
	}
	return connect.CodeOf(err).String()
}

// reasonText is the stable reason of an error; "" without one.
func reasonText(err error) string {
	if e, ok := errors.AsType[*kb.Error](err); ok {
		return e.Reason
	}
	return ""
}
