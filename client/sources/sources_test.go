package sources_test

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"granary.dev/granary/client/sources"
)

// L2: the clients for Python and TypeScript are tested with the same names.
func TestNamesAreThoseThatAllClientsGive_L2(t *testing.T) {
	data, err := os.ReadFile("testdata/names.json")
	if err != nil {
		t.Fatal(err)
	}
	var names struct {
		IDs              map[string]string
		Paths            map[string]string
		Unsupported      []string
		System, Ordinary []string
		Files            []struct{ Hex, Name, Escaped string }
	}
	if err := json.Unmarshal(data, &names); err != nil {
		t.Fatal(err)
	}
	if len(names.IDs) < 5 || len(names.Paths) < 3 || len(names.Unsupported) < 50 {
		t.Fatalf("too few names: %d ids, %d paths, %d extensions",
			len(names.IDs), len(names.Paths), len(names.Unsupported))
	}
	for name, want := range names.IDs {
		if id := sources.ID(name); id != want {
			t.Errorf("ID(%q) = %q, want %q", name, id, want)
		}
	}
	for path, want := range names.Paths {
		if got := sources.EscapePath(path); got != want {
			t.Errorf("EscapePath(%q) = %q, want %q", path, got, want)
		}
	}
	for _, name := range slices.Concat(names.System, names.Ordinary) {
		if got := sources.IsSystem(name); got != slices.Contains(names.System, name) {
			t.Errorf("IsSystem(%q) = %v", name, got)
		}
	}
	for _, file := range names.Files {
		raw, _ := hex.DecodeString(file.Hex)
		if name, escaped := sources.Normalize(string(raw)), sources.EscapePath(string(raw)); name != file.Name ||
			escaped != file.Escaped {
			t.Errorf("%q is named %q and escaped as %q", raw, name, escaped)
		}
	}
	for _, ext := range names.Unsupported {
		if !sources.Unsupported("x" + ext) {
			t.Errorf("%s is supported", ext)
		}
	}
}

func TestFilesOfAFolderAreThoseWithText(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"b c.md", "a/deep.txt", ".hidden", ".git/config", "node_modules/x/readme.md", "photo.PNG", "#recycle/old.txt", "a/~$eep.docx"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(filepath.Join(dir, "b c.md"), filepath.Join(dir, "link.md")); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for file, err := range sources.Files(dir) {
		if err != nil {
			t.Error(err)
		}
		got[file.Name] = file.Origin
	}
	want := map[string]string{
		"a/deep.txt": sources.Origin(dir) + "/a/deep.txt",
		"b c.md":     sources.Origin(dir) + "/b%20c.md",
	}
	if !maps.Equal(got, want) {
		t.Errorf("%q", slices.Sorted(maps.Keys(got)))
	}
	for _, err := range sources.Files(filepath.Join(dir, "none")) {
		if err == nil {
			t.Error("a path that is not there is a file")
		}
	}
}
