package questions

import (
	"reflect"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"granary.dev/granary/internal/domain/kb"
)

func TestFilesAreReadAsPeopleSaveThem_N3(t *testing.T) {
	want := []kb.TestQuestion{{Query: "Café, when?", Documents: []string{"a.md"}, Phrase: "at 9"}, {Query: "Why"}}
	wide, err := unicode.UTF16(
		unicode.LittleEndian,
		unicode.UseBOM,
	).NewEncoder().String(
		"Query\tFile\tPhrase\r\n\"Café, when?\"\ta.md\tat 9\r\nWhy\t\t\r\n",
	)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"marked.csv":  "\ufeffNo,Expected document,Question,Phrase\r\n1,a.md,\"Café, when?\",at 9\r\n2,,Why,\r\n,,,\r\n",
		"excel.CSV":   "sep=;\r\nquestion;document;phrase\r\nCaf\xe9, when?;a.md;at 9\r\nWhy;;",
		"titled.csv":  "Support questions, March;;\n;;\nExported by the help desk;;\nQuestion;Document;Phrase\nCafé, when?;a.md;at 9\nWhy;;\n",
		"titled.txt":  "The \"hard\" ones\n\nQuestion\tFile\tPhrase\nCafé, when?\ta.md\tat 9\nWhy\n",
		"bare.csv":    "\"Café, when?\", a.md, at 9\rWhy\r",
		"german.csv":  "Café, when?;a.md;at 9\nWhy;;\n",
		"unicode.txt": wide,
		"lines.txt":   "# ours\nCafé, when?\ta.md\tat 9\n\n Why \n",
		"list.json":   `[{"question": "Café, when?", "documents": ["a.md"], "phrase": "at 9", "id": 1}, "Why"]`,
		"rows.jsonl":  `{"query": "Café, when?", "document_id": "a.md", "phrase": "at 9"}` + "\n" + `{"query": "Why", "phrase": null}`,
		"-":           `{"questions": [{"query": "Café, when?", "documents": [{"id": "a.md"}], "phrase": "at 9"}, {"query": "Why"}], "revision": "7"}`,
	} {
		if got, err := Read(name, strings.NewReader(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func TestWhatCannotBeReadSaysWhy_N3(t *testing.T) {
	for _, c := range []struct{ name, text, why string }{
		{"q.txt", "\n", "0 questions"},
		{"q.txt", strings.Repeat("q\n", maxQuestions+1), "10001 questions"},
		{"q.xlsx", "PK\x03\x04\x00", "as CSV"},
		{"q.csv", "question,document\nwhen, and why,a.md", "line 2"},
		{"q.csv", "question,document\n\"when,a.md\nwhy,b.md", "line 2"},
		{"q.csv", "question,document\n,a.md", "entry 1 has no question"},
		{"q.json", `[{"question": "a"`, "not valid JSON"},
	} {
		if _, err := Read(c.name, strings.NewReader(c.text)); err == nil || !strings.Contains(err.Error(), c.why) {
			t.Errorf("want %q: %v", c.why, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("q.csv", "question;phrase\na;b")
	f.Add("-", `[{"query": "a"}]`)
	f.Fuzz(func(t *testing.T, name, text string) {
		if list, err := Read(name, strings.NewReader(text)); err == nil && (len(list) == 0 || list[0].Query == "") {
			t.Errorf("no error, and %+v", list)
		}
	})
}
