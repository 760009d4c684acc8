package office

import (
	"fmt"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// rota has a cell that is merged over two columns (">"), one that is merged over two rows ("v"), the cells that these
// cover ("<" and "^"), and a vacant shift.
var rota = [][]string{
	{"Week", "Early", "Late", "Night"},
	{"First", "Ida", "Bo", "Flo"},
	{"Second", ">Cy", "<", "vDi"},
	{"Third", "Ed", "", "^"},
}

// rotaAs writes the rota with the markup of a row, and that of each kind of cell, in which TEXT stands for its text.
func rotaAs(row string, cells map[string]string) string {
	var table strings.Builder
	for _, texts := range rota {
		var all strings.Builder
		for _, cell := range texts {
			text := strings.TrimLeft(cell, "><v^")
			all.WriteString(strings.ReplaceAll(cells[strings.TrimSuffix(cell, text)], "TEXT", text))
		}
		fmt.Fprintf(&table, row, all.String())
	}
	return table.String()
}

func rotaXLSX(t *testing.T, night string) []byte {
	book := excelize.NewFile()
	plain := strings.NewReplacer(">", "", "<", "", "^", "", "vDi", night)
	for y, row := range rota {
		for x, cell := range row {
			if err := book.SetCellStr("Sheet1", fmt.Sprintf("%c%d", 'A'+x, y+1), plain.Replace(cell)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for from, to := range map[string]string{"B3": "C3", "D3": "D4"} {
		if err := book.MergeCell("Sheet1", from, to); err != nil {
			t.Fatal(err)
		}
	}

	data, err := book.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}
	return data.Bytes()
}

func TestEachReaderTellsAMergedCellFromAnEmptyOne_K4(t *testing.T) {
	slideCell := func(attributes string) string {
		return `<a:tc ` + attributes + `><a:txBody><a:p><a:r><a:t>TEXT</a:t></a:r></a:p></a:txBody></a:tc>`
	}
	slide := `<a:tbl>` + rotaAs(`<a:tr>%s</a:tr>`, map[string]string{
		"":  slideCell(""),
		">": slideCell(`gridSpan="2"`),
		"v": slideCell(`rowSpan="2"`),
		"<": slideCell(`hMerge="1"`),
		"^": slideCell(`vMerge="1"`),
	}) + `</a:tbl>`

	odf := `<table:table>` + rotaAs(`<table:table-row>%s</table:table-row>`, map[string]string{
		"":  `<table:table-cell><text:p>TEXT</text:p></table:table-cell>`,
		">": `<table:table-cell table:number-columns-spanned="2"><text:p>TEXT</text:p></table:table-cell>`,
		"v": `<table:table-cell table:number-rows-spanned="2"><text:p>TEXT</text:p></table:table-cell>`,
		"<": `<table:covered-table-cell/>`,
		"^": `<table:covered-table-cell/>`,
	}) + `</table:table>`

	// Binary Word files share the layout of their tables with RTF.
	const edges = `\trowd\cellx1000\cellx2000\cellx3000`
	rtf := `{\rtf1 ` +
		edges + `\cellx4000\intbl Week\cell Early\cell Late\cell Night\cell\row` +
		edges + `\cellx4000\intbl First\cell Ida\cell Bo\cell Flo\cell\row` +
		`\trowd\cellx1000\cellx3000\clvmgf\cellx4000\intbl Second\cell Cy\cell Di\cell\row` +
		edges + `\clvmrg\cellx4000\intbl Third\cell Ed\cell\cell\cell\row}`

	for name, data := range map[string][]byte{
		"a.xlsx": rotaXLSX(t, "Di"),
		"a.docx": parsetest.MakeDOCX(t,
			docxGrid("Week|Early|Late|Night", "First|Ida|Bo|Flo", "Second|>Cy|Di", "Third|Ed||^")),
		"a.pptx": pptxWith(t, slide),
		"a.odt":  odfWith(t, "text", "", odf),
		"a.ods":  odfWith(t, "spreadsheet", "", odf),
		"a.rtf":  []byte(rtf),
	} {
		const want = "Second | Cy | Cy | Di\nThird | Ed | | Di"
		if text := parsetest.MustParse(t, name, "", data).Text; !strings.Contains(text, want) {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}

func TestASheetMarksTheCellsBelowALongMergedText_K4(t *testing.T) {
	long := strings.TrimSpace(strings.Repeat("Ask the porter. ", 20))

	text := parsetest.MustParse(t, "a.xlsx", "", rotaXLSX(t, long)).Text
	if strings.Count(text, long) != 1 || !strings.HasSuffix(text, "Third | Ed | | ↑") {
		t.Error(text)
	}
}
