package office

import (
	"encoding/xml"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// table reads a table of a text, slide or chart.
func (r *odfReader) table(w *core.XMLWalk, e xml.StartElement, b *core.Builder) error {
	t := officeTable{styled: core.Attr(e, "use-first-row-styles") == "true"}
	err := odfRows(w, false, func(row xml.StartElement, header bool) error {
		if row.Name.Local == "table-column" {
			return nil
		}
		if err := r.tableRow(w, &t); err != nil {
			return err
		}
		t.finishRow(header)
		return r.countText(2 * officeCellCost)
	})
	if err != nil {
		return err
	}
	return t.addTo(b)
}

// odfRows calls row for each column and row of a table, including those in groups.
func odfRows(w *core.XMLWalk, header bool, row func(e xml.StartElement, header bool) error) error {
	return w.Children(func(e xml.StartElement) error {
		switch e.Name.Local {
		case "table-column", "table-row", "shapes":
			return row(e, header)
		case "table-header-columns", "table-columns", "table-column-group":
			return odfRows(w, false, row)
		case "table-header-rows", "table-rows", "table-row-group":
			return odfRows(w, header || e.Name.Local == "table-header-rows", row)
		}
		return nil
	})
}

func (r *odfReader) tableRow(w *core.XMLWalk, t *officeTable) error {
	column := 0
	return w.Children(func(e xml.StartElement) error {
		if !strings.HasSuffix(e.Name.Local, "table-cell") {
			return nil
		}
		times := min(odfCount(e, "number-columns-repeated"), core.MaxColumnSpan)
		c := officeCell{
			body:   r.job.NewBuilder(),
			across: odfCount(e, "number-columns-spanned"),
			down:   odfCount(e, "number-rows-spanned"),
			shaded: r.styles.resolve("table-cell", core.Attr(e, "style-name")).isShaded(),
		}
		if before := r.emphasis; e.Name.Local == "table-cell" {
			if err := r.blocks(w, c.body, odfListPosition{}); err != nil {
				return err
			}
			c.emphasis = r.emphasis.since(before)
			if strings.EqualFold(core.Attr(e, "value"), "nan") { // a gap in the data of a chart
				c.body = r.job.NewBuilder()
			}
			if err := r.countText((times - 1) * c.body.Text.Len()); err != nil {
				return err
			}
			for c.column = column; c.column < column+times; c.column++ {
				t.add(c)
			}
		}
		column += times
		return r.countText(times * officeCellCost)
	})
}

// odfCount returns a repeat count or span attribute, at least 1.
func odfCount(e xml.StartElement, name string) int { return max(core.XMLInt(core.Attr(e, name), 1), 1) }
