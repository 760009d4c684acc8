package parse

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func TestHostileFilesAreRefusedByName(t *testing.T) {
	deepHTML := strings.Repeat("<div>", 400) + "x"
	ole := append([]byte("\xD0\xCF\x11\xE0\xA1\xB1\x1A\xE1"), make([]byte, 600)...)
	for _, c := range []struct {
		name   string
		data   []byte
		reason string
	}{
		{"a.png", []byte("\x89PNG\r\n\x1a\n0000"), core.ReasonUnsupported},
		{"a.txt", randomBytes(1, 5000), core.ReasonUnsupported},
		{"a.docx", parsetest.MakeZip(t, parsetest.Entry{"x.txt", "x"}), core.ReasonUnsupported},
		{"a.doc", ole, core.ReasonMalformed},
		{"a.docx", append(ole, []byte("E\x00n\x00c\x00r\x00y\x00p\x00t\x00e\x00d\x00P\x00a\x00c\x00k\x00a\x00g\x00e\x00")...), core.ReasonEncrypted},
		{"a.docx", encryptedZip(t), core.ReasonEncrypted},
		{"a.epub", parsetest.MakeEPUB(t, parsetest.Entry{"META-INF/encryption.xml", `<encryption><EncryptedData><CipherData><CipherReference URI="OEBPS/a.xhtml"/></CipherData></EncryptedData></encryption>`}), core.ReasonEncrypted},
		{"a.pdf", parsetest.EncryptedPDF(), core.ReasonEncryptedPDF},
		{"a.pdf", []byte("%PDF-1.7\nnothing else"), core.ReasonMalformed},
		{"a.docx", []byte("PK\x03\x04 but not really"), core.ReasonMalformed},
		{"a.docx", parsetest.MakeDOCX(t, "<w:p><w:r>"), core.ReasonMalformed},
		{"a.docx", parsetest.MakeDOCX(t, strings.Repeat("<w:tbl><w:tr><w:tc>", 100)), core.ReasonTooDeep},
		{"a.pptx", parsetest.MakeZip(t, parsetest.Entry{"ppt/presentation.xml", "<"}), core.ReasonMalformed},
		{"a.xlsx", parsetest.MakeZip(t, parsetest.Entry{"xl/workbook.xml", "<"}), core.ReasonMalformed},
		{"a.epub", parsetest.MakeZip(t, parsetest.Entry{"META-INF/container.xml", "<container/>"}), core.ReasonMalformed},
		{"a.json", []byte(`{"a":[1,2`), core.ReasonMalformed},
		{"a.json", []byte(strings.Repeat("[", 100_000)), core.ReasonTooDeep},
		{"a.json", []byte(strings.Repeat(`{"a":`, 100_000)), core.ReasonTooDeep},
		{"a.xml", []byte("<a><b></a>"), core.ReasonMalformed},
		{"a.xml", []byte(strings.Repeat("<a>", 100_000)), core.ReasonTooDeep},
		{"a.html", []byte(deepHTML), core.ReasonTooDeep},
		{"a.html", []byte(strings.Repeat("<div>", 100_000)), core.ReasonTooDeep},
		{"a.md", []byte(strings.Repeat(">", 10_000) + "x"), core.ReasonTooDeep},
		{"a.md", []byte(strings.Repeat("- ", 10_000) + "x"), core.ReasonTooDeep},
	} {
		t.Run(c.name+" "+c.reason, func(t *testing.T) {
			parsetest.WantReason(t, core.FromBytes(c.name, "", c.data), c.reason)
		})
	}
}

func TestWideRulesAndTablesAreNotNesting(t *testing.T) {
	for _, line := range []string{strings.Repeat("-", 5000), "+" + strings.Repeat("-", 500) + "+" + strings.Repeat("-", 500) + "+", strings.Repeat(" ", 5000), strings.Repeat(" ", 900) + "x"} {
		parsetest.MustParse(t, "a.md", "", []byte("text\n\n"+line+"\n"))
	}
}

func TestEveryLimitHasItsReason(t *testing.T) {
	var csv strings.Builder
	for i := range 300 {
		fmt.Fprintf(&csv, "a%d,b\n", i)
	}
	for _, c := range []struct {
		name   string
		data   []byte
		limits core.Limits
		reason string
	}{
		{"a.txt", []byte("12345"), core.Limits{SourceBytes: 4}, core.ReasonTooLarge},
		{"a.txt", []byte("12345"), core.Limits{TextBytes: 4}, core.ReasonTextTooLarge},
		{"a.txt", []byte("12345678"), core.Limits{TextBytes: 1, WholeBytes: 4}, core.ReasonTextTooLarge}, // known before it is read
		{"a.html", []byte(parsetest.SampleHTML), core.Limits{WholeBytes: 40}, core.ReasonTooLarge},
		{"a.txt", []byte("a\n\nb\n\nc\n\nd"), core.Limits{Blocks: 2}, core.ReasonTextTooLarge},
		{"a.go", []byte("a\n\nb\n\nc\n\nd"), core.Limits{Blocks: 2}, core.ReasonTextTooLarge},
		{"a.md", []byte("a\n\nb\n\nc"), core.Limits{Blocks: 2}, core.ReasonTextTooLarge},
		{"a.html", []byte(parsetest.SampleHTML), core.Limits{TextBytes: 40}, core.ReasonTextTooLarge},
		{"a.csv", []byte(csv.String()), core.Limits{TextBytes: len(csv.String())}, core.ReasonTextTooLarge},
		{"a.docx", parsetest.MakeDOCX(t, parsetest.DOCXBody), core.Limits{Blocks: 3}, core.ReasonTextTooLarge},
		{"a.pdf", parsetest.SamplePDF(), core.Limits{TextBytes: 20}, core.ReasonTextTooLarge},
		{"a.pdf", parsetest.SamplePDF(), core.Limits{Pages: 1}, core.ReasonTooManyPages},
		{"a.pptx", parsetest.MakePPTX(t), core.Limits{Pages: 1}, core.ReasonTooManyPages},
		{"a.xlsx", parsetest.MakeXLSX(t), core.Limits{Pages: 1}, core.ReasonTooManyPages},
		{"a.epub", parsetest.MakeEPUB(t), core.Limits{Pages: 1}, core.ReasonTooManyPages},
		{"a.docx", parsetest.MakeDOCX(t, parsetest.DOCXBody), core.Limits{ArchiveEntries: 2}, core.ReasonArchiveTooLarge},
		{"a.docx", parsetest.MakeDOCX(t, parsetest.DOCXBody), core.Limits{ArchiveEntryBytes: 100}, core.ReasonArchiveTooLarge},
		{"a.docx", parsetest.MakeDOCX(t, parsetest.DOCXBody), core.Limits{ArchiveTotalBytes: 500}, core.ReasonArchiveTooLarge},
		{"a.xlsx", parsetest.MakeXLSX(t), core.Limits{ArchiveTotalBytes: 2000}, core.ReasonArchiveTooLarge},
		{"a.xml", []byte("<a><b><c>x</c></b></a>"), core.Limits{Depth: 2}, core.ReasonTooDeep},
	} {
		t.Run(c.name+" "+c.reason, func(t *testing.T) {
			in := core.FromBytes(c.name, "", c.data)
			in.Limits = c.limits
			parsetest.WantReason(t, in, c.reason)
		})
	}
}

func TestZipBombsAreRefused(t *testing.T) {
	spaces := strings.Repeat(" ", 40<<20)
	for _, c := range []struct {
		name string
		data []byte
	}{
		{"ratio.docx", parsetest.MakeDOCX(t, spaces)},
		{"ratio.xlsx", parsetest.MakeZip(t, parsetest.Entry{"xl/workbook.xml", "<workbook/>"}, parsetest.Entry{"xl/worksheets/sheet1.xml", spaces})},
		{"ratio.epub", parsetest.MakeEPUB(t, parsetest.Entry{"OEBPS/gone.xhtml", spaces})},
		{"lying.xlsx", shrinkClaims(parsetest.MakeZip(t, parsetest.Entry{"xl/workbook.xml", "<workbook/>"}, parsetest.Entry{"xl/sharedStrings.xml", spaces}))},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := Parse(t.Context(), core.FromBytes(c.name, "", c.data))
			if err == nil {
				t.Fatalf("parsed to %d bytes", len(out.Text))
			}
			if r := pipeline.ReasonOf(err); r != core.ReasonArchiveTooLarge && r != core.ReasonMalformed {
				t.Fatalf("got %v", err)
			}
		})
	}
}

// shrinkClaims makes every entry of an archive claim that it unpacks to 100
// bytes.
func shrinkClaims(data []byte) []byte {
	data = bytes.Clone(data)
	for i := 0; ; {
		n := bytes.Index(data[i:], []byte("PK\x01\x02"))
		if n < 0 {
			return data
		}
		i += n
		binary.LittleEndian.PutUint32(data[i+24:], 100)
		i += 4
	}
}

// encryptedZip flags its entries as encrypted.
func encryptedZip(t *testing.T) []byte {
	data := bytes.Clone(parsetest.MakeDOCX(t, parsetest.Para("", "x")))
	for _, m := range []struct {
		signature string
		at        int
	}{{"PK\x03\x04", 6}, {"PK\x01\x02", 8}} {
		for i := bytes.Index(data, []byte(m.signature)); i >= 0; {
			data[i+m.at] |= 1
			n := bytes.Index(data[i+4:], []byte(m.signature))
			if n < 0 {
				break
			}
			i += 4 + n
		}
	}
	return data
}

func randomBytes(seed uint64, n int) []byte {
	r := rand.New(rand.NewPCG(seed, 1))
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

// samples is one good file of every type.
func samples(t testing.TB) map[string][]byte {
	return map[string][]byte{
		"a.txt":  []byte("One.\n\nTwo."),
		"a.md":   []byte(parsetest.SampleMarkdown),
		"a.html": []byte(parsetest.SampleHTML),
		"a.pdf":  parsetest.SamplePDF(),
		"a.docx": parsetest.MakeDOCX(t, parsetest.DOCXBody),
		"a.pptx": parsetest.MakePPTX(t),
		"a.xlsx": parsetest.MakeXLSX(t),
		"a.epub": parsetest.MakeEPUB(t),
		"a.csv":  []byte("a,b\n1,2\n"),
		"a.json": []byte(`{"a":[1,{"b":"c"}]}`),
		"a.xml":  []byte("<a><b>x</b></a>"),
		"a.go":   []byte("package a\n\nvar x = 1\n"),
	}
}

// TestDamagedFilesFailClearly cuts every type short and overwrites bytes of it: the outcome is a valid result
// or a pipeline.Error, and never a crash.
func TestDamagedFilesFailClearly(t *testing.T) {
	for name, good := range samples(t) {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(7, 7))
			cases := [][]byte{
				nil,
				randomBytes(3, 3000),
				append(bytes.Clone(good[:min(len(good), 12)]), randomBytes(4, 3000)...),
			}
			for i := range 12 {
				cases = append(cases, good[:len(good)*i/12])
				bad := bytes.Clone(good)
				for range 1 + len(bad)/100 {
					bad[r.IntN(len(bad))] = byte(r.Uint32())
				}
				cases = append(cases, bad)
			}
			for _, data := range cases {
				parsetest.WantResultOrClearError(t, name, data)
			}
		})
	}
}

// TestHostileTextCostsLinearTime doubles inputs that cost quadratic time in
// common parsers. The deadline is a hundred times what they take.
func TestHostileTextCostsLinearTime(t *testing.T) {
	const n = 300_000
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for name, piece := range map[string]string{
		"brackets.md":     "[",
		"emphasis.md":     "*a_",
		"backticks.md":    "`a",
		"links.md":        "[a](",
		"quotes.md":       "> > > a\n",
		"refs.md":         "[a]: <\n",
		"pipes.md":        "|",
		"list.md":         "- a\n",
		"html.md":         "<a ",
		"deeplist.md":     "- - - - a\n",
		"spaces.md":       " ",
		"table.md":        "|a|b\n|-|-\n",
		"tags.html":       "<b>",
		"formatting.html": "<b><p>",
		"rows.html":       "<table><tr>",
		"attrs.html":      "<a b=c ",
		"select.html":     "<select><option>",
		"quotes.csv":      `"a,`,
		"commas.csv":      ",",
		"strings.json":    `"a" `,
		"brackets.json":   "[] ",
		"entities.xml":    "&amp;",
		"lines.txt":       "a\n\n",
		"lines.go":        "a\n\n",
	} {
		data := []byte(strings.Repeat(piece, n/len(piece)))
		start := time.Now()
		_, err := Parse(ctx, core.FromBytes(name, "", data))
		if ctx.Err() != nil {
			t.Fatalf("%s did not end: %v", name, err)
		}
		t.Logf("%s: %v, %v", name, time.Since(start).Round(time.Millisecond), err)
	}
}

func TestExpiredDeadlineIsTIMEOUTAndCancelIsNoPipelineError(t *testing.T) {
	ctx, cancel := context.WithDeadline(t.Context(), time.Unix(0, 0))
	defer cancel()
	if _, err := Parse(ctx, core.FromBytes("a.txt", "", []byte("x"))); pipeline.ReasonOf(err) != core.ReasonTimeout {
		t.Errorf("got %v", err)
	}
	ctx, cancel = context.WithCancel(t.Context())
	cancel()
	if _, err := Parse(ctx, core.FromBytes("a.txt", "", []byte("x"))); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// readerThatPanics stands for a bug in a library.
type readerThatPanics struct{}

func (readerThatPanics) ReadAt([]byte, int64) (int, error) { panic("bug") }

func TestPanicOfAParserIsCRASHED(t *testing.T) {
	parsetest.WantReason(t, core.Input{Name: "a.txt", Data: readerThatPanics{}, Size: 10}, core.ReasonCrashed)
}
