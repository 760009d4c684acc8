package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// MaxBody is the most bytes that the JSON of a request may have.
const MaxBody = 4 << 20

// Answer writes v as JSON.
func Answer(w http.ResponseWriter, status int, v any) {
	data, err := json.Marshal(v)
	if err != nil { // no value of this package's users can do that
		http.Error(w, `{"error":{"message":"Internal error.","type":"server_error","param":null,"code":"INTERNAL"}}`, http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(data, '\n')) // who does not read it has gone
}

// Read reads the JSON of a request into a struct, whatever its type is said to be; an empty
// body is an empty object. A field that the struct does not have is an error: were a filter
// ignored for a slip in its name, more would be found than was asked for.
func Read(w http.ResponseWriter, r *http.Request, into any) error {
	return read(http.MaxBytesReader(w, r.Body, MaxBody), into, true)
}

// ReadKnown is [Read] that ignores fields which the struct does not have, and reads up to maxBytes.
func ReadKnown(w http.ResponseWriter, r *http.Request, into any, maxBytes int64) error {
	return read(http.MaxBytesReader(w, r.Body, maxBytes), into, false)
}

// Decode is [Read] for a part of a body, such as one tool of a request.
func Decode(data []byte, into any) error { return read(bytes.NewReader(data), into, true) }

func read(body io.Reader, into any, strict bool) error {
	d := json.NewDecoder(body)
	if strict {
		d.DisallowUnknownFields()
	}
	err := d.Decode(into)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err == nil {
		if _, err = d.Token(); errors.Is(err, io.EOF) {
			return nil
		}
		return Invalid("", "The body must contain a single JSON value.")
	}
	return problemOf(err)
}

// problemOf says what is wrong with JSON, without what is in it.
func problemOf(err error) *Error {
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		e := Invalid("", fmt.Sprintf("The body is larger than %d bytes.", large.Limit))
		e.Status = http.StatusRequestEntityTooLarge
		return e
	}
	if t, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		if t.Field == "" {
			return Invalid("", "The body must be a JSON object.")
		}
		return Invalid(t.Field, fmt.Sprintf("Invalid type for '%s': got %s.", t.Field, t.Value))
	}
	if s, ok := errors.AsType[*json.SyntaxError](err); ok {
		return Invalid("", fmt.Sprintf("The body is not valid JSON (at byte %d).", s.Offset))
	}
	if e, ok := errors.AsType[*Error](err); ok { // of a type that reads itself
		return e
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		name = strings.Trim(name, `"`)
		return Invalid(name, fmt.Sprintf("Unknown parameter: '%s'.", name))
	}
	return Invalid("", "The body is truncated or is not valid JSON.")
}
