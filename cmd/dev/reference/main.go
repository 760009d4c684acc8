// Command reference generates the API reference from the protos: proto/openapi.yaml, and the pages that servers
// serve at /docs, in gateway/reference/pages.zip. Names, types and validation rules come from the generated
// code, and descriptions from the proto comments. Examples and error reasons come from docs/reference/api.md,
// whose examples a test runs verbatim.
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
	files["openapi.json"], files["openapi.yaml"] = asJSON, asYAML
	return files, nil
}

// pack builds a reproducible ZIP archive. It has no timestamps, and its compressor is pinned in go.mod instead
// of coming from the Go version that runs this.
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
