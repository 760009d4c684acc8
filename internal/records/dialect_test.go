package records

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

func TestTablesAsPeopleSaveThem_N5(t *testing.T) {
	const byKey = `{"k1": {"colour": "red", "size": 1}, "k2": {"colour": "blue", "size": 2}}`
	for _, c := range []struct {
		name, data string
		dialect    Dialect
		roles      Roles
		want       []string
		note       string // empty if there must be none
	}{
		{
			name: "dollars.csv",
			data: "id,text,price\n1,a,$9.99\n2,b,\"$1,250.00\"\n3,c,($5.00)\n4,d,7\n",
			want: []string{`{"price":9.99}`, `{"price":1250}`, `{"price":-5}`, `{"price":7}`},
			note: "amounts in $",
		},
		{
			name: "euros.csv",
			data: "id;text;price;stock\n1;a;9,90 €;1.200\n2;b;1 250,00\u00a0€;7\n",
			want: []string{`{"price":9.9,"stock":1200}`, `{"price":1250,"stock":7}`},
			note: "amounts in €",
		},
		{
			name: "francs.jsonl",
			data: `{"id": 1, "text": "a", "price": "CHF 1'250.50"}`,
			want: []string{`{"price":1250.5}`},
			note: "amounts in CHF",
		},
		{
			name: "two currencies.csv",
			data: "id,text,price\n1,a,$9\n2,b,£9\n",
			want: []string{`{"price":9}`, `{"price":"£9"}`},
			note: `"£9" is not a number`,
		},
		{
			name: "report.csv",
			data: "id,text,off,net,price\n1,a,15%,(80.00),$1.2M\n2,b,5%,7,$4\n3,c,9%,2,Call us\n",
			want: []string{`{"net":-80,"off":"15%","price":1200000}`, `"price":4`, `"price":"Call us"`},
			note: `"Call us" is not a number`,
		},
		{
			name: "merged title.csv",
			data: "Stock,Stock,Stock\nid,text,n\n1,a,4\n2,b,9\n",
			want: []string{`3 1 "a" {"n":4}`, `4 2 "b"`},
			note: "line 2 as the header",
		},
		{name: "serials.csv", data: "id,text,due\n1,a,46023\n", want: []string{`{"due":46023}`}, note: "2026-01-01"},
		{name: "thousands.csv", data: "id;text;n\n1;a;1.250\n", want: []string{`"1.250"`}, note: "--decimal-separator"},
		{
			name:    "thousands settled.csv",
			data:    "id;text;n\n1;a;1.250\n",
			dialect: Dialect{DecimalSeparator: ","},
			want:    []string{`{"n":1250}`},
		},
		{
			name: "tags.csv",
			data: "id,text,tags,city\n1,a,\"new, sale,\",\"Paris, Texas\"\n2,b,\"oak, dark; bar\",Rome\n",
			want: []string{`{"city":"Paris, Texas","tags":["new","sale"]}`, `"tags":["oak, dark","bar"]`},
		},
		{
			name:  "named list.csv",
			data:  "id,text,sizes,tags\n1,a,S|M,\"a, b\"\n",
			roles: Roles{List: []string{"Sizes"}},
			want:  []string{`{"sizes":["S","M"],"tags":"a, b"}`},
		},
		{
			name: "python list.csv",
			data: "id,text,woods\n1,a,\"['oak', \"\"it's\"\", 'a\\'b']\"\n2,b,['ash' 'elm']\n3,c,[]\n",
			want: []string{`["oak","it's","a'b"]`, `["ash","elm"]`, `"woods":[]`},
		},
		{name: "jira.csv", data: "id,text,created\n1,a,14/Mar/26 10:15 AM\n", want: []string{`10:15:00Z"} 2026-03-14`}},
		{name: "excel.csv", data: "id,text,date\n1,a,3/25/26\n2,b,1/2/99\n", want: []string{"} 2026-03-25", "} 1999-01-02"}},
		{name: "versions.csv", data: "id,text,v\n1,a,1.2.10\n", want: []string{`{"v":"1.2.10"}`}},
		{name: "short date.csv", data: "id,text,date\n1,a,26-03-25\n", want: []string{`"26-03-25"`}, note: "--date-order"},
		{
			name:    "short date settled.csv",
			data:    "id,text,date\n1,a,26-03-25\n",
			dialect: Dialect{DateOrder: "ymd"},
			want:    []string{"} 2026-03-25"},
		},
		{name: "pairs.csv", data: "Can I pay later?,Yes\nWhy?,No\n", want: []string{"Why?"}, note: "--no-header"},
		{
			name:    "pairs settled.csv",
			data:    "Can I pay later?,Yes\nWhy?,No\n",
			dialect: Dialect{NoHeader: true},
			roles:   Roles{Text: []string{"column_1"}},
			want:    []string{`"Can I pay later?" {"column_2":"Yes"}`, `"Why?"`},
		},
		{
			name: "pandas.json",
			data: `{"id": {"0": 7, "1": 8}, "text": {"0": "a", "1": "b"}, "n": {"0": NaN, "1": 2}}`,
			want: []string{`1 7 "a" {}`, `2 8 "b" {"n":2}`},
			note: `"columns"`,
		},
		{name: "lists.json", data: `{"id": [7, 8], "text": ["a", "b"]}`, want: []string{`7 "a"`, `8 "b"`}, note: `"columns"`},
		{
			name: "split.json",
			data: `{"columns": ["text"], "index": ["x", "y"], "data": [["a"], ["b"]]}`,
			want: []string{`x "a"`, `y "b"`},
			note: `"split"`,
		},
		{
			name: "table.json",
			data: `{"schema": {"fields": [{"name": "id"}], "pandas_version": "1.4.0"}, "data": [{"id": 7, "text": "a"}]}`,
			want: []string{`7 "a"`},
			note: `array "data"`,
		},
		{
			name: "keyed.json",
			data: "{\n" + `"b2": {"text": "a"},` + "\n" + `"a1": {"text": "b"}` + "\n}",
			want: []string{`1 b2 "a"`, `2 a1 "b"`},
			note: `"keys"`,
		},
		{name: "either.json", data: byKey, want: []string{"pass --json-layout"}},
		{
			name:    "either settled.json",
			data:    byKey,
			dialect: Dialect{JSONLayout: "keys"},
			want:    []string{`1 k1 "colour: red`, `2 k2 "colour: blue`},
			note:    `"keys"`,
		},
		{name: "one record.json", data: `{"by": {"name": "Ann"}, "id": 1, "text": "a"}`, want: []string{`1 1 "a"`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			notes := ""
			note := func(text string) { notes += text + "\n" }
			f := &File{Name: c.name, Data: strings.NewReader(c.data), Dialect: c.dialect, Note: note}

			expectLines(t, convertFile(t, f, c.roles), c.want...)
			if !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
				t.Errorf("the notes are %q, want %q", notes, c.note)
			}
		})
	}
}

// newWorkbook has the rows in its first sheet.
func newWorkbook(rows ...[]any) *excelize.File {
	book := excelize.NewFile()
	for i, row := range rows {
		book.SetSheetRow("Sheet1", fmt.Sprint("A", i+1), &row)
	}
	return book
}

func convertWorkbook(t *testing.T, book *excelize.File) []string {
	data, err := book.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}
	return convert(t, "book.xlsx", data.String(), Roles{})
}

func TestMergedCellsAndLinksBecomeFieldsWithoutChangingIDs_N5(t *testing.T) {
	book := newWorkbook(
		[]any{"team", "text", "manual"},
		[]any{"Payroll", "a", "Open"},
		[]any{nil, "b", "https://example.com/b"},
		[]any{nil, "c", "Open"},
	)
	plain := convertWorkbook(t, book)

	book.MergeCell("Sheet1", "A2", "A3")
	book.SetCellHyperLink("Sheet1", "C2", "https://example.com/a", "External")
	book.SetCellHyperLink("Sheet1", "C3", "https://example.com/b", "External")
	book.SetCellHyperLink("Sheet1", "C4", "file:///home/ann/c.pdf", "External")

	id := func(i int) string { return strings.Fields(plain[i])[1] }
	expectLines(t, convertWorkbook(t, book),
		id(0)+` "a" {"manual":"Open","manual.url":"https://example.com/a","team":"Payroll"}`,
		id(1)+` "b" {"manual":"https://example.com/b","team":"Payroll"}`,
		id(2)+` "c" {"manual":"Open"}`)
}

func TestAWorkbooksTextsCanHaveDecimalCommasBesideItsNumbers_N5(t *testing.T) {
	book := newWorkbook(
		[]any{"id", "text", "price", "stock", "weight"},
		[]any{1, "a", "19,99", "1.200", 1.234},
		[]any{2, "b", "8,25", 7, "2,5"},
	)
	expectLines(t, convertWorkbook(t, book),
		`{"price":19.99,"stock":1200,"weight":1.234}`, `{"price":8.25,"stock":7,"weight":2.5}`)
}

func TestDeepOrWideRecordsAreRejectedCheaply_N5(t *testing.T) {
	var fields []string
	for i := range maxFields + 1 {
		fields = append(fields, fmt.Sprintf(`"k%d": 1`, i))
	}
	wide := "{" + strings.Join(fields, ",") + "}"

	for want, record := range map[string]string{
		"more than 16384 fields": wide,
		"are too long":           `{"` + strings.Repeat("k", 100_000) + `": ` + wide + "}",
		"levels deep":            strings.Repeat(`{"`+strings.Repeat("k", 50)+`":`, 5000) + "1" + strings.Repeat("}", 5000),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		lines := convert(t, "a.jsonl", record+"\n"+`{"id": 2, "text": "a"}`, Roles{})
		runtime.ReadMemStats(&after)

		expectLines(t, lines, want, `2 2 "a"`)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 64<<20 {
			t.Errorf("%s: allocated %d MiB", want, allocated>>20)
		}
	}

	table := "id,text\n1" + strings.Repeat(",a", maxFields) + "\n2,a\n3,a\n"
	expectLines(t, convert(t, "a.csv", table, Roles{}), "more than 16384 fields", `2 "a"`, `3 "a"`)
}

func TestAWorkbookKeepsItsFractionsAndMergedNumbers_L8(t *testing.T) {
	book := newWorkbook([]any{"text", "off", "fee"}, []any{"a", 0.15, "30"}, []any{"b", 0.075})
	style, _ := book.NewStyle(&excelize.Style{NumFmt: 9})
	book.SetCellStyle("Sheet1", "B2", "B3", style)
	book.MergeCell("Sheet1", "C2", "C3")

	expectLines(t, convertWorkbook(t, book), `{"fee":30,"off":0.15}`, `{"fee":30,"off":0.075}`)
}

func TestTheFirstBookingOfAFileIsNoHeader_L8(t *testing.T) {
	lines := convert(t, "bank.csv", "2026-01-02,Rent,700\n2026-01-03,Fee,5\n", Roles{})
	expectLines(t, lines, `"column_3":700`, `"column_3":5`)
}

func TestFieldsAboveAListNameNoRecordUnlessAnEarlierImportSaidSo_L8(t *testing.T) {
	const data = "Site: North Mill,Inspector: Ida Alder,Day: 4 May\nid,text,cost\n1,Roof,0\n2,Heating,80\n"
	expectLines(t, convert(t, "a.csv", data, Roles{}), `1 "Roof" {"cost":0}`, `2 "Heating" {"cost":80}`)

	f := &File{Name: "a.csv", Data: strings.NewReader(data), Note: func(string) {}}
	f.Reading.Header = f.checksum([]string{"Site: North Mill", "Inspector: Ida Alder", "Day: 4 May"})
	if lines := convertFile(t, f, Roles{}); len(lines) != 3 || !strings.Contains(lines[2], "Inspector: Ida Alder") {
		t.Errorf("with the stored header: %q", lines)
	}
}
