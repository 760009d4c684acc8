package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// file is a file or folder in a package. Its content is text, or is copied from the path from.
type file struct {
	name  string // path in the package, without a leading slash
	from  string
	text  []byte
	mode  fs.FileMode
	owner int // uid and gid
}

func copiedFile(name, from string, mode fs.FileMode) file {
	return file{name: name, from: from, mode: mode}
}

func generatedFile(name string, text []byte) file { return file{name: name, text: text, mode: 0o644} }

func folder(name string, mode fs.FileMode, owner int) file {
	return file{name: name, mode: mode | fs.ModeDir, owner: owner}
}

// filesBelow lists the files in dir recursively, following symbolic links.
func filesBelow(dir, to string) ([]file, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []file
	for _, e := range entries {
		from, name := filepath.Join(dir, e.Name()), path.Join(to, e.Name())
		info, err := os.Stat(from)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			files = append(files, copiedFile(name, from, info.Mode().Perm()&0o755|0o644))
			continue
		}
		some, err := filesBelow(from, name)
		if err != nil {
			return nil, err
		}
		files = append(files, some...)
	}
	return files, nil
}

// rewrittenFile returns f with replacements applied to its content. words are pairs of old and new text.
func rewrittenFile(f file, words ...string) (file, error) {
	text, err := os.ReadFile(f.from)
	if err != nil {
		return f, err
	}
	f.from, f.text = "", []byte(strings.NewReplacer(words...).Replace(string(text)))
	return f, nil
}

// sortWithParents adds the missing parent folders of files, and sorts them all by name.
func sortWithParents(files []file) []file {
	there := map[string]bool{}
	for _, f := range files {
		there[f.name] = true
	}
	all := slices.Clone(files)
	for _, f := range files {
		for dir := path.Dir(f.name); dir != "." && !there[dir]; dir = path.Dir(dir) {
			there[dir] = true
			all = append(all, folder(dir, 0o755, 0))
		}
	}
	slices.SortFunc(all, func(a, b file) int { return cmp.Compare(a.name, b.name) })
	return all
}

// writeTar writes a reproducible tar file: neither the current user nor the current time affects its bytes.
func writeTar(w io.Writer, files []file, at time.Time) error {
	out := tar.NewWriter(w)
	for _, f := range sortWithParents(files) {
		if err := f.write(out, at); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return out.Close()
}

func (f file) write(out *tar.Writer, at time.Time) error {
	h := tar.Header{
		Name:     f.name,
		Mode:     int64(f.mode.Perm()),
		Uid:      f.owner,
		Gid:      f.owner,
		ModTime:  at,
		Typeflag: tar.TypeReg,
		Size:     int64(len(f.text)),
	}
	if f.mode.IsDir() {
		h.Name, h.Typeflag = f.name+"/", tar.TypeDir
		if f.mode&fs.ModeSticky != 0 {
			h.Mode |= 0o1000
		}
	}
	if f.from == "" {
		if err := out.WriteHeader(&h); err != nil {
			return err
		}
		_, err := out.Write(f.text)
		return err
	}
	source, err := os.Open(f.from)
	if err != nil {
		return err
	}
	info, err := source.Stat()
	if err == nil {
		h.Size = info.Size()
		err = out.WriteHeader(&h)
	}
	if err == nil {
		_, err = io.Copy(out, source)
	}
	return errors.Join(err, source.Close())
}

// writeArchive writes a .tar.gz.
func writeArchive(name string, files []file, at time.Time) error {
	return create(name, func(w io.Writer) error {
		z := gzip.NewWriter(w)
		return errors.Join(writeTar(z, files, at), z.Close())
	})
}

func create(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// sums writes SHA256SUMS, which `sha256sum --check` reads.
func (r *release) sums() error {
	entries, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var list strings.Builder
	for _, e := range entries {
		f, err := os.Open(filepath.Join(r.out, e.Name()))
		if err != nil {
			return err
		}
		hash := sha256.New()
		n, err := io.Copy(hash, f)
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
		fmt.Fprintf(&list, "%x  %s\n", hash.Sum(nil), e.Name())
		r.logf("%7.1f MB  %s", float64(n)/1e6, e.Name())
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), []byte(list.String()), 0o644)
}
