package rpc

import (
	"context"
	"errors"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/kb"
)

// Codes is the one table from the domain's codes to the wire's.
var Codes = map[kb.Code]connect.Code{
	kb.CodeInvalidArgument:    connect.CodeInvalidArgument,
	kb.CodeDeadlineExceeded:   connect.CodeDeadlineExceeded,
	kb.CodeNotFound:           connect.CodeNotFound,
	kb.CodeAlreadyExists:      connect.CodeAlreadyExists,
	kb.CodePermissionDenied:   connect.CodePermissionDenied,
	kb.CodeResourceExhausted:  connect.CodeResourceExhausted,
	kb.CodeFailedPrecondition: connect.CodeFailedPrecondition,
	kb.CodeAborted:            connect.CodeAborted,
	kb.CodeUnimplemented:      connect.CodeUnimplemented,
	kb.CodeInternal:           connect.CodeInternal,
	kb.CodeUnavailable:        connect.CodeUnavailable,
	kb.CodeUnauthenticated:    connect.CodeUnauthenticated,
}

// PreferCause replaces a context's error with its cause, such as a shutdown or an expired credential. It keeps a
// grain's own error.
func PreferCause(ctx context.Context, err error) error {
	if ctx.Err() == nil || err == nil {
		return err
	}
	if e, ok := errors.AsType[*kb.Error](err); ok && e.Reason != kb.ReasonDeadline {
		return err
	}
	if e, ok := errors.AsType[*kb.Error](context.Cause(ctx)); ok {
		return e
	}
	return err
}

// Invalid returns an INVALID_ARGUMENT error about one field.
func Invalid(reason, field, format string, args ...any) *kb.Error {
	e := kb.Errorf(kb.CodeInvalidArgument, reason, format, args...)
	if field != "" {
		e.Fields = []kb.FieldViolation{{Field: field, Description: e.Message}}
	}
	return e
}
