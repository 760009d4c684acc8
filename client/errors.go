package client

import (
	"errors"
	"time"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
)

// Error is an error from the server, or a failure to reach it.
type Error struct {
	Code       connect.Code
	Reason     string // stable, such as KNOWLEDGE_BASE_NOT_FOUND; "" if the server did not respond
	Message    string
	Metadata   map[string]string // details that depend on the reason
	Fields     map[string]string // validation errors by request field
	RetryAfter time.Duration     // delay before a retry, if the server gave one
	cause      error
}

// Error implements error.
func (e *Error) Error() string {
	if e.Reason == "" {
		return e.Message
	}
	return e.Reason + ": " + e.Message
}

// Unwrap returns the underlying Connect error.
func (e *Error) Unwrap() error { return e.cause }

// Reason returns the stable reason of a server error, or "" for any other error.
func Reason(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Reason
	}
	return ""
}

// explain converts the error of a call to an [*Error].
func explain(err error) error {
	rpc, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return err
	}
	e := &Error{Code: rpc.Code(), Message: rpc.Message(), cause: err}
	for _, raw := range rpc.Details() {
		detail, err := connectproto.UnmarshalErrorDetail(raw)
		if err != nil {
			continue // of a newer server
		}
		switch d := detail.(type) {
		case *errdetails.ErrorInfo:
			e.Reason, e.Metadata = d.GetReason(), d.GetMetadata()
		case *errdetails.RetryInfo:
			e.RetryAfter = d.GetRetryDelay().AsDuration()
		case *errdetails.BadRequest:
			e.Fields = map[string]string{}
			for _, f := range d.GetFieldViolations() {
				e.Fields[f.GetField()] = f.GetDescription()
			}
		}
	}
	return e
}
