package chunk_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

// headed returns a Markdown table with the given column names and rows.
func headed(names []string, rows ...string) *pipeline.Parsed {
	header := "| " + strings.Join(names, " | ") + " |\n|" + strings.Repeat("---|", len(names))
	doc := build(table(header + "\n" + strings.Join(rows, "\n")))
	doc.Blocks[0].Header = len(header)
	return doc
}

func TestC4_LaterPartsOfATableRepeatItsHeader(t *testing.T) {
	var rows []string
	for i := range 100 {
		rows = append(rows, fmt.Sprintf("| FUND-%03d | Norwood Trust | %d |", i, i))
	}
	doc := headed([]string{"Code", "Holder", "Share percent"}, rows...)
	header := doc.Text[:doc.Blocks[0].Header] + "\n"
	chunks := split(t, doc, chunk.DefaultOptions())
	if len(chunks) < 5 {
		t.Fatalf("%d chunks", len(chunks))
	}
	var seen []string
	for i, c := range chunks {
		if !strings.HasPrefix(c.Text, header) || strings.Count(c.Text, header) != 1 {
			t.Errorf("chunk %d begins with %.60q", i, c.Text)
		}
		if own := doc.Text[c.Start:c.End]; i > 0 && c.Text != header+own {
			t.Errorf("chunk %d is not its header and [%d:%d]", i, c.Start, c.End)
		}
		seen = append(seen, strings.Split(strings.TrimPrefix(c.Text, header), "\n")...)
		if w := chunk.Words(c.Text); w > 150 {
			t.Errorf("chunk %d has %d words", i, w)
		}
	}
	if !slices.Equal(seen, rows) {
		t.Error("rows are missing, cut or there twice")
	}
}

func TestC4_ATableWiderThanAChunkIsCutBetweenCellsUnderTheirNames(t *testing.T) {
	names := []string{"Code"}
	for i := range 90 {
		names = append(names, fmt.Sprintf("Month %d kEUR", i))
	}
	var rows []string
	for r := range 4 {
		row := fmt.Sprintf("| F-%d |", r)
		for i := range 90 {
			row += fmt.Sprintf(" %d |", r*1000+i)
		}
		rows = append(rows, row)
	}
	found := 0
	for _, c := range split(t, headed(names, rows...), chunk.DefaultOptions()) {
		lines := strings.Split(c.Text, "\n")
		if len(lines) != 3 {
			continue // the header itself
		}
		head, values := strings.Split(lines[0], "|"), strings.Split(lines[2], "|")
		if strings.TrimSpace(head[1]) != "Code" || !strings.HasPrefix(lines[2], "| F-") {
			t.Errorf("a part does not name its row: %.50q over %.50q", lines[0], lines[2])
		}
		for i, v := range values[2:] {
			var r, month int
			if n, _ := fmt.Sscanf(values[1]+v, " F-%d %d", &r, &month); n == 2 {
				if want := fmt.Sprintf(" Month %d kEUR ", month-r*1000); head[i+2] != want {
					t.Fatalf("%s stands under %q", v, head[i+2])
				}
				found++
			}
		}
	}
	if found != 4*90 {
		t.Errorf("%d of 360 cells stand under their names", found)
	}
}

func TestC4_ALongCellIsCutBetweenSentencesWithItsRowAndColumn(t *testing.T) {
	doc := headed([]string{"Id", "Title", "Text"}, "| R1 | Short | "+prose(60)+" |", "| R2 | Other | x |")
	chunks := split(t, doc, chunk.DefaultOptions())
	last := len(chunks) - 1
	for _, c := range chunks[1:last] {
		if !strings.HasPrefix(c.Text, "| Id | Text |\n|--- |--- |\n| R1 | Sentence") ||
			!strings.HasSuffix(strings.TrimRight(c.Text, " |"), "oats.") {
			t.Errorf("%.60q … %q", c.Text, c.Text[len(c.Text)-20:])
		}
	}
	if want := doc.Text[:doc.Blocks[0].Header] + "\n| R2 | Other | x |"; last < 3 || chunks[last].Text != want {
		t.Errorf("the last of %d is %q", last+1, chunks[last].Text)
	}
	// Rows in "name: value" form are split the same way.
	doc = build(table("Id: R1; Text: " + prose(60) + "\nId: R2; Text: x"))
	if c := split(t, doc, chunk.DefaultOptions())[1]; !strings.HasPrefix(c.Text, "Id: R1; Text: Sentence") {
		t.Errorf("%.60q", c.Text)
	}
}

// A header that is large beside its rows must not make the text many times longer.
func TestC4_RepeatedHeadersAreBounded(t *testing.T) {
	rows := strings.Split(strings.Repeat("|1|2|\n", 20_000), "\n")
	for _, name := range []string{strings.Repeat("wide ",
		70), strings.Repeat("wide ", 400), "a" + strings.Repeat(" ", 10_000) + "b"} {
		doc := headed([]string{name, "b"}, rows...)
		total := 0
		for _, c := range split(t, doc, chunk.DefaultOptions()) {
			total += len(c.Text)
		}
		if total > 5*len(doc.Text) {
			t.Errorf("%d bytes became %d", len(doc.Text), total)
		}
	}
}

func TestC4_CodeIsCutBetweenStatementsAndKeepsItsIndentation(t *testing.T) {
	repeat := func(before, part, after string) string {
		var b strings.Builder
		b.WriteString(before)
		for i := range 60 {
			b.WriteString(strings.ReplaceAll(part, "$", fmt.Sprint(i)))
		}
		return b.String() + after
	}
	for name, c := range map[string]struct{ code, first string }{
		"a long function of Python": {repeat("def run(p):\n",
			"    if p > $:\n        close($)\n        log($)\n", "    return p"), "    if p > "},
		"methods of Python": {repeat("class Mill:\n", "    # Step $ grinds.\n    @step($)\n    def grind_$(self):\n        turn($)\n\n        stop($)\n\n", ""), "    # Step "},
		"Go, with tabs": {repeat("func run(p int) {\n",
			"\tif p > $ {\n\t\tclose($)\n\t} else {\n\t\topen($)\n\t}\n", "}"), "\tif p > "},
		"JavaScript": {repeat("run(() => {\n",
			"  on('$', (x) => {\n    close(x);\n    open(x);\n  });\n", "});"), "  on('"},
		"SQL": {repeat("", "SELECT a, b\nFROM t\nJOIN u ON t.id = u.id\nWHERE a > $;\n",
			""), "SELECT a"},
		"YAML": {repeat("services:\n", "  s$:\n    image: a/$\n    ports:\n      - $\n",
			""), "  s"},
		"braces on their own line": {repeat("", "int f$(int a)\n{\n\tif (a)\n\t{\n\t\tg($);\n\t}\n}\n", ""), "int f"},
		"Markdown's fence": {repeat("```python\ndef run(p):\n",
			"    if p > $:\n        close($)\n", "```"), "    if p > "},
	} {
		t.Run(name, func(t *testing.T) {
			c.code = strings.TrimRight(c.code, "\n")
			chunks := split(t, build(para("This is how."), code(c.code)), chunk.DefaultOptions())
			if len(chunks) < 3 {
				t.Fatalf("%d chunks", len(chunks))
			}
			for i, k := range chunks[1:] {
				if !strings.HasPrefix(k.Text, c.first) {
					t.Errorf("chunk %d begins with %.60q", i+1, k.Text)
				}
			}
		})
	}
}

func TestC4_IndentedCodeBlocksKeepTheIndentationOfTheirFirstLine(t *testing.T) {
	const text = "    first\n      second"
	if chunks := split(t, build(code(text)), chunk.DefaultOptions()); chunks[0].Text != text {
		t.Errorf("%q", chunks[0].Text)
	}
}

func TestL3_TheChunksOfLongCodeAreItsLines(t *testing.T) {
	text := strings.Repeat("  def f(a):\n\treturn a + 1 \n\n\n", 100) + "f(1)"

	var parts []string
	for _, c := range split(t, build(code(text)), chunk.DefaultOptions()) {
		parts = append(parts, c.Text)
	}
	if len(parts) < 3 || strings.Join(parts, "\n") != text {
		t.Errorf("%q", parts)
	}
}

func BenchmarkSplitTablesAndCode(b *testing.B) {
	doc := headed(
		[]string{"Code", "Holder", "Share"},
		strings.Split(strings.Repeat("| FUND-001 | Norwood Trust | 17 |\n", 1000), "\n")...)
	start := len(doc.Text) + 1
	doc.Text += "\n" + strings.Repeat("    if p > 1:\n        close(p)\n\n", 1000)
	doc.Blocks = append(doc.Blocks, pipeline.Block{Kind: pipeline.BlockCode, Start: start, End: len(doc.Text)})
	b.SetBytes(int64(len(doc.Text)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := chunk.Split(doc, chunk.Options{}); err != nil {
			b.Fatal(err)
		}
	}
}
