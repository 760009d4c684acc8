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

// htmlLayoutBytes is the most text in a cell of several paragraphs that is still a value and no column of a page.
const htmlLayoutBytes = 400

// htmlTable is a table of data.
type htmlTable struct {
	caption string
	rows    [][]string
	heads   int  // first rows that are marked or shown as the header, or rowHeads
	aligned bool // it only aligns a form or a mail: unless marked, no row of it is a header
}

// dataTable reads a table of data. One that only lays out a page or a mail is none: its content is walked as any other.
func dataTable(table *html.Node) (t htmlTable, ok bool) {
	if isLayoutTable(table) {
		return t, false
	}
	var g core.Grid
	var group *html.Node
	columns, keys, pairs, bold := 0, 0, 0, 0
	for tr := range rowsOfTable(table) {
		if tr.Parent != group {
			group, g.Below = tr.Parent, nil // no cell reaches out of its head, body or foot
		}
		marks, at := tableRow(&g, tr), len(g.Rows)-1
		n := core.Filled(g.Rows[at])
		if (marks.head || n == 0 && t.heads == 0) && t.heads == at {
			t.heads++
		}
		if marks.bold && bold == at {
			bold++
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
	if t.heads == 0 && bold <= 2 && bold < len(t.rows) {
		t.heads = bold
	}
	if t.heads == 0 && keys > 0 && keys == pairs {
		t.heads = core.RowHeads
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
		return b.LaidOutTable(t.rows, t.heads)
	}
	text := core.TableText{Used: core.UsedColumns(t.rows)}
	if err := text.WithHeader(b.Job.Limits, t.rows, 0, 0); err != nil {
		return err
	}
	return b.TableOf(&text)
}

func isPresentation(table *html.Node) bool {
	role := attribute(table, "role")
	return role == "presentation" || role == "none"
}

// rowsOfTable yields the rows in the order in which they are shown, without those of tables within.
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

// isLayoutTable goes by what the table says of itself, and else by what its cells hold.
func isLayoutTable(table *html.Node) bool {
	rows, marked := 0, false
	for tr := range rowsOfTable(table) {
		rows++
		for c := range tr.ChildNodes() {
			marked = marked || c.DataAtom == atom.Th || tr.Parent.DataAtom == atom.Thead
		}
	}
	if isPresentation(table) {
		return rows < 2 || holdsPages(table, false) || hasLongCell(table)
	}
	if marked && rows > 1 {
		return holdsPages(table, true)
	}
	return holdsPages(table, false) || hasLongCell(table) || rows == 1 && hasParagraphs(table)
}

// holdsPages tells whether the cells hold what a line of a table cannot. A small table in a cell is
// a value if the outer one has heads, or if it has a single cell, as a button in a mail has.
func holdsPages(table *html.Node, marked bool) bool {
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
				hasMoreText(n, htmlLayoutBytes) {
				return true
			}
		}
	}
	return false
}

func hasLongCell(table *html.Node) bool {
	for tr := range rowsOfTable(table) {
		for c := range tr.ChildNodes() {
			if hasMoreText(c, htmlLayoutBytes) && hasParagraphs(c) {
				return true
			}
		}
	}
	return false
}

func hasParagraphs(n *html.Node) bool { return hasElements(n, 3, atom.P, atom.Br, atom.Li, atom.Div) }

// hasElements tells whether n holds at least so many elements of these kinds.
func hasElements(n *html.Node, least int, kinds ...atom.Atom) bool {
	for c := range n.Descendants() {
		if slices.Contains(kinds, c.DataAtom) {
			least--
			if least == 0 {
				return true
			}
		}
	}
	return false
}

// htmlRowMarks is what a row says or shows of its cells.
type htmlRowMarks struct {
	head bool // they name the columns
	bold bool // all of them are
	key  bool // the first one names the others

	icons int // cells that have only a picture, which makes no column of data
}

// tableRow reads the cells of a row.
func tableRow(g *core.Grid, tr *html.Node) htmlRowMarks {
	cells, heads, bold, icons, first, boldRow := 0, 0, 0, 0, false, isBoldElement(tr)
	for c := range tr.ChildNodes() {
		if c.DataAtom != atom.Th && c.DataAtom != atom.Td || isDropped(c) {
			continue
		}
		text, isIcon := cellText(c)
		g.Cell(text, spanOf(c, "colspan"), spanOf(c, "rowspan"))
		if text == "" {
			continue
		}
		isHead := c.DataAtom == atom.Th
		if isIcon && !isHead {
			icons++
		}
		shown := isHead || isAllBold(c, boldRow)
		cells++
		if cells == 1 {
			first = isHead || strings.HasSuffix(text, ":")
		}
		if isHead && attribute(c, "scope") != "row" {
			heads++
		}
		if shown {
			bold++
		}
	}
	g.EndRow()
	head := cells > 0 && (heads == cells || tr.Parent.DataAtom == atom.Thead)
	return htmlRowMarks{head: head, bold: cells > 0 && bold == cells && !first, key: first && !head, icons: icons}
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

// spanOf reads how many columns or rows a cell goes over.
func spanOf(cell *html.Node, name string) int {
	n, err := strconv.Atoi(strings.TrimSpace(attribute(cell, name)))
	switch {
	case err != nil:
		return 1
	case n == 0 && name == "rowspan":
		return 1 << 16 // all that follow
	}
	return max(1, n)
}

// caption is the text above a table, which its rows do not have.
func caption(table *html.Node) string {
	for c := range table.ChildNodes() {
		if c.DataAtom == atom.Caption {
			return textOf(c)
		}
	}
	return ""
}
