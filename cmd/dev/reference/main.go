// Command reference generates the API reference from the protos: proto/openapi.yaml, and the pages that servers
// serve at /docs, in gateway/reference/generated. Names, types and validation rules come from the generated
// code, and descriptions from the proto comments. Examples and error reasons come from docs/reference/api.md,
// whose examples a test runs verbatim.
//
// Usage: reference REPOSITORY
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: reference REPOSITORY")
		os.Exit(2)
	}
	if err := write(context.Background(), os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "reference:", err)
		os.Exit(1)
	}
}

func write(ctx context.Context, repository string) error {
	api, err := readAPI(ctx, repository)
	if err != nil {
		return err
	}
	files, err := api.files()
	if err != nil {
		return err
	}

	if err := os.WriteFile(filepath.Join(repository, "proto/openapi.yaml"), files["openapi.yaml"], 0o644); err != nil {
		return err
	}
	return replaceDir(filepath.Join(repository, "gateway/reference/generated"), files)
}

// files returns the files that a server serves, by URL path.
func (a *api) files() (map[string][]byte, error) {
	asJSON, asYAML, err := a.openAPI()
	if err != nil {
		return nil, err
	}
	files, err := a.pages()
	if err != nil {
		return nil, err
	}

	var indented bytes.Buffer // so that a change shows as a few lines
	if err := json.Indent(&indented, asJSON, "", "\t"); err != nil {
		return nil, err
	}
	files["openapi.json"], files["openapi.yaml"] = indented.Bytes(), asYAML
	return files, nil
}

// replaceDir makes files the only content of dir. A page, whose URL has no extension, gets .html.
func replaceDir(dir string, files map[string][]byte) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}

	for name, content := range files {
		if path.Ext(name) == "" {
			name += ".html"
		}
		file := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
