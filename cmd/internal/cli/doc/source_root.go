package doc

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"granary.dev/granary/client/sources"
)

// sourceRoot is a folder of this machine that documents come from.
type sourceRoot struct {
	dir   string // without symbolic links
	base  string // origin of the folder, which ends in a slash
	whole bool   // all of it is added, not a file of it
}

// newSourceRoot is the place of a folder. What comes from it has its path as origin, unless
// the origin of the folder is given.
func newSourceRoot(dir, origin string) sourceRoot {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	} else if above, err := filepath.EvalSymlinks(filepath.Dir(dir)); err == nil { // it is there no more
		dir = filepath.Join(above, filepath.Base(dir))
	}
	if origin == "" {
		origin = sources.Origin(dir)
	}
	return sourceRoot{dir: dir, base: strings.TrimRight(origin, "/") + "/"}
}

// origin is where a file of the place comes from.
func (p sourceRoot) origin(rel string) string {
	return p.base + sources.EscapePath(filepath.ToSlash(rel))
}

// path is the file with an origin, if it is of this place.
func (p sourceRoot) path(origin string) (string, bool) {
	rel, ok := strings.CutPrefix(origin, p.base)
	if !ok || rel == "" {
		return "", false
	}
	rel, err := url.PathUnescape(rel)
	if err != nil || !filepath.IsLocal(filepath.FromSlash(rel)) {
		return "", false
	}
	return filepath.Join(p.dir, filepath.FromSlash(rel)), true
}

// gone reports whether there is no file with an origin of this place any more. One that
// cannot be seen for another reason may still be there. A system file counts as gone, so that a
// sync deletes what an earlier release took from a recycle bin.
func (p sourceRoot) gone(origin string) bool {
	path, ok := p.path(origin)
	if !ok {
		return false
	}
	if slices.ContainsFunc(
		strings.Split(strings.TrimPrefix(path, p.dir), string(filepath.Separator)),
		sources.IsSystem,
	) {
		return true
	}
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// baseOf is the file name in an origin.
func baseOf(origin string) string {
	name, err := url.PathUnescape(path.Base(origin))
	if err != nil {
		return ""
	}
	return name
}
