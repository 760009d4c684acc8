package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/office"
	"granary.dev/granary/internal/pipeline/parse/textdoc"
	"granary.dev/granary/internal/pipeline/sheet"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	headerRows    = 50 // in which the header is looked for
	maxSheetBytes = 4 << 30
	linkSuffix    = ".url"
)

func (f *File) readDelimited(in io.Reader, usual string, yield func(Row) bool) error {
	t := &table{file: f, yield: yield}
	f.separator = usual
	number := 0
	return t.finish(textdoc.ReadRows(in, &f.separator, func(line int, cells []string, unclosed bool) bool {
		number++
		return t.add(tableRow{line: line, number: number, cells: cells, unclosed: unclosed})
	}))
}

// readWorkbook holds the compressed file and its shared strings in memory, and streams the rows.
func (f *File) readWorkbook(ctx context.Context, in io.Reader, yield func(Row) bool) error {
	data, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	j := &core.Job{
		Ctx:    ctx,
		In:     core.FromBytes(f.Name, "", data),
		Limits: core.Limits{ArchiveEntryBytes: maxSheetBytes, ArchiveTotalBytes: maxSheetBytes}.OrDefaults(),
	}
	if kind, _ := j.DetectArchive(); kind != core.KindXLSX {
		return errFormat
	}
	t := &table{file: f, yield: yield, aligned: true}
	warnings, err := office.ReadXLSXRows(j, f.chooseSheet, func(row int, cells []core.Cell) bool {
		r := tableRow{line: row, number: row, sheetCells: cells}
		for _, c := range cells {
			if c.IsMerged { // it makes neither a header nor a record of its row
				c.Text = ""
			}
			r.cells = append(r.cells, c.Text)
		}
		return t.add(r)
	})
	if e, ok := errors.AsType[*pipeline.Error](err); ok && !t.stopped {
		return errors.New(e.Message)
	}
	for _, w := range warnings {
		f.Note(w)
	}
	return t.finish(err)
}

func (f *File) chooseSheet(names []string) (int, error) {
	if f.Sheet == "" {
		if len(names) > 1 {
			f.Note(fmt.Sprintf("reading only the first of the sheets %q; choose another with --sheet", names))
		}
		f.layout = settings.LayoutOfSheet(f.Layouts, names[0], true)
		return 0, nil
	}
	if i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, f.Sheet) }); i >= 0 {
		f.layout = settings.LayoutOfSheet(f.Layouts, names[i], i == 0)
		return i, nil
	}
	return 0, fmt.Errorf("there is no sheet %q; the sheets are %q", f.Sheet, names)
}

// table names the cells of rows by their header.
type table struct {
	file      *File
	yield     func(Row) bool
	aligned   bool            // a cell cannot have slipped into another column
	first     []tableRow      // held back until the header is known
	hasBegun  bool            // it is known
	headerRow []string        // its first row as the file has it
	named     map[string]bool // the names of the columns
	stopped   bool

	leading []core.Row // up to [SampleRows]
	totals  declaredTotals
	err     error // of a declared header
}

type tableRow struct {
	line     int
	number   int      // as a spreadsheet counts, in which a cell may have several lines
	cells    []string // the last is not empty
	unclosed bool

	sheetCells []core.Cell // in a workbook
}

func (t *table) add(r tableRow) bool {
	width := 0
	for i, text := range r.cells {
		if r.cells[i] = strings.TrimSpace(strings.TrimSuffix(text, "\x1a")); r.cells[i] != "" { // DOS ends a file so
			width = i + 1
		}
	}
	r.cells = r.cells[:width]
	if width > 0 && len(t.leading) < SampleRows {
		t.leading = append(t.leading, core.Row{Number: r.line, Separator: t.file.separator, Cells: r.cells})
	}

	switch {
	case width == 0, width == 1 && r.cells[0] == "```": // a table that was copied from a chat ends so
	case t.hasBegun || t.file.NoHeader:
		t.emit(r)
	default:
		if t.first = append(t.first, r); len(t.first) == headerRows+t.file.layout.HeaderRow {
			t.findHeader()
		}
	}
	return !t.stopped
}

func (t *table) finish(err error) error {
	if err == nil && !t.hasBegun && len(t.first) > 0 {
		t.findHeader()
	}
	if err == nil && !t.stopped && len(t.leading) < SampleRows && len(t.file.header) <= core.HeaderScanColumns {
		t.noteLayout()
	}
	if err == nil && !t.stopped {
		t.totals.report(t.file)
	}
	return cmp.Or(t.err, err)
}

// noteLayout points out the rows of a small sheet that are no ordinary records.
func (t *table) noteLayout() {
	tables := sheet.Find(t.leading, t.file.layout)
	if len(tables) > 1 {
		t.file.Note(fmt.Sprintf("another table seems to begin on line %d, but its rows get the same header; "+
			"to keep the tables apart, add the file as one document", tables[1].FirstRow))
	}
	if len(tables) > 0 && len(tables[0].OtherHeaders) > 0 {
		t.file.Note(fmt.Sprintf("line %d looks like another header, so the values below it may be in the wrong fields",
			tables[0].OtherHeaders[0].Number))
	}
	if len(tables) > 0 && len(tables[0].Totals) > 0 && !t.file.layout.DeclaresTotals() {
		t.file.Note(fmt.Sprintf("line %d looks like a total, and becomes a record like the others",
			tables[0].Totals[0].Number))
	}
}

// chooseHeader returns the header that a query of the file would use. Scripts and the ids of records depend on the
// names of the fields, so the plain header stays if an earlier import has used it, or if it names all columns and is no
// row of fields.
func (t *table) chooseHeader() sheet.Header {
	if t.file.layout.DeclaresHeader() {
		rows := make([]core.Row, len(t.first))
		for i, r := range t.first {
			rows[i] = core.Row{Number: r.number, Cells: r.cells}
		}
		return sheet.DeclaredHeader(rows, t.file.layout)
	}

	texts := make([][]string, len(t.first))
	for i, r := range t.first {
		texts[i] = r.cells[:min(len(r.cells), maxFields)]
	}
	plain, found := sheet.PlainHeader(texts), sheet.FindHeader(texts)

	if below, ok := sheet.HeaderBelowFields(texts); ok {
		// Granary 0.8.0 took the fields for the names.
		for _, h := range []sheet.Header{plain, found} {
			if t.file.usedPlainHeader(h.Names, below.Names) {
				return h
			}
		}
		return below
	}

	wasUsed := t.file.usedPlainHeader(plain.Names, found.Names)
	if found.Names == nil && !found.IsDoubtful && !wasUsed { // the first row has its own date, as a booking does
		t.file.Note(fmt.Sprintf("line %d is a record, so the fields are named column_1, column_2 and so on",
			t.first[found.From].line))
		return found
	}
	if found.Names == nil || wasUsed || plain.NamesAll(len(found.Names)) {
		return plain
	}
	return found
}

// usedPlainHeader reports whether earlier imports have used the plain header instead of the one that was found.
func (f *File) usedPlainHeader(plain, found []string) bool {
	switch f.Reading.Header {
	case f.checksum(found):
		return false
	case f.checksum(plain):
		return true
	}

	return slices.ContainsFunc(f.Imported, func(d *v1.Document) bool {
		return slices.ContainsFunc(plain, func(name string) bool {
			return d.GetMetadata()[name] != "" && !slices.Contains(found, name)
		})
	})
}

// findHeader skips the titles and the header, and emits the other rows that were held back.
func (t *table) findHeader() {
	h := t.chooseHeader()
	t.hasBegun, t.file.header = true, h.Names

	switch layout := t.file.layout; {
	case h.Names == nil && layout.HeaderRow > 0:
		t.stopped, t.err = true, fmt.Errorf("row %d is declared as the header, but is empty", layout.HeaderRow)
	case h.Names != nil:
		t.headerRow = t.first[h.From].cells
		t.noteHeader(h)
	}

	for _, name := range t.file.header {
		t.addColumn(strings.ToValidUTF8(name, "?"))
	}
	for _, r := range t.first[h.To:] {
		t.emit(r)
	}
}

func (t *table) noteHeader(h sheet.Header) {
	at := h.From
	if at > 0 {
		t.file.Note(fmt.Sprintf("using line %d as the header, and skipping the lines above it", t.first[at].line))
	}
	if h.To > at+1 {
		t.file.Note(fmt.Sprintf("the header goes on to line %d", t.first[h.To-1].line))
	}
	if slices.ContainsFunc(t.file.header, looksLikeValue) && !t.file.layout.DeclaresHeader() {
		t.file.Note(fmt.Sprintf("using line %d as the header; if it is a record, pass --no-header", t.first[at].line))
	}
}

// looksLikeValue reports whether a cell is unlikely to name a column: a sentence, number, date or address.
func looksLikeValue(text string) bool {
	const maxNameWords, minSentenceWords = 7, 3

	words := len(strings.Fields(text))
	last, _ := utf8.DecodeLastRuneInString(text)
	switch {
	case words > maxNameWords, words >= minSentenceWords && strings.ContainsRune(".?!", last):
		return true
	case strings.ContainsRune("。？！", last), strings.Contains(text, "://"):
		return true
	}
	return sheet.IsFigure(text)
}

func (t *table) addColumn(name string) {
	for name == "" || t.named[name] {
		name = fmt.Sprintf("%s_%d", cmp.Or(name, "column"), len(t.file.columns)+1)
	}

	if t.named == nil {
		t.named = make(map[string]bool)
	}
	t.named[name] = true
	t.file.columns = append(t.file.columns, name)
}

func (t *table) emit(r tableRow) {
	if t.stopped || slices.Equal(r.cells, t.headerRow) { // joined files repeat the header
		return
	}

	r, isRecord := t.totals.pass(r, t.file)
	if !isRecord {
		return
	}

	row := Row{Line: r.line}
	if row.Fields, row.Err = t.fields(r); row.Err == nil {
		t.addSheetFields(&row, r.sheetCells)
	}
	t.stopped = !t.yield(row)
}

// addSheetFields adds the values of merged cells and the addresses of links to a row of a workbook.
func (t *table) addSheetFields(row *Row, cells []core.Cell) {
	f := t.file
	for i, c := range cells[:min(len(cells), len(f.columns))] {
		name := f.columns[i]
		if c.Value != "" && strings.Contains(c.Text, ".") && bareNumber.MatchString(c.Text) {
			row.fractions = append(row.fractions, name)
		}

		if c.IsMerged {
			row.Fields[name] = cellOf(strings.TrimSpace(c.Text))
			row.derived = append(row.derived, name)
			row.merged = append(row.merged, name)
		}
		if c.IsPercent {
			row.percents = append(row.percents, name)
		}
		if c.HasPercentSign {
			row.percentNumbers = append(row.percentNumbers, name)
		}

		if c.Link != "" && !t.named[name+linkSuffix] {
			name += linkSuffix
			row.Fields[name] = cell(c.Link)
			row.derived = append(row.derived, name)
			if !slices.Contains(f.linkColumns, name) {
				f.linkColumns = append(f.linkColumns, name)
			}
		}
	}
}

func cellOf(text string) cell { return cell(core.FeedLines(strings.ReplaceAll(text, "\r\n", "\n"))) }

func (t *table) fields(r tableRow) (map[string]any, error) {
	switch {
	case r.unclosed:
		return nil, errors.New("a quotation mark is not closed")
	case len(r.cells) > maxFields:
		return nil, errTooWide
	case len(r.cells) > len(t.file.header) && !t.aligned && t.file.header != nil:
		return nil, fmt.Errorf("the row has %d fields, but the header has %d; quote values that contain the separator",
			len(r.cells), len(t.file.header))
	}
	fields := make(map[string]any, len(r.cells))
	for i, text := range r.cells {
		if i == len(t.file.columns) {
			t.addColumn("")
		}
		if !utf8.ValidString(text) {
			return nil, errNotUTF8
		}
		if text != "" {
			fields[t.file.columns[i]] = cellOf(text)
		}
	}
	return fields, nil
}
