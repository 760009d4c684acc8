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

// MaxBody is the maximum size of a request's JSON, in bytes.
const MaxBody = 4 << 20

// Answer writes v as JSON.
func Answer(w http.ResponseWriter, status int, v any) {
	data, err := json.Marshal(v)
	if err != nil { // the callers' values always encode
		http.Error(w, `{"error":{"message":"Internal error.","type":"server_error","param":null,"code":"INTERNAL"}}`,
			http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(data, '\n')) // fails only if the client has gone
}

// Read decodes a request's JSON into a struct, whatever its content type; an empty body is an empty object. Unknown
// fields are an error, because ignoring a misspelled filter would widen a search.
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

// problemOf describes a JSON error without quoting the input.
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
	if e, ok := errors.AsType[*Error](err); ok { // from a custom unmarshaler
		return e
	}
	if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
		name = strings.Trim(name, `"`)
		return Invalid(name, fmt.Sprintf("Unknown parameter: '%s'.", name))
	}
	return Invalid("", "The body is truncated or is not valid JSON.")
}
