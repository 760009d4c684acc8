package archive

import (
	"archive/tar"
	"bytes"
	"encoding/json"
)

// feedback reads a page of feedback on answers.
func (r *reader) feedback(h *tar.Header) error {
	data, err := r.whole(h, maxPage)
	if err != nil {
		return err
	}
	n := 0
	for line := range bytes.Lines(data) {
		n++
		if n > PageSize || !json.Valid(line) {
			return invalidf("%s has more than %d lines or contains invalid JSON", h.Name, PageSize)
		}
		if err := r.sink.Feedback(bytes.TrimSpace(line)); err != nil {
			return err
		}
	}
	return nil
}

// These exceed the sizes of the largest entries, in bytes.
const (
	maxTestQuestions = 4 << 20
	maxTables        = 8 << 20
)

func (r *reader) wholeJSON(h *tar.Header, maxBytes int64, deliver func(json.RawMessage) error) error {
	data, err := r.whole(h, maxBytes)
	if err != nil {
		return err
	}
	if !json.Valid(data) {
		return invalidf("%s is not valid JSON", h.Name)
	}
	return deliver(data)
}
