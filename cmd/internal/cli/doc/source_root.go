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
	"granary.dev/granary/cmd/internal/cli/cmdutil"
)

// sourceRoot is a local folder that sources are read from.
type sourceRoot struct {
	typed string // the directory as the user gave it, with its symbolic links
	dir   string // absolute path with symbolic links resolved
	base  string // origin of the folder, with a trailing slash
	whole bool   // the whole folder is added, not only single files in it
}

// newSourceRoot returns the root for dir. Its origin defaults to the folder's path.
func newSourceRoot(dir, origin string) sourceRoot {
	dir = cmdutil.RealPath(dir)
	if origin == "" {
		origin = sources.Origin(dir)
	}
	return sourceRoot{dir: dir, base: strings.TrimRight(origin, "/") + "/"}
}

// origin returns the origin of the file at the relative path rel.
func (p sourceRoot) origin(rel string) string {
	return p.base + sources.EscapePath(filepath.ToSlash(rel))
}

// path returns the local path of an origin, and false if it is outside this root.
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

// missing reports whether the file of an origin in this root no longer exists. Other errors, such as a denied
// permission, do not count, because the file may still be there. A system file counts as missing, so that a sync
// deletes what an earlier release added from a recycle bin.
func (p sourceRoot) missing(origin string) bool {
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
