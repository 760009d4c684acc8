package sheet

import (
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// block is the rows of one table in a sheet. None of them is empty.
type block struct {
	firstRow   int      // its number in the sheet
	header     []string // nil if the table has none
	headerRows [][]string
	titles     []core.Row
	rows       []core.Row

	doubtfulHeader *core.Row // see [Table.DoubtfulHeader]
}

// splitTables divides a sheet where an empty row or a total is followed by another header.
func splitTables(rows []core.Row) (blocks []block) {
	for len(rows) > 0 {
		h := headerOf(rows)
		b := blockWithHeader(rows, h)
		end := b.end()

		// Fields that an empty row parts from the list stay a table of their own, so that the list keeps its name.
		if below, ok := HeaderBelowFields(leadingTexts(rows)); ok && below.From < h.To+end {
			b = blockWithHeader(rows, below)
			end = b.end()
		}

		rows = b.rows[end:]
		b.rows = b.rows[:end]
		blocks = append(blocks, b)
	}
	return blocks
}

// end returns how many of the rows belong to the block's table.
func (b block) end() int {
	end := 1
	for end < len(b.rows) && !b.endsBefore(end) {
		end++
	}
	return min(end, len(b.rows))
}

// HeaderBelowFields finds a header that follows filled-in fields, which [FindHeader] may take for the header.
func HeaderBelowFields(texts [][]string) (h Header, ok bool) {
	at := core.HeaderBelowFields(texts)
	if at == 0 {
		return h, false
	}

	h = FindHeader(texts[at:])
	h.From, h.To = at+h.From, at+h.To
	return h, h.Names != nil
}

// headerOf finds the first header of some rows. A bank may put more lines of text above its bookings than
// [FindHeader] looks at.
func headerOf(rows []core.Row) Header {
	lines := slices.IndexFunc(rows, func(r core.Row) bool {
		return core.Filled(r.Cells) > 1 || r.Has(isFigureCell)
	})

	if lines >= core.MaxTitleRows {
		texts := leadingTexts(rows[lines:])
		if h := FindHeader(texts); h.Names != nil && h.To < len(texts) && isDatedLikeNextRow(texts, h.To) {
			h.From, h.To = lines+h.From, lines+h.To
			return h
		}
	}
	return FindHeader(leadingTexts(rows))
}

// leadingTexts returns the first rows as they are displayed.
func leadingTexts(rows []core.Row) (texts [][]string) {
	for _, r := range rows[:min(len(rows), core.HeaderScanRows)] {
		texts = append(texts, shownTexts(r))
	}
	return texts
}

func shownTexts(r core.Row) []string {
	shown := make([]string, len(r.Cells))
	for i, text := range r.Cells {
		if shown[i] = TextAt(r.Cells, i); text == core.Spanned {
			shown[i] = text
		}
	}
	return shown
}

// Header is the header of a table.
type Header struct {
	From, To int      // its rows, which may be none; those before them are titles
	Names    []string // of the columns

	IsDoubtful bool // the row at From has figures, and may be the header or data
}

// FindHeader finds the header among the first rows of a sheet, of which there must be one. None may be empty.
func FindHeader(texts [][]string) Header {
	texts = slices.Clone(texts[:min(len(texts), core.HeaderScanRows)])
	for i := 0; i+1 < len(texts) && (core.Filled(texts[i]) == 1 || isMergedTitle(texts[i])); i++ {
		texts[i] = texts[i][:slices.IndexFunc(texts[i], core.HasText)+1]
	}

	h := core.FindHeader(texts)
	from, to, isDoubtful := h.From, h.To, false
	if first := firstWideRow(texts); to == from || from > first && isFullRow(texts, first) {
		// The first row that is no title is the header, unless it looks like the rows below it.
		from, to = first, first+1
		if figures := figuresLikeNextRow(texts, first); len(figures) > 0 {
			isDoubtful = !slices.ContainsFunc(figures, celltext.IsDate) && !isDatedLikeNextRow(texts, first)
			if !isSeries(figures) {
				to = first
			}
		}
	}

	// A booking is neither a header nor a title.
	for to > 0 && (isDatedLikeNextRow(texts, to-1) || isLastBooking(texts, to-1)) {
		to--
		from, isDoubtful = min(from, to), false
	}
	return Header{From: from, To: to, Names: joinHeader(texts[from:to]), IsDoubtful: isDoubtful}
}

// PlainHeader takes the first row that is not much narrower than most others for the header, whatever it says.
func PlainHeader(texts [][]string) Header {
	counts, usual := make(map[int]int), 0
	for _, row := range texts {
		if n := core.Filled(row); n > 1 {
			counts[n]++
			if counts[n] >= counts[usual] {
				usual = n
			}
		}
	}

	at := slices.IndexFunc(texts, func(row []string) bool { return 2*core.Filled(row) > usual })
	if 2*at > len(texts) { // one column, and a few rows that contain the separator
		at = 0
	}
	return Header{From: at, To: at + 1, Names: joinHeader(texts[at : at+1])}
}

// NamesAll reports whether a header has names for so many columns. That of the first may be missing.
func (h Header) NamesAll(columns int) bool {
	return len(h.Names) >= max(columns, 1) && !slices.Contains(h.Names[1:], "") && !isMergedTitle(h.Names)
}

// isMergedTitle reports whether a row has one text in many cells, as some programs export a merged cell.
func isMergedTitle(row []string) bool {
	const minCells = 3

	texts := slices.DeleteFunc(slices.Clone(row), func(text string) bool { return !core.HasText(text) })
	return len(texts) >= minCells && len(slices.Compact(texts)) == 1 && !isNumberText(texts[0])
}

// blockWithHeader separates the titles and the header from the rows below them.
func blockWithHeader(rows []core.Row, h Header) block {
	b := block{
		firstRow:   rows[0].Number,
		titles:     rows[:h.From],
		header:     h.Names,
		headerRows: leadingTexts(rows[h.From:h.To]),
		rows:       rows[h.To:],
	}
	if h.IsDoubtful {
		b.doubtfulHeader = &rows[h.From]
	}
	return b
}

// firstWideRow skips titles and remarks, which are much narrower than most rows.
func firstWideRow(texts [][]string) int {
	widths := make([]int, len(texts))
	for i, row := range texts {
		widths[i] = core.Filled(row)
	}
	median := slices.Sorted(slices.Values(widths))[len(widths)/2]
	return slices.IndexFunc(widths, func(n int) bool { return 2*n > median })
}

// isFullRow reports whether a row has nearly as many cells as any other. A header's first cell is often empty.
func isFullRow(texts [][]string, at int) bool {
	filled := core.Filled(texts[at])
	return filled > 2 && !slices.ContainsFunc(texts, func(row []string) bool { return core.Filled(row) > filled+1 })
}

var (
	year = lazyregexp.New(`^(1[5-9]|2[01])\d\d$`)
	// compactPeriod matches a month, week or day such as 202601.
	compactPeriod = lazyregexp.New(`^(19|20)\d\d[0-5]\d([0-3]\d)?$`)
)

func isPeriod(text string) bool {
	return year.MatchString(text) || compactPeriod.MatchString(text) || celltext.IsDate(text)
}

// figuresLikeNextRow returns the figures of a row that has one wherever the next row has. It leaves out the periods
// above other numbers, which name their columns.
func figuresLikeNextRow(texts [][]string, at int) (figures []string) {
	if at+1 >= len(texts) {
		return nil
	}

	for i, below := range texts[at+1] {
		switch text := TextAt(texts[at], i); {
		case !IsFigure(below), celltext.IsMissing(text):
		case !IsFigure(text):
			return nil
		case !isPeriod(text) || isPeriod(below) && year.MatchString(text) == year.MatchString(below):
			figures = append(figures, text)
		}
	}
	return figures
}

// isSeries reports whether figures begin to rise in equal steps, as days and sizes do that name columns.
func isSeries(figures []string) bool {
	var x [3]float64
	for i := range x {
		var err error
		if x[i], err = strconv.ParseFloat(TextAt(figures, i), 64); err != nil {
			return false
		}
	}
	return x[1] > x[0] && x[2]-x[1] == x[1]-x[0]
}

// joinHeader names each column by its cells in the rows of a header. A merged cell is part of several names.
func joinHeader(rows [][]string) (names []string) {
	for _, row := range rows {
		name := ""
		for i, text := range row {
			if text != core.Spanned {
				name = core.Collapse(text)
			}
			if i == len(names) {
				names = append(names, "")
			}
			if name != names[i] {
				names[i] = strings.TrimSpace(names[i] + " " + name)
			}
		}
	}
	return names
}

// endsBefore reports whether another table begins at a row.
func (b block) endsBefore(at int) bool {
	above := b.rows[at-1]
	if b.rows[at].Number == above.Number+1 && !NamesTotal(TextAt(above.Cells, 0)) {
		return false
	}

	texts := leadingTexts(b.rows[at:])
	h := core.FindHeader(texts)
	if h.To == h.From || h.Doubtful || b.repeatsHeader(texts[h.From]) {
		return false
	}
	if isDatedLikeNextRow([][]string{shownTexts(above), texts[0]}, 0) && !isTitle(b.rows[at]) {
		return false // the bookings go on
	}

	// A row of this table would have figures where the row above has.
	hasFigures := false
	for i := range above.Cells {
		if !isFigureCell(above.Cell(i)) {
			continue
		}
		hasFigures = true
		if name := TextAt(texts[h.From], i); name != "" && !IsFigure(name) && !celltext.IsMissing(name) {
			return true
		}
	}
	return !hasFigures && core.Filled(texts[h.From]) != core.Filled(b.header)
}

// repeatsHeader reports whether a row is the header again, as in joined files and on printed pages.
func (b block) repeatsHeader(row []string) bool {
	return len(b.header) > 1 && slices.ContainsFunc(b.headerRows, func(header []string) bool {
		for i := range max(len(header), len(b.header)) {
			if core.Collapse(TextAt(row, i)) != core.Collapse(TextAt(header, i)) {
				return false
			}
		}
		return true
	})
}

// otherHeaders returns the rows that seem to begin a section with other columns, although nothing sets them apart.
// Such a row has only words, between rows with digits. It shares names with the header, or stands above a booking.
func (b block) otherHeaders() (headers []core.Row) {
	const minSharedNames = 2

	isData := func(r core.Row) bool {
		return r.Has(func(c core.Cell) bool { return c.Value != "" || hasDigit(c.Text) })
	}
	isShared := func(name string) bool { return name != "" && slices.Contains(b.header, name) }

	for at := 0; at+1 < len(b.rows); at++ {
		// What was taken for the header may be a line with the day and balance of an account.
		r := b.rows[at]
		isBelowData := at > 0 && isData(b.rows[at-1]) || at == 0 && IsDatedAmount(b.header)
		if !isBelowData || isData(r) || isTitle(r) || b.repeatsHeader(r.Cells) {
			continue
		}

		names, below := shownTexts(r), shownTexts(b.rows[at+1])
		if namesFigures(names, below) && (count(names, isShared) >= minSharedNames || IsDatedAmount(below)) {
			headers = append(headers, r)
		}
	}
	return headers
}

// namesFigures reports whether a row has figures, and each has a name of its own.
func namesFigures(names, row []string) bool {
	used := make(map[string]bool)
	for i, text := range row {
		if !IsFigure(text) {
			continue
		}

		name := TextAt(names, i)
		if celltext.IsMissing(name) || used[name] {
			return false
		}
		used[name] = true
	}
	return len(used) > 0
}

// width returns the number of columns. In delimited text, it ignores rows with more cells than most others.
func (b block) width() int {
	counts := make(map[int]int)
	usual, widest := 0, 0
	for _, r := range b.rows {
		n := usedWidth(r.Cells)
		counts[n]++
		if counts[n] > counts[usual] {
			usual = n
		}
		widest = max(widest, n)
	}

	if b.header != nil && len(b.rows) > 0 && b.rows[0].Separator != "" {
		return max(len(b.header), usual)
	}
	return max(len(b.header), widest)
}

// usedWidth returns the number of cells up to the last that has text.
func usedWidth(cells []string) int {
	n := len(cells)
	for n > 0 && !core.HasText(cells[n-1]) {
		n--
	}
	return n
}

var remarkStart = lazyregexp.New(`(?i)^(?:[*†©]|\x60{3}|(?:sources?|notes?|quelle|fuente)\s*:|\(\d+ rows?\b)`)

// isSplitData reports whether a row with too many cells is data, and not a remark or total that commas have split.
func isSplitData(r core.Row) bool {
	if NamesTotal(TextAt(r.Cells, 0)) {
		return IsDatedAmount(r.Cells)
	}
	return r.Has(isFigureCell) && !remarkStart.MatchString(TextAt(r.Cells, 0))
}

// cutRemarks removes the lines of text below a table, such as its source. A number may be a total, or a part of one.
func cutRemarks(rows []core.Row, width int) (data, remarks []core.Row) {
	end := len(rows)
	for i := len(rows) - 1; i > 0 && width > 1 && isTitle(rows[i]); i-- {
		afterGap := rows[i].Number > rows[i-1].Number+1
		if afterGap || remarkStart.MatchString(TextAt(rows[i].Cells, 0)) || labelOf(rows[i-1].Cells) == labelTotal {
			end = i
		}
	}
	return rows[:end], rows[end:]
}

// isTitle reports whether a row is one text, or a number in the first column such as a year.
func isTitle(r core.Row) bool {
	at := slices.IndexFunc(r.Cells, core.HasText)
	if core.Filled(r.Cells) == 1 {
		return at == 0 || !CellOf(r.Cell(at)).isNumber()
	}
	return isMergedTitle(r.Cells) && !CellOf(r.Cell(at)).isNumber()
}

var pageMark = lazyregexp.New(`(?i)\b(?:page|seite) \d|\bcont(?:inued|'d|\.)`)

// splitAtRepeatedHeaders divides a block where its header comes again after a total, or under a title of its own.
// Otherwise that only marks a new page, or the next of several files that were joined.
func (b block) splitAtRepeatedHeaders() (parts []block) {
	isNewTitle := func(r core.Row) bool {
		isSame := func(title core.Row) bool { return slices.Equal(title.Cells, r.Cells) }
		return !slices.ContainsFunc(b.titles, isSame) && !pageMark.MatchString(strings.Join(r.Cells, " "))
	}

	part, from := b, 0
	for at, r := range b.rows {
		if !b.repeatsHeader(r.Cells) {
			continue
		}

		start := at
		for start > from && isTitle(b.rows[start-1]) {
			start--
		}
		if start == from { // a further row of the same header
			continue
		}

		titles, last := b.rows[start:at], b.rows[start-1]
		isSetApart := len(b.titles) > 0 || b.rows[start].Number > last.Number+1
		if labelOf(last.Cells) >= labelPartial || isSetApart && slices.ContainsFunc(titles, isNewTitle) {
			part.rows = b.rows[from:start]
			parts = append(parts, part)
			part.firstRow, part.titles, from = b.rows[start].Number, titles, at+1
		}
	}

	part.rows = b.rows[from:]
	return append(parts, part)
}
