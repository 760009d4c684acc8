package chunk_test

import (
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"pgregory.net/rapid"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

// check verifies every invariant in the package documentation.
func check(fail func(string, ...any), doc *pipeline.Parsed, opt chunk.Options) {
	chunks, err := chunk.Split(doc, opt)
	if err != nil {
		fail("split: %v", err)
		return
	}
	covered, lastStart, repeated := 0, -1, 0
	for i, c := range chunks {
		switch {
		case c.Ordinal != i:
			fail("chunk %d has ordinal %d", i, c.Ordinal)
		case c.Start >= c.End || !strings.HasSuffix(c.Text, doc.Text[c.Start:c.End]):
			fail("chunk %d: text does not end with [%d:%d]", i, c.Start, c.End)
		case len(c.Text) > c.End-c.Start && !insideTable(doc, c.Start) && !aboveTable(doc, c.Start):
			fail("chunk %d repeats %q outside a table", i, c.Text[:len(c.Text)-(c.End-c.Start)])
		case onAnotherPage(doc, c):
			fail("chunk %d has text that is not on its page %d", i, c.Page)
		case !utf8.ValidString(c.Text):
			fail("chunk %d is cut inside a rune", i)
		case c.Start <= lastStart || i > 0 && c.End <= chunks[i-1].End:
			fail("chunk %d does not advance", i)
		case c.Start > covered && blank(doc.Text[covered:c.Start]) != "":
			fail("text lost before chunk %d: %q", i, doc.Text[covered:c.Start])
		case strings.TrimSpace(c.Text) != strings.TrimLeft(c.Text, " \t") && !insideCode(doc, c.End):
			fail("chunk %d has white space around it", i)
		case strings.TrimLeft(c.Text,
			" \t") != c.Text && c.Kind != pipeline.BlockCode && c.Kind != pipeline.BlockParagraph &&
			c.Kind != pipeline.BlockFigure:
			fail("chunk %d of kind %d is indented", i, c.Kind)
		}
		repeated += len(c.Text) - (c.End - c.Start)
		words, limit := chunk.Words(c.Text), opt.MaxWords
		if c.Kind == pipeline.BlockTable || c.Kind == pipeline.BlockCode || c.Kind == pipeline.BlockFigure {
			limit = opt.MaxBlockWords
		}
		if words > limit {
			fail("chunk %d has %d words, limit %d", i, words, limit)
		}
		covered, lastStart = c.End, c.Start
	}
	if repeated > 4*len(doc.Text) {
		fail("%d bytes are repeated, the text has %d", repeated, len(doc.Text))
	}
	if rest := blank(doc.Text[covered:]); rest != "" {
		fail("text lost at the end: %q", rest)
	}
}

func insideTable(doc *pipeline.Parsed, at int) bool {
	return slices.ContainsFunc(doc.Blocks, func(b pipeline.Block) bool {
		return b.Kind == pipeline.BlockTable && b.Start < at && at < b.End
	})
}

// aboveTable reports whether a table begins at an offset or after it.
func aboveTable(doc *pipeline.Parsed, at int) bool {
	return slices.ContainsFunc(doc.Blocks, func(b pipeline.Block) bool {
		return b.Kind == pipeline.BlockTable && b.Start >= at
	})
}

func onAnotherPage(doc *pipeline.Parsed, c pipeline.Chunk) bool {
	return slices.ContainsFunc(doc.Blocks, func(b pipeline.Block) bool {
		from, to := max(b.Start, c.Start), min(b.End, c.End)
		return b.Page != c.Page && from < to && blank(doc.Text[from:to]) != ""
	})
}

// blank returns s without white space.
func blank(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return -1
		}
		return r
	}, s)
}

func TestC4_InvariantsHoldForAnyDocument(t *testing.T) {
	word := rapid.OneOf(
		rapid.StringMatching(`[A-Za-zäß]{1,9}[.,!?]?`),
		rapid.SampledFrom(
			[]string{"e.g.", "粮仓。", "小麦", "ข้าวสาลี", "…", "a_b.c", "\n\n", "\n", "|", "\u2029", "\u200b", "”", "."},
		),
		rapid.SampledFrom([]string{"\n2025\n", "\n(in millions)\n", "a | 1 | 2\n", "|"}),
		rapid.StringN(0, 12, -1),
		rapid.Map(rapid.IntRange(1, 400), func(n int) string { return strings.Repeat("z", n) }),
	)
	rapid.Check(t, func(t *rapid.T) {
		doc := &pipeline.Parsed{}
		var b strings.Builder
		for range rapid.IntRange(0, 12).Draw(t, "blocks") {
			text := strings.ToValidUTF8(strings.Join(rapid.SliceOfN(word, 0, 60).Draw(t, "words"), " "), "?")
			start := b.Len()
			b.WriteString(text)
			header := 0
			if cut := rapid.IntRange(0, len(text)).Draw(t, "header"); cut > 0 && onRune(text, cut) {
				header = start + cut
			}
			if rapid.IntRange(0, 3).Draw(t, "covered") > 0 {
				doc.Blocks = append(doc.Blocks, pipeline.Block{
					Header: header,
					Page:   len(doc.Blocks) / 3,
					Kind:   pipeline.BlockKind(rapid.IntRange(0, 6).Draw(t, "kind")),
					Level:  rapid.IntRange(0, 7).Draw(t, "level"), Start: start, End: b.Len(),
				})
				if last := &doc.Blocks[len(doc.Blocks)-1]; last.Kind == pipeline.BlockFigure {
					last.Figure = &pipeline.Figure{ID: "f"}
				}
			}
			b.WriteString(rapid.SampledFrom([]string{"", " ", "\n", "\n\n"}).Draw(t, "gap"))
		}
		doc.Text = b.String()
		target := rapid.IntRange(chunk.MinTargetWords, 60).Draw(t, "target")
		most := target + rapid.IntRange(0, 40).Draw(t, "max")
		opt := chunk.Options{
			TargetWords: target, MaxWords: most, MaxBlockWords: most + rapid.IntRange(0, 60).Draw(t, "block"),
			OverlapSentences: rapid.IntRange(0, 3).Draw(t, "overlap"),
		}
		check(t.Fatalf, doc, opt)
	})
}

func FuzzSplit(f *testing.F) {
	f.Add("Title\n\nSome text. More text! 粮仓。", uint8(0), uint16(5), uint16(9))
	f.Add(strings.Repeat("Dr. J. said e.g. this. ", 40), uint8(3), uint16(0), uint16(200))
	f.Fuzz(func(t *testing.T, text string, kind uint8, a, b uint16) {
		text = strings.ToValidUTF8(text, "?")
		doc := &pipeline.Parsed{Text: text}
		start, end := min(int(a), len(text)), min(int(b), len(text))
		if start <= end && onRune(text, start) && onRune(text, end) {
			doc.Blocks = []pipeline.Block{{
				Kind:  pipeline.BlockKind(kind % 6),
				Level: int(kind % 9),
				Start: start,
				End:   end,
			}}
			if header := (start + end) / 2; kind > 128 && onRune(text, header) {
				doc.Blocks[0].Header = header
			}
		}
		check(t.Fatalf, doc, chunk.Options{
			TargetWords:      12,
			MaxWords:         18,
			MaxBlockWords:    25,
			OverlapSentences: int(kind % 4),
		})
	})
}

func onRune(s string, i int) bool { return i == len(s) || utf8.RuneStart(s[i]) }

func BenchmarkSplit(b *testing.B) {
	doc := build(heading(1, "Grain"), para(prose(700)))
	b.SetBytes(int64(len(doc.Text)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := chunk.Split(doc, chunk.Options{}); err != nil {
			b.Fatal(err)
		}
	}
}

func insideCode(doc *pipeline.Parsed, at int) bool {
	for _, b := range doc.Blocks {
		if b.Kind == pipeline.BlockCode && b.Start < at && at < b.End {
			return true
		}
	}
	return false
}
