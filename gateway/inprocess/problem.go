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

// Problem is an error of the API, for protocols that tell it in a form of their own.
type Problem struct {
	Code       connect.Code
	Status     int    // of HTTP, as the API's own answers have it
	Reason     string // stable, see docs/reference/api.md
	Message    string // for people
	Field      string // of the request, if one is wrong
	Metadata   map[string]string
	RetryAfter time.Duration // 0: unknown, or waiting does not help
}

// ProblemOf reads the error of a call. What is no error of the API is INTERNAL.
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

// read takes over what the details of an error say.
func (p *Problem) read(e *connect.Error) {
	for _, d := range e.Details() {
		m, err := connectproto.UnmarshalErrorDetail(d)
		if err != nil {
			continue // a detail that is not known here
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

// statusOf is the HTTP status of a code, as the Connect protocol has it.
func statusOf(code connect.Code) int {
	switch code {
	case connect.CodeCanceled:
		return 499 // nobody reads it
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

// Sentence writes a text as one: messages of the API begin with a small letter at times.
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
