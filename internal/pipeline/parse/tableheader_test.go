package parse

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// tableFrom renders a document's table. Slashes separate its rows, and commas its cells. "<" is merged with the
// cell to its left.
func tableFrom(t *testing.T, rows string, heads int) string {
	t.Helper()
	var cells [][]string
	for row := range strings.SplitSeq(rows, "/") {
		cells = append(cells, strings.Split(strings.ReplaceAll(row, "<", core.Spanned), ","))
	}
	b := (&core.Job{Ctx: t.Context(), Limits: core.DefaultLimits(), Uneven: new(bool)}).NewBuilder()
	if err := b.Table(cells, heads); err != nil {
		t.Fatal(err)
	}
	if err := core.Check(b.Done(core.TypePlain)); err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(b.Text.String(), "\n", "/")
}

func TestValuesOfTablesStandUnderTheirOwnNamesOrNone_K4(t *testing.T) {
	for name, c := range map[string]struct {
		rows  string
		heads int
		want  string
	}{
		"key-value, plain":       {"Name,Ida Berg/Room,Lake/Team,Buying", 0, "Name | Ida Berg/Room | Lake/Team | Buying"},
		"key-value, colons":      {"Millstone:,granite/Drive:,water", 0, "Millstone: granite/Drive: water"},
		"key-value, mixed types": {"Millstone,granite/Turns,120/Drive,water", 0, "Millstone | granite/Turns | 120/Drive | water"},
		"key-value, row headers": {"Rye,dark,sour/Oats,,mild", core.RowHeaders, "Rye: dark | sour/Oats: | mild"},
		"key-value, header row":  {"Field,Value/Name,Ida/Age,31", 1, "Field: Name; Value: Ida/Field: Age; Value: 31"},
		"a row of units":         {"Item,Shelf,Price/,,EUR/Lamp,B1,12/Desk,C2,90", 0, "Item: Lamp; Shelf: B1; Price EUR: 12/Item: Desk; Shelf: C2; Price EUR: 90"},
		"words alone":            {"rye,dark,sour/oats,pale,mild", 0, "rye | dark | sour/oats | pale | mild"},
		"an empty cell":          {"1,rye,dark/2,,pale/,oats,mild", 0, "1 | rye | dark/2 | | pale/| oats | mild"},
		"codes":                  {"Rye,A4/Oats,B1", 0, "Rye | A4/Oats | B1"},
		"merged value":           {"Item,Small,Medium,Large/Tea,2 euros,<,3 euros", 1, "Item: Tea; Small: 2 euros; Medium: 2 euros; Large: 3 euros"},
		"merged name":            {"Name,<,City/Ida,Berg,Oslo", 1, "Name: Ida; Name: Berg; City: Oslo"},
		"merged names, unmarked": {"Mill,Stone,</Mill,upper,lower/Old,granite,basalt", 0, "Mill | Stone | Stone/Mill | upper | lower/Old | granite | basalt"},
		"a row over all columns": {"Item,Price/Drinks,</Tea,2", 1, "Drinks/Item: Tea; Price: 2"},
		"blank form":             {"Guest,Host,Signature/,,/,,", 1, "Guest | Host | Signature"},
		"blank form, unmarked":   {"Guest,Host,Signature/,,/,,", 0, "Guest | Host | Signature"},
		"blank column":           {"Guest,Host,Signature/Ida,Bo,", 1, "Guest: Ida; Host: Bo/Signature"},
		"years over gaps":        {"Area,2022,2023,2024/North,5,,7/South,,4,6", 0, "Area: North; 2022: 5; 2024: 7/Area: South; 2023: 4; 2024: 6"},
		"years over their like":  {"Area,2022,2023,2024/North,1950,2010,1999", 0, "Area: North; 2022: 1950; 2023: 2010; 2024: 1999"},
		"years as values":        {"Ida,2020,2021/Bo,2015,2018", 0, "Ida | 2020 | 2021/Bo | 2015 | 2018"},
		"months":                 {",2024-01,2024-02/North,5,6", 0, "North; 2024-01: 5; 2024-02: 6"},
		"lines above":            {"Author,Ida,,/Item,Shelf,Count,Price/Pens,A4,12,3", 0, "Author | Ida/Item: Pens; Shelf: A4; Count: 12; Price: 3"},
		"numbered columns":       {"Week,1,2,3,4,5/Rye,7,,2,,", 0, "Week: Rye; 1: 7; 3: 2/2 | 4 | 5"},
		"values of all sorts":    {"Stone,blue granite/Turns,120/Fee,$3/Loss,2%/Starts,06:30", 0, "Stone | blue granite/Turns | 120/Fee | $3/Loss | 2%/Starts | 06:30"},
		"a title beside a date":  {"Printed: May,<,Stock,</Item,Code,Count,Price/Pens,7,12,3", 0, "Printed: May | Stock/Item: Pens; Code: 7; Count: 12; Price: 3"},
		"other rows below":       {"Item,Count/Pens,12/,/Checked by,Ida Berg", 0, "Item: Pens; Count: 12//Checked by | Ida Berg"},
		"units below":            {"Item,Weight,Price/,kg,EUR/Rye,2,3/Oats,4,5", 0, "Item: Rye; Weight kg: 2; Price EUR: 3/Item: Oats; Weight kg: 4; Price EUR: 5"},
		"missing values first":   {"Item,Weight,Price/Rye,none,none/Oats,4,5/Bran,6,7", 0, "Item: Rye; Weight: none; Price: none/Item: Oats; Weight: 4; Price: 5/Item: Bran; Weight: 6; Price: 7"},
		"a form":                 {"Name,Ida,<,Name,<,Bo/Street,Mill Lane,<,Street,Dam,Road", 0, "Name | Ida | Name | | Bo/Street | Mill Lane | Street | Dam | Road"},
		"keys with a remark":     {"Stone,granite/Turns,120/Fee,$3/Loss,2%/Starts,06:30/Sacks,4,torn", 0, "Stone | granite/Turns | 120/Fee | $3/Loss | 2%/Starts | 06:30/Sacks | 4 | torn"},
		"two tables":             {"Item,Count/Pens,12/,/Staff,/Name,Age/Ida,31", 0, "Item: Pens; Count: 12/Staff/Name: Ida; Age: 31"},
		"one table with a gap":   {"Item,Count/Pens,12/,/Ink,3/Pads,4/,/As of May,", 0, "Item: Pens; Count: 12/Item: Ink; Count: 3/Item: Pads; Count: 4/As of May"},
	} {
		if got := tableFrom(t, c.rows, c.heads); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestCSVIsReadAsPeopleSaveIt_K4(t *testing.T) {
	const want = "table Item: Pens; Price: 1,5⏎Item: Ink, red; Price: 2,5"
	for name, src := range map[string]string{
		"old Mac line ends":  "Item,Price\rPens,\"1,5\"\r\"Ink, red\",\"2,5\"\r",
		"doubled line ends":  "Item;Price\r\r\nPens;1,5\r\r\nInk, red;2,5\r\r\n",
		"empty lines":        "\nItem;Price\n\nPens;1,5\n\nInk, red;2,5\n\n",
		"declared separator": "sep=^\r\nItem^Price\r\nPens^1,5\r\nInk, red^2,5",
		"trailing separator": "Item;Price;\nPens;1,5;\nInk, red;2,5;\n",
		"tabs":               "Item\tPrice\nPens\t1,5\nInk, red\t2,5\n",
		"spaces":             "Item, Price\nPens, \"1,5\"\n\"Ink,\nred\" , =\"2,5\"\n",
	} {
		p := parsetest.MustParse(t, "a.csv", "", []byte(src))
		if got := strings.TrimSpace(parsetest.Outline(p)); got != want || len(p.Warnings) > 0 {
			t.Errorf("%s: %s %v", name, got, p.Warnings)
		}
	}
	parsetest.WantOutline(t, parsetest.MustParse(t, "a.csv", "", []byte("Stock, as of May\n\nItem;Count\nPens;12\n")),
		"table Stock, as of May⏎Item: Pens; Count: 12")
}

func TestCSVWarnsOfWhatItHadToGuess_K4(t *testing.T) {
	for src, c := range map[string]struct{ text, warning string }{
		"Item,Count\n\"Pens,12\nInk,3\n": {"Item: \"Pens; Count: 12\nItem: Ink; Count: 3", "unclosed quotation mark in row 2"},
		"Item,Count\nPens,12\nInk,3,5\n": {"Item: Pens; Count: 12\nItem: Ink; Count: 3; 5", "more fields"},
		"Grain,Taste\nRye,sour\n":        {"Grain: Rye; Taste: sour", "used as the header"},
	} {
		if p := parsetest.MustParse(
			t,
			"a.csv",
			"",
			[]byte(src),
		); p.Text != c.text || len(p.Warnings) != 1 ||
			!strings.Contains(p.Warnings[0], c.warning) {
			t.Errorf("%q: %q %v", src, p.Text, p.Warnings)
		}
	}
}

func TestAMarkdownTableWithAnEmptyHeaderHasNone_K4(t *testing.T) {
	p := parsetest.MustParse(t, "a.md", "", []byte("| | |\n|---|---|\n| Name | Ida Berg |\n| Room | Lake |\n"))
	if p.Blocks[0].Header != 0 {
		t.Errorf("%+v", p.Blocks)
	}
}
