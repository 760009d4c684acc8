package office

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestAHiddenSlideKeepsItsTextAndWarns_K9(t *testing.T) {
	for name, file := range slideInEachFormat(t, true, placedText{text: "Spare prices"}) {
		t.Run(name, func(t *testing.T) {
			doc := parsetest.MustParse(t, name, "", file)
			parsetest.WantOutline(t, doc, "p@1 Spare prices")
			wantOfficeWarnings(t, doc, "hidden slides is searchable: page 1")
		})
	}
}

func TestHiddenCellsKeepTheirTextAndWarn_K9(t *testing.T) {
	// Each sheet hides its first row and column, and has a number in the cell on the diagonal with the given index.
	sheets := func(at int) map[string][]byte {
		skip := func(element string) string { return strings.Repeat(element, at) }

		xlsx := `<cols><col min="1" max="1" hidden="1"/></cols><sheetData><row hidden="1">` +
			skip(`</row><row><c/>`) + `<c><v>311</v></c></row></sheetData>`
		ods := `<table:table><table:table-column table:visibility="collapse"/>
			<table:table-row table:visibility="filter">` + skip(`</table:table-row><table:table-row><table:table-cell/>`) +
			odsCell("", "311") + `</table:table-row></table:table>`
		xls := biffRecord(biffColInfo, 0, 0, 0, 0, 1) + biffRecord(biffRow, 0, 0, 0, 0, 0, 0, 0x20) +
			biffRecord(biffNumber, at, at, 0, 311.0)
		xlsb := xlsbRecord(brtColInfo, int64(0), int64(0), 1) + xlsbRecord(brtRowHdr, int64(0), 0, 0x1000) +
			skip(xlsbRecord(brtRowHdr, int64(1), 0, 0)) + xlsbRecord(brtCellReal, int32(at), int32(1), 311.0)

		return map[string][]byte{
			"a.xlsx": strictXLSX(t, xlsx),
			"a.ods":  odfWith(t, "spreadsheet", "", ods),
			"a.xls":  makeOLE(parsetest.Entry{"Book", string(biffBook(0x500, "\x01S", "", xls))}),
			"a.xlsb": xlsbWith(t, xlsb),
		}
	}

	for at, isHidden := range []bool{true, false} {
		for name, file := range sheets(at) {
			doc := parsetest.MustParse(t, name, "", file)
			warns := func(of string) bool { return strings.Contains(strings.Join(doc.Warnings, "\n"), of) }
			hasText := strings.Contains(doc.Text, "311")
			if !hasText || warns("hidden rows") != isHidden || warns("hidden columns") != isHidden {
				t.Errorf("%s, hidden %t: %q, %q", name, isHidden, doc.Text, doc.Warnings)
			}
		}
	}
}
