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

// maxTestQuestions exceeds the size of the largest set, in bytes.
const maxTestQuestions = 4 << 20

func (r *reader) testQuestions(h *tar.Header) error {
	data, err := r.whole(h, maxTestQuestions)
	if err != nil {
		return err
	}
	if !json.Valid(data) {
		return invalidf("%s is not valid JSON", h.Name)
	}
	return r.sink.TestQuestions(data)
}
