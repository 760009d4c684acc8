package parse

import (
	"encoding/xml"
	"strconv"
	"strings"
)

// docxRow is what the properties of a row say.
type docxRow struct {
	before          int // columns that it leaves free
	header, deleted bool
}

func (d *docxReader) table(w *xmlWalk, b *builder) error {
	var t officeTable
	if err := d.rows(w, &t); err != nil {
		return err
	}
	return t.addTo(b)
}

// rows looks into all elements, since content controls may stand around rows and cells.
func (d *docxReader) rows(w *xmlWalk, t *officeTable) error {
	return w.children(func(e xml.StartElement) error {
		if e.Name.Local == "tblPr" {
			n, err := w.tree(e)
			t.styled = d.styles.resolve(docxFormat{}, n.at("tblStyle").val()).headed && docxShowsFirstRow(n.at("tblLook"))
			return err
		}
		if e.Name.Local != "tr" {
			return d.rows(w, t)
		}
		var row docxRow
		if err := d.cells(w, t, &row); err != nil || row.deleted && len(t.row) == 0 {
			return err
		}
		t.finishRow(row.header)
		return d.spend(officeCellCost * (2 + row.before))
	})
}

func (d *docxReader) cells(w *xmlWalk, t *officeTable, row *docxRow) error {
	return w.children(func(e xml.StartElement) error {
		switch {
		case row.deleted:
			d.warn(warnOfficeChanges)
			return nil
		case e.Name.Local == "tc":
			return d.cell(w, t, row.before)
		case e.Name.Local == "trPr":
			n, err := w.tree(e)
			row.before = min(max(xmlInt(n.at("gridBefore").val(), 0), 0), maxAcross)
			row.header, row.deleted = n.at("tblHeader").on(), n.at("del") != nil
			return err
		}
		return d.cells(w, t, row)
	})
}

func (d *docxReader) cell(w *xmlWalk, t *officeTable, column int) error {
	body, before, outer := d.job.newBuilder(), d.stress, d.cellProps
	d.cellProps = nil
	err := d.story(w, body)
	props := d.cellProps
	if d.cellProps = outer; err != nil {
		return err
	}
	goesOn := func(merge string) bool {
		return props.at(merge) != nil && props.at(merge).val() != "restart" && len(body.blocks) == 0
	}
	across := xmlInt(props.at("gridSpan").val(), 1)
	switch t.pad(column); {
	case goesOn("hMerge") && len(t.row) > 0:
		t.row = append(t.row, spanned)
	case goesOn("vMerge"):
		t.goOn(across)
	default:
		stress := d.stress.since(before)
		if docxShaded(props) {
			stress = officeStress{bold: stress.bold + stress.plain}
		}
		t.add(officeCell{body: body, across: across, stress: stress})
	}
	return d.spend(officeCellCost)
}

func docxShaded(cell *xmlNode) bool {
	fill := strings.ToLower(cell.at("shd").attr("fill"))
	return fill != "" && fill != "auto" && fill != "ffffff"
}

// docxShowsFirstRow tells whether a table uses what its style has for the first row.
func docxShowsFirstRow(look *xmlNode) bool {
	const firstRow = 0x20
	bits, _ := strconv.ParseUint(look.val(), 16, 16) // none, where only the attribute tells
	return bits&firstRow != 0 || xmlTrue(look.attr("firstRow"))
}
