package wire

import (
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"granary.dev/granary/gateway/inprocess"
)

// The types of errors.
const (
	TypeInvalid = "invalid_request_error"
	TypeLimit   = "rate_limit_error"
	TypeServer  = "server_error"
)

// longestWait is the longest pause that all clients keep to: Node's package ignores longer
// ones and comes back at once.
const longestWait = time.Minute

// Error is a refusal as clients get it.
type Error struct {
	Status     int
	Type       string // of the constants above; "": by Status
	Code       string // stable, see docs/reference/api.md
	Message    string
	Param      string        // of the request, if one is wrong
	RetryAfter time.Duration // 0: unknown, or waiting does not help
	Own        bool          // it was not the API that said so: no call was needed to find out
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// Invalid is a request that is wrong in one field.
func Invalid(param, message string) *Error {
	return &Error{Status: http.StatusBadRequest, Code: "REQUEST_INVALID", Message: message, Param: param, Own: true}
}

// ErrorOf is what a client is told of an error: one of this package, or of a call of the API.
func ErrorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	p := inprocess.ProblemOf(err)
	e := &Error{Status: p.Status, Code: p.Reason, Message: inprocess.Sentence(p.Message), Param: p.Field, RetryAfter: p.RetryAfter}
	if p.Reason == "UPLOAD_TOO_LARGE" {
		e.Status = http.StatusRequestEntityTooLarge
	}
	return e
}

// retry tells whether the call should be repeated. Clients do that by themselves on 408, 409,
// 429 and from 500 on, and obey when they are told otherwise.
func (e *Error) retry() bool {
	switch e.Status {
	case http.StatusNotImplemented:
		return false
	case http.StatusConflict, http.StatusTooManyRequests:
		return e.RetryAfter > 0 && e.RetryAfter <= longestWait
	}
	return e.Status == http.StatusRequestTimeout || e.Status >= http.StatusInternalServerError
}

// Fail answers with an error.
func Fail(w http.ResponseWriter, err error) {
	e := ErrorOf(err)
	h := w.Header()
	if e.Status == http.StatusUnauthorized {
		h.Set("WWW-Authenticate", `Bearer realm="granary"`)
	}
	if e.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(int(math.Ceil(e.RetryAfter.Seconds()))))
		if e.retry() { // more exact, and before the other one for both clients
			h.Set("Retry-After-Ms", strconv.FormatInt(max(e.RetryAfter.Milliseconds(), 1), 10))
		}
	}
	h.Set("X-Should-Retry", strconv.FormatBool(e.retry()))
	Answer(w, e.Status, map[string]any{"error": body{Message: e.Message, Type: e.kind(), Param: text(e.Param), Code: text(e.Code)}})
}

func (e *Error) kind() string {
	switch {
	case e.Type != "":
		return e.Type
	case e.Status == http.StatusTooManyRequests:
		return TypeLimit
	case e.Status >= http.StatusInternalServerError:
		return TypeServer
	}
	return TypeInvalid
}

type body struct {
	Message string  `json:"message"`
	Type    string  `json:"type"`
	Param   *string `json:"param"`
	Code    *string `json:"code"`
}

// text is null when there is none.
func text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
