package parse

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestAPlainRowTellsAMergedCellFromAnEmptyOne_K4(t *testing.T) {
	const (
		head     = "Week,Early,Late,Night/First,Ida,Bo,Flo/"
		headText = "Week | Early | Late | Night/First | Ida | Bo | Flo/"
	)
	long := strings.Repeat("closed ", 12) + "today"

	for name, c := range map[string]struct{ rows, want string }{
		"in the middle": {head + "Second,Cy,<,Di", headText + "Second | Cy | Cy | Di"},
		"at the end":    {head + "Second,Di,Cy,<", headText + "Second | Di | Cy | Cy"},
		"at the start":  {head + "Second,<,Cy,Di", headText + "Second | Second | Cy | Di"},
		"empty":         {head + "Second,Cy,,Di", headText + "Second | Cy | | Di"},
		"merged, empty": {head + "Second,,<,Di", headText + "Second | | | Di"},
		"long":          {head + "Second," + long + ",<,Di", headText + "Second | " + long + " | ← | Di"},
		"a label":       {head + "On call,<,<,Di", headText + "On call | ← | ← | Di"},
		"a title":       {"Rota,<,<,</" + head + "Spring,<,<,<", "Rota/" + headText + "Spring"},
		"a note":        {head + ",Ask Ida,<,<", headText + "| Ask Ida"},
		"three columns": {head + "Second,Cy,<,<", headText + "Second | Cy | Cy | Cy"},
		"a wide note": {
			head + "Second,Ask the porter for the rota,<,<",
			headText + "Second | Ask the porter for the rota | ← | ←",
		},
		"in most rows": {
			head + "Second,Cy,<,Di/Third,Ed,<,Gus/Fourth,Al,<,Jo",
			headText + "Second | Cy | Cy | Di/Third | Ed | Ed | Gus/Fourth | Al | Al | Jo",
		},
		"in the first row": {
			"Rye,Dark,<,Sour/Oats,Pale,,Mild/Spelt,Gold,Brown,Sweet",
			"Rye | Dark | Dark | Sour/Oats | Pale | | Mild/Spelt | Gold | Brown | Sweet",
		},
		"only for layout": {
			"Rye,Dark,<,Sour/Oats,Pale,<,Mild/Spelt,Gold,Brown,Sweet",
			"Rye | Dark | | Sour/Oats | Pale | | Mild/Spelt | Gold | Brown | Sweet",
		},
	} {
		if got := tableFrom(t, c.rows, 0); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}

	if got, want := tableFrom(t, "Mon,Ida,Bo/Tue,Cy,<", core.RowHeaders), "Mon: Ida | Bo/Tue: Cy | Cy"; got != want {
		t.Errorf("with row headers:\n got %s\nwant %s", got, want)
	}
}

func TestWideMergesAddLittleToATablesText_C4(t *testing.T) {
	const columns, rows = 200, 2000

	var table strings.Builder
	for i := range columns {
		fmt.Fprintf(&table, "%d,", i)
	}
	table.WriteString(strings.Repeat("/1,closed"+strings.Repeat(",<", columns-2), rows))

	text := tableFrom(t, table.String(), 0)
	if !strings.Contains(text, "/1 | closed | ← | ←") || len(text) > 128<<10 {
		t.Errorf("the text has %d bytes: %.1500s", len(text), text)
	}
}

func TestMergedCellsOfHTMLAndTeXAreNotEmpty_K4(t *testing.T) {
	for name, source := range map[string]string{
		"a.html": `<table><tr><td>Week<td>Early<td>Late<td>Night<tr><td>First<td>Ida<td>Bo<td>Flo` +
			`<tr><td>Second<td colspan=2>Cy<td rowspan=2>Di<tr><td>Third<td>Ed<td></table>`,
		"a.tex": `\begin{tabular}{llll}Week & Early & Late & Night \\ First & Ida & Bo & Flo \\ \hline ` +
			`Second & \multicolumn{2}{c}{Cy} & \multirow{2}{*}{Di} \\ Third & Ed & & \end{tabular}`,
	} {
		parsetest.WantOutline(t, parsetest.MustParse(t, name, "", []byte(source)),
			"table Week | Early | Late | Night⏎First | Ida | Bo | Flo⏎Second | Cy | Cy | Di⏎Third | Ed | | Di")
	}
}

func TestATallColumnNameOfTeXIsNoValue_K4(t *testing.T) {
	source := `\begin{tabular}{lll}\multirow{2}{*}{Mill} & \multicolumn{2}{c}{Tons} \\ & Rye & Oats \\ ` +
		`Old & 3 & 4 \\ New & 5 & 6 \end{tabular}`
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.tex", "", []byte(source)),
		"table Mill: Old; Tons Rye: 3; Tons Oats: 4⏎Mill: New; Tons Rye: 5; Tons Oats: 6")
}
