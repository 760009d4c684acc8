package compare

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/dev/internal/sampling"
)

func extension(name string) string { return strings.ToLower(filepath.Ext(name)) }

func isTable(name string) bool {
	return slices.Contains([]string{".csv", ".tsv", ".xlsx", ".xlsm", ".xlsb", ".xls", ".ods"}, extension(name))
}

func isImportable(name string) bool {
	return slices.Contains([]string{".csv", ".tsv", ".xlsx", ".jsonl"}, extension(name))
}

// AddFiles adds the files below root, as a collection for each of its folders. It takes at most maxFiles of each type
// from one, evenly spaced, and none from a path for which skip reports true. Tables are also imported.
func (in *Inputs) AddFiles(root string, maxFiles int, skip func(path string) bool) error {
	found, err := findFiles(root, skip)
	if err != nil {
		return err
	}

	for _, folder := range slices.Sorted(maps.Keys(found)) {
		var names []string
		for _, ofType := range found[folder] {
			names = append(names, sampling.Spread(ofType, maxFiles)...)
		}
		slices.Sort(names)

		collection := Collection{Name: folder}
		for i, name := range names {
			path := filepath.Join(root, folder, name)
			collection.Documents = append(collection.Documents, devserver.Document{
				ID:   fmt.Sprint("d", i),
				Name: name,
				Open: func() (io.ReadCloser, error) { return os.Open(path) },
			})
			if isImportable(name) {
				in.Imports = append(in.Imports, Import{Name: folder + "/" + name, Path: path})
			}
		}
		in.Collections = append(in.Collections, collection)
	}
	return nil
}

// findFiles returns the names of files by the folder in root that has them, and by their extension.
func findFiles(root string, skip func(string) bool) (map[string]map[string][]string, error) {
	found := make(map[string]map[string][]string)
	return found, fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}

		isSkipped := strings.HasPrefix(d.Name(), ".") || skip(path)
		if isSkipped && d.IsDir() {
			return fs.SkipDir
		}
		if isSkipped || !hasOwnText(d) {
			return nil
		}

		folder, name, isNested := strings.Cut(path, "/")
		if !isNested {
			folder, name = ".", path
		}
		if found[folder] == nil {
			found[folder] = make(map[string][]string)
		}
		found[folder][extension(name)] = append(found[folder][extension(name)], name)
		return nil
	})
}

// hasOwnText reports whether a file becomes one document, without an external service.
func hasOwnText(d fs.DirEntry) bool {
	if name := d.Name(); sources.Unsupported(name) || sources.IsArchive(name) || sources.IsRecording(name) {
		return false
	}
	info, err := d.Info()
	return err == nil && info.Mode().IsRegular() && info.Size() > 0
}
