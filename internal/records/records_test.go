package records

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/typedmeta"
)

// convert describes each record of a file, or its error, in a line.
func convert(t *testing.T, name, data string, roles Roles) (lines []string) {
	return convertFile(t, &File{Name: name, Data: strings.NewReader(data), Note: func(string) {}}, roles)
}

func convertFile(t *testing.T, f *File, roles Roles) (lines []string) {
	var rows []Row
	readErr := f.Read(t.Context(), func(r Row) bool { rows = append(rows, r); return true })
	m, err := f.Infer(roles, rows)
	if err != nil {
		return []string{err.Error()}
	}
	for _, row := range rows {
		r, err := m.Record(row)
		if err != nil {
			lines = append(lines, fmt.Sprint(row.Line, " ", err))
			continue
		}
		if _, err := proto.Marshal(r); err != nil {
			t.Errorf("line %d would fail its whole call: %v", row.Line, err)
		}
		metadata, _ := json.Marshal(typedmeta.MapToJSON(nil, r.GetTypedMetadata()))
		line := fmt.Sprintf("%d %s %q %s", row.Line, r.GetDocumentId(), r.GetText(), metadata)
		if r.GetDocumentTime() != nil {
			line += " " + r.GetDocumentTime().AsTime().Format(time.DateOnly)
		}
		for _, list := range r.GetAccess().GetAllow() {
			line += fmt.Sprintf(" %q-%q", list.GetPrincipals(), r.GetAccess().GetDeny())
		}
		lines = append(lines, fmt.Sprint(line, " ", r.GetAccess().GetId(), r.GetVector()))
	}
	if readErr != nil {
		lines = append(lines, readErr.Error())
	}
	return lines
}

func expectLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= min(len(got), len(want)) || !strings.Contains(got[i], want[i]) {
			t.Fatalf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

var files = []struct {
	name, data string
	roles      Roles
	want       []string
}{
	{
		"bad lines.jsonl",
		`{"id": 1234567890123456789, "subject": "VPN", "body": "It drops.", "by": {"age": 3}, "tags": ["a"], "zip": "12", "x": null}` +
			"\r\n\n" + `{"id": 2, "body": "cut` + "\n[1]\n" + `{"body": "b"}` + "\n" + `{"id": "a/b", "body": "c"}`,
		Roles{},
		[]string{
			`1 1234567890123456789 "VPN\n\nIt drops." {"by.age":3,"tags":["a"],"zip":"12"}`,
			"3 the record is not valid JSON",
			"4 the record is not a JSON object",
			"5 the record has no id",
			`6 a-b-c14cddc033f64b9d "c" {"id":"a/b"}`,
		},
	},
	{
		"array.json",
		"\ufeff[\n" + `{"id": 1, "text": "} \" ]"}, {"id": ?},` + "\n" + `{"id": 3,` + "\n" + `"text": "b"}, 7]`,
		Roles{},
		[]string{`2 1 "} \" ]"`, "2 the record is not valid JSON", `3 3 "b"`, "4 the record is not a JSON object"},
	},
	{"cut.json", `[{"id": 1, "text": "a"},`, Roles{}, []string{`1 1 "a"`, "the file ends inside"}},
	{
		"qdrant.json",
		`{"result": {"points": [{"id": 1, "payload": {"text": "a", "n": 2}, "vector": [1, 0.5]}, {"id": 2, "payload": {"text": "a"}, "vector": [1, null]}], "next": 3}}`,
		Roles{},
		[]string{`1 1 "a" {"n":2} [1 0.5]`, "item 2 of the vector"},
	},
	{"pgvector.csv", "id,content,embedding\n1,a,\"[1,-2]\"\n", Roles{}, []string{`2 1 "a" {} [1 -2]`}},
	{
		"types.csv",
		"Stock list\n\nSKU;Description;zip;price;sold;Date\r\nA;\"two\r\nlines\";01234;1.200,50;TRUE;31.01.2027\r\nB;x;90210;n/a;false;01.02.2027\r\n",
		Roles{},
		[]string{
			`4 A "two\nlines" {"Date":"2027-01-31T00:00:00Z","price":1200.5,"sold":true,"zip":"01234"} 2027-01-31`,
			`6 B "x" {"Date":"2027-02-01T00:00:00Z","sold":false,"zip":"90210"}`,
		},
	},
	{
		"ambiguous.csv",
		"id,text,n,day\n1,a,\"1,234\",01/02/2027\n",
		Roles{},
		[]string{`{"day":"01/02/2027","n":1234}`},
	},
	{"german.csv", "id;text;n;price\n1;a;4.000;2,5\n", Roles{}, []string{`{"n":4000,"price":2.5}`}},
	{"english.csv", "id;text;n;price\n1;a;4,000;2.5\n", Roles{}, []string{`{"n":4000,"price":2.5}`}},
	{
		"either.csv",
		"id;text;n;ip\n1;a;4.000;192.168.100.200\n",
		Roles{},
		[]string{`{"ip":"192.168.100.200","n":"4.000"}`},
	},
	{"pandas.jsonl", `{"id": 7.0, "text": "a NaN", "n": NaN}`, Roles{}, []string{`1 7 "a NaN" {}`}},
	{
		"dates.csv",
		"id,text,day\n1,a,01/02/2027\n2,b,1800000000\n",
		Roles{Date: []string{"Day"}},
		[]string{"2 the date", "} 2027-01-15"},
	},
	{
		"bad rows.csv",
		"id,text\n1,\"open\n2,a,b\n3,\n4,fine\n",
		Roles{},
		[]string{"2 a quotation mark", "3 the row has 3 fields", "4 the record has no text", `5 4 "fine"`},
	},
	{"windows.csv", "id,text\n1,Gr\xfc\xdfe aus M\xfcnchen\n", Roles{}, []string{"Grüße aus München"}},
	{"no prose.csv", "product,tons\nrye,7\n", Roles{}, []string{`"product: rye\ntons: 7" {"product":"rye","tons":7}`}},
	{"misspelled.csv", "id,text\n1,a\n", Roles{Access: []string{"acl"}}, []string{`no field "acl"`}},
	{
		"rules.json",
		`[{"id": 1, "acl": "user:cn=a,dc=b; group:Team everyone"}, {"id": 2, "acl": "board"}, {"id": 3, "acl": {"allow": ["everyone"], "deny": "user:a,user:b"}},
		{"id": 4}, {"id": 5, "acl": {"allow": "everyone", "denied": "user:a"}}]`,
		Roles{Access: []string{"acl"}},
		[]string{
			`"id: 1" {} ["user:cn=a,dc=b" "group:Team everyone"]`,
			"{} board",
			`{} ["everyone"]-["user:a" "user:b"]`,
			"rule is empty",
			`the key "denied"`,
		},
	},
}

func TestFilesBecomeRecords_N5(t *testing.T) {
	for _, c := range files {
		t.Run(c.name, func(t *testing.T) { expectLines(t, convert(t, c.name, c.data, c.roles), c.want...) })
	}
}

func TestADenyListDeniesDespiteStraySeparators_N5(t *testing.T) {
	for list, want := range map[string]string{
		`"user:bob; user:ann;"`:       `-["user:bob" "user:ann"]`,
		`", user:ann ,, group: hr |"`: `-["user:ann" "group:hr"]`,
		`"user:\u00a0ann\u200b"`:      `-["user:ann"]`,
		`"user:bob user :ann"`:        `-["user:bob" "user:ann"]`,
		`"user:cn=Ann Lee,dc=b;"`:     `-["user:cn=Ann Lee,dc=b"]`,
		`"user:auth0|17"`:             `-["user:auth0|17"]`,
		`["user: ann,"]`:              `-["user: ann," "user:ann"]`,
		`["group:Sales, Europe"]`:     `-["group:Sales, Europe"]`,
		`"user:bob, ann"`:             "one principal or several",
		`"user:bob User:ann"`:         `-["user:bob" "user:ann"]`,
	} {
		data := `{"id": 1, "acl": {"allow": "everyone", "deny": ` + list + `}}`
		expectLines(t, convert(t, "a.jsonl", data, Roles{Access: []string{"acl"}}), want)
	}
}

func TestAWorkbookYieldsValuesWithoutTheirFormats_N5(t *testing.T) {
	book := excelize.NewFile()
	book.SetSheetRow("Sheet1", "B2", &[]any{"id", "text", "share", "zip", "date"})
	book.SetSheetRow("Sheet1", "B4", &[]any{7, "a", 0.1234, 501, time.Date(2027, 3, 2, 9, 30, 0, 0, time.UTC)})
	for at, format := range map[string]string{"D4": "0%", "E4": "00000"} {
		style, _ := book.NewStyle(&excelize.Style{CustomNumFmt: &format})
		book.SetCellStyle("Sheet1", at, at, style)
	}
	data, _ := book.WriteToBuffer()
	expectLines(t, convert(t, "stdin", data.String(), Roles{}),
		`4 7 "a" {"date":"2027-03-02T09:30:00Z","share":0.1234,"zip":"00501"} 2027-03-02`)
}

func TestQuotedValuesSpanTheReadBuffer(t *testing.T) {
	const rows = 200
	text, n := strings.Repeat("a", 50_000)+"\n"+strings.Repeat("b", 50_000), 0
	f := &File{Name: "large.csv", Data: strings.NewReader("id,text\n" + strings.Repeat(`1,"`+text+"\"\n", rows))}
	err := f.Read(t.Context(), func(r Row) bool { n++; return r.Line == 2*n && r.Fields["text"] == cell(text) })
	if err != nil || n != rows {
		t.Errorf("stopped at row %d: %v", n, err)
	}
}

func FuzzRead(f *testing.F) {
	for _, c := range files {
		f.Add(c.name, c.data)
	}
	f.Fuzz(func(t *testing.T, name, data string) { convert(t, name, data, Roles{}) })
}
