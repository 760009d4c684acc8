package pdf_test

import (
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/pipeline/parse/pdf"
)

func TestAPrecompiledModuleIsNotCompiledAgain(t *testing.T) {
	image, cache := parsetest.CacheDir(), t.TempDir()
	if err := pdf.Precompile(image); err != nil {
		t.Fatal(err)
	}

	// A start outside of a container, a first start, and a restart.
	for _, dir := range []string{filepath.Join(image, "missing"), image, image} {
		if err := pdf.LinkPrecompiled(dir, cache); err != nil {
			t.Fatal(err)
		}
	}

	p := parse.New(parse.Options{CacheDir: cache})
	defer func() { _ = p.Close() }()
	if _, err := p.Parse(t.Context(), parse.FromBytes("blank.pdf", "", []byte(pdf.Blank))); err != nil {
		t.Fatal(err)
	}

	entries, _ := filepath.Glob(filepath.Join(cache, "*", "*"))
	if len(entries) == 0 {
		t.Error("the cache is empty")
	}
	for _, entry := range entries {
		if _, err := os.Readlink(entry); err != nil {
			t.Errorf("the parser has compiled: %v", err)
		}
	}
}
