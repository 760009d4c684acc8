// Package grid records where the cells of a table are in its text, so that nothing has to parse that text again. A
// cell may itself contain the colons and semicolons that separate the cells of a row.
//
// The encoding is stored with chunks, so its meaning never changes. Each cell is written as
//
//	MARK GAP "." LENGTH ["+" SKIPPED]
//
// MARK is the cell's [Role], in upper case if a table begins with it. GAP counts the bytes since the end of the previous
// cell, and SKIPPED the empty columns before it. "Item: Lamp; Shelf: B1" is "N6.4c9.2".
package grid

import (
	"strconv"
	"strings"
)

// Role says whether a cell begins a row, and of what kind.
type Role byte

// The roles of cells.
const (
	Next      Role = 'c' // a further cell of the row
	NamedRow  Role = 'n' // the text before each of its cells names the column
	PlainRow  Role = 'p' // only separators are between its cells
	HeaderRow Role = 'h' // its cells are the names of columns
	TextRow   Role = 't' // its only cell is a title or a note, and in no column
)

// Cell is a cell that has text.
type Cell struct {
	Start, End  int // byte offsets
	Column      int
	Role        Role
	BeginsTable bool
}

const (
	upperCaseShift = 'a' - 'A'
	maxDigits      = 9 // so that no sum of offsets overflows
)

// Writer encodes cells, which must be added in the order of their text.
type Writer struct {
	encoded     []byte
	end, column int // where the next cell would be without a gap
}

// Add appends a cell.
func (w *Writer) Add(c Cell) {
	mark := byte(c.Role)
	if c.BeginsTable {
		mark -= upperCaseShift
	}
	if c.Role != Next {
		w.column = 0
	}

	w.encoded = strconv.AppendInt(append(w.encoded, mark), int64(c.Start-w.end), 10)
	w.encoded = strconv.AppendInt(append(w.encoded, '.'), int64(c.End-c.Start), 10)
	if c.Column > w.column {
		w.encoded = strconv.AppendInt(append(w.encoded, '+'), int64(c.Column-w.column), 10)
	}
	w.end, w.column = c.End, c.Column+1
}

// String returns the encoding.
func (w *Writer) String() string { return string(w.encoded) }

// Reader decodes cells.
type Reader struct {
	rest        string
	end, column int
}

// NewReader reads the cells of a text that begins at an offset.
func NewReader(encoded string, offset int) Reader { return Reader{rest: encoded, end: offset} }

// Next returns the next cell. It returns false at the end, and at anything that is not a cell.
func (r *Reader) Next() (c Cell, ok bool) {
	if r.rest == "" {
		return c, false
	}

	mark := r.rest[0]
	if c.BeginsTable = mark < 'a'; c.BeginsTable {
		mark += upperCaseShift
	}
	switch c.Role = Role(mark); c.Role {
	case NamedRow, PlainRow, HeaderRow, TextRow:
		r.column = 0
	case Next:
	default:
		return c, false
	}

	gap, hasGap := r.number(r.rest[:1])
	length, hasLength := r.number(".")
	skipped, _ := r.number("+")
	if !hasGap || !hasLength {
		r.rest = ""
		return c, false
	}

	c.Start, c.End, c.Column = r.end+gap, r.end+gap+length, r.column+skipped
	r.end, r.column = c.End, c.Column+1
	return c, true
}

// number reads a prefix, and the digits after it.
func (r *Reader) number(prefix string) (n int, ok bool) {
	rest, ok := strings.CutPrefix(r.rest, prefix)
	digits := 0
	for ; ok && digits < min(len(rest), maxDigits) && '0' <= rest[digits] && rest[digits] <= '9'; digits++ {
		n = 10*n + int(rest[digits]-'0')
	}
	if digits == 0 {
		return 0, false
	}

	r.rest = rest[digits:]
	return n, true
}

// CopyTo consumes the cells that start before end. It adds those from start on to w, with offsets that count from there.
func (r *Reader) CopyTo(w *Writer, start, end int) {
	for {
		ahead := *r
		c, ok := ahead.Next()
		if !ok || c.Start >= end {
			return
		}

		*r = ahead
		if c.Start >= start {
			c.Start, c.End = c.Start-start, c.End-start
			w.Add(c)
		}
	}
}
