package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// maxRetryAfter bounds what a server may ask for.
const maxRetryAfter = time.Hour

// RetryAfterError says when a server wants to be asked again.
type RetryAfterError struct {
	After time.Duration // 0 to 1 h
	Err   error         // what the server answered
}

// Error implements error.
func (e *RetryAfterError) Error() string { return fmt.Sprintf("%v (retry after %v)", e.Err, e.After) }

// Unwrap gives the cause.
func (e *RetryAfterError) Unwrap() error { return e.Err }

// RetryAfter returns how long the server asked to wait, if it did.
func RetryAfter(err error) (time.Duration, bool) {
	if e, ok := errors.AsType[*RetryAfterError](err); ok {
		return e.After, true
	}
	return 0, false
}

// Hiccup reports whether a request that failed may succeed a moment later: the connection
// broke, or something before the service was not ready. To wait once more for one that is slow
// or wants to be left alone would help nobody.
func Hiccup(err error) bool {
	if _, asked := RetryAfter(err); asked || errors.Is(err, context.DeadlineExceeded) {
		return false
	}
	if status, ok := errors.AsType[*StatusError](err); ok {
		return status.Code == http.StatusBadGateway || status.Code == http.StatusServiceUnavailable
	}
	_, transport := errors.AsType[*url.Error](err)
	return transport
}

// Secret is a string that prints as [redacted]. Convert it to use it.
type Secret string

const redacted = "[redacted]"

// String implements fmt.Stringer.
func (s Secret) String() string { return redacted }

// GoString implements fmt.GoStringer.
func (s Secret) GoString() string { return redacted }

// MarshalText implements encoding.TextMarshaler, and so covers JSON and slog.
func (s Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// errorToken is what the type and the code of an error look like.
var errorToken = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_.-]{0,63}$`)

// said is what of an answer may go to the logs: the type and the code of the error.
// Its message may repeat the key, or the text that was to be embedded, a tenant's.
func said(body io.Reader) string {
	type detail struct {
		Type any `json:"type"`
		Code any `json:"code"` // a number on some servers
	}
	var answer struct {
		Error json.RawMessage `json:"error"` // a text on some servers
		detail
	}
	const read = 16 << 10
	_ = json.NewDecoder(io.LimitReader(body, read)).Decode(&answer) // best effort
	var inner detail
	_ = json.Unmarshal(answer.Error, &inner)
	var out string
	for _, token := range []any{inner.Type, inner.Code, answer.Type, answer.Code} {
		if text, ok := token.(string); ok && errorToken.MatchString(text) {
			out += " " + text
		}
	}
	return out
}

// StatusError is an answer other than 200.
type StatusError struct {
	Code int
	Said string // type and code of the error in it
}

// Error implements error.
func (e *StatusError) Error() string { return fmt.Sprintf("status %d%s", e.Code, e.Said) }

// parseRetryAfter reads seconds or an HTTP date.
func parseRetryAfter(header string, now time.Time) (time.Duration, bool) {
	if seconds, err := strconv.ParseFloat(header, 64); err == nil && seconds >= 0 {
		return time.Duration(min(seconds, maxRetryAfter.Seconds()) * float64(time.Second)), true
	}
	if at, err := http.ParseTime(header); err == nil {
		return min(max(at.Sub(now), 0), maxRetryAfter), true
	}
	return 0, false
}

// keyVariable is the environment variable that may have the key.
func (c *Client) keyVariable() string { return "GRANARY_" + strings.ToUpper(c.Settings) + "_API_KEY" }
