package connectortest

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// WriteFiles makes a directory hold exactly the files of a tree, besides a .git directory.
func WriteFiles(t testing.TB, tree *Tree, dir string) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	wanted := map[string]bool{}
	for _, n := range tree.Nodes() {
		path := filepath.Join(dir, tree.Path(n.ID))
		if wanted[path] = true; n.IsFolder {
			continue
		}
		if info, err := os.Stat(path); err != nil || !info.ModTime().Equal(n.Modified()) {
			must(os.MkdirAll(filepath.Dir(path), 0o700))
			must(os.WriteFile(path, []byte(n.Content()), 0o600))
			must(os.Chtimes(path, n.Modified(), n.Modified()))
		}
	}
	must(filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || wanted[path] {
			return err
		}
		if entry.Name() != ".git" {
			must(os.RemoveAll(path))
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	}))
}
