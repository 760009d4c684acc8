//go:build unix

package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// read returns the content of a fixture, and decompresses .zst files.
func read(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(fixtures, name))
	check(t, err)
	if filepath.Ext(name) != ".zst" {
		return data
	}
	d, err := zstd.NewReader(nil)
	check(t, err)
	defer d.Close()
	data, err = d.DecodeAll(data, nil)
	check(t, err)
	return data
}

// write saves a fixture, and compresses .zst files.
func write(t testing.TB, name string, data []byte) {
	t.Helper()
	if filepath.Ext(name) == ".zst" {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
		check(t, err)
		data = e.EncodeAll(data, nil)
		check(t, e.Close())
	}
	check(t, os.WriteFile(filepath.Join(fixtures, name), data, 0o644))
}

// pack returns a data folder as a tar file. It omits what a server recreates, and the lock and shared memory
// files of processes that have exited.
func pack(t testing.TB, dir string) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	check(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && slices.Contains([]string{"cache", "parse", "tmp"}, path):
			return fs.SkipDir
		case d.IsDir(), slices.Contains([]string{"LOCK", "audit/LOCK", "granary.db-shm"}, path):
			return nil
		}
		data, err := os.ReadFile(filepath.Join(dir, path))
		if err != nil {
			return err
		}
		err = w.WriteHeader(&tar.Header{Name: path, Mode: 0o600, Size: int64(len(data))})
		_, writeErr := w.Write(data)
		return errors.Join(err, writeErr)
	}), w.Close())
	return out.Bytes()
}

// unpack reverses pack.
func unpack(t testing.TB, name, dir string) {
	t.Helper()
	for r := tar.NewReader(bytes.NewReader(read(t, name))); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		check(t, err)
		data, err := io.ReadAll(r)
		path := filepath.Join(dir, filepath.FromSlash(h.Name))
		check(t, err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, data, 0o600))
	}
}
