package parse

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestC4_TheHeaderOfATableIsFoundWhereItIs(t *testing.T) {
	for name, c := range map[string]struct{ csv, want string }{
		"title above":     {"Sales,,\n,,\nRegion,Plan,Real\nNorth,1,2\nSouth,3,4\n", "Sales⏎Region: North; Plan: 1; Real: 2⏎Region: South; Plan: 3; Real: 4"},
		"years":           {"Region,2021,2022\nNorth,12,13\n", "Region: North; 2021: 12; 2022: 13"},
		"empty corner":    {",Plan,Real\nNorth,12,13\n", "North; Plan: 12; Real: 13"},
		"merged cells":    {"Region,2024,,2025,\n,Q1,Q2,Q1,Q2\nNorth,1,2,3,4\n", "Region: North; 2024 Q1: 1; 2024 Q2: 2; 2025 Q1: 3; 2025 Q2: 4"},
		"none: numbers":   {"17,Anna,3.5\n18,Bob,4.5\n", "17 | Anna | 3.5⏎18 | Bob | 4.5"},
		"none: years":     {"Paris,1998\nRome,2001\n", "Paris | 1998⏎Rome | 2001"},
		"unnamed column":  {"Name,,City\nAnna,x,Rome\nBob,y,Oslo\n", "Name: Anna; x; City: Rome⏎Name: Bob; y; City: Oslo"},
		"header alone":    {"Name,City\n", "Name | City"},
		"after few lines": {"Name,City\nAnna,Rome\n", "Name: Anna; City: Rome"},
	} {
		t.Run(name, func(t *testing.T) {
			parsetest.WantOutline(t, parsetest.MustParse(t, "a.csv", "", []byte(c.csv)), "table "+c.want)
		})
	}
}

func TestC4_MergedCellsOfHTMLStandInTheirColumnsAndRows(t *testing.T) {
	p := parsetest.MustParse(t, "a.html", "", []byte(`<body><table><caption>Sales</caption>
<thead><tr><th rowspan=2>Region</th><th colspan=2>2024</th><th rowspan="2">Note</th></tr><tr><th>Q1</th><th>Q2</th></tr></thead>
<tr><td rowspan=2>North</td><td>1</td><td>2</td><td>a</td></tr><tr><td colspan=2>closed</td><td>b</td></tr></table>
<table><tr><th colspan=2>Prices</th></tr><tr><td>Grain</td><td>Euro</td></tr><tr><td>Rye</td><td>9</td></tr></table></body>`))
	parsetest.WantOutline(t, p, `
p Sales
table Region: North; 2024 Q1: 1; 2024 Q2: 2; Note: a⏎Region: North; 2024 Q1: closed; 2024 Q2: closed; Note: b
table Prices⏎Grain | Euro⏎Rye | 9`)
}

func TestC4_MergedCellsAndMarkedHeadersOfDOCX(t *testing.T) {
	cell := func(props, text string) string {
		return `<w:tc><w:tcPr>` + props + `</w:tcPr>` + parsetest.Para("", text) + `</w:tc>`
	}
	row := func(props string, cells ...string) string {
		return `<w:tr><w:trPr>` + props + `</w:trPr>` + strings.Join(cells, "") + `</w:tr>`
	}
	const head, down, on, across = `<w:tblHeader/>`, `<w:vMerge w:val="restart"/>`, `<w:vMerge/>`, `<w:gridSpan w:val="2"/>`
	p := parsetest.MustParse(t, "a.docx", "", parsetest.MakeDOCX(t, `<w:tbl>`+
		row(head, cell(down, "Region"), cell(across, "2024"))+
		row(head, cell(on, ""), cell("", "Q1"), cell("", "Q2"))+
		row("", cell(down, "North"), cell("", "mild"), cell("", "dry"))+
		row("", cell(on, ""), cell(across, "closed"))+`</w:tbl>`))
	parsetest.WantOutline(
		t,
		p,
		"table Region: North; 2024 Q1: mild; 2024 Q2: dry⏎Region: North; 2024 Q1: closed; 2024 Q2: closed\np See the appendix.",
	)
}

func TestC4_AHeaderOfTwoRowsInXLSX(t *testing.T) {
	f := excelize.NewFile()
	for i, row := range [][]any{{"Sales report"}, {}, {"Region", "Plan", nil}, {nil, "Q1", "Q2"}, {"North", 1, 2}, {"South", 3, 4}} {
		if err := f.SetSheetRow("Sheet1", fmt.Sprintf("A%d", i+1), &row); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.MergeCell("Sheet1", "B3", "C3"); err != nil {
		t.Fatal(err)
	}
	var buf bytes.Buffer
	if err := f.Write(&buf); err != nil {
		t.Fatal(err)
	}
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.xlsx", "", buf.Bytes()),
		"h1@1 Sheet1\ntable@1 Sales report⏎Region: North; Plan Q1: 1; Plan Q2: 2⏎Region: South; Plan Q1: 3; Plan Q2: 4")
}

func TestC4_MarkdownTablesReportTheirHeader(t *testing.T) {
	for src, want := range map[string]string{
		"| a | b |\n|---|---|\n| 1 | 2 |\n":                               "| a | b |\n|---|---|",
		"Text\n\na | b\n-|-\n1 | 2\n":                                     "a | b\n-|-",
		"> | a | b |\n> |---|---|\n> | 1 | 2 |\n":                         "> | a | b |\n> |---|---|",
		"| | |\n|---|---|\n| Name | Tons |\n| rye | 2 |\n":                "| | |\n|---|---|\n| Name | Tons |",
		"| | 2024 |\n|---|---|\n| **Region** | **Q1** |\n| North | 2 |\n": "| | 2024 |\n|---|---|\n| **Region** | **Q1** |",
	} {
		p := parsetest.MustParse(t, "a.md", "", []byte(src))
		b := p.Blocks[len(p.Blocks)-1]
		if b.Kind != pipeline.BlockTable || b.Header == 0 || p.Text[b.Start:b.Header] != want {
			t.Errorf("%q: %+v", src, b)
		}
	}
}

func TestC4_CodeKeepsItsLinesInPagesAndWordFiles(t *testing.T) {
	p := parsetest.MustParse(
		t,
		"a.html",
		"",
		[]byte("<body><p>x</p><pre><div>if a:</div><div>    b()</div></pre></body>"),
	)
	parsetest.WantOutline(t, p, "p x\ncode if a:⏎    b()")
	p = parsetest.MustParse(t, "a.docx", "", parsetest.MakeDOCX(t, parsetest.Para("Code",
		"if a:")+parsetest.Para("Code", "    b()")+parsetest.Para("", "End.")))
	parsetest.WantOutline(t, p, "code if a:⏎    b()\np End.\np See the appendix.")
}
