package markdown_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/markdown"
)

// document makes a parsed document of blocks such as "h2 Title" or "t a | b", and its small chunks.
func document(t testing.TB, blocks ...string) (*pipeline.Parsed, []pipeline.Chunk) {
	doc := &pipeline.Parsed{}
	for _, source := range blocks {
		kind, text, _ := strings.Cut(source, " ")
		b := pipeline.Block{
			Kind:  pipeline.BlockKind(strings.IndexByte("phltcq", kind[0])),
			Start: len(doc.Text),
			End:   len(doc.Text) + len(text),
		}
		if kind[0] == 'h' {
			b.Level = int(kind[1] - '0')
		}
		doc.Text, doc.Blocks = doc.Text+text+"\n\n", append(doc.Blocks, b)
	}
	chunks, err := chunk.Split(doc, chunk.Options{
		TargetWords:      10,
		MaxWords:         14,
		MaxBlockWords:    20,
		OverlapSentences: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	markdown.SetLayouts(doc.Blocks, chunks)
	return doc, chunks
}

// render renders a document in parts of n chunks.
func render(doc *pipeline.Parsed, chunks []pipeline.Chunk, n int) string {
	var out strings.Builder
	offset := 0
	for part := range slices.Chunk(chunks, n) {
		end := part[len(part)-1].End
		out.WriteString(markdown.Render(markdown.Part{Text: doc.Text[offset:end], Offset: offset, Chunks: part}))
		offset = end
	}
	return out.String()
}

const prose = "The stones turn all day. They are dressed in May. The wheel is oiled weekly. Nobody climbs on it. The gate is shut at night."

func TestBlocksBecomeMarkdownAcrossChunks_K4(t *testing.T) {
	doc, chunks := document(t, "h1 Mill",
		"p "+prose, "h3 Care", "l oil", "l 2. dress", "q Slowly.", "c if x {\n\t```\n}", "p # 5 is <b>no</b> heading")
	want := "# Mill\n\n" + prose + "\n\n### Care\n\n- oil\n2. dress\n\n> Slowly.\n\n````\nif x {\n\t```\n}\n````\n\n" + `\# 5 is \<b>no\</b> heading`
	if got := render(doc, chunks, 100); got != want || len(chunks) < 4 {
		t.Errorf("%d chunks:\n%s\nwant\n%s", len(chunks), got, want)
	}
	if got := render(
		doc,
		chunks,
		1,
	); !slices.Equal(strings.Fields(got), strings.Fields(want)) ||
		!strings.Contains(got, prose) {
		t.Errorf("in parts:\n%s", got)
	}
}

func TestTablesBecomeGrids_K4(t *testing.T) {
	for table, want := range map[string]string{
		"Item: Lamp; Price: 3\nItem: Rope; Shelf: B|1; Price: 4; per metre\nItem: Oil": "| Item | Shelf | Price |\n| --- | --- | --- |\n" +
			"| Lamp |  | 3 |\n| Rope | B\\|1 | 4; per metre |\n| Oil |  |  |",
		"(in millions)\nSales; 2025: 9\nCosts:\nLess: tax; 2025: (2)\nAudited.": "(in millions)\n\n|  | 2025 |\n| --- | --- |\n" +
			"| Sales | 9 |\n| Costs: |  |\n| Less: tax | (2) |\n\nAudited.",
		"| 2025\nAssets\nCurrent\nCash | 7\nAudited.\nIn euros.": "|  | 2025 |\n| --- | --- |\n| Assets |  |\n| Current |  |\n| Cash | 7 |\n\nAudited.\n\nIn euros.",
		"Room: 12\nFloor: 3":       "|  |  |\n| --- | --- |\n| Room | 12 |\n| Floor | 3 |",
		"| 2024 | 2025\nRye | | 7": "|  | 2024 | 2025 |\n| --- | --- | --- |\n| Rye |  | 7 |",
		"A: 1; B: 2\nC: 3; D: 4":   "| A | B |\n| --- | --- |\n| 1 | 2 |\n\n| C | D |\n| --- | --- |\n| 3 | 4 |",
	} {
		if doc, chunks := document(t, "t "+table); render(doc, chunks, 100) != want {
			t.Errorf("%s\nwant\n%s", render(doc, chunks, 100), want)
		}
	}
}

func TestALongTableIsOneGridAndEachPartHasItsHeader_K4(t *testing.T) {
	rows := "Item | Price"
	for i := range 30 {
		rows += fmt.Sprintf("\nlamp | %d", i)
	}
	doc, _ := document(t, "t "+rows)
	doc.Blocks[0].Header = len("Item | Price")
	chunks, _ := chunk.Split(doc, chunk.Options{TargetWords: 20, MaxWords: 24, MaxBlockWords: 24})
	markdown.SetLayouts(doc.Blocks, chunks)
	for n, want := range map[int]int{100: 1, 1: len(chunks)} {
		got := render(doc, chunks, n)
		if strings.Count(got, "| Item | Price |\n| --- | --- |\n") != want || strings.Count(got, "| lamp |") != 30 ||
			len(chunks) < 3 {
			t.Errorf("parts of %d chunks:\n%s", n, got)
		}
	}
}

func TestChunksOfEarlierReleasesGetHeadingsAndTables_K4(t *testing.T) {
	doc, chunks := document(t, "h1 Stock", "t Item: Lamp; Price: 3")
	chunks[0].Layout = ""
	if got, want := render(doc, chunks, 1), "# Stock\n\n| Item | Price |\n| --- | --- |\n| Lamp | 3 |"; got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

// Rendering never loses a word.
func FuzzRender(f *testing.F) {
	f.Add("a: 1; b: 2\nb: 3; a: 4; c | d\n| x", prose, uint8(0))
	f.Add("k: v\nk2: w\n\n: ; : \nx; y: z", "## a\n```", uint8(2))
	f.Fuzz(func(t *testing.T, table, text string, n uint8) {
		if !utf8.ValidString(table) || !utf8.ValidString(text) || len(table)+len(text) > 2000 {
			t.Skip()
		}
		doc, chunks := document(t, "h2 "+text, "t "+table, "p "+text, "c "+text, "l "+text)
		got := render(doc, chunks, int(n)+1)
		for _, r := range doc.Text {
			if unicode.IsLetter(r) && !strings.ContainsRune(got, r) {
				t.Fatalf("%q is missing in %q", r, got)
			}
		}
	})
}
