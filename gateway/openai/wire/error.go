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

// longestWait is the longest Retry-After that all clients honor. The Node.js client ignores longer ones and retries
// immediately.
const longestWait = time.Minute

// Error is an error in OpenAI's format.
type Error struct {
	Status     int
	Type       string // one of the constants above; "": derived from Status
	Code       string // stable, see docs/reference/api.md
	Message    string
	Param      string        // the invalid request field, if any
	RetryAfter time.Duration // 0: unknown, or waiting does not help
	Own        bool          // raised by the adapter, without an API call
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// Invalid returns the error for one invalid field.
func Invalid(param, message string) *Error {
	return &Error{Status: http.StatusBadRequest, Code: "REQUEST_INVALID", Message: message, Param: param, Own: true}
}

// ForcedFunction returns the error for a request that demands a call of one of the client's tools.
func ForcedFunction(param string) *Error {
	return Invalid(param, "Granary answers with text from the knowledge base, and cannot call your functions. "+
		"Set '"+param+"' to auto, or retrieve passages and pass them to your own model.")
}

// ErrorOf converts an error of this package or of an API call for the client.
func ErrorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	p := inprocess.ProblemOf(err)
	e := &Error{
		Status:     p.Status,
		Code:       p.Reason,
		Message:    inprocess.Sentence(p.Message),
		Param:      p.Field,
		RetryAfter: p.RetryAfter,
	}
	if p.Reason == "UPLOAD_TOO_LARGE" {
		e.Status = http.StatusRequestEntityTooLarge
	}
	return e
}

// retry reports whether the call should be retried. By default clients retry on 408, 409, 429 and 5xx, but a header
// overrides that.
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
		if e.retry() { // more precise, and both clients prefer it
			h.Set("Retry-After-Ms", strconv.FormatInt(max(e.RetryAfter.Milliseconds(), 1), 10))
		}
	}
	h.Set("X-Should-Retry", strconv.FormatBool(e.retry()))
	Answer(w, e.Status, map[string]any{"error": body{
		Message: e.Message,
		Type:    e.kind(),
		Param:   text(e.Param),
		Code:    text(e.Code),
	}})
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

// text returns null for an empty string.
func text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
