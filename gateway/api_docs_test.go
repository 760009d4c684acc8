package gateway_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

const apiPage = "../docs/reference/api.md"

func readAPIPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile(apiPage)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestAPIReferenceHasAnExampleOfEveryMethod(t *testing.T) {
	told := map[string]bool{}
	for _, call := range regexp.MustCompile(`\bcall (\w+/\w+) '`).FindAllStringSubmatch(readAPIPage(t), -1) {
		told[call[1]] = true
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("granary.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				method := string(service.Name() + "/" + service.Methods().Get(j).Name())
				if !told[method] {
					t.Errorf("%s: there is no example of %s", apiPage, method)
				}
				delete(told, method)
			}
		}
		return true
	})
	for method := range told {
		t.Errorf("%s: there is no method %s", apiPage, method)
	}
}

func TestAPIReferenceHasEveryReason(t *testing.T) {
	page := readAPIPage(t)
	for heading, files := range map[string][]string{
		"Reasons": {"../internal/domain/apierror/reasons.go"},
		"Document errors": {"../actors/ingest/errors.go", "../actors/ingest/embed.go", "../actors/ingest/reread.go", "../internal/domain/kb/processing.go", "../internal/pipeline/fetch/*.go", "../internal/pipeline/parse/core/*.go", "../internal/pipeline/parse/pdf/*.go",
			"../internal/pipeline/ocr/doc.go", "../internal/pipeline/transcribe/doc.go", "../internal/pipeline/chunk/*.go", "../internal/pipeline/embed/remote_errors.go", "../internal/pipeline/embed/local.go", "../internal/domain/storeapi/vectors.go"},
	} {
		known, told := reasonsOf(t, files), documentedReasons(page, heading)
		for _, reason := range slices.Sorted(maps.Keys(known)) {
			if !told[reason] {
				t.Errorf("%s: %s is not below %q", apiPage, reason, heading)
			}
		}
		for _, reason := range slices.Sorted(maps.Keys(told)) {
			if !known[reason] {
				t.Errorf("%s: %s, below %q, is no reason", apiPage, reason, heading)
			}
		}
	}
}

// documentedReasons returns the reasons in the first column of the tables below a heading.
func documentedReasons(page, heading string) map[string]bool {
	told := map[string]bool{}
	_, section, _ := strings.Cut(page, "# "+heading+"\n")
	if next := strings.Index(section, "\n#"); next >= 0 {
		section = section[:next]
	}
	for _, row := range regexp.MustCompile("(?m)^\\| (`[A-Z_`, ]+`) ").FindAllStringSubmatch(section, -1) {
		for reason := range strings.SplitSeq(row[1], ", ") {
			told[strings.Trim(reason, "`")] = true
		}
	}
	return told
}

// reasonsOf returns the values of Reason… constants and Reason fields in the matching files.
func reasonsOf(t *testing.T, patterns []string) map[string]bool {
	t.Helper()
	known := map[string]bool{}
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("no files match %s", pattern)
		}
		for _, file := range files {
			parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(parsed, func(n ast.Node) bool {
				if reason := reasonIn(n); reason != "" {
					known[reason] = true
				}
				return true
			})
		}
	}
	return known
}

func reasonIn(n ast.Node) string {
	var value ast.Expr
	switch n := n.(type) {
	case *ast.ValueSpec:
		if strings.HasPrefix(strings.ToLower(n.Names[0].Name), "reason") && len(n.Values) == 1 {
			value = n.Values[0]
		}
	case *ast.KeyValueExpr:
		if key, ok := n.Key.(*ast.Ident); ok && key.Name == "Reason" {
			value = n.Value
		}
	}
	text, ok := value.(*ast.BasicLit)
	if !ok {
		return ""
	}
	reason, err := strconv.Unquote(text.Value)
	if err != nil {
		return ""
	}
	return reason
}
