package service

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
)

// maxRetryAfter caps a server's Retry-After.
const maxRetryAfter = time.Hour

// RetryAfterError carries a server's Retry-After.
type RetryAfterError struct {
	After time.Duration // 0 to 1 h
	Err   error         // what the server answered
}

// Error implements error.
func (e *RetryAfterError) Error() string { return fmt.Sprintf("%v (retry after %v)", e.Err, e.After) }

// Unwrap returns the cause.
func (e *RetryAfterError) Unwrap() error { return e.Err }

// RetryAfter returns how long the server asked to wait, if it did.
func RetryAfter(err error) (time.Duration, bool) {
	if e, ok := errors.AsType[*RetryAfterError](err); ok {
		return e.After, true
	}
	return 0, false
}

// IsTransient reports whether an immediate retry may succeed: the connection broke, or a proxy was not
// ready. Timeouts and responses with Retry-After are excluded, because retrying them would not
// help.
func IsTransient(err error) bool {
	if _, asked := RetryAfter(err); asked || errors.Is(err, context.DeadlineExceeded) {
		return false
	}
	if status, ok := errors.AsType[*StatusError](err); ok {
		return status.Code == http.StatusBadGateway || status.Code == http.StatusServiceUnavailable
	}
	_, transport := errors.AsType[*url.Error](err)
	return transport
}

// A Key is an API key. It is asked for each request, so that it can rotate.
type Key interface{ Current() string }

// Secret is a string that prints as [redacted]. Convert it to use it.
type Secret string

const redacted = "[redacted]"

// Current implements [Key].
func (s Secret) Current() string { return string(s) }

// String implements fmt.Stringer.
func (s Secret) String() string { return redacted }

// GoString implements fmt.GoStringer.
func (s Secret) GoString() string { return redacted }

// MarshalText implements encoding.TextMarshaler, and so covers JSON and slog.
func (s Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// errorToken is what the type and the code of an error look like.
var errorToken = lazyregexp.New(`^[A-Za-z][A-Za-z0-9_.-]{0,63}$`)

// readStatusError reads an error response, which may echo the API key or a tenant's text. The result has no key, and
// prints only what is safe to log: the type and the code.
func readStatusError(status int, body io.Reader, key Secret) *StatusError {
	type detail struct {
		Type    any `json:"type"`
		Code    any `json:"code"` // a number on some servers
		Message any `json:"message"`
		Param   any `json:"param"`
		Details any `json:"details"`
	}
	var answer struct {
		Error  json.RawMessage `json:"error"`  // a string on some servers
		Detail json.RawMessage `json:"detail"` // FastAPI, and so Voyage, Jina and many local servers
		detail
	}
	const read = 16 << 10
	data, _ := io.ReadAll(io.LimitReader(body, read)) // best effort
	// Gemini wraps its error in a list.
	_ = json.NewDecoder(bytes.NewReader(bytes.TrimLeft(data, "[ \r\n"))).Decode(&answer)
	var inner detail
	_ = json.Unmarshal(answer.Error, &inner)
	message, _ := inner.Message.(string)
	out := &StatusError{
		Code:     status,
		TooLarge: status == http.StatusTooManyRequests && strings.Contains(message, "Request too large"),
	}
	details, _ := inner.Details.(map[string]any) // Anthropic has its code there
	for _, token := range []any{inner.Type, inner.Code, details["error_code"], answer.Type, answer.Code} {
		if text, ok := token.(string); ok && text != "error" && errorToken.MatchString(text) && !key.isIn(text) {
			out.Detail += " " + text
		}
	}
	out.NoCredit = status == http.StatusPaymentRequired || noCredit.MatchString(out.Detail+" "+message)
	out.BadKey = status == http.StatusUnauthorized || status == http.StatusForbidden || strings.Contains(message,
		"API key not valid")

	if param, ok := inner.Param.(string); ok && errorToken.MatchString(param) && !key.isIn(param) {
		out.Param = param
	}
	said := fmt.Sprintln(out.Detail, message, answer.Message)
	if bytes.HasPrefix(answer.Error, []byte(`"`)) {
		said += string(answer.Error)
	}
	out.ContextOverflow = contextOverflow.MatchString(said)
	out.NeedsResponsesAPI = responsesAPI.MatchString(said)
	out.UnknownModel = status == http.StatusNotFound && modelWord.MatchString(said)

	var plain string
	_ = json.Unmarshal(answer.Error, &plain)
	outer, _ := answer.Message.(string)
	out.Message = cleanMessage(cmp.Or(message, plain, outer, textOf(answer.Detail)), key)
	return out
}

// Most LLM services give these causes only in the message of an error.
var (
	// noCredit also matches Anthropic's spending limits: that of the tier is a 429, and the customer's own a 400.
	noCredit = lazyregexp.New(`insufficient_quota|credit balance|enforced_spend_limit_reached|API usage limits`)

	contextOverflow = lazyregexp.New(`(?i)` + strings.Join([]string{
		`context_length_exceeded|exceed_context_size`, // the codes of OpenAI and llama.cpp
		`ContextWindowExceeded`,                       // LiteLLM
		`maximum (?:context|model) length`,            // vLLM, DeepSeek, Mistral, OpenRouter
		`(?:exceed\w*|longer than) [\w' ]{0,30}context (?:length|limit|size|window)`,
		`(?:prompt|input) (?:is )?too long`,    // Anthropic, Bedrock
		`exceeds the maximum number of tokens`, // Gemini
	}, "|"))
	responsesAPI = lazyregexp.New(`(?i)v1/responses|\bResponses API`)
	modelWord    = lazyregexp.New(`(?i)model|deployment`) // Azure calls its models deployments
)

// StatusError is a response with a status other than 200.
type StatusError struct {
	Code   int
	Detail string // error type and code from the body
	// Message is the service's own text, with the key redacted. It may quote the request, so it must not be logged.
	Message string
	// TooLarge marks a 429 for a request that exceeds the account's rate limit by itself, so that
	// waiting cannot help. OpenAI says so only in the message.
	TooLarge bool
	// NoCredit and BadKey mark problems of the account, which services report with various statuses.
	NoCredit, BadKey bool
	// UnknownModel marks a 404 that blames the model. A wrong URL gets the same status.
	UnknownModel bool

	Param string // the request's parameter that the service objects to, if it names one
	// ContextOverflow marks a prompt that exceeds the context window of an LLM.
	ContextOverflow bool
	// NeedsResponsesAPI marks a request that an LLM takes only in OpenAI's Responses API.
	NeedsResponsesAPI bool
}

// IsRejection reports whether a request may have been rejected because of its texts.
func IsRejection(err error) bool {
	s, ok := errors.AsType[*StatusError](err)
	if !ok {
		return false
	}
	switch s.Code {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return true
	}
	return s.TooLarge || MayBeTransient(err)
}

// MayBeTransient reports whether a rejection might not recur. Some servers return these statuses
// for input that they reject, and all do for occasional failures.
func MayBeTransient(err error) bool {
	s, ok := errors.AsType[*StatusError](err)
	return ok && (s.Code == http.StatusInternalServerError || s.Code == http.StatusFailedDependency)
}

// ErrResponseTooLong is the cause of an error for a response above the caller's limit.
var ErrResponseTooLong = errors.New("response too long")

// Error implements error.
func (e *StatusError) Error() string { return fmt.Sprintf("status %d%s", e.Code, e.Detail) }

// keyVariable is the environment variable that may have the key.
func (c *Client) keyVariable() string { return "GRANARY_" + strings.ToUpper(c.Settings) + "_API_KEY" }
