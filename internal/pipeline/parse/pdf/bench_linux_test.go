package pdf

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// BenchmarkParseWithoutFigures reports the CPU time for PDFs in which the search for figures finds nothing. Shaded
// tables are its worst case. GRANARY_BENCH_PDFS adds the files that match a pattern.
func BenchmarkParseWithoutFigures(b *testing.B) {
	const pages = 20

	var prose, tables []string
	for page := range pages {
		line := fmt.Sprintf("Grain from silo %d is dried, cleaned and weighed before it goes to the mill and", page)
		prose = append(prose, pdfLines(380, slices.Repeat([]string{line}, 30)...))
		tables = append(tables, shadedPage(page))
	}
	names := []string{"prose", "tables"}
	files := [][]byte{pdfSample{pages: prose}.bytes(), pdfSample{pages: tables}.bytes()}

	paths, err := filepath.Glob(os.Getenv("GRANARY_BENCH_PDFS"))
	if err != nil {
		b.Fatal(err)
	}
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			b.Fatal(err)
		}
		names = append(names, filepath.Base(path))
		files = append(files, data)
	}

	parse := func(b *testing.B, data []byte) {
		if _, err := parsetest.Parser.Parse(b.Context(), core.FromBytes("a.pdf", "", data)); err != nil {
			b.Fatal(err)
		}
	}
	parse(b, files[0]) // loads the PDF module

	for i, data := range files {
		b.Run(names[i], func(b *testing.B) {
			start := cpuTime(b)
			for b.Loop() {
				parse(b, data)
			}
			b.ReportMetric((cpuTime(b)-start).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}

// shadedPage draws a table with a box behind each cell. It lies elsewhere on each page, or it would be dropped early
// as part of the page's template.
func shadedPage(page int) string {
	var out strings.Builder
	for row := range 25 {
		for column := range 5 {
			x, y := 20+70*column+page, 370-14*row
			fmt.Fprintf(&out, "0.9 g %d %d 70 13 re f 0 g\n", x, y-3)
			out.WriteString(pdfAt("F1", x+4, y, fmt.Sprintf("%d,%03d", page+row, 37*column*row)))
		}
	}
	return out.String()
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
