package tablequery

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/xuri/excelize/v2"

	"granary.dev/granary/internal/pipeline/parse/core"
)

func TestFilesAsPeopleSaveThemAddUpOrSayWhatWasSkipped_L8(t *testing.T) {
	const sum = "SELECT COUNT(*), SUM(n) FROM t"
	const provinces = "k,m,n\na,311,4207\nb,502,3119\nc,207,1721\nFreedonia,1020,9047\n"
	const states = "y,m,n\nEast,,\n2025,311,4207\n2026,502,3119\nWest,,\n2025,207,1721\n2026,511,911\n"
	const country = states + "Freedonia,,\n2025,518,5928\n2026,1013,4030\n"
	const stacked = "In\nk,n\na,1\nb,2\nTotal,3\n\nOut\nk,n\nc,4\nd,5\nTotal,9\n"
	for _, c := range []struct{ name, file, sql, want, note string }{
		{"thousands", "k,n\na,\"1,200\"\nb,30\n", sum, "2|1230", ""},
		{"decimal comma", "k;n\na;1.234,50\nb;0,5\n", sum, "2|1235", ""},
		{"another column shows the notation", "k\tp\tn\na\t9,90\t1.200\nb\t1,5\t7\n", sum, "2|1207", ""},
		{"nothing shows the notation", "k;n\na;1.200\nb;7\n", sum, "2|1207", "'1.200' is read as 1200"},
		{"spaces and apostrophes", "k,n\na,1 200\nb,1'000.5\n", sum, "2|2200.5", ""},
		{"currency", "k,n\na,\"$1,250.00\"\nb,($50)\nc,-$0.50\nd,3\n", sum, "4|1202.5", ""},
		{"two currencies", "k,n\na,5 €\nb,6 €\nc,$100\n", sum, "3|11", "NULL for 1 other value, such as '$100'"},
		{"signs", "k,n\na,+5\nb,−2\nc,–1\nd,(4)\ne,0.50-\n", sum, "5|-2.5", ""},
		{"footnotes", "k,n\na,\"1,200*\"\nb,3 [2]\n", sum, "2|1203", ""},
		{"escaped quotes", `k,n` + "\n" + `"\"a\", b",1` + "\n" + `"c, 7\"",2`, "SELECT k FROM t", `"a", b;c, 7"`, ""},
		{"full-width digits", "k,n\na,１２．５\nb,1\n", sum, "2|13.5", ""},
		{"percent", "k,n\na,12.5%\nb,7 %\n", sum, "2|19.5", ""},
		{"missing values", "k,n\na,4\nb,n/a\nc,—\nd,\ne,2\n", "SELECT AVG(n) FROM t", "3", ""},
		{"formula error", "k,n\na,4\nb,#REF!\nc,2\n", sum, "3|6", "'#REF!'"},
		{"words among numbers", "k,n\na,4\nb,DNF\nc,2\n", `SELECT MAX(n), MAX("n (text)") FROM t`, "4|DNF", "'DNF'"},
		{"codes", "k,zip\na,01234\nb,20095\nc,10115\n", "SELECT zip FROM t LIMIT 1", "01234", ""},
		{"large ids", "k,n\na,9007199254740993\n", "SELECT n FROM t", "9007199254740993", ""},
		{"fractions", "k,n\na,1.5\nb,3\n", "SELECT n / 2 FROM t", "0.75;1.5", ""},
		{"day first", "k,d\na,01.02.2024\nb,31.01.2024\n", "SELECT MAX(d) FROM t", "2024-02-01", ""},
		{"month first", "k,d\na,1/2/2024\nb,12/31/2023\n", "SELECT MAX(d) FROM t", "2024-01-02", ""},
		{"month names", "k,d\na,3 May 2021\nb,\"April 9, 2022\"\n", "SELECT MAX(d) FROM t", "2022-04-09", ""},
		{
			"serial numbers of dates", "k,orderDate\na,46023\nb,46054.5\n",
			"SELECT MAX(date('1899-12-30', orderDate || ' days')) FROM t", "2026-02-01", "serial number for 2026-01-01",
		},
		{"amounts like serial numbers", "k,Paid to date,Sum due\na,46023,46054\n", "SELECT * FROM t", "a|46023|46054", ""},
		{"ambiguous dates", "k,d\na,01/02/2024\nb,03/04/2024\n", "SELECT d FROM t LIMIT 1", "01/02/2024", "stays text"},

		{"titles", "Sales report\n\nk,m,n\na,x,1\nb,y,2\n", sum, "2|3", "row 1 (Sales report)"},
		{"total", "k,n\na,1\nb,2\nTotal,3\n", sum, "2|3", `kept in "t/totals": row 4 (Total | 3)`},
		{"the total itself", "k,n\na,1\nb,2\nGesamt:,3\n", `SELECT n FROM "t/totals"`, "3", ""},
		{"total with more words", "k,n\na,1\nb,2\nTotal (all 9),30\n", sum, "3|33", "row 4"},
		{"total first", "k,n\nTotal,3\na,1\nb,2\n", sum, "2|3", "row 2 (Total | 3)"},
		{"total without a label", "k,n\na,1\nb,2\nc,4\n,7\n", sum, "3|7", "row 5 (7)"},
		{"last row without a label", "k,n\na,1\nb,2\nc,4\n,8\n", sum, "4|15", ""},
		{
			"subtotals", "r,k,n\nN,a,1\nN,b,2\nN Total,,3\nS,c,5\nS Total,,5\nGrand Total,,8\n",
			sum, "3|8", "row 6 (S Total | 5)",
		},
		{"names with the word total", "k,n\nAlien,1\nTotal Recall,5\nUp,2\n", sum, "3|8", "may be a total"},
		{"a row number that is a sum", "no,k,n\n1,Open,7\n2,Cup,4\n3,All Stars,6\n4,Final,9\n", sum, "4|26", ""},
		{"a total after a year", "y,k,n\n2024,a,1\n2024,b,4\n2024,All,5\n2025,a,9\n", sum, "3|14", "row 4"},
		{
			"a total of the rows after an opening balance", "k,m,n\nOpening,50,70\na,1,2\nb,3,4\nTotal in,4,6\nc,9,1\n",
			sum, "4|77", `totals": row 5 (Total in | 4 | 6)`,
		},
		{
			"a total of the last two sections",
			"k,m,n\na,20,30\nb,7,9\nTotal,27,39\nc,1,2\nd,3,4\nSubtotal,4,6\ne,5,1\nf,6,2\nSubtotal,11,3\n" +
				"System total,15,9\ng,1,1\n",
			`SELECT COUNT(*) FROM "t/totals"`, "4", "",
		},
		{
			"subtotals of years", "y,k,n\n2025,a,12\n2025,b,7\n2025 Total,,19\n2026,a,4\n2026,b,9\n2026 Total,,13\nTotal,,32\n",
			sum, "4|32", "row 4",
		},
		{"a total named after the whole", provinces, sum, "4|18094", "is 3 | 9047 instead"},
		{"a total that is asked for", provinces, "SELECT n FROM t WHERE k = 'freedonia'", "9047", ""},
		{
			"a total among its parts", "k,m,n\nAsia,311,4207\nEarth,1020,9047\nEurope,502,3119\nOceania,207,1721\n",
			sum, "4|18094", "is 3 | 9047 instead",
		},
		{
			"totals above their parts",
			"k,m,n\nLand,1531,9958\nEast,813,7326\na,311,4207\nb,502,3119\nWest,718,2632\nc,207,1721\nd,511,911\n",
			sum, "7|29874", "is 4 | 9958 instead",
		},
		{
			"a category of totals",
			"sex,y,n\nBoth,2025,73260\nBoth,2026,26321\nF,2025,42071\nF,2026,17211\nM,2025,31189\nM,2026,9110\n",
			sum, "6|199162", "is 4 | 99581 instead",
		},
		{"a section of totals", country, "SELECT SUM(n) FROM t", "19916", "is 9958 instead"},
		{"one section", country, "SELECT SUM(n) FROM t WHERE _section = 'West'", "2632", ""},
		{"the section of totals", country, "SELECT SUM(n) FROM t WHERE _section = 'Freedonia'", "9958", ""},
		{"sections add no column to *", states, "SELECT * FROM t WHERE n = 911", "2026|511|911", "NULL for"},
		{
			"a section of totals whose parts are incomplete", states + "All states,,\n2025,700,7001\n2026,1500,6003\n",
			"SELECT SUM(n) FROM t", "22962", "may be a total",
		},
		{"a total with little evidence", "k,n\na,120\nb,75\nc,31\nd,226\n", sum, "4|452", "may be a total"},
		{"round numbers that add up", "k,n\na,1000\nb,2000\nc,3000\n", sum, "3|6000", ""},
		{"quantities that add up", "k,n,cost,tax\na,1,19.99,3.80\nb,2,39.98,7.60\nc,3,59.97,11.39\n", sum, "3|6", ""},
		{
			"a total that disagrees", "k,n\n2026-01-01,1\n2026-01-02,2\nTotal,9\n",
			sum, "2|3", "add up to 3, but the table's own total in row 4 is 9",
		},
		{"a year that repeats", "n,k,m\n1994,Up,x\n1994,All of Us,\n1996,It,y\n", "SELECT COUNT(*) FROM t", "3", ""},
		{"sections", "k,n\na,1\nb,2\nTotal in,3\nc,4\nd,5\nTotal out,9\n", sum, "4|12", "no grand total"},
		{"stacked tables", stacked, sum, "2|3", `the table "t/2" begins`},
		{"stacked tables with a grand total", stacked + "Grand total,12\n", "SELECT SUM(n) FROM t", "12", "Left out"},
		{
			"groups with totals", "g,k,n\nN,a,1\n,b,4\nN Total,,5\nS,c,2\n,d,7\nS Total,,9\n",
			sum + " WHERE g = 'N'", "2|5", "Left out",
		},
		{"groups", "g,k,n\nN,a,1\n,b,4\nS,c,2\n,d,9\n", sum + " WHERE g = 'S'", "1|2", "is 2 | 11 instead"},
		{
			"header in the first column", "name,Ann,Bo,Cy\ncity,Oslo,Rome,Bern\nn,31,45,28\n",
			sum, "3|104", "first column",
		},
		{"transposed on request", "k,2025,2026\nn,1,2\nm,5,9\n", `SELECT SUM(n) FROM "t/transposed"`, "3", ""},
		{"scaled amounts", "k,n\na,$1.2M\nb,$800K\nc,$2 million\n", sum, "3|4000000", ""},
		{
			"scaled amounts in text", "k,n\na,about $1.2M\nb,$800K a year\n",
			"SELECT SUM(number(n)) FROM t", "2000000", "",
		},
		{
			"scales or units", "k,n\na,1.2M\nb,800K\n",
			"SELECT SUM(number(n)) FROM t", "801.2", "ignores the unit or scale",
		},
		{"a company named Total", "k,n\nBP,1\nShell,2\nTotal,9\nYPF,4\n", sum, "4|16", "may be a total"},
		{"remarks", "k,n\na,1\nb,2\n\nSource: our shop\n", sum, "2|3", "row 5 (Source: our shop)"},
		{"merged remarks", "k,m,n\na,4,1\nb,9,2\n*Rough,*Rough,*Rough\n", sum, "2|3", "remark: row 4"},
		{"repeated header", "k,n\na,1\nk,n\nb,2\n", sum, "2|3", ""},
		{"empty row", "k,n\na,1\nb,2\n\nc,3\nd,4\n", sum, "4|10", ""},
		{"two tables", "name,n\na,1\nb,2\n\ncity,price\nOslo,7\nRome,8\n", sum, "2|3", `the table "t/2" begins`},
		{"second table", "name,n\na,1\nb,2\n\ncity,price\nOslo,7\nRome,8\n", `SELECT SUM(price) FROM "t/2"`, "15", ""},
		{"overlong row", "k,n\na,1\nb,c,5\nd,2\n", sum, "3|3", "more cells than the header: row 3"},
		{"no header", "a,1\nb,2\nc,3\n", "SELECT SUM(column_2) FROM t", "6", "has no header"},
		{"years as names", "k,2023,2024\na,1,2\nb,3,4\n", `SELECT SUM("2024") FROM t`, "6", ""},
		{"equal and empty names", ",n,N\na,1,2\nb,3,4\n", `SELECT MAX(column_1), SUM(N_2) FROM t`, "b|6", ""},
		{"only a header", "k,n\n", "SELECT COUNT(*) FROM t", "0", ""},

		{"UTF-16", "\xff\xfek\x00\t\x00n\x00\n\x00\xe4\x00\t\x005\x00\n\x00", "SELECT k, n FROM t", "ä|5", ""},
		{"byte order mark", "\ufeffk,n\r\nä,5\r\n", "SELECT k, n FROM t", "ä|5", ""},
	} {
		t.Run(c.name, func(t *testing.T) { check(t, run(t, c.sql, csvSource("t", c.file)), c.want, c.note) })
	}

	got := run(t, `SELECT "Größe" FROM t`, csvSource("t", "Stra\xdfe;Gr\xf6\xdfe\nM\xfchlenweg;5\n"))
	if got.Error != nil || got.Rows[0][0] != "5" {
		t.Errorf("Windows-1252: %+v", got)
	}
}

func workbook(t *testing.T) Source {
	f := excelize.NewFile()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fill := func(sheet string, rows ...[]any) {
		_, err := f.NewSheet(sheet)
		must(err)
		for i, row := range rows {
			must(f.SetSheetRow(sheet, fmt.Sprint("A", i+1), &row))
		}
	}
	format := func(column, code string) {
		style, err := f.NewStyle(&excelize.Style{CustomNumFmt: &code})
		must(err)
		must(f.SetCellStyle("Q1", column+"4", column+"6", style))
	}

	fill("Q1",
		[]any{"Quarterly report"},
		nil,
		[]any{"Region", "Revenue", "Margin", "Day", "Freight", "Stock"},
		[]any{"North", 1000.004, 0.125, 46023, 30, "1.200"},
		[]any{nil, 2000.004, 0.25, 46024, nil, "7,5"},
		[]any{"South", 1.234, 0.5, 46054, 5, 1.234},
		[]any{"Total", 3001.242},
	)
	must(f.MergeCell("Q1", "A4", "A5"))
	must(f.MergeCell("Q1", "E4", "E5"))
	format("B", `#,##0.00 "€"`)
	format("C", "0%")
	format("D", "dd/mm/yyyy")

	fill("Q2", []any{"Region", "Revenue"}, []any{"North", 5})
	fill("Salaries", []any{"Name", "Pay"}, []any{"Ada", 9})
	must(f.SetSheetVisible("Salaries", false))

	data, err := f.WriteToBuffer()
	must(err)
	return Source{Table: "b.xlsx", File: &File{MediaType: core.TypeXLSX, Data: data.Bytes()}}
}

func TestWorkbooksUseExactValuesOfVisibleSheets_L8(t *testing.T) {
	book := workbook(t)
	for sql, want := range map[string]string{
		`SELECT Region, SUM(Revenue), SUM(Freight) FROM "b.xlsx/Q1" GROUP BY 1`: "North|3000.008|30;South|1.234|5",
		`SELECT MIN(Margin), MAX(Day), SUM(Stock) FROM "b.xlsx/Q1"`:             "12.5|2026-02-01|1208.734",
		`SELECT SUM(Revenue) FROM "b.xlsx/Q2"`:                                  "5",
	} {
		check(t, run(t, sql, book), want, `the hidden sheet "Salaries" was skipped`)
	}

	if got := run(t, `SELECT * FROM "b.xlsx/Salaries"`, book); got.Error == nil || !got.Error.NoTable {
		t.Errorf("the hidden sheet: %+v", got)
	}

	book.File.Data = book.File.Data[:100]
	if got := serve(t, Request{}, book); len(got.Tables) > 0 || len(got.Notes) != 1 {
		t.Errorf("a damaged file: %+v", got)
	}
}

func TestDescriptionHasTypesAndStatistics_L8(t *testing.T) {
	got := serve(
		t,
		Request{},
		csvSource("t", "status,price,day\nopen,$0.10,2026-01-02\nOpen,$0.20,\nclosed,,2025-12-31\n"),
	)

	want := []Table{{
		Name:     "t",
		RowCount: 3,
		Columns: []Column{
			{Name: "status", Type: Text, Distinct: 2, Values: []ValueCount{{"open", 2}, {"closed", 1}}},
			{Name: "price", Type: Number, Unit: "$", Empty: 1, Min: "0.1", Max: "0.2", Sum: "0.3"},
			{Name: "day", Type: Date, Empty: 1, Min: "2025-12-31", Max: "2026-01-02"},
		},
		Sample: [][]string{{"open", "0.1", "2026-01-02"}, {"Open", "0.2", ""}, {"closed", "", "2025-12-31"}},
	}}
	if !reflect.DeepEqual(got.Tables, want) {
		t.Errorf("got %+v", got.Tables)
	}

	if got := serve(
		t,
		Request{Only: "B.xlsx/q2"},
		workbook(t),
	); len(got.Tables) != 1 ||
		got.Tables[0].Name != "b.xlsx/Q2" {
		t.Errorf("one sheet: %+v", got.Tables)
	}
}
