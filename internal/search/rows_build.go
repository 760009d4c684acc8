package search

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/analysis"
)

// For a chunk with a table, the index records which rows contain each term. The term
//
//	|term 0x00 bank
//
// has a bit for each of rowsPerBank rows in place of a frequency. A term of the header, of a heading
// or of every row has no such entry, and counts for all rows. The bare mark lists the chunks with tables.
const (
	rowsPerBank = 28 // a frequency stays below 1<<30
	maxBanks    = 8  // later rows share the bits of earlier ones
	allRows     = -1
)

// rowRecorder collects the rows of each term in the chunk that is being indexed.
type rowRecorder struct {
	rows   []analysis.Range // of the chunk's text; empty: it has no table
	row    int              // of the current token, or allRows
	inText bool             // tokens come from the text, and not from its headings
	cells  []rowTerm
}

type rowTerm struct {
	term uint32
	row  int
}

// begin finds the rows in the text of a chunk. A chunk that mixes prose and a table has the kind of
// a paragraph, so there the lines must look like rows.
func (t *rowRecorder) begin(c *pipeline.Chunk, text string) {
	t.rows, t.cells, t.inText = t.rows[:0], t.cells[:0], true
	if c.Kind == pipeline.BlockCode {
		return
	}
	header, at, adjacent := 0, 0, false
	if c.End > c.Start {
		header = len(c.Text) - (c.End - c.Start)
	}
	for line := range strings.Lines(text) {
		n := len(t.rows)
		follows := n > 0 && t.rows[n-1].End == at
		switch {
		case at < header || c.Kind != pipeline.BlockTable && !looksLikeRow(line):
		case follows && strings.Contains(line, "--") && strings.Trim(line, "|-: >\t\r\n") == "":
			t.rows = t.rows[:n-1] // the header of a Markdown table
		default:
			t.rows, adjacent = append(t.rows, analysis.Range{Start: at, End: at + len(line)}), adjacent || follows
		}
		at += len(line)
	}
	if !adjacent && c.Kind != pipeline.BlockTable {
		t.rows = t.rows[:0]
	}
}

// looksLikeRow reports whether a line has cells as parsers write them: "a | b" or "Name: a; Team: b".
func looksLikeRow(line string) bool {
	if strings.Contains(line, "|") {
		return true
	}
	first, rest, _ := strings.Cut(line, "; ")
	return strings.Contains(rest, ": ") && strings.Contains(first, ": ")
}

// moveTo sets the row for the token at a byte offset.
func (t *rowRecorder) moveTo(offset int) {
	row, _ := slices.BinarySearchFunc(t.rows, offset, func(r analysis.Range, at int) int {
		return cmp.Compare(r.End-1, at)
	})
	if t.row = row; !t.inText || row == len(t.rows) || offset < t.rows[row].Start {
		t.row = allRows
	}
}

// addRows adds the row terms of the current chunk.
func (b *builder) addRows() {
	t := &b.table
	if len(t.rows) == 0 {
		return
	}
	b.hits = append(b.hits, occurrence{b.id(string(analysis.MarkRow)), b.chunk, 1})
	slices.SortFunc(t.cells, func(x, y rowTerm) int {
		return cmp.Or(cmp.Compare(x.term, y.term), cmp.Compare(x.row, y.row))
	})
	for cells := slices.Compact(t.cells); len(cells) > 0; {
		n := 1
		for n < len(cells) && cells[n].term == cells[0].term {
			n++
		}
		var banks [maxBanks]uint32
		if cells[0].row != allRows && (n < len(t.rows) || n == 1) {
			for _, c := range cells[:n] {
				banks[c.row/rowsPerBank%maxBanks] |= 1 << (c.row % rowsPerBank)
			}
		}
		for bank, rows := range banks {
			if rows != 0 {
				b.hits = append(
					b.hits,
					occurrence{
						b.id(rowPrefix(string(b.terms.Term(cells[0].term))) + string(rune(bank))),
						b.chunk,
						rows,
					},
				)
			}
		}
		cells = cells[n:]
	}
}

// rowPrefix returns the start of the row terms of an index term.
func rowPrefix(term string) string { return string(analysis.MarkRow) + term + "\x00" }
