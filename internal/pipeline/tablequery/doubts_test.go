package tablequery

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// bookings returns the rows of an account whose invoices are paid in full, in a format with the arguments date, kind,
// number and amount.
func bookings(r *rand.Rand, format string, kinds [2]string) (lines []string) {
	book := func(kind string, cents int) {
		date := fmt.Sprintf("2026-05-%02d", 1+len(lines)/2)
		lines = append(lines, fmt.Sprintf(format, date, kind, 100+len(lines), float64(cents)/100))
	}

	unit := []int{1, 10_000}[r.IntN(2)]
	for range 1 + r.IntN(6) {
		due := 0
		for range 1 + r.IntN(4) {
			cents := unit * (1 + r.IntN(200_000/unit))
			due += cents
			book(kinds[0], cents)
		}
		book(kinds[1], due)
	}
	return lines
}

func TestLedgersLoseNoRow_L8(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for _, c := range []struct {
		header, format string
		kinds          [2]string
		mayWarn        bool
	}{
		{"day,kind,ref,n", "%s,%s,R-%d,%.2f", [2]string{"Bill", "Settlement"}, false},
		{"day,text,n", "%s,%s,%.2[4]f", [2]string{"Card", "Transfer to savings"}, false},
		{"text,day,n", "%[2]s,%[1]s,%.2[4]f", [2]string{"Grocer", ""}, false},
		{"side,n", "%[2]s,%.2[4]f", [2]string{"Credit", "Debit"}, false},
		{"text,day,n", "%[2]s,%[1]s,%.2[4]f", [2]string{"Fuel", "Total Energies"}, true},
		{"text,Voucher,n", "%[2]s,%d,%.2f", [2]string{"Bill", "Total paid"}, true},
		{"day,text,ref,n", "%s,%s,R%d,%.2f", [2]string{"Fuel", "TOTAL"}, true},
	} {
		for range 20 {
			lines := bookings(r, c.format, c.kinds)
			file := c.header + "\n" + strings.Join(lines, "\n")

			got := run(t, "SELECT COUNT(*) FROM t", csvSource("t", file))

			// The last row cannot be told from a closing balance.
			doubtsOthers := slices.ContainsFunc(got.Warnings, func(warning string) bool {
				return !strings.Contains(warning, fmt.Sprintf("a total: row %d (", len(lines)+1))
			})
			if got.Rows[0][0] != strconv.Itoa(len(lines)) || doubtsOthers && !c.mayWarn {
				t.Fatalf("%v rows, with the notes %q, for\n%s", got.Rows, got.Notes, file)
			}
		}
	}
}

func TestBankExportsKeepTheirBookings_L8(t *testing.T) {
	const header, two = "Day,Text,Amount\n", "2026-01-02,Grocer,20.10\n2026-01-03,Baker,31.20\n"
	preamble := strings.Repeat("This statement is no receipt\nCheck it in time\n\n", 13)

	for name, c := range map[string]struct {
		file, rows string
		warns      bool
	}{
		"tabs after quotes":  {header + "2026-01-02,a,\"1,020.10\"\t\n2026-01-03,b,\"7.00\"\t\n2026-01-04,c,3", "3", false},
		"long preamble":      {preamble + header + two, "2", false},
		"list with a comma":  {"Name\n" + strings.Repeat("Ann\nBo\n", 15) + "Lee, Cy\nDi\n", "31", true},
		"one booking":        {"2026-01-02,Grocer,20.10\n", "1", false},
		"one and a footer":   {",7001,2026-01-02,Paid,Grocer,$20.10,,\n,,,,,,$3.00,Call us\n", "2", false},
		"days as names":      {"Item,2025,2026-03-31\nDesk,5,\nLamp,7,\n", "2", false},
		"facts of account":   {"7001,2026-01-01,2026-01-31,9.50\n\n" + header + "2026-01-02,a,2\n", "2", true},
		"only a header":      {"Item,20260101,20260102\n", "0", false},
		"compact dates":      {"20260102,cash,5.10\n20260103,1044,7.00\n20260104,1045,9.30\n", "3", false},
		"sparse first row":   {"2026-01-01,,,,9\n2026-01-02,a,b,c,5\n2026-01-03,d,e,f,7\n", "3", false},
		"days without years": {header + "Jan 3,Bill,120.50\nJan 9,Bill,310.25\nJan 20,Total paid,430.75\n", "3", true},
		"pending at Total":   {header + ",TOTAL,55.00\n" + two, "3", true},
		"outdated total":     {header + two + ",TOTAL,55.00\n", "2", false},
		"Chinese total":      {header + two + "本月合计,,51.30\n", "2", false},
		"no amount yet":      {header + two + "\n2026-01-04,Cash,open\n" + two, "5", false},
		"no figure at all":   {header + two + "\npending,Cash,open\n" + two, "2", true},
	} {
		got := run(t, "SELECT COUNT(*) FROM t", csvSource("t", c.file))
		if got.Rows[0][0] != c.rows || len(got.Warnings) > 0 != c.warns {
			t.Errorf("%s: %v rows, want %s; the notes are %q", name, got.Rows, c.rows, got.Notes)
		}
	}
}

func TestADoubtIsShownOnlyWithItsEffect_L8(t *testing.T) {
	const income = "k,2025,2026\nRevenue,91817,104263\nCost of sales,52309,55172\nGross profit,39508,49091\n"
	const owners = "owner,task,n\nAnn,a,1\n,b,4\nBo,c,2\n,d,9\n"
	const count = "SELECT COUNT(*) FROM t"
	for _, c := range []struct{ file, sql, want, note string }{
		{income, count, "3", `row 2 (Revenue | 91817 | 104263) of "t". Without that row, the result is 2 instead of 3.`},
		{income, `SELECT k FROM t ORDER BY "2026" DESC LIMIT 2`, "Revenue;Cost of sales", "row 1 of the result is Cost"},
		{income, `SELECT MIN("2026") FROM t`, "49091", ""},
		{income, `SELECT "2026" FROM t WHERE k = 'Revenue'`, "104263", ""},
		{income, `SELECT COUNT(*) FROM "t/written"`, "3", ""},

		{"k,n\nIron,90\nUrea,31\nTotal protein,7\n", count, "3", ""},
		{"k,n\nHigh,3\nLow,4\nAverage,7\n", count, "3", ""},
		{"k,n\nHigh,12\nLow,50\nAverage,19\n", count, "3", ""},
		{"k,n\na,12\nb,50\nc,19\nAverage,27\n", count, "3", "Left out"},
		{"k,n\na,1\nb,2\nTotal,9\n", count, "3", "is 2 instead of 3"},
		{"d,k,n\n2026-01-02,a,11\n2026-01-02,b,27\n2026-01-02,Total,38\n", count, "2", "Left out"},

		{owners, count + " WHERE owner IS NULL", "2", "is 0 instead of 2"},
		{owners, "SELECT MAX(owner) FROM t", "Bo", ""},
		{owners, `SELECT SUM(n) FROM t WHERE "owner (filled)" = 'Bo'`, "11", ""},
		{"k;n\na;1.200\nb;7\n", "SELECT MAX(n) FROM t", "1200", "is 7 instead of 1200"},
		{"k;n\na;1.200\nb;7\n", "SELECT COUNT(n) FROM t", "2", ""},

		{"k,202511,202512\na,3,4\nb,5,1\n", `SELECT SUM("202512") FROM t`, "5", ""},
		{"k,2026-01-02 08:00:00,2026-01-02 09:00:00\na,3,4\nb,5,1\n", count, "2", ""},
		{"2026-01-02,cash,5\n2026-01-03,1044,7\n2026-01-04,1045,9\n", count, "3", "no header"},
		{"Date,Account,n\n5 Jan,4000,871.13\n6 Jan,2200,165.52\n,1100,1036.65\n", count, "3", "may be a total"},
		{"d,k,n\n2026-01-02,a,3117\n2026-01-02,b,4952\n2026-01-02,World,8069\n", count, "3", "may be a total"},
		{"k,36,38,40\na,3,4,9\nb,5,1,2\n", `SELECT SUM("38") FROM t`, "5", "is 43 instead of 5"},
		{"k,5,10,25\na,3,4,9\nb,5,1,2\n", "SELECT SUM(column_3) FROM t", "15", "is 5 instead of 15"},
		{"Stock\n\nk,n\na,01\nb,2\n", `SELECT * FROM "t/cells" LIMIT 3`, "1|Stock|;3|k|n;4|a|01", ""},
	} {
		t.Run(c.sql, func(t *testing.T) { check(t, run(t, c.sql, csvSource("t", c.file)), c.want, c.note) })
	}
}

func TestRowsThatDoNotFitTheHeaderStayWithAWarning_L8(t *testing.T) {
	const header, two = "Day,Text,Amount\n", "2026-01-02,Grocer,20.10\n2026-01-03,Baker,31.20\n"
	const wide, count = "2026-01-04,Lee, Cy,7.50\n", "SELECT COUNT(*) FROM t"

	for _, c := range []struct{ more, sql, want, warning string }{
		{wide, count, "3", "Included with more cells than the header: row 4"},
		{wide, `SELECT COUNT(*) FROM "t/written"`, "3", ""},
		{wide, `SELECT column_4 FROM "t/cells" WHERE _row = 4`, "7.50", ""},
		{"Total,,51,30\n", count, "2", "Skipped for having more cells"},
		{"Source: Bank, Leeds, 2026, online\n", count, "2", "Skipped for having more cells"},

		{"Text,Amount,Fee\nCard,5,1\n", count, "4", "Another header seems to be in row 4"},
		{"Due,Rate,Loan\n2026-02-01,4.5,Car\n", count, "4", "Another header seems to be in row 4"},
		{header + two, count, "4", ""},
		{"unknown,Cash,unknown\n" + two, count, "5", ""},
		{",Paid abroad,\n" + two, count, "5", ""},
	} {
		t.Run(c.more, func(t *testing.T) {
			got := run(t, c.sql, csvSource("t", header+two+c.more))
			check(t, got, c.want, c.warning)
			if c.warning != "" && len(got.Warnings) == 0 {
				t.Error("the note is no warning")
			}
		})
	}
}

func TestADeclarationReplacesTheGuesses_L8(t *testing.T) {
	type layout = settings.TableLayout
	const file = "k,n,d\na,1.200,01/02/2026\nb,007,46023\nNet total,5,\n"
	const count = "SELECT COUNT(*) FROM t"
	typed := layout{NoTotals: true, Types: map[string]string{"N": "number:comma", "d": "date:dmy"}}

	for _, c := range []struct {
		layout          layout
		sql, want, note string
	}{
		{typed, "SELECT SUM(n), MIN(d), MAX(d) FROM t", "1212|2026-01-01|2026-02-01", ""},
		{layout{Totals: []string{"*TOTAL", "k=a"}}, "SELECT k FROM t", "b", "Left out"},
		{layout{Totals: []string{"d="}}, count, "2", "Left out"},
		{layout{FooterRowCount: 2}, "SELECT k FROM t", "a", "Left out"},
		{layout{NoHeader: true, NoTotals: true}, count, "4", "no header"},
		{layout{HeaderRow: 2, HeaderRowCount: 2, NoTotals: true}, `SELECT "a b" FROM t`, "Net total", "row 1"},
		{layout{Totals: []string{"World"}}, count, "3", "No row of"},
		{layout{Types: map[string]string{"zip": "text"}}, count, "3", `no column "zip"`},
		{layout{FooterRowCount: 50}, count, "0", "no data above the declared footer of 50 rows"},
		{layout{HeaderRow: 9}, count, "0", "is empty"},
	} {
		source := csvSource("t", file)
		source.Layouts = []layout{c.layout}
		t.Run(fmt.Sprint(c.layout), func(t *testing.T) { check(t, run(t, c.sql, source), c.want, c.note) })
	}
}

func TestASumFormulaIsATotalAndAMergedNumberCountsOnce_L8(t *testing.T) {
	f := excelize.NewFile()
	for i, row := range [][]any{{"k", "n", "balance", "fee"}, {"a", 1, 1, "30"}, {"b", 2, 3}, {"Both", 3}} {
		f.SetSheetRow("Sheet1", fmt.Sprint("A", i+1), &row)
	}
	f.SetCellFormula("Sheet1", "C3", "SUM(B$2:B3)")
	f.SetCellFormula("Sheet1", "B4", "SUM(B2:B3)")
	f.MergeCell("Sheet1", "D2", "D3")
	data, _ := f.WriteToBuffer()

	book := Source{Table: "t", File: &File{MediaType: core.TypeXLSX, Data: data.Bytes()}}
	check(t, run(t, "SELECT COUNT(*), SUM(fee) FROM t", book), "2|30", "row 4 (Both")
}

func TestAClosingRowNeverDoublesASumInSilence_L8(t *testing.T) {
	const list = "day,k,n\n2026-05-04,Ink,120.50\n2026-05-11,Desk,310.27\n"
	const closing, sum = "2026-05-31,Carried forward,430.77\n", "SELECT SUM(n) FROM t"

	for _, c := range []struct{ file, sql, want, note string }{
		{list + closing, sum, "861.54", "is 430.77 instead of 861.54"},
		{list + "May 2026,,430.77\n", sum, "861.54", "is 430.77 instead"},
		{list + "2026-05-12,Refund,-30\n2026-05-31,Balance,400.77\n", sum, "801.54", "is 400.77 instead"},
		{list + closing + "2026-06-01,a,17.31\n2026-06-02,b,9.12\n2026-06-30,c,26.43\n", sum, "914.4", "row 7"},
		{"day,n\n2026-05-04,-100\n2026-05-05,-200\n2026-05-31,-300\n", sum, "-600", "is -300 instead"},
		{"day,n\n2026-05-01,900.50\n2026-05-04,-20.25\n2026-05-05,-70\n2026-05-31,810.25\n", sum, "1620.5", "is 810.25"},

		{"day,n\n2026-05-01,900.50\n2026-05-04,-20.25\n2026-05-05,-70\n2026-05-31,900.50\n", sum, "1710.75", ""},
		{list + closing, "SELECT MIN(n) FROM t", "120.5", ""},
		{list + "2026-05-31,Transfer,-430.77\n", "SELECT COUNT(*) FROM t", "3", ""},
		{list + closing + "2026-06-01,Pen,2\n", sum, "863.54", ""},
		{"day,n\n2026-05-04,1\n2026-05-05,2\n2026-05-06,3\n", sum, "6", ""},
		{"day,n\n2026-05-03,70\n2026-05-04,10\n2026-05-05,20\n2026-05-06,30\n", sum, "130", ""},
	} {
		t.Run(c.want, func(t *testing.T) { check(t, run(t, c.sql, csvSource("t", c.file)), c.want, c.note) })
	}

	declared := csvSource("t", list+closing)
	declared.Layouts = []settings.TableLayout{{NoTotals: true}}
	check(t, run(t, sum, declared), "861.54", "")
}
