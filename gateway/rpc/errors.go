package rpc

import (
	"context"
	"errors"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/apierror"
)

// Codes is the one table from the domain's codes to the wire's.
var Codes = map[apierror.Code]connect.Code{
	apierror.CodeInvalidArgument:    connect.CodeInvalidArgument,
	apierror.CodeDeadlineExceeded:   connect.CodeDeadlineExceeded,
	apierror.CodeNotFound:           connect.CodeNotFound,
	apierror.CodeAlreadyExists:      connect.CodeAlreadyExists,
	apierror.CodePermissionDenied:   connect.CodePermissionDenied,
	apierror.CodeResourceExhausted:  connect.CodeResourceExhausted,
	apierror.CodeFailedPrecondition: connect.CodeFailedPrecondition,
	apierror.CodeAborted:            connect.CodeAborted,
	apierror.CodeUnimplemented:      connect.CodeUnimplemented,
	apierror.CodeInternal:           connect.CodeInternal,
	apierror.CodeUnavailable:        connect.CodeUnavailable,
	apierror.CodeUnauthenticated:    connect.CodeUnauthenticated,
}

// PreferCause replaces a context's error with its cause, such as a shutdown or an expired credential. It keeps a
// grain's own error.
func PreferCause(ctx context.Context, err error) error {
	if ctx.Err() == nil || err == nil {
		return err
	}
	if e, ok := errors.AsType[*apierror.Error](err); ok && e.Reason != apierror.ReasonDeadline {
		return err
	}
	if e, ok := errors.AsType[*apierror.Error](context.Cause(ctx)); ok {
		return e
	}
	return err
}

// Invalid returns an INVALID_ARGUMENT error about one field.
func Invalid(reason, field, format string, args ...any) *apierror.Error {
	e := apierror.Errorf(apierror.CodeInvalidArgument, reason, format, args...)
	if field != "" {
		e.Fields = []apierror.FieldViolation{{Field: field, Description: e.Message}}
	}
	return e
}
