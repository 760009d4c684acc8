package inprocess

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
)

// Problem is an error of the API, for protocols with their own error format.
type Problem struct {
	Code       connect.Code
	Status     int    // HTTP status, as in the API's own responses
	Reason     string // stable, see docs/reference/api.md
	Message    string // user-facing
	Field      string // the invalid request field, if any
	Metadata   map[string]string
	RetryAfter time.Duration // 0: unknown, or waiting does not help
}

// ProblemOf converts the error of a call. Any error that is not the API's becomes INTERNAL.
func ProblemOf(err error) Problem {
	p := Problem{Code: connect.CodeInternal, Reason: "INTERNAL", Message: "Internal error."}
	switch e, ok := errors.AsType[*connect.Error](err); {
	case ok:
		p.Code, p.Message = e.Code(), e.Message()
		p.read(e)
	case errors.Is(err, context.DeadlineExceeded):
		p.Code, p.Reason, p.Message = connect.CodeDeadlineExceeded, "DEADLINE_EXCEEDED", "The deadline was exceeded before the request completed."
	case errors.Is(err, context.Canceled):
		p.Code, p.Reason, p.Message = connect.CodeCanceled, "", "The request was cancelled."
	}
	p.Status = statusOf(p.Code)
	return p
}

// read copies the fields of an error's details.
func (p *Problem) read(e *connect.Error) {
	for _, d := range e.Details() {
		m, err := connectproto.UnmarshalErrorDetail(d)
		if err != nil {
			continue // an unknown detail
		}
		switch m := m.(type) {
		case *errdetails.ErrorInfo:
			p.Reason, p.Metadata = m.GetReason(), m.GetMetadata()
		case *errdetails.BadRequest:
			if v := m.GetFieldViolations(); len(v) > 0 {
				p.Field = v[0].GetField()
			}
		case *errdetails.RetryInfo:
			p.RetryAfter = m.GetRetryDelay().AsDuration()
		}
	}
}

// statusOf returns a code's HTTP status in the Connect protocol.
func statusOf(code connect.Code) int {
	switch code {
	case connect.CodeCanceled:
		return 499 // the client has gone
	case connect.CodeInvalidArgument, connect.CodeFailedPrecondition, connect.CodeOutOfRange:
		return http.StatusBadRequest
	case connect.CodeDeadlineExceeded:
		return http.StatusGatewayTimeout
	case connect.CodeNotFound:
		return http.StatusNotFound
	case connect.CodeAlreadyExists, connect.CodeAborted:
		return http.StatusConflict
	case connect.CodePermissionDenied:
		return http.StatusForbidden
	case connect.CodeResourceExhausted:
		return http.StatusTooManyRequests
	case connect.CodeUnimplemented:
		return http.StatusNotImplemented
	case connect.CodeUnavailable:
		return http.StatusServiceUnavailable
	case connect.CodeUnauthenticated:
		return http.StatusUnauthorized
	}
	return http.StatusInternalServerError
}

// Sentence formats a message as a sentence; the API's messages may begin in lower case.
func Sentence(s string) string {
	first, size := utf8.DecodeRuneInString(s)
	if size == 0 {
		return s
	}
	s = string(unicode.ToUpper(first)) + s[size:]
	if strings.ContainsAny(s[len(s)-1:], ".!?") {
		return s
	}
	return s + "."
}
