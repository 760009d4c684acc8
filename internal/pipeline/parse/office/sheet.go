package office

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// workbook is the state that the spreadsheet readers share. Each visible sheet becomes a page: its name as a
// heading, its cells as a table, and then its comments and text boxes.
type workbook struct {
	*officeReader
	b        *core.Builder
	date1904 bool
	shared   []richText     // the shared string table
	codes    map[int]string // number formats by their id
	styles   []cellStyle
	fonts    []cellFont
	formats  map[int]numberFormat // cache of parsed formats
	slots    int                  // cells laid out so far, empty ones too
	margins  *lazyregexp.Regexp

	cells     []sheetCell // of the open sheet
	merges    []cellRange
	links     map[cellPosition]string // addresses of the cells with hyperlinks
	asides    []string                // notes, text boxes
	hasHeader bool                    // the sheet has a filter, so it has a header

	hiddenRows, hiddenColumns hiddenRanges

	sink  func(row, column int, cell core.Cell) error // if set, receives the cell values instead of cells
	yield func(core.Row) error                        // see [core.Input.Rows]
}

type sheetCell struct {
	row, column int32
	emphasis    core.Emphasis
	text        string
	stored      *core.Stored // nil for plain text, and unless the caller wants rows
}

// cellRange includes its last row and column.
type cellRange struct{ top, left, bottom, right int32 }

const (
	maxSlots     = 1 << 26 // a few cells that are far apart imply many empty ones
	maxSheetList = 1 << 22 // shared texts, styles, merged ranges, notes
	maxCodes     = 1 << 16
)

func newWorkbook(j *core.Job) *workbook {
	return &workbook{
		officeReader: newOfficeReader(j),
		b:            j.NewBuilder(),
		codes:        map[int]string{},
		formats:      map[int]numberFormat{},
		yield:        j.In.Rows,
	}
}

func damagedWorkbook(what string) error {
	return core.Failf(core.ReasonMalformed,
		"the workbook is corrupt (%s); open it in Excel or LibreOffice and save it again", what)
}

// appendBounded appends to one of a workbook's lists, up to maxSheetList entries. Entries take only a few bytes
// in a file, so an unbounded list could exhaust memory.
func appendBounded[T any](list *[]T, entry T) error {
	if len(*list) >= maxSheetList {
		return core.Failf(core.ReasonTooLarge,
			"the workbook has more than %d strings, styles or merged ranges; split it", maxSheetList)
	}
	*list = append(*list, entry)
	return nil
}

func (w *workbook) defineFormat(id int, code string) {
	if id >= 0 && id < maxCodes && len(code) <= maxFormatBytes {
		w.codes[id] = code
	}
}

func (w *workbook) format(style int) numberFormat {
	if style < 0 || style >= len(w.styles) {
		return nil
	}
	id := int(w.styles[style].format)
	f, known := w.formats[id]
	if !known {
		f = parseNumberFormat(cmp.Or(w.codes[id], builtinFormat(id)))
		if w.sink != nil && len(f) > 0 && f[0].dateLetters == "" && !strings.HasPrefix(w.codes[id], "00") {
			f = nil
		}
		if len(w.formats) < 1024 {
			w.formats[id] = f
		}
	}
	return f
}

func (w *workbook) number(v float64, style int) core.Cell {
	cell := w.show(w.format(style), v, plainNumber(v))
	cell.Text = w.styled(plainText(cell.Text), style)
	return cell
}

// writtenNumber formats a number that the file stores as text, which may have more digits than a float64.
func (w *workbook) writtenNumber(text string, f numberFormat) core.Cell {
	text = strings.TrimSpace(text)
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return core.Cell{Text: text}
	}
	if len(text) <= 15 || strings.Trim(strings.TrimPrefix(text, "-"), "0123456789") != "" {
		text = plainNumber(v)
	}
	return w.show(f, v, text)
}

// show formats a number. plain is the number without a format.
func (w *workbook) show(f numberFormat, v float64, plain string) core.Cell {
	cell := core.Cell{Text: f.show(v, plain, w.date1904)}
	if isDate := len(f) > 0 && f[0].dateLetters != ""; !isDate {
		cell.Stored = storedNumber(cell.Text, plain)
	}
	return cell
}

// storedNumber describes a number by its displayed text and its value, which may be empty.
func storedNumber(shown, value string) core.Stored {
	return core.Stored{Value: value, IsPercent: value != "" && strings.Contains(shown, "%")}
}

func (w *workbook) sharedText(i int) richText {
	if i < 0 || i >= len(w.shared) {
		w.warn("cells whose text is missing from the file were skipped")
		return richText{}
	}
	return w.shared[i]
}

func boolCell(v bool) string { return strings.ToUpper(strconv.FormatBool(v)) }

// errorCell returns the text of an error code of the binary formats.
func errorCell(code byte) string {
	return cmp.Or(
		map[byte]string{0: "#NULL!", 7: "#DIV/0!", 15: "#VALUE!", 23: "#REF!", 29: "#NAME?", 36: "#NUM!"}[code],
		"#N/A",
	)
}

// put sets a cell of the open sheet. Rows and columns count from 0.
func (w *workbook) put(row, column int, cell core.Cell, emphasis core.Emphasis) error {
	if !core.HasText(cell.Text) {
		return nil
	}
	if w.sink != nil {
		return w.sink(row, column, cell)
	}

	c := sheetCell{row: int32(row), column: int32(column), emphasis: emphasis, text: cell.Text}
	switch {
	case w.yield == nil:
		c.text = withLink(cell.Text, cell.Link)
	case cell.Stored != core.Stored{}:
		c.stored = new(cell.Stored)
	}
	return w.add(c)
}

func (w *workbook) add(c sheetCell) error {
	w.cells = append(w.cells, c)

	size := len(c.text) + len(" | ")
	if c.stored != nil {
		size += len(c.stored.Value)
	}
	return w.countText(size)
}

// aside buffers text that is added after the sheet's table.
func (w *workbook) aside(text string) error {
	if !core.HasText(text) {
		return nil
	}
	if w.asides = append(w.asides, text); len(w.asides) > w.job.Limits.Blocks {
		return core.TextTooLarge(w.job.Limits)
	}
	return w.countText(len(text))
}

// comment buffers the comment on a cell.
func (w *workbook) comment(row, column int, author, text string) error {
	if text = strings.TrimSpace(text); text == "" {
		return nil
	}
	label := "Comment on " + cellName(row, column)
	if author = core.Collapse(author); author != "" && !strings.HasPrefix(text, author) {
		label += " (" + author + ")"
	}
	return w.aside(label + ": " + text)
}

// addHeaderFooter buffers a page header or footer, without its codes for fonts and fields.
func (w *workbook) addHeaderFooter(code string) error {
	if w.margins == nil {
		w.margins = lazyregexp.New(`&("[^"]*"|K[0-9A-Fa-f+-]{6}|[0-9]+|[A-Za-z&+])`)
	}
	text := core.Collapse(w.margins.ReplaceAllStringFunc(code, func(c string) string {
		return map[string]string{"&&": "&", "&L": " ", "&C": " ", "&R": " "}[c]
	}))
	if strings.Contains(code, "&P") && len(text) < 16 || !w.firstVisit("margin "+text) {
		return nil // "Page of"
	}
	return w.aside(text)
}

func cellName(row, column int) string {
	name := strconv.Itoa(row + 1)
	for column++; column > 0; column = (column - 1) / 26 {
		name = string(rune('A'+(column-1)%26)) + name
	}
	return name
}

// sheet adds one sheet. read must supply its cells with [workbook.put].
func (w *workbook) sheet(name string, hidden bool, read func() error) error {
	defer func() {
		w.cells, w.merges, w.asides, w.hasHeader = w.cells[:0], nil, nil, false
		w.hiddenRows, w.hiddenColumns = nil, nil
	}()
	if hidden {
		w.warn(fmt.Sprintf("the hidden sheet %.40q was skipped", name))
		return nil
	}
	if err := w.b.NextPage(); err != nil {
		return err
	}
	if err := w.b.Heading(1, name); err != nil {
		return err
	}
	if err := read(); err != nil {
		return err
	}
	if w.yield != nil {
		return w.yieldRows(name)
	}

	w.warnOfHiddenCells(name)
	if err := w.table(); err != nil {
		return err
	}
	for _, text := range w.asides {
		if err := w.b.Paragraph(text); err != nil {
			return err
		}
	}
	return nil
}

// table adds the cells of the current sheet as a table, without its empty columns.
func (w *workbook) table() error {
	l := w.newLayout()
	l.findGaps()
	t := core.TableText{List: w.hasHeader, Compact: w.b.Job.CompactTables}
	for from, to, n := 0, 0, 0; from < len(w.cells); from, n = to, n+1 {
		row := w.cells[from].row
		for to < len(w.cells) && w.cells[to].row == row {
			to++
		}
		if from > 0 && w.cells[from-1].row < row-1 && !l.isMergedDownTo(row-1) {
			if err := t.Add(w.job.Limits, core.TableRow{}); err != nil {
				return err
			}
		}
		if err := t.Add(w.job.Limits, l.formattedRow(w.cells[from:to])); err != nil {
			return err
		}
		if w.slots+l.slots > maxSlots {
			return tooManySlots()
		}
		if n%core.ContextCheckInterval == 0 {
			if err := w.job.CheckContext(); err != nil {
				return err
			}
		}
	}
	w.slots += l.slots
	return w.b.AddTableText(&t)
}

// newLayout sorts the cells of the current sheet by row, and returns their layout.
func (w *workbook) newLayout() sheetLayout {
	slices.SortStableFunc(w.cells, func(a, b sheetCell) int { return cmp.Compare(a.row, b.row) })
	slices.SortStableFunc(w.merges, func(a, b cellRange) int { return cmp.Compare(a.top, b.top) })

	seen := map[int32]bool{}
	for _, c := range w.cells {
		seen[c.column] = true
	}
	return sheetLayout{columns: slices.Sorted(maps.Keys(seen)), waiting: w.merges}
}

func tooManySlots() error {
	return core.Failf(core.ReasonTooLarge,
		"the workbook's tables have more than %d cells, including empty ones; split it", maxSlots)
}

// sheetLayout converts sparse cells into dense rows, from the top down.
type sheetLayout struct {
	columns []int32     // the non-empty columns, in order
	waiting []cellRange // merged ranges that begin further down
	open    []openRange
	slots   int

	afterGaps []int // see [core.TableRow]
}

// openRange is a merged range with its text, over the columns [from, to) of the layout.
type openRange struct {
	from, to    int
	top, bottom int32
	text        string
	stored      *core.Stored
}

func (l *sheetLayout) place(column int32) int {
	i, _ := slices.BinarySearch(l.columns, column)
	return i
}

// findGaps finds the columns after an empty one that no cell is merged over.
func (l *sheetLayout) findGaps() {
	for i := 1; i < min(len(l.columns), core.HeaderScanColumns); i++ {
		empty := l.columns[i] - 1
		covers := func(m cellRange) bool { return m.left <= empty && empty <= m.right && m.right < l.columns[i] }
		if empty > l.columns[i-1] && !slices.ContainsFunc(l.waiting, covers) {
			l.afterGaps = append(l.afterGaps, i)
		}
	}
}

// isMergedDownTo reports whether several cells of the last row reach down to another. That row is then no gap.
func (l *sheetLayout) isMergedDownTo(row int32) bool {
	return len(l.open) > 1 && !slices.ContainsFunc(l.open, func(m openRange) bool { return m.bottom < row })
}

func (l *sheetLayout) formattedRow(cells []sheetCell) core.TableRow {
	row := core.TableRow{Cells: l.row(cells), AfterGaps: l.afterGaps}
	for _, c := range cells {
		row.Emphasis = core.WithEmphasis(row.Emphasis, l.place(c.column), c.emphasis)
	}

	// The cells below a text that is too long to repeat must not read as empty ones.
	for _, m := range l.open {
		for i := m.from; i < min(m.to, len(row.Cells)) && row.Cells[i] == ""; i++ {
			row.Cells[i] = core.SpannedDown
		}
	}
	return row
}

// row lays out the cells of one row. The text of a vertically merged cell is repeated in each row if it is
// short.
func (l *sheetLayout) row(cells []sheetCell) []string {
	var row []string
	reach := func(n int) { row = append(row, make([]string, max(0, n-len(row)))...) }
	for _, c := range cells {
		i := l.place(c.column)
		reach(i + 1)
		row[i] = c.text
	}
	at := cells[0].row
	for ; len(l.waiting) > 0 && l.waiting[0].top <= at; l.waiting = l.waiting[1:] {
		m := l.waiting[0]
		if from, to := l.place(m.left), l.place(m.right+1); m.top == at && from < min(to, len(row)) && row[from] != "" {
			l.open = append(l.open, openRange{from: from, to: to, top: at, bottom: m.bottom, text: row[from]})
		}
	}
	l.open = slices.DeleteFunc(l.open, func(m openRange) bool { return m.bottom < at })
	for _, m := range l.open {
		l.slots += m.to - m.from
		if l.slots > maxSlots {
			break
		}
		reach(m.to)
		if row[m.from] == "" && len(m.text) <= 3*core.RepeatBytes {
			row[m.from] = m.text
		}
		for i := m.from + 1; i < m.to && row[i] == "" && row[m.from] != ""; i++ {
			row[i] = core.Spanned
		}
	}
	l.slots += len(row)
	return row
}

func (w *workbook) done(mediaType string, meta map[string]string) *pipeline.Parsed {
	out := w.b.Done(mediaType)
	maps.Copy(out.Metadata, meta)
	out.Title, out.Warnings = meta["title"], w.warnings
	return out
}
