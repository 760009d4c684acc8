package office

import (
	"encoding/xml"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// docxRow holds the properties of a table row.
type docxRow struct {
	before          int // gridBefore: empty columns before its first cell
	header, deleted bool
}

func (d *docxReader) table(w *core.XMLWalk, b *core.Builder) error {
	var t officeTable
	if err := d.rows(w, &t); err != nil {
		return err
	}
	return t.addTo(b)
}

// rows reads the rows of a table. It descends into all elements, because content controls may wrap rows and
// cells.
func (d *docxReader) rows(w *core.XMLWalk, t *officeTable) error {
	return w.Children(func(e xml.StartElement) error {
		if e.Name.Local == "tblPr" {
			n, err := w.Tree(e)
			t.styled = d.styles.resolve(docxFormat{}, n.At("tblStyle").Val()).headed &&
				docxShowsFirstRow(n.At("tblLook"))
			return err
		}
		if e.Name.Local != "tr" {
			return d.rows(w, t)
		}
		var row docxRow
		firstPicture := len(d.figures.pending)
		if err := d.cells(w, t, &row); err != nil || row.deleted && len(t.Row) == 0 {
			return err
		}
		d.figures.label(firstPicture, t.Row...)
		t.finishRow(row.header)
		return d.countText(officeCellCost * (2 + row.before))
	})
}

func (d *docxReader) cells(w *core.XMLWalk, t *officeTable, row *docxRow) error {
	return w.Children(func(e xml.StartElement) error {
		switch {
		case row.deleted:
			d.warn(warnOfficeChanges)
			return nil
		case e.Name.Local == "tc":
			return d.cell(w, t, row.before)
		case e.Name.Local == "trPr":
			n, err := w.Tree(e)
			row.before = min(max(core.XMLInt(n.At("gridBefore").Val(), 0), 0), core.MaxColumnSpan)
			row.header, row.deleted = n.At("tblHeader").On(), n.At("del") != nil
			return err
		}
		return d.cells(w, t, row)
	})
}

func (d *docxReader) cell(w *core.XMLWalk, t *officeTable, column int) error {
	body, before, outer := d.job.NewBuilder(), d.emphasis, d.cellProps
	d.cellProps = nil
	firstPicture := len(d.figures.pending)
	err := d.story(w, body)
	d.figures.label(firstPicture, body.Text.String())

	props := d.cellProps
	if d.cellProps = outer; err != nil {
		return err
	}
	continuesMerge := func(merge string) bool {
		return props.At(merge) != nil && props.At(merge).Val() != "restart" && len(body.Blocks) == 0
	}
	across := core.XMLInt(props.At("gridSpan").Val(), 1)
	switch t.Pad(column); {
	case continuesMerge("hMerge") && len(t.Row) > 0:
		t.Row = append(t.Row, core.Spanned)
	case continuesMerge("vMerge"):
		t.addMergedDown(across)
	default:
		t.add(officeCell{body: body, across: across, emphasis: d.emphasis.since(before), shaded: docxShaded(props)})
	}
	return d.countText(officeCellCost)
}

func docxShaded(cell *core.XMLNode) bool {
	fill := strings.ToLower(cell.At("shd").Attribute("fill"))
	return fill != "" && fill != "auto" && fill != "ffffff"
}

// docxShowsFirstRow reports whether a table enables its style's formatting of the first row.
func docxShowsFirstRow(look *core.XMLNode) bool {
	const firstRow = 0x20
	bits, _ := strconv.ParseUint(look.Val(), 16, 16) // 0 if the file has only the firstRow attribute
	return bits&firstRow != 0 || core.XMLTrue(look.Attribute("firstRow"))
}
