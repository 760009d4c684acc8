// Command reference writes the description of the API from the protos: proto/openapi.yaml, and
// the pages that servers show at /docs, in gateway/reference/pages.zip. Names, types and rules are
// those of the generated code, explanations the comments of the protos. Examples and reasons of
// errors are taken from docs/reference/api.md, where a test runs them as they stand.
//
// Usage: reference REPOSITORY
package main

import (
	"archive/zip"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/flate"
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
	packed, err := pack(files)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(repository, "proto/openapi.yaml"), files["openapi.yaml"], 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(repository, "gateway/reference/pages.zip"), packed, 0o644)
}

// files are what a server shows, by the paths that it shows them at.
func (a *api) files() (map[string][]byte, error) {
	asJSON, asYAML, err := a.openAPI()
	if err != nil {
		return nil, err
	}
	files, err := a.pages()
	if err != nil {
		return nil, err
	}
	files["openapi.json"], files["openapi.yaml"] = asJSON, asYAML
	return files, nil
}

// pack makes an archive that is the same whenever the files are: its times are none, and the
// compressor is one of go.mod, not that of whatever Go runs this.
func pack(files map[string][]byte) ([]byte, error) {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	w.RegisterCompressor(zip.Deflate, func(to io.Writer) (io.WriteCloser, error) {
		return flate.NewWriter(to, flate.BestCompression)
	})
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, err := w.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate})
		if err == nil {
			_, err = f.Write(files[name])
		}
		if err != nil {
			return nil, fmt.Errorf("pack %s: %w", name, err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}
