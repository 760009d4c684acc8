package gateway

import (
	"context"
	"errors"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connecthttp"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/tracing"
)

// Observer counts finished calls and rejected credentials. It is called on every call, and must neither block nor
// retain its arguments.
type Observer interface {
	Called(o Outcome)
	// CredentialRefused receives the failed check, one of the Cause constants. Clients never learn it.
	CredentialRefused(cause string)
}

// Outcome is how a call ended, as in the access log.
type Outcome struct {
	Method string // such as granary.v1.SearchService/Search; "unknown" for an unknown method
	Tenant string // of the credential; "" if unauthenticated
	Code   string // ok, not_modified or the code of the error
	Reason string // the stable reason of the error; "" without one
	Took   time.Duration
	Stream bool   // its duration depends on the client
	Trace  string // id of the call's trace; "" if none is recorded
}

// ownProcedures are counted; probes and reflection are not.
const ownProcedures = "/granary."

// observe reports a call of either API. Client-chosen strings are not passed on, so that they cannot become metric
// labels.
func (g *Gateway) observe(
	ctx context.Context,
	spec connect.Spec,
	c *caller.Call,
	code string,
	err error,
	took time.Duration,
) {
	if g.cfg.Observer == nil || !strings.HasPrefix(spec.Procedure, ownProcedures) {
		return
	}
	g.cfg.Observer.Called(Outcome{
		Method: methodOf(spec),
		Tenant: c.Principal.Tenant,
		Code:   code,
		Reason: reasonText(err),
		Took:   took,
		Stream: spec.StreamType != connect.StreamTypeUnary,
		Trace:  tracing.ID(ctx),
	})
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
	if e, ok := errors.AsType[*apierror.Error](err); ok {
		return e.Reason
	}
	return ""
}
