package textdoc

import (
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// headerEnd returns the offset at which the header of a Markdown table ends, or 0 if it has none. Markdown
// allows one header row, but converted documents often leave it empty and put the names in the next row, or add
// a second one in bold.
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

// startsWithHeader reports whether the first row of a Markdown table's body looks like a header.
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

// isBoldRow reports whether every cell that has text is bold.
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
