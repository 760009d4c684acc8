package tablequery

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/sheet"
)

// MaxResponseBytes bounds an encoded [Response].
const MaxResponseBytes = 16 << 20

// Request says what to do with the sources of a job.
type Request struct {
	SQL     string // "": describe the tables
	MaxRows int    // of the result
	Timeout time.Duration

	// Only, if it names a table, limits a description to that one.
	Only string
}

// Source is a file, or some of the records of a table. Several sources may have records of the same table.
type Source struct {
	Table   string // the tables of a workbook get names below this one, such as Table/Sheet
	File    *File
	Records [][]Field

	Layouts []settings.TableLayout // as declared, the oldest first

	KeepTotals bool // no record is examined for being a total
	FromSheet  bool // the records were the rows of a spreadsheet, which may have totals
}

// FileTypes are the media types that a [File] can have.
var FileTypes = []string{core.TypeCSV, core.TypeTSV, core.TypeXLSX, core.TypeXLSB, core.TypeXLS, core.TypeODS}

// File is delimited text or a workbook.
type File struct {
	MediaType string
	Data      []byte
}

// Field is one value of a record.
type Field struct {
	Name, Text string
	Type       Type // [Text] may turn out to be a number or a date

	IsMerged bool            // see [kb.ValueType.IsMerged]
	Scale    kb.PercentScale // of a number
}

// Type is the type of a column.
type Type = sheet.Type

// The types of columns. A list is a JSON array.
const (
	Text     = sheet.Text
	Number   = sheet.Number
	Date     = sheet.Date
	DateTime = Type("datetime")
	Boolean  = sheet.Boolean
	List     = sheet.List
)

// Response is the outcome of a job.
type Response struct {
	Tables   []Table  // that are described, or that the query names
	Others   []string // the names of the tables that are not described
	Notes    []string
	Warnings []string // the notes that mean that the result may be wrong
	Misfits  []string // of a description: the parts of layouts that their files lack

	Columns  []string
	Rows     [][]string
	RowCount int // of the whole result

	Error *Error
}

// Table describes a table. For a query it has only its name and row count.
type Table struct {
	Name     string
	RowCount int
	Columns  []Column
	Sample   [][]string
}

// Column describes a column.
type Column struct {
	Name, Unit      string
	Type            Type
	Empty, Distinct int
	Values          []ValueCount // the most frequent first
	Min, Max, Sum   string
}

// ValueCount is a value, and the number of rows that have it.
type ValueCount struct {
	Value string
	Count int
}

// Error is a failure that the author of a query can act on.
type Error struct {
	Message string
	Limit   bool // the query may be valid, but needs too much time or memory
	NoTable bool // the query names a table that does not exist
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// maxMessageBytes has room for the columns of a wide table.
const maxMessageBytes = 4096

func invalidf(format string, args ...any) *Error {
	return &Error{Message: clip.Bytes(fmt.Sprintf(format, args...), maxMessageBytes)}
}

// Job is a request with its sources.
type Job struct {
	Request
	// Sources calls send for each source. It runs once a worker is free, so that a waiting job holds no data.
	Sources func(send func(Source) error) error
}

// Encode writes a job for [Serve].
func (j Job) Encode(w io.Writer) error {
	out := gob.NewEncoder(w)
	if err := out.Encode(j.Request); err != nil {
		return err
	}
	if err := j.Sources(func(s Source) error { return out.Encode(s) }); err != nil {
		return err
	}
	return out.Encode(Source{}) // marks the end
}

// Serve reads one job and runs it. It reads no further than the job's end. An error means that the input is broken.
func Serve(ctx context.Context, r *bufio.Reader) (*Response, error) {
	in := gob.NewDecoder(r)

	var req Request
	if err := in.Decode(&req); err != nil {
		return nil, err
	}
	statement := ParseStatement(req.SQL)

	db := &database{statement: statement, described: req.Only, started: time.Now()}
	for {
		var s Source
		if err := in.Decode(&s); err != nil {
			return nil, err
		}
		if s.Table == "" {
			break
		}

		if s.File != nil {
			db.addFile(ctx, s)
		} else {
			db.addRecords(s)
		}
	}
	db.finishRecords()

	if req.SQL == "" {
		return db.describe(req.Only), nil
	}

	out, err := db.query(ctx, req)
	if failure, ok := errors.AsType[*Error](err); ok {
		return &Response{Error: failure}, nil
	}
	return out, err
}
