package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// listMarkdown returns the paths of a folder's Markdown files that are not empty, in the order of their names.
func listMarkdown(folder string) (paths []string, err error) {
	docs := os.DirFS(folder)
	err = fs.WalkDir(docs, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(name, ".md") {
			return err
		}

		info, err := fs.Stat(docs, name)
		if err == nil && info.Size() > 0 {
			paths = append(paths, filepath.Join(folder, name))
		}
		return err
	})
	if err == nil && len(paths) == 0 {
		err = fmt.Errorf("%s has no Markdown files", folder)
	}
	return paths, err
}

// readMarkdown returns the texts of those files, until they have size bytes in all.
func readMarkdown(folder string, size int) (texts []string, err error) {
	paths, err := listMarkdown(folder)
	if err != nil {
		return nil, err
	}

	for _, path := range paths {
		text, err := readText(path)
		if err != nil {
			return nil, err
		}
		texts = append(texts, text)

		if size -= len(text); size <= 0 {
			break
		}
	}
	return texts, nil
}

// readText drops invalid UTF-8, which a request's text cannot contain.
func readText(path string) (string, error) {
	text, err := os.ReadFile(path)
	return strings.ToValidUTF8(string(text), ""), err
}
