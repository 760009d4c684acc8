package service

import (
	"encoding/json"
	"errors"
	"strings"
	"unicode"

	"granary.dev/granary/internal/clip"
)

// maxMessageBytes limits the message of a service.
const maxMessageBytes = 500

// MessageOf returns the service's own reason for an error, without its key, or "". It may quote the request, so only a
// test that has sent no tenant's text may show it.
func MessageOf(err error) string {
	if e, ok := errors.AsType[*messageError](err); ok {
		return e.message
	}
	if status, ok := errors.AsType[*StatusError](err); ok {
		return status.Message
	}
	return ""
}

const (
	referralForTenants   = "A tenant admin can see its reason with granary llm test."
	referralForOperators = "An operator can see its reason with granary doctor."
)

// WhereToLook names the command that shows the service's own reason for a rejection.
func (c *Client) WhereToLook() string {
	if c.isTenants() {
		return referralForTenants
	}
	return referralForOperators
}

// WithoutReferral removes [Client.WhereToLook] from an error's message, for the commands that it names.
func WithoutReferral(message string) string {
	return strings.NewReplacer(" "+referralForTenants, "", " "+referralForOperators, "").Replace(message)
}

// WithMessage attaches the reason that a service has given after status 200. The error's text stays the same.
func (c *Client) WithMessage(err error, message string) error {
	return &messageError{error: err, message: cleanMessage(message, c.keyOf(nil))}
}

type messageError struct {
	error
	message string
}

// Unwrap returns the error without the message.
func (e *messageError) Unwrap() error { return e.error }

// cleanMessage makes a service's text one short line that is safe for a terminal.
func cleanMessage(text string, key Secret) string {
	words := strings.FieldsFunc(
		key.redact(text),
		func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) },
	)
	return clip.Bytes(strings.Join(words, " "), maxMessageBytes)
}

// textOf returns a JSON string without its quotes, and a list or an object as it is.
func textOf(value json.RawMessage) (text string) {
	if json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return text
}
