package embeddedtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"granary.dev/granary/storage/embedded"
)

// ReadFiles returns the files of a data folder by their paths. It omits the disk reserve, which holds only zeros.
func ReadFiles(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	files := make(map[string][]byte)
	reserve, _ := embedded.Reserve(dir)
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && path != reserve {
			files[path], err = os.ReadFile(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
