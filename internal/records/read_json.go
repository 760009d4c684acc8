package records

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/lazyregexp"
)

var (
	// arrayStart matches the beginning of an array of records.
	arrayStart = lazyregexp.New(`^\s*\[`)
	// wrappedStart matches the beginning of an object, up to its first array if that has objects: {"total": 2, "items": [{
	wrappedStart = lazyregexp.New(`^\s*\{[^\[]*"([^"]*)"\s*:\s*\[\s*\{`)
	// tableSchemaStart matches the same in what pandas writes with orient="table", whose first array is the schema.
	tableSchemaStart = lazyregexp.New(`(?s)^\s*\{\s*"schema"\s*:\s*\{.*?\}\s*,\s*"(data)"\s*:\s*\[\s*\{`)
	// nestedStart matches the beginning of an object whose first value is an object or array.
	nestedStart = lazyregexp.New(`^\s*\{\s*"(\\.|[^"\\])*"\s*:\s*[\[{]`)
	// indentedStart matches the beginning of an object that spans lines.
	indentedStart = lazyregexp.New(`^\s*\{[ \t]*[\r\n]`)

	stringOrNaN = lazyregexp.New(`"(\\.|[^"\\])*"|NaN`)
)

// readJSON tells the layouts of JSON apart.
func (f *File) readJSON(in *bufio.Reader, head []byte, extension string, yield func(Row) bool) error {
	s, skip := &splitter{in: in, line: 1}, 0
	hasLines := bytes.Contains(head, []byte("}\n{")) || bytes.Contains(head, []byte("}\r\n{"))
	wrapped := tableSchemaStart.FindSubmatch(head)
	if wrapped == nil {
		wrapped = wrappedStart.FindSubmatch(head)
	}

	mayBeTable := !hasLines && extension != ".jsonl" && extension != ".ndjson" && nestedStart.Match(head)
	switch start := arrayStart.Find(head); {
	case start != nil && !hasLines:
		skip = len(start)
	case wrapped != nil && extension == ".json" && !hasLines && f.JSONLayout == "":
		skip = len(wrapped[0]) - 1
		s.wrapped = true
		f.Note(fmt.Sprintf("reading the records in the array %.64q", wrapped[1]))
	case f.JSONLayout == layoutColumns, f.JSONLayout == layoutKeys, f.JSONLayout == "" && mayBeTable:
		s.byLine = !indentedStart.Match(head)
		unread, err := f.readObjectTable(in, yield)
		if unread == nil {
			return err
		}
		s.in = bufio.NewReader(unread)
	default:
		s.byLine = !indentedStart.Match(head)
	}

	s.inArray, s.line = skip > 0, 1+bytes.Count(head[:skip], []byte("\n"))
	_, _ = in.Discard(skip) // they are buffered
	for {
		line, err := s.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil || !yield(parseObject(line, s.value)) {
			return err
		}
	}
}

// splitter finds the values of a file without decoding them, so that an invalid one does not hide the next.
type splitter struct {
	in       *bufio.Reader
	byLine   bool // each line is a value
	inArray  bool // a closing bracket is due
	wrapped  bool // what follows that bracket is not records
	line     int
	previous byte
	value    []byte // cut off after maxRecordBytes+1
}

func (s *splitter) readByte() (byte, error) {
	c, err := s.in.ReadByte()
	if errors.Is(err, io.EOF) && s.inArray {
		err = fmt.Errorf("line %d: the file ends inside its JSON array; it is incomplete, or a bracket is missing",
			s.line)
	}
	if c == '\r' || c == '\n' && s.previous != '\r' {
		s.line++
	}
	s.previous = c
	return c, err
}

// next reads a value and returns its first line.
func (s *splitter) next() (line int, err error) {
	for {
		switch c, err := s.readByte(); {
		case err != nil:
			return 0, err
		case c == ']' && s.wrapped:
			return 0, io.EOF
		case c == ']' && s.inArray, c == '[' && !s.inArray && !s.byLine:
			s.inArray = c == '['
		case c > ' ' && c != ',':
			line = s.line
			if err = s.readValue(c); errors.Is(err, io.EOF) {
				err = nil
			}
			return line, err
		}
	}
}

// readValue reads the value that begins with c. A string ends with its line at the latest.
func (s *splitter) readValue(c byte) (err error) {
	s.value = s.value[:0]
	for depth, quoted, escaped := 0, false, false; err == nil; c, err = s.readByte() {
		if len(s.value) <= maxRecordBytes {
			s.value = append(s.value, c)
		}
		switch {
		case c == '\n' || c == '\r':
			if quoted, escaped = false, false; depth == 0 {
				return nil
			}
		case s.byLine, escaped:
			escaped = false
		case quoted:
			quoted, escaped = c != '"', c == '\\'
		case c == '"':
			quoted = true
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == ',' || c == ']' && s.inArray):
			return s.in.UnreadByte()
		case c == '}' || c == ']':
			depth--
			if depth <= 0 {
				return nil
			}
		}
	}
	return err
}

// replaceNaN turns NaN, which Python writes for a missing value, into null.
func replaceNaN(data []byte) []byte {
	if !bytes.Contains(data, []byte("NaN")) {
		return data
	}

	return stringOrNaN.ReplaceAllFunc(data, func(token []byte) []byte {
		if token[0] == '"' {
			return token
		}
		return []byte("null")
	})
}

func parseObject(line int, data []byte) Row {
	switch {
	case len(data) > maxRecordBytes:
		return Row{Line: line, Err: errTooLarge}
	case !utf8.Valid(data):
		return Row{Line: line, Err: errNotUTF8}
	case data[0] != '{':
		return Row{Line: line, Err: errors.New("the record is not a JSON object")}
	}
	data = replaceNaN(data)
	var object map[string]any
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := d.Decode(&object); err != nil {
		return Row{Line: line, Err: fmt.Errorf("the record is not valid JSON: %w", err)}
	}
	if len(bytes.Trim(data[d.InputOffset():], ", \t\r\n")) > 0 {
		return Row{Line: line, Err: errors.New("the line goes on after its JSON object")}
	}

	flat := flattener{fields: make(map[string]any, len(object)), nameBytes: baseNameBytes + nameBytesFactor*len(data)}
	if err := flat.add("", object, 1); err != nil {
		return Row{Line: line, Err: err}
	}
	return Row{Line: line, Fields: flat.fields, json: string(data[:d.InputOffset()])}
}

// Each nested field repeats the names of its parents, so a small record could otherwise take gigabytes.
const (
	maxDepth        = 64
	baseNameBytes   = 16 << 10
	nameBytesFactor = 16 // times the size of the record
)

// flattener gives the fields of nested objects names such as "author.name".
type flattener struct {
	fields    map[string]any
	nameBytes int // that further names may take
}

func (f *flattener) add(prefix string, object map[string]any, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("the record has objects nested more than %d levels deep", maxDepth)
	}

	for name, value := range object {
		f.nameBytes -= len(prefix) + len(name)
		if f.nameBytes < 0 {
			return errors.New("the names of the record's nested fields are too long")
		}

		text, isText := value.(string)
		nested, isObject := value.(map[string]any)
		switch {
		case isObject:
			if err := f.add(prefix+name+".", nested, depth+1); err != nil {
				return err
			}
		case value == nil, isText && strings.TrimSpace(text) == "":
		case len(f.fields) == maxFields:
			return errTooWide
		default:
			f.fields[prefix+name] = value
		}
	}
	return nil
}
