// Package sources decides which files of a folder become documents, and derives their names and ids. The
// CLI and all client libraries follow the same rules, which testdata/names.json checks.
package sources

import (
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// File is a file that makes a document.
type File struct {
	Path   string // on this machine
	Name   string // for people: below its folder, with slashes
	Origin string // address by which it is known again
}

// Files iterates over a file, or over the files in a folder except for hidden and system files, symbolic links and
// file types without text. It yields an error for an unreadable entry and continues.
func Files(path string) iter.Seq2[File, error] {
	return func(yield func(File, error) bool) {
		info, err := os.Stat(path)
		if err != nil {
			yield(File{Path: path}, err)
			return
		}
		if !info.IsDir() {
			place := real(filepath.Dir(path))
			yield(
				File{Path: path, Name: DisplayPath(path), Origin: Origin(filepath.Join(place, filepath.Base(path)))},
				nil,
			)
			return
		}
		root := real(path)
		_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error { // it fails never but to end
			if err != nil {
				return goOn(yield(File{Path: path}, err))
			}
			hidden := strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules" || IsSystem(entry.Name())
			switch {
			case path == root:
				return nil
			case entry.IsDir() && hidden:
				return fs.SkipDir
			case hidden, !entry.Type().IsRegular(), Unsupported(entry.Name()):
				return nil
			}
			name, err := filepath.Rel(root, path)
			return goOn(yield(File{Path: path, Name: filepath.ToSlash(name), Origin: Origin(path)}, err))
		})
	}
}

func goOn(more bool) error {
	if more {
		return nil
	}
	return fs.SkipAll
}

// real is a folder's path without symbolic links.
func real(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		return real
	}
	return dir
}

// DisplayPath is how a file given by itself is called: its path below the
// working directory, or without what leads out of it.
func DisplayPath(arg string) string {
	path := filepath.Clean(arg)
	if filepath.IsAbs(path) {
		if wd, err := os.Getwd(); err == nil {
			if rel, err := filepath.Rel(wd, path); err == nil && filepath.IsLocal(rel) {
				path = rel
			}
		}
		path = path[len(filepath.VolumeName(path)):]
	}
	name := filepath.ToSlash(path)
	for strings.HasPrefix(name, "../") {
		name = name[len("../"):]
	}
	return strings.TrimLeft(name, "/")
}

// Origin returns the file:// URL of a local file or folder.
func Origin(path string) string {
	// A drive, as in C:/docs, needs the slash that other paths begin with.
	return "file:///" + strings.TrimLeft(EscapePath(filepath.ToSlash(path)), "/")
}

const hexDigits = "0123456789ABCDEF"

// EscapePath writes a path as part of an address that people can read: letters of all
// scripts stay, and bytes that are no text or have a meaning there become %XX.
func EscapePath(path string) string {
	var b strings.Builder
	for i, r := range path {
		if r == '\uFFFD' && path[i] != 0xEF || r <= ' ' || r == 0x7F || strings.ContainsRune(`%?#"<>\^{|}`+"`", r) {
			b.Write([]byte{'%', hexDigits[path[i]>>4], hexDigits[path[i]&15]})
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}

// maxSlug bounds the readable part of a derived document id.
const maxSlug = 80

// ID derives a document id from a name: the same name is the same
// document for ever, so that a changed file becomes its next version. The hash
// keeps names apart whose readable parts agree.
func ID(name string) string {
	sum := sha256.Sum256([]byte(name))
	readable := name
	if _, rest, ok := strings.Cut(name, "://"); ok {
		readable = rest
	}
	var b strings.Builder
	gap := false
	for _, r := range readable {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '_':
			b.WriteRune(r)
			gap = false
		case !gap:
			b.WriteByte('-')
			gap = true
		}
	}
	slug := b.String()
	if len(slug) > maxSlug {
		slug = slug[len(slug)-maxSlug:] // the end of a path says more than its start
	}
	if slug = strings.Trim(slug, "-._"); slug == "" {
		slug = "doc"
	}
	return slug + "-" + hex.EncodeToString(sum[:4])
}

// Unsupported reports whether files of this extension are left out of a folder: they hold no text
// that Granary can read or, as pictures, seldom do. So are recordings, whose transcription may cost money.
// Anything else is left to the server, which looks inside.
func Unsupported(name string) bool {
	if IsRecording(name) || IsImage(name) {
		return true
	}

	switch strings.ToLower(filepath.Ext(name)) {
	case ".ico", ".heic", ".avif", ".psd",
		".ai", ".eps", ".raw", ".xz", ".7z", ".rar", ".jar", ".war", ".whl", ".deb", ".rpm", ".apk", ".dmg",
		".iso", ".img", ".cab", ".msi", ".exe", ".dll", ".so", ".dylib", ".a", ".o", ".obj", ".lib", ".class",
		".pyc", ".pyo", ".wasm", ".bin", ".dat", ".ttf", ".otf", ".woff", ".woff2", ".eot", ".db", ".sqlite",
		".sqlite3", ".mdb", ".parquet", ".arrow", ".npy", ".npz", ".pkl", ".pt", ".onnx", ".safetensors",
		".gguf", ".pages", ".numbers", ".key", ".one", ".vsd", ".p12", ".pfx", ".jks", ".der":
		return true
	}
	return false
}

// IsImage reports whether the extension is that of an image that Granary can read.
func IsImage(name string) bool {
	return slices.Contains(
		[]string{".png", ".jpg", ".jpeg", ".gif", ".bmp", ".tif", ".tiff", ".webp"},
		strings.ToLower(filepath.Ext(name)),
	)
}

// IsRecording reports whether the extension is that of an audio or video file.
func IsRecording(name string) bool {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".mp3", ".mpga", ".wav", ".flac", ".ogg", ".oga", ".opus", ".m4a", ".m4b", ".aac", ".wma", ".aif", ".aiff",
		".amr", ".caf", ".mka",
		".mp4", ".m4v", ".mov", ".avi", ".mkv", ".webm", ".wmv", ".ogv", ".mpg", ".mpeg", ".3gp", ".flv":
		return true
	}
	return false
}

// IsArchive reports whether the extension is that of an archive whose files become documents.
func IsArchive(name string) bool {
	return slices.Contains(
		[]string{".zip", ".tar", ".tgz", ".gz", ".tbz2", ".bz2", ".tzst", ".zst"},
		strings.ToLower(filepath.Ext(name)),
	)
}
