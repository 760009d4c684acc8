package versions

import (
	"crypto/sha256"
	"encoding/json"
	"flag"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "record that the readers give the text of the last release, or were raised")

const baselineFile = "testdata/baseline.json"

// baseline has the versions of the last release, and the hashes of code that is known to give its text.
type baseline struct {
	Release  string
	Versions map[string]int
	Code     map[string]string
}

// readers has each reader's version, and its packages besides core.
var readers = map[string]struct {
	version  int
	packages string
}{
	"pdf":      {pdf, "pdf pdf/* textdetect"},
	"word":     {word, "office textdetect"},
	"slides":   {slides, "office textdetect"},
	"sheets":   {sheets, "office"},
	"csv":      {csv, "textdoc charsetguess"},
	"html":     {html, "htmldoc charsetguess"},
	"markup":   {markup, "textdoc charsetguess"},
	"markdown": {markdown, "textdoc charsetguess ../frontmatter"},
	"text":     {text, ". textdoc charsetguess"},
	"mail":     {mail, "mail"},
}

func read(t *testing.T, path string) []byte {
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// hashCode hashes the code of packages without its comments and layout.
func hashCode(t *testing.T, packages string) string {
	hash := sha256.New()
	for dir := range strings.FieldsSeq(packages) {
		files, _ := filepath.Glob(filepath.Join("..", dir, "*.go"))
		if len(files) == 0 {
			t.Fatalf("package %s has moved", dir)
		}

		for _, path := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			var s scanner.Scanner
			source := read(t, path)
			s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
			for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
				if kind != token.COMMA && kind != token.SEMICOLON {
					fmt.Fprintln(hash, kind, literal)
				}
			}
		}
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil))
}

func TestAChangedReaderHasANewVersion_K10(t *testing.T) {
	const command = "go test ./internal/pipeline/parse/versions -update"

	var known baseline
	if err := json.Unmarshal(read(t, baselineFile), &known); err != nil {
		t.Fatal(err)
	}
	release := string(regexp.MustCompile(`(?m)^## (\d\S+)`).FindSubmatch(read(t, "../../../../CHANGELOG.md"))[1])
	if known.Release != release && !*update {
		t.Fatalf("record the readers of %s: %s", release, command)
	}

	code := make(map[string]string)
	for name, r := range readers {
		if r.version < known.Versions[name] {
			t.Fatalf("the version of %s has fallen", name)
		}
		if known.Release != release {
			known.Versions[name] = r.version
		}
		if isRaised := r.version > known.Versions[name]; isRaised {
			continue
		}

		code[name] = hashCode(t, "core "+r.packages)
		if code[name] != known.Code[name] && !*update {
			t.Errorf("the code of the reader %q has changed. If it gives other text for any file (see make compare), "+
				"raise its number in versions.go. Otherwise run: %s", name, command)
		}
	}

	if *update {
		data, _ := json.MarshalIndent(baseline{release, known.Versions, code}, "", "  ")
		if err := os.WriteFile(baselineFile, append(data, '\n'), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
