package golden

import (
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/markdown"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

var update = flag.Bool("update", false, "rewrite the golden files")

func TestMain(m *testing.M) {
	os.Exit(parsetest.Main(m, parse.New(parse.Options{CacheDir: parsetest.CacheDir()})))
}

func read(t testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestFilesGiveTheirBlocksAndMarkdown_K4(t *testing.T) {
	const libreOffice = " report.odt report.doc report.rtf report.html report.epub stock.ods stock.xls visit.odp visit.ppt"
	for name := range strings.FieldsSeq("report.docx stock.xlsx visit.pptx price.rtf prices.eml stock.csv filing.html notes.enex guide.mdx slack.json" + libreOffice) {
		t.Run(name, func(t *testing.T) {
			p := parsetest.MustParse(t, "mill/"+name, "", read(t, name))
			chunks, err := chunk.Split(p, chunk.Options{TargetWords: 20, OverlapSentences: 1})
			if err != nil {
				t.Fatal(err)
			}
			markdown.SetLayouts(p.Blocks, chunks)
			got := fmt.Sprintf("title %q, warnings %q\n\n%s\n%s\n", p.Title, p.Warnings, parsetest.Outline(p),
				strings.TrimSpace(markdown.Render(markdown.Part{MediaType: p.MediaType, Text: p.Text, Chunks: chunks})))
			if *update {
				os.WriteFile(filepath.Join("testdata", name+".golden"), []byte(got), 0o644)
			}
			if want := string(read(t, name+".golden")); got != want {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

func TestEachChunkOfASheetHasItsTitleAndHeader_K4(t *testing.T) {
	table := "Tonnes ground,,\nGrain of the delivery,Weight on arrival,Weight after drying\n"
	for i := range 200 {
		table += fmt.Sprintf("rye,%d,%d\n", 1000+i, 900+i)
	}
	for limit, row := range map[int]string{1 << 20: "Weight after drying: 1099", 2 * len(table): "rye | 1199 | 1099"} {
		in := core.FromBytes("a.csv", "", []byte(table))
		in.Limits.TextBytes = limit
		p, err := parsetest.Parser.Parse(t.Context(), in)
		if err != nil || !strings.HasSuffix(p.Text, row) {
			t.Fatalf("within %d bytes: %v, %v", limit, p, err)
		}
		chunks, err := chunk.Split(p, chunk.DefaultOptions())
		if err != nil || len(chunks) < 5 {
			t.Fatal(len(chunks), err)
		}
		for _, c := range chunks {
			if !strings.HasPrefix(c.Text, "Tonnes ground\n") || !strings.Contains(c.Text, "Weight on arrival") {
				t.Errorf("within %d bytes, chunk %d is %.80q", limit, c.Ordinal, c.Text)
			}
		}
	}
	in := core.FromBytes("a.csv", "", []byte(table))
	in.Limits.TextBytes = len(table)
	parsetest.WantReason(t, in, core.ReasonTextTooLarge)
}

func TestAUnitCoversTheTablesThatFollowIt_K4(t *testing.T) {
	table := func(name string) string {
		return "<table><tr><th>Item<th>2025" + strings.Repeat("<tr><td>"+name+" of the mill<td>1,200", 30) + "</table>"
	}
	page := "<p>Sales and costs were as follows (in millions):" + table(
		"sales",
	) + table(
		"costs",
	) + "<p>The staff has grown this year." + table(
		"staff",
	)
	chunks, err := chunk.Split(parsetest.MustParse(t, "a.html", "", []byte(page)), chunk.Options{
		TargetWords:   40,
		MaxWords:      50,
		MaxBlockWords: 50,
	})
	if err != nil || len(chunks) < 9 {
		t.Fatal(len(chunks), err)
	}
	for _, c := range chunks {
		if staff := strings.Contains(c.Text, "staff"); staff == strings.Contains(c.Text,
			"in millions") && (!staff || !strings.Contains(c.Text, "costs of")) {
			t.Errorf("chunk %d is %.80q", c.Ordinal, c.Text)
		}
	}
}

func TestOnlyTheOutermostFileIsAnArchive_K4(t *testing.T) {
	for _, data := range []string{string(parsetest.MakeZip(t, parsetest.Entry{Name: "a.txt", Data: "x"})), "\x1F\x8B\x08\x00",
		"a.pdf" + strings.Repeat("\x00", 252) + "ustar\x0000" + strings.Repeat("\x00", 247) + "%PDF-1.4 1 0 obj"} {
		if p := parsetest.MustParse(t, "a", "", []byte(data)); !p.IsArchive() {
			t.Errorf("%.8q is %s", data, p.MediaType)
		}
	}
}

func TestTheFilesOfAnAttachedArchiveArePartOfTheEmail_K4(t *testing.T) {
	inner := parsetest.MakeZip(t, parsetest.Entry{Name: "b.md", Data: "# Oats\n\nTwo sacks."})
	archive := parsetest.MakeZip(
		t,
		parsetest.Entry{Name: "a.txt", Data: "Rye."},
		parsetest.Entry{Name: "bad.json", Data: "{"},
		parsetest.Entry{Name: "in.zip", Data: string(inner)},
	)
	mail := []byte(
		"From: a@example.com\nSubject: Flour\nContent-Type: application/zip; name=a.zip\nContent-Transfer-Encoding: base64\n\n" + base64.StdEncoding.EncodeToString(
			archive,
		),
	)
	p := parsetest.MustParse(t, "a.eml", "", mail)
	if p.IsArchive() ||
		!strings.HasSuffix(
			strings.TrimSpace(parsetest.Outline(p)),
			"h2 a.zip\nh3 a.txt\np Rye.\nh3 in.zip/b.md\nh4 # Oats\np Two sacks.",
		) ||
		len(p.Warnings) != 1 ||
		!strings.Contains(p.Warnings[0], `"bad.json" was skipped`) {
		t.Errorf("%s with warnings %q:\n%s", p.MediaType, p.Warnings, parsetest.Outline(p))
	}
	in := core.FromBytes("a.eml", "", mail)
	in.Limits.ArchiveEntryBytes = 100
	if p, err := parsetest.Parser.Parse(t.Context(), in); err != nil || strings.Contains(p.Text, "Rye") ||
		len(p.Warnings) != 1 {
		t.Errorf("an archive beyond the limit gives %+v, %v", p, err)
	}
}

func fuzzFile(f *testing.F, name string) {
	f.Add(read(f, name))
	f.Fuzz(func(t *testing.T, data []byte) { parsetest.WantResultOrClearError(t, name, data) })
}

func FuzzEvernote(f *testing.F)      { fuzzFile(f, "notes.enex") }
func FuzzSlack(f *testing.F)         { fuzzFile(f, "slack.json") }
func FuzzMDX(f *testing.F)           { fuzzFile(f, "guide.mdx") }
func FuzzLaidOutTables(f *testing.F) { fuzzFile(f, "filing.html") }
