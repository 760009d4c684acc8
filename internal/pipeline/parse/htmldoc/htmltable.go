package htmldoc

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// maxDataCellBytes is the maximum text length of a data cell with several paragraphs. A longer cell is a column
// of the page layout.
const maxDataCellBytes = 400

// htmlTable is a data table, as opposed to a layout table.
type htmlTable struct {
	caption  string
	rows     [][]string
	emphasis [][]core.Emphasis
	heads    int  // number of rows that are marked as the header, or core.RowHeaders
	aligned  bool // it only aligns a form or an email, so header detection is skipped
}

// dataTable reads a data table. It returns false for a layout table, whose content the caller walks like any
// other.
func dataTable(table *html.Node) (t htmlTable, ok bool) {
	if isLayoutTable(table) {
		return t, false
	}
	var g core.Grid
	var group *html.Node
	columns, keys, pairs := 0, 0, 0
	for tr := range rowsOfTable(table) {
		if tr.Parent != group {
			group, g.Below = tr.Parent, nil // a row span ends with its thead, tbody or tfoot
		}
		marks, at := tableRow(&g, tr), len(g.Rows)-1
		t.emphasis = append(t.emphasis, marks.emphasis)
		n := core.Filled(g.Rows[at])
		if (marks.head || n == 0 && t.heads == 0) && t.heads == at {
			t.heads++
		}
		if columns = max(columns, n-marks.icons); n > 1 {
			pairs++
			if marks.key {
				keys++
			}
		}
	}
	t.rows, t.caption = g.Rows, caption(table)
	if t.heads > 0 && core.Filled(t.rows[t.heads-1]) <= 1 && (keys == pairs || core.Filled(t.rows[t.heads-1]) == 0) {
		t.heads = 0 // a title at most
	}
	if t.heads == 0 && keys > 0 && keys == pairs {
		t.heads = core.RowHeaders
	}
	t.aligned = isPresentation(table) || hasElements(table, 1, atom.Input, atom.Select, atom.Textarea)
	return t, columns > 1
}

// addTable adds a table below its caption.
func addTable(b *core.Builder, t htmlTable) error {
	if err := b.Paragraph(t.caption); err != nil {
		return err
	}
	if !t.aligned || t.heads != 0 {
		return b.LaidOutTable(core.TableRows(t.rows, t.emphasis), t.heads)
	}
	return b.PlainTable(t.rows)
}

func isPresentation(table *html.Node) bool {
	role := attribute(table, "role")
	return role == "presentation" || role == "none"
}

// rowsOfTable yields the rows in display order, without those of nested tables.
func rowsOfTable(table *html.Node) iter.Seq[*html.Node] {
	return func(yield func(*html.Node) bool) {
		for _, part := range []atom.Atom{atom.Thead, atom.Tbody, atom.Tfoot} {
			for group := range table.ChildNodes() {
				if group.DataAtom != part || isDropped(group) {
					continue
				}
				for tr := range group.ChildNodes() {
					if tr.DataAtom == atom.Tr && !isDropped(tr) && !yield(tr) {
						return
					}
				}
			}
		}
	}
}

// isLayoutTable reports whether a table only lays out a page, judging by its role and header markup, and then
// by the content of its cells.
func isLayoutTable(table *html.Node) bool {
	rows, marked := 0, false
	for tr := range rowsOfTable(table) {
		rows++
		for c := range tr.ChildNodes() {
			marked = marked || c.DataAtom == atom.Th || tr.Parent.DataAtom == atom.Thead
		}
	}
	if isPresentation(table) {
		return rows < 2 || hasPageContent(table, false) || hasLongCell(table)
	}
	if marked && rows > 1 {
		return hasPageContent(table, true)
	}
	return hasPageContent(table, false) || hasLongCell(table) || rows == 1 && hasParagraphs(table)
}

// hasPageContent reports whether the cells contain headings, code or tables that do not fit on one line of text. A
// small nested table counts as a value if the outer table has header cells, or if it has a single cell, like a
// button in an email.
func hasPageContent(table *html.Node, marked bool) bool {
	for n := range table.Descendants() {
		switch n.DataAtom {
		case atom.H1, atom.H2:
			return true
		case atom.H3:
			if !marked {
				return true
			}
		case atom.Pre:
			if !marked || strings.Count(codeOf(n), "\n") > 3 {
				return true
			}
		case atom.Table:
			if hasElements(n, 1, atom.Table) || !marked && hasElements(n, 2, atom.Td, atom.Th) ||
				hasMoreText(n, maxDataCellBytes) {
				return true
			}
		}
	}
	return false
}

func hasLongCell(table *html.Node) bool {
	for tr := range rowsOfTable(table) {
		for c := range tr.ChildNodes() {
			if hasMoreText(c, maxDataCellBytes) && hasParagraphs(c) {
				return true
			}
		}
	}
	return false
}

func hasParagraphs(n *html.Node) bool { return hasElements(n, 3, atom.P, atom.Br, atom.Li, atom.Div) }

// hasElements reports whether n contains at least the given number of elements of these kinds.
func hasElements(n *html.Node, minCount int, kinds ...atom.Atom) bool {
	for c := range n.Descendants() {
		if slices.Contains(kinds, c.DataAtom) {
			minCount--
			if minCount == 0 {
				return true
			}
		}
	}
	return false
}

// htmlRowMarks describes how a row's cells are marked up and styled.
type htmlRowMarks struct {
	head bool // the cells are column headers
	key  bool // the first cell is a row header

	icons int // cells with only an icon, which do not count as a data column

	emphasis []core.Emphasis
}

// tableRow reads the cells of a row.
func tableRow(g *core.Grid, tr *html.Node) htmlRowMarks {
	cells, heads, icons, first, boldRow := 0, 0, 0, false, isBoldElement(tr)
	var emphasis []core.Emphasis
	for c := range tr.ChildNodes() {
		if c.DataAtom != atom.Th && c.DataAtom != atom.Td || isDropped(c) {
			continue
		}
		text, isIcon := cellText(c)
		column := g.Cell(text, spanOf(c, "colspan"), spanOf(c, "rowspan"))
		if text == "" {
			continue
		}
		isHead := c.DataAtom == atom.Th
		if isIcon && !isHead {
			icons++
		}
		shown := isHead || isAllBold(c, boldRow)
		emphasis = core.WithEmphasis(emphasis, column, core.Emphasis{Bold: shown})
		cells++
		if cells == 1 {
			first = isHead || strings.HasSuffix(text, ":")
		}
		if isHead && attribute(c, "scope") != "row" {
			heads++
		}
	}
	g.EndRow()
	head := cells > 0 && (heads == cells || tr.Parent.DataAtom == atom.Thead)
	return htmlRowMarks{
		head:     head,
		key:      first && !head,
		icons:    icons,
		emphasis: emphasis,
	}
}

func isAllBold(n *html.Node, inherited bool) bool {
	if n.Type == html.TextNode {
		return inherited || strings.TrimSpace(n.Data) == ""
	}
	if inherited || isBoldElement(n) {
		return true
	}
	for c := range n.ChildNodes() {
		if !isAllBold(c, false) {
			return false
		}
	}
	return true
}

func isBoldElement(n *html.Node) bool {
	weight := styleOf(n, "font-weight")
	return weight == "bold" || weight == "600" || weight == "700" ||
		weight == "" && (n.DataAtom == atom.B || n.DataAtom == atom.Strong)
}

// spanOf returns a cell's colspan or rowspan attribute.
func spanOf(cell *html.Node, name string) int {
	n, err := strconv.Atoi(strings.TrimSpace(attribute(cell, name)))
	switch {
	case err != nil:
		return 1
	case n == 0 && name == "rowspan":
		return 1 << 16 // all remaining rows
	}
	return max(1, n)
}

// caption returns the text of the table's <caption>.
func caption(table *html.Node) string {
	for c := range table.ChildNodes() {
		if c.DataAtom == atom.Caption {
			return textOf(c)
		}
	}
	return ""
}
