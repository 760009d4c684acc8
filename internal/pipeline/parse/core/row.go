package core

// Cell is a cell of a sheet, for imports and queries alike.
type Cell struct {
	Text string // as it is displayed
	Link string // the address behind the text
	Stored
}

// Stored is what a workbook knows about a cell, and its text does not show.
type Stored struct {
	Value     string // of a number that is no date: all its digits, with a decimal point
	IsPercent bool   // the value is a fraction that is displayed as a percentage
	IsMerged  bool   // the cell repeats one above, which is merged over it
	IsSum     bool   // its formula is the SUM or SUBTOTAL of other rows of its column

	HasPercentSign bool // the value counts percent, and its format only appends the sign
}

// Row is a row of a table, for [Input.Rows]. It keeps the parts of its cells apart, so that plain text costs no more
// memory than its strings.
type Row struct {
	Sheet     string // in a workbook
	Separator string // in delimited text
	Number    int    // from 1; empty rows may be left out

	Cells  []string  // the texts, which may be [Spanned]
	Stored []*Stored // by column; it may be shorter, and has nil for plain text
}

// Cell returns the cell in a column, which is empty beyond the row's end.
func (r Row) Cell(column int) (c Cell) {
	if column < len(r.Cells) {
		c.Text = r.Cells[column]
	}
	if column < len(r.Stored) && r.Stored[column] != nil {
		c.Stored = *r.Stored[column]
	}
	return c
}

// Has reports whether some cell of the row matches.
func (r Row) Has(matches func(Cell) bool) bool {
	for column := range r.Cells {
		if matches(r.Cell(column)) {
			return true
		}
	}
	return false
}
