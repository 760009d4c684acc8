// Package records reads files of records, and maps their fields to documents for a bulk import.
//
// It streams JSON Lines, JSON arrays, CSV and XLSX. A record that cannot be read is reported with its line, and
// reading goes on. Package sheet finds the header and the types. A value whose notation is in doubt stays text.
package records

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	headBytes      = 1 << 20 // decide the format and the encoding
	maxRecordBytes = 8 << 20
	maxFields      = 1 << 14 // as many as a sheet in Excel has columns
)

var (
	errTooLarge = fmt.Errorf("the record is larger than %d MiB", maxRecordBytes>>20)
	errTooWide  = fmt.Errorf("the record has more than %d fields", maxFields)
	errNotUTF8  = errors.New("the record is not valid UTF-8; name the file's encoding with --encoding")
)

// Row is one record as the file has it.
type Row struct {
	Line int // where it begins, from 1
	// Fields has no empty values. Each is a cell, or a JSON string, number, boolean or array. The fields of nested
	// objects have names such as "author.name".
	Fields map[string]any
	Err    error // why it could not be read

	json string // the record, if the file is JSON

	// derived names the fields that come from merged cells and links. The hash that identifies a record without
	// an id leaves them out, as it did in earlier releases.
	derived []string
	// fractions names the fields whose fractions a workbook stores as numbers, so that their point is a decimal point.
	fractions []string
	// percents names the fields whose fractions a workbook shows as percentages.
	percents []string
	// percentNumbers names the fields in which a workbook has 15, and shows 15%.
	percentNumbers []string
	// merged names the fields that repeat a merged cell above.
	merged []string
}

// keyOf returns the metadata key of a field.
func (r Row) keyOf(name string) string {
	if key := keyOf(name); r.Fields[key] == nil {
		return key
	}
	return name
}

// cell is a value in a table, which has no type of its own.
type cell string

// File is a source of records.
type File struct {
	Name     string
	Data     io.Reader
	Encoding string       // of text; "": detected
	Sheet    string       // of a workbook; "": the first
	Note     func(string) // is told what was guessed or skipped
	IDPrefix string
	Dialect
	Layouts []settings.TableLayout // as declared, the oldest first

	// SendsFields makes records JSON objects, from which the server derives their text. Otherwise they are a text
	// and metadata, which is all that earlier releases take.
	SendsFields bool

	// Reading has the header and the id fields of the last import. If there is none, or the columns have changed,
	// they are guessed from Imported, which has some documents of earlier imports.
	Reading  kb.TableReading
	Imported []*v1.Document

	// Set before the first row of a table.
	header    []string
	columns   []string
	separator string
	layout    settings.TableLayout // of its sheet

	linkColumns []string // such as "Manual.url", for the addresses behind the cells of "Manual"
}

// Dialect settles what is ambiguous in a file. Empty values are inferred.
type Dialect struct {
	NoHeader         bool
	DecimalSeparator string // "." or ","
	DateOrder        string // "dmy", "mdy" or "ymd"
	JSONLayout       string // of a file that is one object: "columns", "keys" or "record"
}

// Validate checks the values, and names their flags in its errors.
func (d Dialect) Validate() error {
	switch {
	case !slices.Contains([]string{"", ".", ","}, d.DecimalSeparator):
		return errors.New(`--decimal-separator must be "." or ","`)
	case !slices.Contains([]string{"", "dmy", "mdy", "ymd"}, d.DateOrder):
		return errors.New("--date-order must be dmy, mdy or ymd")
	case !slices.Contains([]string{"", layoutColumns, layoutKeys, layoutRecord}, d.JSONLayout):
		return errors.New("--json-layout must be columns, keys or record")
	}
	return nil
}

// Read calls yield for each record until it returns false. An error means that the rest of the file is unknown.
func (f *File) Read(ctx context.Context, yield func(Row) bool) error {
	f.layout = settings.LayoutOfSheet(f.Layouts, "", true)

	in, head, err := peek(f.Data)
	if err == nil && bytes.HasPrefix(head, []byte("\x1f\x8b")) {
		var unpacked io.Reader
		if unpacked, err = gzip.NewReader(in); err == nil {
			in, head, err = peek(unpacked)
		}
	}
	if err != nil {
		return err
	}
	if bytes.HasPrefix(head, []byte("PK\x03\x04")) {
		return f.readWorkbook(ctx, in, yield)
	}
	if in, head, err = f.decode(in, head); err != nil {
		return err
	}
	extension, start := path.Ext(strings.TrimSuffix(strings.ToLower(f.Name), ".gz")), bytes.TrimSpace(head)
	switch {
	case bytes.HasPrefix(start, []byte("%PDF")), bytes.Count(head[:min(len(head), 1024)], []byte{0}) > 8:
		return errFormat
	case extension == ".tsv", extension == ".tab":
		return f.readDelimited(in, "\t", yield)
	case slices.Contains([]string{".json", ".jsonl", ".ndjson"}, extension),
		extension != ".csv" && bytes.IndexAny(start, "[{") == 0:
		return f.readJSON(in, head, extension, yield)
	}
	return f.readDelimited(in, ",", yield)
}

var errFormat = errors.New("the file is not JSON Lines, a JSON array, CSV or XLSX; save it in one of these formats")

func peek(r io.Reader) (*bufio.Reader, []byte, error) {
	in := bufio.NewReaderSize(r, headBytes)
	head, err := in.Peek(headBytes)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return in, head, err
}

// decode converts text to UTF-8.
func (f *File) decode(in io.Reader, head []byte) (*bufio.Reader, []byte, error) {
	charset := core.CanonicalCharset(f.Encoding)
	if f.Encoding != "" && charset == "" {
		return nil, nil, fmt.Errorf("the encoding %q is unknown", f.Encoding)
	}
	for n := len(head); n > headBytes-4 && head[n-1] >= 0x80; n-- { // it may end inside a character
		head = head[:n-1]
	}
	var decoder transform.Transformer = transform.Nop
	if charset = cmp.Or(charset, core.DecodeText(head, "").Charset); charset != core.CharsetUTF8 {
		if decoder = core.EncodingOf(charset).NewDecoder(); f.Encoding == "" {
			f.Note("reading the file as " + charset + "; if that is wrong, pass --encoding")
		}
	}
	return peek(transform.NewReader(transform.NewReader(in, decoder), unicode.BOMOverride(transform.Nop)))
}
