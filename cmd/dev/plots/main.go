// Command plots draws bar charts of the tables in a Markdown page, so that each figure is kept in one place.
// A table is drawn if an SVG image follows it. Each row gets a scale of its own, and a bar for each cell that starts with a number.
package main

import (
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	plottedTable  = regexp.MustCompile(`((?:\|.*\n){3,})\n!\[(.*)\]\((.*\.svg)\)`)
	leadingNumber = regexp.MustCompile(`^[\d,]*\.?\d+`)
)

func main() {
	if err := plot(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "plots:", err)
		os.Exit(1)
	}
}

func plot(pages []string) error {
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			return err
		}
		for _, m := range plottedTable.FindAllStringSubmatch(string(text), -1) {
			if err := os.WriteFile(
				filepath.Join(filepath.Dir(page), m[3]),
				[]byte(draw(m[2], parseTable(m[1]))),
				0o644,
			); err != nil {
				return err
			}
		}
	}
	return nil
}

// parseTable returns the header and the rows, escaped for XML.
func parseTable(table string) (rows [][]string) {
	for line := range strings.Lines(html.EscapeString(strings.NewReplacer("*", "", "`", "").Replace(table))) {
		rows = append(rows, strings.Split(strings.Trim(line, "| \n"), " | "))
	}
	return slices.Delete(rows, 1, 2)
}

func draw(title string, rows [][]string) string {
	const width, left, longest, line = 640, 170, 380, 20
	colors := []string{"#2f7d5b", "#6b9ac4", "#9aa0a6"}
	var b strings.Builder
	y := 28
	fmt.Fprintf(&b, "<text x='16' y='%d' font-size='16' font-weight='bold'>%s</text>\n", y, html.EscapeString(title))
	for _, row := range rows[1:] {
		y += line * 3 / 2
		fmt.Fprintf(&b, "<text x='16' y='%d' font-weight='bold'>%s</text>\n", y, row[0])
		values := make([]float64, len(row)-1)
		for i, cell := range row[1:] {
			// A cell without a number counts as 0.
			values[i], _ = strconv.ParseFloat(strings.ReplaceAll(leadingNumber.FindString(cell), ",", ""), 64)
		}
		for i, value := range values {
			if value > 0 {
				y += line
				length := int(longest * value / slices.Max(values))
				fmt.Fprintf(&b, "<text x='%d' y='%d' text-anchor='end'>%s</text>", left-8, y, rows[0][i+1])
				fmt.Fprintf(&b, "<rect x='%d' y='%d' width='%d' height='15' fill='%s'/>",
					left, y-12, length, colors[i%len(colors)])
				fmt.Fprintf(&b, "<text x='%d' y='%d'>%s</text>\n", left+length+6, y, row[i+1])
			}
		}
	}
	return fmt.Sprintf(
		"<svg xmlns='http://www.w3.org/2000/svg' width='%d' height='%d' font-family='sans-serif' font-size='13'>\n"+
			"<rect width='100%%' height='100%%' fill='white'/>\n%s</svg>\n",
		width,
		y+line,
		&b,
	)
}
