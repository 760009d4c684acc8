package parse

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"html"
	"slices"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
	"pgregory.net/rapid"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/markdown"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// storedChunks returns small chunks with their layouts, and the text that a reader assembles from them.
func storedChunks(t *testing.T, p *pipeline.Parsed) (chunks []pipeline.Chunk, text string) {
	chunks, err := chunk.Split(p, chunk.Options{TargetWords: 30, MaxWords: 40, MaxBlockWords: 50})
	if err != nil {
		t.Fatal(err)
	}
	markdown.SetLayouts(p.Blocks, chunks)
	markdown.SetCells(p.Blocks, chunks)

	for _, c := range chunks {
		text += strings.Repeat("\n", max(0, c.Start-len(text)))
		text += p.Text[len(text):c.End]
	}
	return chunks, text
}

// markdownRows returns the cells of a Markdown table, without its rule.
func markdownRows(table string) (rows [][]string) {
	for line := range strings.Lines(table) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "| ") && !strings.HasPrefix(line, "| --- |") {
			rows = append(rows, strings.Split(line[2:len(line)-2], " | "))
		}
	}
	return rows
}

func TestMarkdownHasTheColumnsOfTheFileWhateverItsCellsSay_K4(t *testing.T) {
	words := rapid.SampledFrom(
		[]string{"rye", "Owner: Bo", "Cause: cable;", "Fix: new.", ";", ":", "7", "für", "Notes:"},
	)
	cell := rapid.Map(rapid.SliceOfN(words, 0, 14), func(words []string) string { return strings.Join(words, " ") })
	names := []string{"Ticket", "Owner", "Cause: first; Fix: then", "Notes", "Due"}

	rapid.Check(t, func(rt *rapid.T) {
		want := [][]string{names}
		for i := range rapid.IntRange(1, 12).Draw(rt, "rows") {
			row := rapid.SliceOfN(cell, 3, 3).Draw(rt, "row")
			want = append(want, slices.Concat([]string{fmt.Sprint("T-", i)}, row, []string{fmt.Sprint(100 + i)}))
		}

		list := bytes.NewBufferString("sep=,\n")
		_ = csv.NewWriter(list).WriteAll(want)

		page := "<table><tr><th>" + strings.Join(names, "<th>")
		for _, row := range want[1:] {
			page += "<tr><td>" + strings.ReplaceAll(html.EscapeString(strings.Join(row, "\t")), "\t", "<td>")
		}

		for name, data := range map[string][]byte{"a.csv": list.Bytes(), "a.html": []byte(page)} {
			p := parsetest.MustParse(t, name, "", data)
			chunks, text := storedChunks(t, p)
			got := markdown.Render(markdown.Part{MediaType: p.MediaType, Text: text, Chunks: chunks})

			if rows := markdownRows(got); !slices.EqualFunc(rows, want, slices.Equal) {
				rt.Fatalf("%s:\n%s\nbecomes\n%s", name, p.Text, got)
			}
		}
	})
}

func TestEachPartOfAPlainTableHasItsHeader_K4(t *testing.T) {
	page := "<table><tr><td><b>Grain</b><td><b>Crumb</b><td><b>Taste</b>"
	for c := 'A'; c <= 'Z'; c++ {
		page += fmt.Sprintf("<tr><td>Rye %c<td>Cause: %[1]c; Fix: %[1]c<td>Sour %[1]c", c)
	}
	p := parsetest.MustParse(t, "a.html", "", []byte(page))

	chunks, text := storedChunks(t, p)
	if len(chunks) < 3 {
		t.Fatalf("%d chunks", len(chunks))
	}
	for i, c := range chunks {
		got := markdown.Render(markdown.Part{Text: text[c.Start:c.End], Offset: c.Start, Chunks: chunks[i : i+1]})
		rows := markdownRows(got)
		hasHeader := strings.HasPrefix(c.Text, "Grain | Crumb | Taste\nRye") && rows[0][1] == "Crumb"
		if !hasHeader || !strings.HasPrefix(rows[1][1], "Cause: ") ||
			len(rows[1]) != 3 {
			t.Errorf("the chunk %q becomes\n%s", c.Text, got)
		}
	}
}

func TestALongPlainRowWithoutAFirstCellKeepsItsColumns_K4(t *testing.T) {
	long := func(word string) string { return strings.Repeat(word+" ", 25) }
	page := "<table><tr><td>Grain<td>Crumb<td>Taste<tr><td>Rye<td>dark<td>sour<tr><td><td>" + long(
		"pale",
	) + "<td>" + long(
		"mild",
	)

	chunks, _ := storedChunks(t, parsetest.MustParse(t, "a.html", "", []byte(page)))
	last := chunks[len(chunks)-1].Text
	if header, _, _ := strings.Cut(last, "\n"); header != "Grain | Taste |" || strings.Contains(last, "pale") {
		t.Errorf("the last chunk is %q", last)
	}
}

func TestFieldsAboveAListNameNoColumnOfALaterPart_K9(t *testing.T) {
	for _, names := range []string{"Name,Role,Phone", "Miller,Shift,Stone"} { // a list, and a plain table
		page := "<table><tr><td>Project:<td>North Mill<td>Week 9<tr><td><b>" + strings.ReplaceAll(
			names,
			",",
			"</b><td><b>",
		) + "</b>"
		for c := 'A'; c <= 'Z'; c++ {
			page += fmt.Sprintf("<tr><td>Ida %c<td>Early %[1]c<td>Upper %[1]c", c)
		}

		chunks, text := storedChunks(t, parsetest.MustParse(t, "a.html", "", []byte(page)))
		last := chunks[len(chunks)-1:]
		got := markdown.Render(markdown.Part{Text: text[last[0].Start:], Offset: last[0].Start, Chunks: last})
		if strings.Join(markdownRows(got)[0], ",") != names {
			t.Errorf("the last part is\n%s", got)
		}
	}
}

func TestWhatStandsBesideOrBelowAListGetsNoneOfItsNames_K9(t *testing.T) {
	list := [][]any{{"Item", "Place", "Price"}, {"Rye", "Loft", 9}, {"Oats", "Shed", 7}, {"Bran", "Yard", 2}}
	for name, c := range map[string]struct {
		more         map[string][]any
		want, absent string
	}{
		"alone":            {nil, "Item: Bran; Place: Yard; Price: 2", " | "},
		"fields beside it": {map[string][]any{"E1": {"Hours", "all day"}, "E2": {"Rate", 22}}, "| Rate | 22", "Hours: Rate"},
		"a figure below":   {map[string][]any{"A6": {"Profit", 18485}}, "Profit | 18485", "Place: 18485"},
		"a further record": {map[string][]any{"A6": {"Spelt", "Barn", 4}}, "Item: Spelt; Place: Barn; Price: 4", " | "},
	} {
		f := excelize.NewFile()
		for i, row := range list {
			_ = f.SetSheetRow("Sheet1", fmt.Sprint("A", i+1), &row)
		}
		for cell, row := range c.more {
			_ = f.SetSheetRow("Sheet1", cell, &row)
		}
		data, _ := f.WriteToBuffer()

		text := parsetest.MustParse(t, "a.xlsx", "", data.Bytes()).Text
		if !strings.Contains(text, c.want) || strings.Contains(text, c.absent) {
			t.Errorf("%s:\n%s", name, text)
		}
	}
}

func TestChunksRepeatOnlyTheUsedColumnsOfALongHeader_K4(t *testing.T) {
	page := "<table><tr><td>Job<td>Miller<td>Shift"
	for day := range 60 {
		page += fmt.Sprint("<td>Day ", day)
	}
	for c := 'A'; c <= 'Z'; c++ {
		page += fmt.Sprintf("<tr><td>Sift %c<td>Ida %[1]c<td>Early %[1]c", c)
	}

	chunks, _ := storedChunks(t, parsetest.MustParse(t, "a.html", "", []byte(page)))
	for _, c := range chunks {
		hasRows := strings.Count(c.Text, "Sift")
		if hasRows > 0 && !strings.HasPrefix(c.Text, "Job | Miller | Shift\nSift") ||
			hasRows == 1 && c.Ordinal < len(chunks)-1 {
			t.Errorf("chunk %d is %q", c.Ordinal, c.Text)
		}
	}
}

func TestNoGuessAboutATableLosesACell_K9(t *testing.T) {
	texts := []string{
		"",
		"",
		core.Spanned,
		"\x01",
		"7",
		"2024",
		"1,5",
		"x",
		"Name",
		"Price",
		"Total",
		"Note:",
		":",
		"|",
		"#",
		"# #",
		"#: #",
		"[# #]",
	}

	rapid.Check(t, func(rt *rapid.T) {
		job := &core.Job{Ctx: t.Context(), Limits: core.DefaultLimits(), Uneven: new(bool)}
		table := core.TableText{List: rapid.Bool().Draw(rt, "declared"), Delimited: rapid.Bool().Draw(rt, "delimited")}

		// Each # becomes a word of its own.
		var words []string
		var rows []core.TableRow
		for _, cells := range rapid.SliceOfN(rapid.SliceOfN(rapid.SampledFrom(texts), 0, 7), 1, 40).Draw(rt, "rows") {
			for i := range cells {
				for strings.Contains(cells[i], "#") {
					n := len(words)
					words = append(words, fmt.Sprintf("w%c%cq", 'a'+n/26, 'a'+n%26))
					cells[i] = strings.Replace(cells[i], "#", words[n], 1)
				}
			}
			bold := core.Emphasis{Bold: rapid.IntRange(0, 3).Draw(rt, "bold") == 0}
			rows = append(rows, core.TableRow{Cells: cells, Emphasis: slices.Repeat([]core.Emphasis{bold}, len(cells))})
		}

		var err error
		b := job.NewBuilder()
		if heads := rapid.IntRange(-2, 3).Draw(rt, "heads"); heads >= core.RowHeaders {
			err = b.LaidOutTable(rows, heads)
		} else {
			for _, row := range rows {
				err = errors.Join(err, table.Add(job.Limits, row))
			}
			err = errors.Join(err, b.AddTableText(&table))
		}

		p := b.Done(core.TypePlain)
		if err := errors.Join(err, core.Check(p)); err != nil {
			rt.Fatal(err)
		}

		chunks, text := storedChunks(t, p)
		rendered := markdown.Render(markdown.Part{Text: text, Chunks: chunks})
		for _, word := range words {
			if !strings.Contains(p.Text, word) || !strings.Contains(rendered, word) {
				rt.Fatalf("%s is missing from\n%s\nor from\n%s", word, p.Text, rendered)
			}
		}
	})
}
