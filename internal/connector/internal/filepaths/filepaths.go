// Package filepaths applies the rules for local folders, see package sources, to the paths of remote files.
package filepaths

import (
	"strings"

	"granary.dev/granary/client/sources"
)

// SkipsFolder reports whether a folder is left out with all that it contains.
func SkipsFolder(name string) bool {
	return strings.HasPrefix(name, ".") || name == "node_modules" || sources.IsSystem(name)
}

// Skips reports whether the file at a relative path is left out.
func Skips(path string) bool {
	for name := range strings.SplitSeq(path, "/") {
		if SkipsFolder(name) {
			return true
		}
	}
	return sources.Unsupported(path)
}

// ID returns the id of a file that is known only by its path. Unlike [Display], it keeps apart paths that
// differ only in their encoding.
func ID(path string) string { return sources.EscapePath(path) }

// Display returns a path as people type it.
func Display(path string) string { return sources.Normalize(path) }
