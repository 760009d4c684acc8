package textdoc

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// headerEnd is where the lines that name the columns of a Markdown table end.
// Markdown allows one such line. What was converted from other formats often
// leaves it empty and goes on with the names, or has a second one in bold.
func headerEnd(src string, table pipeline.Block) int {
	names, _, _ := strings.Cut(src[table.Start:table.End], "\n")
	rule := nextLine(src, table.Start+len(names))
	end := table.Start + len(names) + 1 + len(rule)
	if !isDelimiterRow(rule) || end > table.End {
		return 0
	}
	row := nextLine(src, end)
	more, blank := end+1+len(row), strings.Trim(names, " >\t\r|") == ""
	switch {
	case more < table.End && (isBoldRow(row) || blank && startsWithHeader(src[end+1:table.End])):
		return more
	case blank:
		return 0
	}
	return end
}

// startsWithHeader tells whether the first of the lines of a Markdown table may name its columns.
func startsWithHeader(body string) bool {
	var rows [][]string
	for line := range strings.Lines(body) {
		line = strings.NewReplacer(`\|`, "", "*", "").Replace(strings.Trim(line, " >\t\r\n"))
		if row := strings.SplitN(line, "|", core.HeaderScanColumns); core.Filled(row) > 0 {
			rows = append(rows, row)
		}
		if len(rows) == core.HeaderScanRows {
			break
		}
	}
	h := core.FindHeader(rows)
	return h.From == 0 && h.To > 0 && !h.Doubtful
}

// isBoldRow tells whether every cell that has text is bold.
func isBoldRow(row string) bool {
	filled := 0
	for cell := range strings.SplitSeq(row, "|") {
		cell = strings.Trim(cell, " >\t\r")
		if cell == "" {
			continue
		}
		if len(cell) < 5 || cell[:2] != "**" && cell[:2] != "__" || !strings.HasSuffix(cell, cell[:2]) {
			return false
		}
		filled++
	}
	return filled > 1
}
