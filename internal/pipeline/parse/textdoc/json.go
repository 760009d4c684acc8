package textdoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParseJSON flattens JSON into "path: value" lines. A record is a paragraph: an
// element of the outermost array, a member of the outermost object that is
// itself an object or array, or one value of JSON Lines.
func ParseJSON(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	t = strictJSON(t)
	switch {
	case isJSONFeed(t.Text):
		return parseJSONFeed(j, t)
	case isSlackDay(t.Text):
		return parseSlackDay(j, t)
	case isNotebook(t.Text):
		return ParseNotebook(j, t)
	}
	return flattenJSON(j, t)
}

func flattenJSON(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	dec := json.NewDecoder(strings.NewReader(t.Text))
	dec.UseNumber()
	w := &jsonWalk{job: j, src: t.Text, dec: dec, b: j.NewBuilder()}
	values := 0
	for ; ; values++ {
		tok, err := dec.Token()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, w.invalid(err)
		}
		if err := w.value(tok, 0, ""); err != nil {
			return nil, err
		}
		if err := w.flush(); err != nil {
			return nil, err
		}
	}
	mediaType := core.TypeJSON
	if values > 1 {
		mediaType = core.TypeJSONL
	}
	return w.b.DoneText(mediaType, t, w.title), nil
}

// invalid returns the error for a failed read of a token, with the line of the fault.
//
// The decoder's position after such a failure, and its error for truncated input, differ between Go versions.
// Decoding whole values reports both reliably, so the source is read again that way.
func (w *jsonWalk) invalid(err error) error {
	dec := json.NewDecoder(strings.NewReader(w.src))
	var cause error
	for cause == nil {
		cause = dec.Decode(new(json.RawMessage))
	}

	if syntax, ok := errors.AsType[*json.SyntaxError](cause); ok {
		return jsonError(w.src, max(syntax.Offset-1, 0), err) // the offset is after the invalid byte
	}
	end := len(strings.TrimRightFunc(w.src, unicode.IsSpace))
	return jsonError(w.src, int64(end), io.ErrUnexpectedEOF)
}

func jsonError(src string, offset int64, err error) error {
	line := 1 + strings.Count(src[:min(int(offset), len(src))], "\n")
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return core.Fail(
			core.ReasonMalformed,
			fmt.Sprintf("the JSON ends unexpectedly at line %d; the file may be truncated", line),
			err,
		)
	}
	return core.Fail(
		core.ReasonMalformed,
		fmt.Sprintf("invalid JSON at line %d: %.100s; fix it, or add the file with a .txt extension", line, err),
		err,
	)
}

// eachJSON decodes the elements of an array one by one: a slice of all could be many times the size of the
// file. A missing or null array has no elements.
func eachJSON[T any](j *core.Job, array json.RawMessage, f func(T) error) error {
	if len(array) == 0 || string(array) == "null" {
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(array))
	if tok, err := dec.Token(); err != nil || tok != json.Delim('[') {
		return core.Fail(core.ReasonMalformed, "the JSON has another type where its format requires an array", err)
	}
	for dec.More() {
		var element T
		if err := dec.Decode(&element); err != nil {
			return core.Fail(core.ReasonMalformed, "an array in the JSON has elements of an unexpected type", err)
		}
		if err := j.CheckContext(); err != nil {
			return err
		}
		if err := f(element); err != nil {
			return err
		}
	}
	return nil
}

// jsonWalk flattens values token by token, so that no tree is built.
type jsonWalk struct {
	job    *core.Job
	src    string
	dec    *json.Decoder
	b      *core.Builder
	record strings.Builder
	title  string
	count  int
}

// value handles one value, whose first token has been read.
func (w *jsonWalk) value(tok json.Token, depth int, path string) error {
	w.count++
	if w.count%4096 == 0 {
		if err := w.job.CheckContext(); err != nil {
			return err
		}
	}
	switch t := tok.(type) {
	case json.Delim:
		if depth >= w.job.Limits.Depth {
			return core.TooDeep(w.job.Limits)
		}
		// Each container at the top level is a record of its own.
		if depth == 1 {
			if err := w.flush(); err != nil {
				return err
			}
		}
		var err error
		if t == '{' {
			err = w.object(depth, path)
		} else {
			err = w.array(depth, path)
		}
		if err == nil && depth == 1 {
			err = w.flush()
		}
		return err
	case string:
		if depth == 1 && path == "title" {
			w.title = core.Collapse(core.StripControl(t))
		}
		return w.line(path, t)
	case json.Number:
		return w.line(path, t.String())
	case bool:
		return w.line(path, strconv.FormatBool(t))
	}
	return nil // null is omitted
}

func (w *jsonWalk) object(depth int, path string) error {
	for w.dec.More() {
		key, err := w.dec.Token()
		if err != nil {
			return w.invalid(err)
		}
		name, _ := key.(string)
		tok, err := w.dec.Token()
		if err != nil {
			return w.invalid(err)
		}
		sep := "."
		if path == "" {
			sep = ""
		}
		name = joinPath(path, sep, name)
		if err := w.value(tok, depth+1, name); err != nil {
			return err
		}
	}
	return w.closing()
}

func (w *jsonWalk) array(depth int, path string) error {
	for i := 0; w.dec.More(); i++ {
		tok, err := w.dec.Token()
		if err != nil {
			return w.invalid(err)
		}
		name := path
		if depth > 0 {
			name = joinPath(path, "[", strconv.Itoa(i)+"]")
		}
		if err := w.value(tok, depth+1, name); err != nil {
			return err
		}
	}
	return w.closing()
}

func (w *jsonWalk) closing() error {
	if _, err := w.dec.Token(); err != nil {
		return w.invalid(err)
	}
	return nil
}

// joinPath extends a path, keeping its end when it grows long: a hostile file
// could make it longer with every level and repeat it for every value.
func joinPath(path, sep, name string) string {
	const maxPath = 512
	if len(name) > maxPath {
		name = "…" + strings.ToValidUTF8(name[len(name)-maxPath/2:], "")
	}
	if len(path)+len(name) > maxPath {
		path = "…" + strings.ToValidUTF8(path[max(0, len(path)+len(name)-maxPath):], "")
	}
	return path + sep + name
}

// line adds one "path: value" line.
func (w *jsonWalk) line(path, value string) error {
	if value = core.Collapse(core.StripANSI(value)); value == "" {
		return nil
	}
	if w.record.Len() > 0 {
		w.record.WriteByte('\n')
	}
	if path != "" {
		w.record.WriteString(path)
		w.record.WriteString(": ")
	}
	w.record.WriteString(value)
	if w.record.Len() > w.job.Limits.TextBytes {
		return core.TextTooLarge(w.job.Limits)
	}
	return nil
}

func (w *jsonWalk) flush() error {
	text := w.record.String()
	w.record.Reset()
	return w.b.Paragraph(text)
}
