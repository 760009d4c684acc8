package docs

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// readAll returns the files with a suffix at or below a path of the repository, by name.
func readAll(t *testing.T, root, suffix string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(".."), root, func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "node_modules" || d.Name() == "testdata"):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, suffix):
			return nil
		}
		text, err := os.ReadFile("../" + name)
		files[name] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

var (
	promiseRow  = regexp.MustCompile(`(?m)^\| ([A-Z]\d[^|]*) \|.*\| ([^|]+) \|$`)
	promiseID   = regexp.MustCompile(`(?:\b|_|Test)([A-Z]\d+)`)
	scenarioIDs = regexp.MustCompile(`(?m)^# ([A-Z]\d+(?:, [A-Z]+\d+)*):`)
	quotedPath  = regexp.MustCompile("`([a-z][\\w/-]*)`")
)

// citedPromises returns the ids in the names and comments of the tests below a directory, outside the long tier.
func citedPromises(t *testing.T, dir string) (ids []string) {
	for _, text := range readAll(t, dir, "_test.go") {
		for declaration := range strings.SplitSeq(text, "\n}\n") {
			heading, body, _ := strings.Cut(declaration, "(t *testing.T) {")
			if strings.Contains(heading, "\nfunc Test") && !strings.Contains(body, "\n\ttestsize.Long(") {
				for _, m := range promiseID.FindAllStringSubmatch(heading, -1) {
					ids = append(ids, m[1])
				}
			}
		}
	}

	scenarios, _ := filepath.Glob(filepath.Join("..", dir, "testdata", "*.txtar"))
	for _, name := range scenarios {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range scenarioIDs.FindAllSubmatch(text, -1) {
			ids = append(ids, strings.Split(string(m[1]), ", ")...)
		}
	}
	return ids
}

func TestEveryPromiseHasATestInCI(t *testing.T) {
	const measured = "D5" // a latency, which no test may assert
	rows := promiseRow.FindAllStringSubmatch(readAll(t, "PROMISES.md", "")["PROMISES.md"], -1)
	if len(rows) == 0 {
		t.Fatal("no promises found")
	}
	cited := map[string][]string{}
	for _, row := range rows {
		var tested []string
		for _, dir := range quotedPath.FindAllStringSubmatch(row[2], -1) {
			if cited[dir[1]] == nil {
				cited[dir[1]] = citedPromises(t, dir[1])
			}
			tested = append(tested, cited[dir[1]]...)
		}
		for id := range strings.SplitSeq(row[1], ", ") {
			if id != measured && !slices.Contains(tested, id) {
				t.Errorf("no test in %s cites %s", row[2], id)
			}
		}
	}
}

func TestLayersImportOnlyDownwards_A8_I4(t *testing.T) {
	for layer, below := range map[string][]string{
		"gateway": {"proto/", "internal/", "client/sources", "client/backoff", "client/streamio"},
		"actors":  {"proto/", "internal/", "client/sources", "client/backoff"},
		"cluster": {"proto/", "internal/", "client/backoff"},
		"storage": {"internal/", "cluster/protocol", "client/streamio"},
		"client":  {"proto/"},
	} {
		for name, text := range readAll(t, layer, ".go") {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}
			for _, spec := range file.Imports {
				path, ours := strings.CutPrefix(spec.Path.Value, `"granary.dev/granary/`)
				if ours &&
					!slices.ContainsFunc(
						append(below, layer),
						func(prefix string) bool { return strings.HasPrefix(path, prefix) },
					) {
					t.Errorf("%s imports %s", name, spec.Path.Value)
				}
			}
		}
	}
}
