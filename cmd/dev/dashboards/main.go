// Command dashboards writes the Grafana dashboards in deploy/grafana. They are defined in
// operation.go, ingestion.go and tenant.go; grafana.go converts them to Grafana's JSON.
// The runbooks are a dashboard, too, so that links to them work wherever it is imported.
//
// Usage: dashboards REPOSITORY
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: dashboards REPOSITORY")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "dashboards:", err)
		os.Exit(1)
	}
}

// folder is the directory of the generated files, relative to the repository.
const folder = "deploy/grafana"

func write(repository string) error {
	files, err := generate(repository)
	if err != nil {
		return err
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(repository, folder, name), text, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// generate returns the JSON of all dashboards, by file name.
func generate(repository string) (map[string][]byte, error) {
	books, err := readBooks(repository)
	if err != nil {
		return nil, err
	}
	files := make(map[string][]byte)
	for _, b := range []board{operation(), ingestion(), tenant(), runbooks(books)} {
		d, err := b.grafana(books)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", b.title, err)
		}
		var text bytes.Buffer
		e := json.NewEncoder(&text)
		e.SetEscapeHTML(false)
		e.SetIndent("", "  ")
		if err := e.Encode(d); err != nil {
			return nil, err
		}
		files[b.file+".json"] = text.Bytes()
	}
	return files, nil
}
