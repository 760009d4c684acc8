package tablequery

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline/parse/core"
)

func csvSource(name, text string) Source {
	return Source{Table: name, File: &File{MediaType: core.TypeCSV, Data: []byte(text)}}
}

func serve(t *testing.T, req Request, sources ...Source) *Response {
	t.Helper()
	job := Job{Request: req, Sources: func(send func(Source) error) error {
		for _, s := range sources {
			if err := send(s); err != nil {
				return err
			}
		}
		return nil
	}}

	var encoded bytes.Buffer
	if err := job.Encode(&encoded); err != nil {
		t.Fatal(err)
	}
	out, err := Serve(t.Context(), bufio.NewReader(&encoded))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func run(t *testing.T, sql string, sources ...Source) *Response {
	t.Helper()
	return serve(t, Request{SQL: sql, MaxRows: 100, Timeout: time.Hour}, sources...)
}

// check compares a result, written as "a|b;c|d". note is a part of its notes, or "" if it must have none.
func check(t *testing.T, got *Response, want, note string) {
	t.Helper()
	if got.Error != nil {
		t.Fatal(got.Error)
	}

	var rows []string
	for _, row := range got.Rows {
		rows = append(rows, strings.Join(row, "|"))
	}
	if result := strings.Join(rows, ";"); result != want {
		t.Errorf("got %q, want %q", result, want)
	}
	if notes := strings.Join(got.Notes, "\n"); !strings.Contains(notes, note) || note == "" && notes != "" {
		t.Errorf("the notes are %q, want %q", notes, note)
	}
}

const sales = "region,revenue,status\nNorth,10,open\nSouth,5,Open\nNorth,7,closed\n"

func TestQueriesFilterGroupAndSort_L8(t *testing.T) {
	managers := csvSource("Managers.csv", "region,manager\nNorth,Ada\nSouth,Bo\n")
	for sql, want := range map[string]string{
		`SELECT COUNT(*) FROM "s.csv"`:                                                          "3",
		`select count(*) from [S.CSV] where STATUS = 'OPEN';`:                                   "2",
		`SELECT region, SUM(revenue), AVG(revenue) FROM 's.csv' GROUP BY 1 ORDER BY 2 DESC`:     "North|17|8.5;South|5|5",
		`SELECT * FROM "s.csv" ORDER BY rowid DESC LIMIT 1 -- the last; of all`:                 "North|7|closed",
		`SELECT s.* FROM "s.csv" s WHERE rowid = 2`:                                             "South|5|Open",
		`SELECT manager, SUM(revenue) FROM "s.csv" NATURAL JOIN "managers.csv" GROUP BY 1`:      "Ada|17;Bo|5",
		`SELECT COUNT(manager) FROM "s.csv" JOIN "managers.csv" USING (region)`:                 "3",
		`WITH r AS (SELECT revenue - LAG(revenue) OVER () d FROM "s.csv") SELECT MAX(d) FROM r`: "2",
		`SELECT 0.1 + 0.2, ';', NULL`:                                                           "0.3|;|",
	} {
		t.Run(sql, func(t *testing.T) { check(t, run(t, sql, csvSource("s.csv", sales), managers), want, "") })
	}
}

func TestRecordsKeepTheirTypes_L8(t *testing.T) {
	first := Source{Table: "r", Records: [][]Field{
		{
			{Name: IDColumn, Text: "a"},
			{Name: "n", Text: "1.234", Type: Number},
			{Name: "on", Text: "true", Type: Boolean},
		},
		{{Name: IDColumn, Text: "A"}, {Name: "tags", Text: `["x","y"]`, Type: List}},
	}}
	second := Source{Table: "r", Records: [][]Field{{
		{Name: IDColumn, Text: "b"},
		{Name: "n", Text: "2", Type: Number},
		{Name: "tags", Text: `["y"]`, Type: List},
		{Name: "at", Text: "2026-03-01T09:30:00Z"},
	}}}

	for sql, want := range map[string]string{
		`SELECT COUNT(DISTINCT _id), SUM(n), SUM("on"), MAX(at) FROM r`: "3|3.234|1|2026-03-01 09:30:00",
		`SELECT value, COUNT(*) FROM r, json_each(tags) GROUP BY 1`:     "x|1;y|2",
	} {
		check(t, run(t, sql, first, second), want, "")
	}
}

func TestFunctionsReadCellsOfText_L8(t *testing.T) {
	for expression, want := range map[string]string{
		`number('W 8–1'), number('W 8-1', 2), number('3 - 1', -1), number('3-1', 3)`:    "8|1|1|",
		`number('$1,250.50 (est.)'), number('1.234,5 kg'), number('3,5 l')`:             "1250.5|1234.5|3.5",
		`number('−4 °C'), number('A-7'), number('-$5'), number('.625'), number('No.5')`: "-4|7|-5|0.625|5",
		`number('3:05', 2), number('0.5'), number(NULL), number('none'), number(12)`:    "5|0.5|||12",
		`seconds('1:02:03.5'), seconds('+2:16'), seconds('59.3'), seconds('DNF')`:       "3723.5|136|59.3|",
		`seconds('4h 12'' 33"'), seconds('90 min'), seconds('+3.5 secs')`:               "15153|5400|3.5",
		`to_date('Sunday, Sept. 3rd, 1995'), to_date('8 October 2010 (a)')`:             "1995-09-03|2010-10-08",
		`to_date('March 2004'), to_date('01/02/2024', 'mdy'), to_date('soon')`:          "2004-03-01|2024-01-02|",
		`regexp_extract('Ada (NOR)', '\((\w+)\)'), 'abc' REGEXP '^a', lower('ÄB')`:      "NOR|1|äb",
	} {
		t.Run(expression, func(t *testing.T) { check(t, run(t, "SELECT "+expression), want, "") })
	}
}

func TestMistakesGetAnErrorOrANote_L8(t *testing.T) {
	source := csvSource("s.csv", sales)
	for sql, want := range map[string]string{
		`SELECT COUNT(*) FROM "s.csv" WHERE "state" = 'open'`: `The columns of "s.csv" are "region", "revenue", "status".`,
		`SELECT COUNT(*) FROM "s.csv" WHERE status = "open"`:  "single-quotes",

		`SELECT 1 FROM sales`:          `There is a table "s.csv".`,
		`SELECT to_date('01/02/2024')`: "ambiguous",
		`SELECT 'a' REGEXP '('`:        "missing closing )",
		`SELECT number()`:              "wrong number of arguments",
		`SELECT "`:                     "unrecognized token",
	} {
		if got := run(t, sql, source).Error; got == nil || got.Limit || !strings.Contains(got.Message, want) {
			t.Errorf("%s: got %v, want %q", sql, got, want)
		}
	}

	check(t, run(t, `SELECT COUNT(*) FROM "s.csv" WHERE status IN ('open', 'done')`, source),
		"2", `No row has "status" = 'done'. Its values include 'open', 'closed'.`)

	weights := csvSource("w", "item,weight\na,9 kg\nb,\"1,200 kg\"\n")
	check(t, run(t, `SELECT SUM(w.weight) FROM w`, weights), "10", `Use number("weight")`)
	check(t, run(t, `SELECT MAX(weight) FROM w`, weights), "9 kg", `Use number("weight")`)
	check(t, run(t, `SELECT SUM(number(weight)) FROM w`, weights), "1209", "")
}

// The statements go to the engine directly, so that the test does not depend on the check of their first word.
func TestEngineWritesNothingAndOpensNoFile_L8(t *testing.T) {
	dir := t.TempDir()
	file := quoteText(filepath.Join(dir, "other.db"))

	e, err := openEngine(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.close() }()
	column := &typedColumn{name: "n", typ: Number, values: []any{int64(7)}}
	if err := e.load(t.Context(), &table{name: "t", rows: 1}, []*typedColumn{column}); err != nil {
		t.Fatal(err)
	}
	if err := e.restrict(t.Context()); err != nil {
		t.Fatal(err)
	}

	for _, sql := range []string{
		"INSERT INTO t VALUES (1)", "UPDATE t SET n = 1", "DELETE FROM t", "DROP TABLE t", "ALTER TABLE t ADD m",
		"WITH x AS (SELECT 1) INSERT INTO t SELECT * FROM x RETURNING n", "SELECT 1; DELETE FROM t",
		"CREATE TEMP TABLE u (n)", "CREATE VIRTUAL TABLE u USING fts5(n)", "BEGIN", "ANALYZE",
		"PRAGMA query_only = OFF", "PRAGMA temp_store = FILE", "SELECT * FROM pragma_database_list",
		"ATTACH " + file + " AS other", "VACUUM INTO " + file, "SELECT load_extension(" + file + ")",
		"SELECT readfile(" + file + ")", "SELECT writefile(" + file + ", 'x')",
	} {
		if _, err := e.conn.ExecContext(t.Context(), sql); err == nil {
			t.Errorf("%s succeeded", sql)
		}
		if run(t, sql, csvSource("t", "n\n7\n")).Error == nil {
			t.Errorf("%s succeeded as a job", sql)
		}
	}

	var sum, tempStore int
	if err := e.conn.QueryRowContext(t.Context(), "SELECT SUM(n) FROM t").Scan(&sum); err != nil || sum != 7 {
		t.Errorf("the table has %d: %v", sum, err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("files were created: %v, %v", files, err)
	}

	fresh, err := openEngine(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = fresh.close() }()
	const inMemory = 2
	if err := fresh.conn.QueryRowContext(t.Context(), "PRAGMA temp_store").Scan(&tempStore); tempStore != inMemory {
		t.Errorf("large sorts would go to files: %d, %v", tempStore, err)
	}
}

func TestEndlessQueriesAndHugeValuesAreStopped_L8(t *testing.T) {
	const endless = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) "
	source := csvSource("t", "n\n"+strings.Repeat("1\n", 1000))

	for sql, timeout := range map[string]time.Duration{
		endless + "SELECT COUNT(*) FROM c":                                                        20 * time.Millisecond,
		endless + "SELECT n FROM c":                                                               20 * time.Millisecond,
		"SELECT SUM(a.n) FROM t a, t b, t c, t d, t e":                                            20 * time.Millisecond,
		"SELECT zeroblob(1000000000)":                                                             time.Hour,
		"SELECT LENGTH(randomblob(2000000))":                                                      time.Hour,
		"SELECT GROUP_CONCAT(hex(zeroblob(10000))) FROM t":                                        time.Hour,
		"WITH RECURSIVE c(s) AS (SELECT 'x' UNION ALL SELECT s || s FROM c) SELECT MAX(s) FROM c": time.Hour,
	} {
		if got := serve(
			t,
			Request{SQL: sql, MaxRows: 10, Timeout: timeout},
			source,
		); got.Error == nil ||
			!got.Error.Limit {
			t.Errorf("%s: got %v", sql, got.Error)
		}
	}

	got := serve(t, Request{SQL: "SELECT hex(zeroblob(5000)) FROM t", MaxRows: 1000, Timeout: time.Hour}, source)
	if got.RowCount != 1000 || len(got.Rows) == 0 || len(got.Rows)*len(got.Rows[0][0]) > 2*maxResultBytes {
		t.Errorf("a large result has %d of %d rows", len(got.Rows), got.RowCount)
	}
}

func TestFieldsAboveAListAreNotItsHeader_L8(t *testing.T) {
	const list = "Item,Status,Defect,Cost\nRoof,Done,none,0\nHeating,Open,Pump leaks,80\n"
	for _, fields := range []string{
		"Site: North Mill,Builder: Alder Works,Inspector: Ida Alder,Day: 4 May\n",
		"Site:,North Mill,Inspector:,Ida Alder\n",
		"Checklist,,,\nProject,North Mill,Author,Ida Alder\n",
	} {
		got := run(t, "SELECT Defect FROM t WHERE Cost > 0", csvSource("t", fields+list))
		if got.Error != nil || len(got.Rows) != 1 || got.Rows[0][0] != "Pump leaks" {
			t.Errorf("below %q: %+v", fields, got)
		}
	}

	// Several rows of fields above an empty one are a table of their own, as in earlier releases.
	form := "Name,Ida Alder,Team,Sales\nMonth,March,Room,4711\n\n"
	got := run(t, `SELECT SUM(Cost) FROM "t/2"`, csvSource("t", form+list))
	if got.Error != nil || got.Rows[0][0] != "80" {
		t.Errorf("below a form: %+v", got)
	}

	// Names may look like fields.
	for _, header := range []string{"Q1: Your team,Q2: Your verdict", "Account: Name,Account: Status"} {
		check(
			t,
			run(t, "SELECT count(*) FROM t", csvSource("t", header+"\nAlder Group,Good\nBirch,Fair\nCedar,Good\n")),
			"3",
			"",
		)
	}
}
