package pdf

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// TestGoldenPDFs_K4 reads the files that testdata/make.py wrote. A line of = ends a table's header.
func TestGoldenPDFs_K4(t *testing.T) {
	files, err := filepath.Glob("testdata/*.pdf")
	if err != nil || len(files) == 0 {
		t.Fatalf("no samples: %v", err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		p := parsetest.MustParse(t, file, "", data)
		outline := strings.Split(parsetest.Outline(p), "\n")
		for i, b := range p.Blocks {
			if b.Header > 0 {
				header := strings.ReplaceAll(p.Text[b.Start:b.Header], "\n", "⏎")
				outline[i] = strings.Replace(outline[i], header, header+"⏎=", 1)
			}
		}
		got := strings.ReplaceAll(strings.Join(append(outline, p.Warnings...), "\n"), "⏎", "\n\t")
		if *update {
			if err := os.WriteFile(file+".golden", []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if want, err := os.ReadFile(file + ".golden"); err != nil || got != string(want) {
			t.Errorf("%s differs from its golden file (%v):\n%s", file, err, got)
		}
	}
}
