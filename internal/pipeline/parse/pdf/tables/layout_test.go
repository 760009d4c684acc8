package tables

import (
	"slices"
	"strings"
	"testing"
)

// frameOf returns rules at some columns of characters, and above some lines, of a page made by [drawPage].
func frameOf(columns, lines []float32) (rules []Box) {
	y := func(line float32) float32 { return 9 - 12*line }
	for _, c := range columns {
		rules = append(rules, Box{5 * c, y(slices.Max(lines)), 5 * c, y(slices.Min(lines))})
	}
	for _, l := range lines {
		rules = append(rules, Box{5 * slices.Min(columns), y(l), 5 * slices.Max(columns), y(l)})
	}
	return rules
}

func wantTables(t *testing.T, fragments []Fragment, rules []Box, want string) {
	t.Helper()
	if got := renderTables(findTables(fragments, rules)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestTheLabelsOfAChartStayOutOfATableBesideIt_K4(t *testing.T) {
	const want = "[Grain|2025] / Rye|12 / Oats|9 / Spelt|4 / Emmer|7"
	table := drawPage("Grain   2025\nRye       12\nOats       9\nSpelt      4\nEmmer      7")
	axis := func(pitch float32) (labels []Fragment) {
		for i, text := range []string{"1,500", "1,000", "500", "0"} {
			labels = append(labels, Fragment{
				Text:  text,
				Left:  85,
				Right: 105,
				Base:  -12 - pitch*float32(i),
				Size:  10,
				Line:  5 + i,
			})
		}
		return labels
	}
	legend := Fragment{Text: "Tonnes", Left: 130, Right: 160, Base: -24, Size: 10, Line: 9}
	wantTables(t, slices.Concat(table, axis(13), []Fragment{legend}), []Box{{108, -48, 200, -48}}, want)
	if got := renderTables(findTables(slices.Concat(table, axis(12)), nil)); !strings.Contains(got, "Oats|9|1,000") {
		t.Errorf("a column in the rows of the table is lost: %s", got)
	}
}

func TestPanelsBetweenRulesAreTablesOfTheirOwn_K4(t *testing.T) {
	page := drawPage(strings.Repeat(" Rye     12   Oak farm    3\n", 7) + " Oats     9")
	wantTables(t, page, frameOf([]float32{0, 13, 30}, []float32{0, 8}), strings.Repeat("Rye|12 / ",
		7)+"Oats|9"+strings.Repeat(" / Oak farm|3", 7))
}

func TestABoxAroundAHeaderDoesNotCutItOff_K4(t *testing.T) {
	page := drawPage(`
              Spring        Autumn
 (tonnes)   2024  2025    2024  2025
 Rye          12    13      14    15
 Oats          9     8       7     6`)
	wantTables(t, page, frameOf([]float32{0, 24, 38}, []float32{1, 2, 3}),
		"[|Spring|Spring|Autumn|Autumn] / [(tonnes)|2024|2025|2024|2025] / Rye|12|13|14|15 / Oats|9|8|7|6")
}

func TestCellsThatAreAlignedAtTheBottomStayInTheirRow_K4(t *testing.T) {
	page := drawPage(`
Farm   Address    Sacks
Oak    Mill Lane     12
       Upper
Ash    Road           9`)
	page[6], page[7] = page[7], page[6] // drawn cell by cell
	page[6].Line, page[7].Line = 3, 4
	wantTables(t, page, nil, "[Farm|Address|Sacks] / Oak|Mill Lane|12 / Ash|Upper Road|9")
}

func TestATableOfNumbersThatContinuesInTheNextColumnIsNotWidened_K4(t *testing.T) {
	left := drawPage(strings.Repeat("1    10    20\n", 14) + "1    10    20")
	right := drawPage(strings.Repeat(" ", 30) + "2    30    40\n" + strings.Repeat(" ", 30) + "3    50    60")
	wantTables(t, slices.Concat(left, right), nil, strings.Repeat("1|10|20 / ", 15)+"2|30|40 / 3|50|60")
}
